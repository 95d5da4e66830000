//! Pins keep snapshots for some time under a name, whatever the retention says.

use std::iter;

use serde::{Deserialize, Serialize};
use store::HistoryId;

use crate::clock::Millis;
use crate::file::File;
use crate::store::{Cause, KeyId, ObjectStore, StoreError, get, list};

/// Directory of the pins of a history.
pub const PINS: &str = "pins";

/// Longest name of a pin, in bytes.
const NAME_BYTES_MAX: usize = 253;

/// Keeps a snapshot. It is stored as JSON, without encryption.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// Path of the snapshot in the repository.
    pub snapshot: String,
    /// Its revision.
    pub revision: u64,
    /// Its size in bytes.
    pub bytes: u64,
    /// When it was taken.
    pub taken: Millis,
    /// Until when it is kept.
    pub until: Millis,
}

/// A pin as it is stored.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    pin: Pin,
    /// The first format has none.
    checksum: Option<String>,
}

/// A pin in a repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The directory of its history.
    pub directory: HistoryId,
    /// Its name.
    pub name: String,
    /// Its content; `None` if it is damaged or cannot be read.
    pub pin: Option<Pin>,
    /// Why it cannot be read, as in an archive. It may still be intact.
    pub unreadable: Option<StoreError>,
    /// When a pin without content was last written, if the store tells it.
    pub modified: Option<Millis>,
}

impl Named {
    /// Describes a pin that was read: `None` if it is damaged.
    #[must_use]
    pub fn new(directory: HistoryId, name: &str, pin: Option<Pin>) -> Named {
        Named { directory, name: name.to_owned(), pin, unreadable: None, modified: None }
    }

    /// Says why the content is not known, and what to do; `None` if it is known.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let (name, path) = (&self.name, path(self.directory, &self.name));
        let cause = match &self.unreadable {
            Some(error) => format!("{error}; make that file readable"),
            None => format!("{path} is damaged; put that file back"),
        };
        let text =
            format!("the named backup {name} cannot be used: {cause}, or release the backup");
        self.pin.is_none().then_some(text)
    }
}

impl Pin {
    fn checksum(&self) -> String {
        let Pin { snapshot, revision, bytes, taken, until } = self;
        let fields = format!("{snapshot} {revision} {bytes} {taken} {until}");
        format!("{:016x}", mvcc::hash(fields.as_bytes(), 0))
    }

    fn decode(json: &[u8]) -> Option<Pin> {
        let Stored { pin, checksum } = serde_json::from_slice(json).ok()?;
        checksum.is_none_or(|checksum| checksum == pin.checksum()).then_some(pin)
    }

    fn encode(&self) -> Vec<u8> {
        let stored = Stored { pin: self.clone(), checksum: Some(self.checksum()) };
        serde_json::to_vec(&stored).expect("a pin consists of texts and numbers")
    }

    /// Returns a pin that keeps a snapshot for some time after it was taken.
    #[must_use]
    pub fn new(snapshot: &File, keep: Millis) -> Pin {
        Pin {
            snapshot: snapshot.path.clone(),
            revision: snapshot.last.revision.0,
            bytes: snapshot.bytes,
            taken: snapshot.time,
            until: snapshot.time.saturating_add(keep),
        }
    }
}

/// Returns whether a pin can have this name.
#[must_use]
pub fn is_name(name: &str) -> bool {
    let is_plain = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'.'
    };
    let is_short = (1..=NAME_BYTES_MAX).contains(&name.len());
    is_short && name.bytes().all(is_plain) && name.bytes().any(|byte| byte != b'.')
}

/// Returns the path of a pin.
#[must_use]
pub fn path(directory: HistoryId, name: &str) -> String {
    format!("{directory}/{PINS}/{name}")
}

/// Reads a pin; `None` if there is none with this name.
///
/// # Errors
///
/// If the store does not work.
pub async fn read(
    store: &dyn ObjectStore,
    directory: HistoryId,
    name: &str,
) -> Result<Option<Named>, StoreError> {
    let path = path(directory, name);
    let pin = match get(store, &path).await {
        Ok(json) => Pin::decode(&json),
        Err(error) if error.cause == Cause::Missing => return Ok(None),
        Err(error) if error.cause == Cause::Unusable => None,
        Err(error) => return Err(error.context(format_args!("{path} cannot be read"))),
    };
    Ok(Some(Named::new(directory, name, pin)))
}

/// Returns the names of the pins in a directory, without reading them.
///
/// # Errors
///
/// If they cannot be listed.
pub async fn names(
    store: &dyn ObjectStore,
    directory: HistoryId,
) -> Result<Vec<String>, StoreError> {
    let entries = list(store, &format!("{directory}/{PINS}"), "").await?;
    Ok(entries.into_iter().map(|entry| entry.name).filter(|name| is_name(name)).collect())
}

/// Reads all pins in these directories. One that cannot be read is returned without its content,
/// so that it affects no other backup.
///
/// # Errors
///
/// If they cannot be listed.
pub async fn read_all(
    store: &dyn ObjectStore,
    mut directories: Vec<HistoryId>,
) -> Result<Vec<Named>, StoreError> {
    directories.sort_unstable();
    directories.dedup();
    let mut pins = Vec::new();
    for directory in directories {
        for name in names(store, directory).await? {
            let mut named = match read(store, directory, &name).await {
                Ok(Some(named)) => named,
                Ok(None) => continue,
                Err(error) => {
                    Named { unreadable: Some(error), ..Named::new(directory, &name, None) }
                }
            };
            if named.pin.is_none() {
                named.modified = store.modified(&path(directory, &name)).await;
            }
            pins.push(named);
        }
    }
    Ok(pins)
}

/// Stores a pin.
///
/// # Errors
///
/// If the store refuses it.
pub async fn write(
    store: &dyn ObjectStore,
    directory: HistoryId,
    name: &str,
    pin: &Pin,
) -> Result<(), StoreError> {
    let json = pin.encode();
    let put = store.put(&path(directory, name), KeyId::NONE, Box::new(iter::once(Ok(json)))).await;
    put.map(drop).map_err(|error| error.context(format_args!("{name} cannot be stored")))
}

/// Returns the pins that a name means. The operator appends `.` and a part of a UID to names.
#[must_use]
pub fn matching<'a>(pins: &'a [Named], name: &str) -> Vec<&'a Named> {
    let exact: Vec<&Named> = pins.iter().filter(|pin| pin.name == name).collect();
    let is_suffixed = |pin: &&Named| pin.name.rsplit_once('.').is_some_and(|(own, _)| own == name);
    if exact.is_empty() { pins.iter().filter(is_suffixed).collect() } else { exact }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_digit_is_noticed_and_the_first_format_is_read() {
        let first = r#"{"snapshot":"a","revision":1,"bytes":2,"taken":3,"until":400}"#;
        let pin = Pin::decode(first.as_bytes()).unwrap();
        let json = String::from_utf8(pin.encode()).unwrap();
        assert_eq!(Pin::decode(json.as_bytes()), Some(pin));
        assert_eq!(Pin::decode(json.replace(":400", ":100").as_bytes()), None);
    }

    #[test]
    fn names_are_those_of_kubernetes_objects() {
        for (name, is_valid) in
            [("a.b-1", true), ("", false), ("..", false), ("a/b", false), ("A", false)]
        {
            assert_eq!(is_name(name), is_valid, "{name}");
        }
        assert!(!is_name(&"a".repeat(254)));
    }
}
