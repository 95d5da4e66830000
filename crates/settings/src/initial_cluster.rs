//! The value of `--initial-cluster`.

use std::collections::BTreeMap;
use std::fmt;

use crate::{Url, UrlError};

/// Maximum number of members. The log has 4 KiB for the membership, which holds the old and the new
/// one during a change.
const MEMBERS_MAX: usize = 200;

/// Names of the initial members, with their sorted peer URLs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InitialCluster {
    members: BTreeMap<String, Vec<Url>>,
}

/// Errors in a list of initial members.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InitialClusterError {
    /// An item has no URL.
    #[error("expected name=peer-url for each member, separated by commas, but found `{0}`")]
    NoAddress(String),
    /// An item has an invalid URL.
    #[error("invalid URL `{given}` for {name}: expected {}", source.expected())]
    NotAnAddress {
        /// Name of the member.
        name: String,
        /// The invalid text.
        given: String,
        /// Description of valid URLs.
        source: UrlError,
    },
    /// There are more members than a cluster can have.
    #[error("{0} members are too many: a cluster can have at most {MEMBERS_MAX}")]
    TooMany(usize),
}

impl InitialCluster {
    /// Creates a list of one member.
    #[must_use]
    pub fn alone(name: &str, peer_urls: &[Url]) -> InitialCluster {
        InitialCluster { members: BTreeMap::from([(name.to_owned(), peer_urls.to_vec())]) }
    }

    /// Parses `name=url,name=url`. A name may occur several times, with one URL each.
    ///
    /// # Errors
    ///
    /// If an item has another form, or there are too many members.
    pub fn parse(text: &str) -> Result<InitialCluster, InitialClusterError> {
        let mut members: BTreeMap<String, Vec<Url>> = BTreeMap::new();
        for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let (name, url) = item
                .split_once('=')
                .ok_or_else(|| InitialClusterError::NoAddress(item.to_owned()))?;
            let url = Url::parse(url).map_err(|source| InitialClusterError::NotAnAddress {
                name: name.to_owned(),
                given: url.to_owned(),
                source,
            })?;
            members.entry(name.to_owned()).or_default().push(url);
        }
        if members.len() > MEMBERS_MAX {
            return Err(InitialClusterError::TooMany(members.len()));
        }
        for urls in members.values_mut() {
            urls.sort();
        }
        Ok(InitialCluster { members })
    }

    /// Returns the URLs of a member; `None` if the name is unknown.
    #[must_use]
    pub fn peer_urls(&self, name: &str) -> Option<&[Url]> {
        self.members.get(name).map(Vec::as_slice)
    }

    /// Returns the members, sorted by name.
    pub fn members(&self) -> impl Iterator<Item = (&str, &[Url])> {
        self.members.iter().map(|(name, urls)| (name.as_str(), urls.as_slice()))
    }

    /// Returns the number of members.
    #[must_use]
    pub fn members_len(&self) -> usize {
        self.members.len()
    }

    /// Returns the URLs of all members except this one.
    pub fn peer_urls_of_others(&self, name: &str) -> impl Iterator<Item = &Url> {
        self.members.iter().filter(move |(other, _)| *other != name).flat_map(|(_, urls)| urls)
    }

    /// Returns a URL that occurs twice, if there is one.
    pub fn duplicate(&self) -> Option<&Url> {
        let mut urls: Vec<&Url> = self.members.values().flatten().collect();
        urls.sort();
        urls.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| pair[0])
    }
}

impl fmt::Display for InitialCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut before = "";
        for (name, urls) in &self.members {
            for url in urls {
                write!(f, "{before}{name}={url}")?;
                before = ",";
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_collected_by_name() {
        let cluster =
            InitialCluster::parse("b=http://b:1, a=http://a:2,,a=http://a:1,c=unix:///c").unwrap();
        assert_eq!(cluster.to_string(), "a=http://a:1,a=http://a:2,b=http://b:1,c=unix:///c");
        assert_eq!(cluster.members_len(), 3);
        assert_eq!(cluster.peer_urls("b").unwrap().len(), 1);
        assert_eq!(cluster.peer_urls("d"), None);
        assert_eq!(cluster.peer_urls_of_others("a").count(), 2);
    }

    #[test]
    fn a_cluster_of_too_many_members_is_refused() {
        let text = |len| (0..len).map(|at| format!("m{at}=http://m{at}:1,")).collect::<String>();
        assert_eq!(InitialCluster::parse(&text(200)).unwrap().members_len(), 200);
        assert_eq!(
            InitialCluster::parse(&text(500)).unwrap_err().to_string(),
            "500 members are too many: a cluster can have at most 200"
        );
    }

    #[test]
    fn invalid_members_are_refused_with_the_expected_form() {
        for (text, error) in [
            ("a", "expected name=peer-url for each member, separated by commas, but found `a`"),
            ("a=b", "invalid URL `b` for a: expected a URL such as http://host:port"),
            (
                "a=http://a:1,b=http://b",
                "invalid URL `http://b` for b: expected a URL whose address has the form host:port",
            ),
        ] {
            assert_eq!(InitialCluster::parse(text).unwrap_err().to_string(), error);
        }
    }
}
