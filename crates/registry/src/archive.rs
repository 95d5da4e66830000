//! Reads the archives that `xtask::image` writes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context, Result};
use oci_client::Reference;
use serde_json::Value;

/// An OCI archive with one name.
pub(crate) struct Archive {
    pub(crate) name: Reference,
    /// Descriptor of the manifest or index that has the name.
    root: Value,
    files: BTreeMap<String, Vec<u8>>,
}

/// A manifest, an index, a configuration or a layer.
pub(crate) struct Part<'a> {
    pub(crate) digest: &'a str,
    /// Its media type.
    pub(crate) kind: String,
    pub(crate) bytes: &'a [u8],
}

impl Archive {
    pub(crate) fn read(path: &Path) -> Result<Archive> {
        let read = || -> Result<Archive> {
            let mut files = BTreeMap::new();
            for entry in tar::Archive::new(File::open(path)?).entries()? {
                let (mut entry, mut bytes) = (entry?, Vec::new());
                entry.read_to_end(&mut bytes)?;
                files.insert(
                    entry.path()?.to_string_lossy().replace("blobs/sha256/", "sha256:"),
                    bytes,
                );
            }
            let index: Value =
                serde_json::from_slice(files.get("index.json").context("no index")?)?;
            let root = index["manifests"][0].clone();
            let name = root["annotations"]["io.containerd.image.name"].as_str();
            Ok(Archive { name: name.context("the image has no name")?.parse()?, root, files })
        };
        read().with_context(|| format!("cannot read the image archive {}", path.display()))
    }

    /// Returns the manifests, each before those that it lists, and all other parts.
    pub(crate) fn parts(&self) -> Result<(Vec<Part<'_>>, Vec<Part<'_>>)> {
        let (mut manifests, mut blobs) = (Vec::new(), Vec::new());
        let mut open = vec![self.root.clone()];
        while let Some(descriptor) = open.pop() {
            let part = self.part(&descriptor)?;
            let content: Value = serde_json::from_slice(part.bytes)?;
            let list = |field: &str| content[field].as_array().cloned().unwrap_or_default();
            open.extend(list("manifests"));
            for blob in list("layers").iter().chain(content.get("config")) {
                blobs.push(self.part(blob)?);
            }
            manifests.push(part);
        }
        Ok((manifests, blobs))
    }

    fn part(&self, descriptor: &Value) -> Result<Part<'_>> {
        let text = |field: &str| descriptor[field].as_str().unwrap_or_default();
        let found = self.files.get_key_value(text("digest"));
        let (digest, bytes) = found.with_context(|| format!("the archive lacks {descriptor}"))?;
        Ok(Part { digest, kind: text("mediaType").to_owned(), bytes })
    }
}
