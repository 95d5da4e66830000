//! Writes archives for `tar` (POSIX.1-1988 `ustar`). The same content gives the same bytes.
//!
//! ```text
//! offset  0 name[100]  100 mode[8] 108 owner[8] 116 group[8] 124 size[12] 136 time[12]
//!       148 checksum[8] 156 kind[1] 157 link[100] 257 "ustar\0" 263 "00" … to 512
//! then the content, to a multiple of 512; at the end 1024 zeros
//! ```

use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

const BLOCK_BYTES: usize = 512;

/// An archive that is being written.
#[derive(Debug, Default)]
pub(crate) struct Archive {
    bytes: Vec<u8>,
}

impl Archive {
    /// Adds a file that belongs to root.
    pub(crate) fn file(&mut self, name: &str, mode: u32, content: &[u8]) {
        self.header(name, mode, content.len(), (b'0', ""));
        self.bytes.extend_from_slice(content);
        self.bytes.resize(self.bytes.len().next_multiple_of(BLOCK_BYTES), 0);
    }

    /// Adds a directory.
    pub(crate) fn directory(&mut self, name: &str, mode: u32) {
        self.header(&format!("{name}/"), mode, 0, (b'5', ""));
    }

    /// Adds a symbolic link.
    pub(crate) fn link(&mut self, name: &str, target: &str) {
        self.header(name, 0o777, 0, (b'2', target));
    }

    /// Returns the complete archive.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        self.bytes.resize(self.bytes.len() + 2 * BLOCK_BYTES, 0);
        self.bytes
    }

    fn header(&mut self, name: &str, mode: u32, size: usize, (kind, link): (u8, &str)) {
        assert!(name.len() <= 100, "the name {name} is longer than 100 bytes");
        let mut header = [0_u8; BLOCK_BYTES];
        let mut put = |offset: usize, bytes: &[u8]| {
            header[offset..offset + bytes.len()].copy_from_slice(bytes);
        };
        put(0, name.as_bytes());
        put(100, format!("{mode:07o}").as_bytes());
        put(108, b"0000000");
        put(116, b"0000000");
        put(124, format!("{size:011o}").as_bytes());
        put(136, b"00000000000");
        // The checksum field counts as spaces in its own computation.
        put(148, b"        ");
        put(156, &[kind]);
        put(157, link.as_bytes());
        put(257, b"ustar\x0000");
        let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
        header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
        self.bytes.extend_from_slice(&header);
    }
}

/// Compresses with `gzip` at a level from 1 to 9. The result contains neither name nor time.
pub(crate) fn gzip(bytes: &[u8], level: u8) -> Result<Vec<u8>> {
    let mut gzip = Command::new("gzip");
    gzip.args(["-n", &format!("-{level}")]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut gzip = gzip.spawn().context("cannot run gzip")?;
    let mut input = gzip.stdin.take().expect("stdin is piped");
    let output = std::thread::scope(|scope| {
        // If the write fails, gzip has ended, and its status says so.
        scope.spawn(move || input.write_all(bytes));
        gzip.wait_with_output()
    })?;
    ensure!(output.status.success(), "gzip failed with {}", output.status);
    Ok(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_is_blocks_with_a_checksum() {
        let mut archive = Archive::default();
        archive.directory("etc", 0o755);
        archive.file("etc/name", 0o644, b"holdfast");
        let bytes = archive.finish();
        assert_eq!(bytes.len(), 5 * BLOCK_BYTES);
        assert_eq!(&bytes[512..520], b"etc/name");
        assert_eq!(&bytes[512 + 124..512 + 136], b"00000000010\0");
        assert_eq!(&bytes[1024..1032], b"holdfast");
        // Computed independently: the sum of all header bytes, with spaces in the checksum field.
        let mut header = bytes[512..1024].to_vec();
        header[148..156].fill(b' ');
        let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
        assert_eq!(&bytes[512 + 148..512 + 156], format!("{sum:06o}\0 ").as_bytes());
    }
}
