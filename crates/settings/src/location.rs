//! URLs of backup repositories.

use std::path::PathBuf;

const FORMS: &str = "file:///DIRECTORY, s3://BUCKET/PATH, gs://BUCKET/PATH or \
                     az://ACCOUNT/CONTAINER/PATH";

/// A repository where backups can be stored. A path is relative, and may be empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// A directory.
    Directory(PathBuf),
    /// A bucket of S3, or of a store that speaks its protocol.
    S3 {
        /// Name of the bucket.
        bucket: String,
        /// Path in the bucket.
        path: String,
    },
    /// A bucket of Google Cloud Storage.
    Google {
        /// Name of the bucket.
        bucket: String,
        /// Path in the bucket.
        path: String,
    },
    /// A container of Azure Blob Storage.
    Azure {
        /// Name of the storage account.
        account: String,
        /// Name of the container.
        container: String,
        /// Path in the container.
        path: String,
    },
}

impl Location {
    /// Parses a URL.
    ///
    /// # Errors
    ///
    /// If it names no backup repository. The text says which URLs do.
    pub fn parse(url: &str) -> Result<Location, String> {
        let wrong = || format!("{url} is not the URL of a backup repository: write {FORMS}");
        let (scheme, rest) = url.split_once("://").ok_or_else(wrong)?;
        if scheme == "file" {
            return match rest.starts_with('/') {
                true => Ok(Location::Directory(rest.into())),
                false => Err(wrong()),
            };
        }
        let parts: Vec<&str> = rest.strip_suffix('/').unwrap_or(rest).split('/').collect();
        if !parts.iter().all(|part| is_name(part)) {
            return Err(wrong());
        }
        match (scheme, parts.as_slice()) {
            ("s3", [bucket, path @ ..]) => {
                Ok(Location::S3 { bucket: (*bucket).to_owned(), path: path.join("/") })
            }
            ("gs", [bucket, path @ ..]) => {
                Ok(Location::Google { bucket: (*bucket).to_owned(), path: path.join("/") })
            }
            ("az", [account, container, path @ ..]) => Ok(Location::Azure {
                account: (*account).to_owned(),
                container: (*container).to_owned(),
                path: path.join("/"),
            }),
            _ => Err(wrong()),
        }
    }
}

/// Returns whether a text is a relative path that means the same to all stores. It may be empty.
pub(crate) fn is_prefix(text: &str) -> bool {
    text.is_empty() || text.split('/').all(is_name)
}

/// Returns whether a part of a URL means the same to all stores.
fn is_name(part: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.=".contains(&byte);
    !part.is_empty() && part.bytes().all(is_plain) && !part.bytes().all(|byte| byte == b'.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_name_places() {
        let (bucket, path) = ("b.c".to_owned(), "d/e_f".to_owned());
        let (account, container) = ("a".to_owned(), "b.c".to_owned());
        for (url, location) in [
            ("file:///a b/", Location::Directory("/a b/".into())),
            ("s3://b.c/d/e_f/", Location::S3 { bucket: bucket.clone(), path: path.clone() }),
            ("s3://b.c", Location::S3 { bucket: bucket.clone(), path: String::new() }),
            ("gs://b.c/d/e_f", Location::Google { bucket, path: path.clone() }),
            ("az://a/b.c/d/e_f", Location::Azure { account, container, path }),
        ] {
            assert_eq!(Location::parse(url), Ok(location));
        }
        for url in
            ["", "/a", "file://a", "s3://", "s3://a//b", "s3://a/../b", "s3://u:p@a", "az://a"]
        {
            let error = Location::parse(url).unwrap_err();
            assert!(error.contains("write file:///DIRECTORY, s3://"), "{error}");
        }
    }
}
