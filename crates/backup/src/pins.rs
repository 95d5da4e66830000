//! Snapshots that stay for some time, whatever the retention says.
//!
//! ```text
//! URL/CLUSTER-ID/pins/NAME     a `Pin` in JSON
//! ```

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use futures_util::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use serde::{Deserialize, Serialize};

use crate::directory::Directory;
use crate::refusal::{Kind, Refusal};
use crate::stored::{Stored, millis};

const PINS: &str = "pins";

/// Longest name of a pin, in bytes.
const NAME_BYTES_MAX: usize = 253;

/// Keeps a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    /// Path of the snapshot below the repository.
    pub snapshot: String,
    /// Its revision.
    pub revision: u64,
    /// Its size in bytes.
    pub bytes: u64,
    /// When it was taken, in milliseconds since 1970.
    pub taken: u64,
    /// Until when it is kept, in milliseconds since 1970.
    pub until: u64,
}

impl Pin {
    /// Returns a pin that keeps a snapshot for some time from now on.
    pub fn new(snapshot: &Stored, keep: Duration) -> Pin {
        Pin {
            snapshot: snapshot.name().to_owned(),
            revision: snapshot.last.revision.0,
            bytes: snapshot.bytes,
            taken: millis(snapshot.until),
            until: millis(SystemTime::now().checked_add(keep).unwrap_or(UNIX_EPOCH + keep)),
        }
    }

    pub(crate) fn has_expired(&self, now: SystemTime) -> bool {
        self.until < millis(now)
    }
}

/// Returns whether a pin can have this name.
pub fn is_name(name: &str) -> bool {
    let is_plain = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'.'
    };
    let is_short = (1..=NAME_BYTES_MAX).contains(&name.len());
    is_short && name.bytes().all(is_plain) && name.bytes().any(|byte| byte != b'.')
}

impl Directory {
    fn pin_path(&self, name: &str) -> Path {
        self.path(&format!("{PINS}/{name}"))
    }

    /// Returns a pin; `None` if there is none with this name.
    pub(crate) async fn pin(&self, name: &str) -> Result<Option<Pin>> {
        self.read_pin(&self.pin_path(name)).await
    }

    async fn read_pin(&self, path: &Path) -> Result<Option<Pin>> {
        let unreadable = || format!("{path} cannot be read");
        let found = match self.repository.store()?.get(path).await.map_err(Refusal::from) {
            Err(refusal) if refusal.kind == Kind::Missing => return Ok(None),
            found => found.with_context(unreadable)?,
        };
        let bytes = found.bytes().await.map_err(Refusal::from).with_context(unreadable)?;
        Ok(Some(serde_json::from_slice(&bytes).with_context(unreadable)?))
    }

    /// Returns the paths of all pins, with their contents.
    pub(crate) async fn pins(&self) -> Result<Vec<(Path, Pin)>> {
        let found = self.repository.store()?.list(Some(&self.path(PINS)));
        let found: Vec<_> = found.try_collect().await.map_err(Refusal::from)?;
        let mut pins = Vec::new();
        for file in found {
            // It may have been released meanwhile.
            if let Some(pin) = self.read_pin(&file.location).await? {
                pins.push((file.location, pin));
            }
        }
        Ok(pins)
    }

    /// Stores a pin.
    pub(crate) async fn put_pin(&self, name: &str, pin: &Pin) -> Result<()> {
        let json = serde_json::to_vec(pin)?;
        let put = self.repository.store()?.put(&self.pin_path(name), json.into()).await;
        put.map_err(Refusal::from).with_context(|| format!("{name} cannot be stored"))?;
        Ok(())
    }

    /// Deletes a pin, if it exists.
    pub(crate) async fn delete_pin(&self, name: &str) -> Result<()> {
        let deleted = self.repository.store()?.delete(&self.pin_path(name)).await;
        match deleted.map_err(Refusal::from) {
            Err(refusal) if refusal.kind == Kind::Missing => Ok(()),
            deleted => deleted.with_context(|| format!("{name} cannot be released")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
