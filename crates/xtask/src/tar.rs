//! Writes archives in memory. The same content gives the same bytes.

use std::io::Write as _;

use anyhow::Result;
use flate2::Compression;
use flate2::write::GzEncoder;
use tar::{Builder, EntryType, Header};

/// An archive that is being written. All entries belong to root, and have no time.
pub(crate) struct Archive(Builder<Vec<u8>>);

impl Default for Archive {
    fn default() -> Archive {
        Archive(Builder::new(Vec::new()))
    }
}

impl Archive {
    /// Adds a file.
    pub(crate) fn file(&mut self, name: &str, mode: u32, content: &[u8]) {
        let mut header = header(EntryType::Regular, mode, content.len());
        self.0.append_data(&mut header, name, content).expect("the name is a relative path");
    }

    /// Adds a directory.
    pub(crate) fn directory(&mut self, name: &str, mode: u32) {
        let (mut header, name) = (header(EntryType::Directory, mode, 0), format!("{name}/"));
        self.0.append_data(&mut header, name, &[][..]).expect("the name is a relative path");
    }

    /// Adds a symbolic link.
    pub(crate) fn link(&mut self, name: &str, target: &str) {
        let mut header = header(EntryType::Symlink, 0o777, 0);
        self.0.append_link(&mut header, name, target).expect("the name is a relative path");
    }

    /// Returns the complete archive.
    pub(crate) fn finish(self) -> Vec<u8> {
        self.0.into_inner().expect("writing to memory cannot fail")
    }
}

fn header(kind: EntryType, mode: u32, size: usize) -> Header {
    let mut header = Header::new_ustar();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size as u64);
    header.set_uid(0);
    header.set_gid(0);
    header
}

/// Compresses with gzip at a level from 1 to 9. The result contains neither name nor time.
pub(crate) fn gzip(bytes: &[u8], level: u8) -> Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(level.into()));
    encoder.write_all(bytes)?;
    Ok(encoder.finish()?)
}
