//! Encrypted files.
//!
//! ```text
//! file     0       4        8         16        48
//!          "HFEF"  format   key ID    salt      pieces
//!                  (u32)    (8 bytes) (32 bytes)
//!
//! piece    up to 64 KiB, encrypted with AES-256-GCM, and a tag of 16 bytes
//! nonce    0                       8                    11
//!          number of the piece     zero                 whether it is the last one (u8)
//!          (u64)
//! ```
//!
//! Each file has its own key, which is derived from the given one (HKDF with SHA-256), the head and
//! the path of the file. So no piece can be changed, left out, or moved to another place or file.
//! The key ID tells which key is needed. Numbers are little-endian.

use std::fs;
use std::path::{Path as FilePath, PathBuf};

use anyhow::{Context, Result, anyhow, bail, ensure};
use backup_core::store::{Content, KeyId, StoreError};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::digest::{SHA256, digest};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};

const MAGIC: [u8; 4] = *b"HFEF";
const FORMAT: u32 = 1;
const HEAD_BYTES: usize = 48;
const SALT_AT: usize = 16;
const PIECE_BYTES: usize = 64 << 10;
const TAG_BYTES: usize = 16;
const KEY_BYTES: usize = 32;
const KEYS_MAX: usize = 1000;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The keys of a file: the first one encrypts, and all decrypt.
#[derive(Clone)]
pub(crate) struct Keys {
    path: PathBuf,
    keys: Vec<[u8; KEY_BYTES]>,
}

impl Keys {
    /// Reads keys: each has 32 bytes, or is a line in hexadecimal or base64.
    pub(crate) fn read(path: &FilePath) -> Result<Keys> {
        let flag = || format!("--backup-encryption-key-file {}", path.display());
        let bytes = fs::read(path).with_context(|| format!("{} cannot be read", flag()))?;
        let keys = match <[u8; KEY_BYTES]>::try_from(&bytes[..]) {
            Ok(key) => Some(vec![key]),
            Err(_) => {
                // A file that mixes raw keys with lines of text is read byte for byte.
                let text = settings::secret::text(&bytes).map(String::into_bytes);
                let text = text.and_then(|text| read_keys(&text, 0));
                text.or_else(|| read_keys(bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&bytes), 0))
            }
        };
        let keys = keys.filter(|keys| !keys.is_empty()).with_context(|| {
            format!(
                "{} holds no key, or something else too: write 32 random bytes to it, or one key \
                 in each line as hexadecimal or base64 text",
                flag()
            )
        })?;
        Ok(Keys { path: path.to_owned(), keys })
    }

    /// Returns what identifies the keys.
    pub(crate) fn ids(&self) -> Vec<KeyId> {
        self.keys.iter().map(|key| key_id(&id(key))).collect()
    }

    /// Begins to encrypt a file. Returns its head.
    fn seal(&self, path: &str) -> Result<(Vec<u8>, Sealer)> {
        let mut head = [&MAGIC[..], &FORMAT.to_le_bytes(), &id(&self.keys[0])].concat();
        head.resize(HEAD_BYTES, 0);
        let filled = SystemRandom::new().fill(&mut head[SALT_AT..]);
        filled.map_err(|_| anyhow!("the system has no random numbers"))?;
        let key = file_key(&self.keys[0], &head, path);
        Ok((head, Sealer(Pieces { key, rest: Vec::new(), number: 0 })))
    }
}

/// Encrypts a content with the first key.
pub(crate) fn seal(keys: &Keys, path: &str, content: Content) -> Result<Content> {
    let (head, sealer) = keys.seal(path)?;
    Ok(Box::new(Sealed { head: Some(head), content, sealer: Some(sealer) }))
}

struct Sealed {
    head: Option<Vec<u8>>,
    content: Content,
    sealer: Option<Sealer>,
}

impl Iterator for Sealed {
    type Item = Result<Vec<u8>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(head) = self.head.take() {
            return Some(Ok(head));
        }
        match self.content.next() {
            Some(Ok(bytes)) => self.sealer.as_mut().map(|sealer| Ok(sealer.push(&bytes))),
            // An incomplete content gets no last piece.
            Some(Err(error)) => self.sealer.take().map(|_| Err(error)),
            None => self.sealer.take().map(|sealer| Ok(sealer.finish())),
        }
    }
}

/// Reads the rest of a file after `count` keys.
fn read_keys(bytes: &[u8], count: usize) -> Option<Vec<[u8; KEY_BYTES]>> {
    if bytes.trim_ascii().is_empty() {
        return Some(Vec::new());
    }
    if count == KEYS_MAX {
        return None;
    }
    let before = |key, rest| Some([vec![key], read_keys(rest, count + 1)?].concat());
    let text = bytes.trim_ascii_start();
    let (line, rest) =
        text.split_at(text.iter().position(|byte| *byte == b'\n').unwrap_or(text.len()));
    if let Some(key) = std::str::from_utf8(line.trim_ascii()).ok().and_then(read_key) {
        return before(key, rest);
    }
    // Raw bytes, after the end of a line or not. A mistyped text is not taken for them, unless it
    // is a last key of exactly their length.
    let after_line =
        bytes.strip_prefix(b"\r\n").or(bytes.strip_prefix(b"\n")).filter(|_| count > 0);
    after_line.into_iter().chain([bytes]).find_map(|bytes| {
        let (key, rest) = bytes.split_first_chunk::<KEY_BYTES>()?;
        let is_text = key.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
        let is_last_line = count > 0 && rest.is_empty() && key[0] != b'\n';
        (!is_text || is_last_line).then(|| before(*key, rest))?
    })
}

fn key_id(id: &[u8]) -> KeyId {
    // Printed, it is the same text as the bytes in hexadecimal.
    KeyId(id.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

fn read_key(text: &str) -> Option<[u8; KEY_BYTES]> {
    if text.len() == 2 * KEY_BYTES {
        let byte = |at: usize| u8::from_str_radix(text.get(2 * at..2 * at + 2)?, 16).ok();
        return (0..KEY_BYTES).map(byte).collect::<Option<Vec<_>>>()?.try_into().ok();
    }
    BASE64_STANDARD.decode(text).ok()?.try_into().ok()
}

/// Returns what identifies a key without disclosing it.
fn id(key: &[u8]) -> [u8; 8] {
    let hash = digest(&SHA256, &[b"holdfast backup key ", key].concat());
    hash.as_ref()[..8].try_into().expect("the hash has 32 bytes")
}

fn file_key(key: &[u8; KEY_BYTES], head: &[u8], path: &str) -> LessSafeKey {
    let secret = Salt::new(HKDF_SHA256, &head[SALT_AT..]).extract(key);
    let info = [&head[..SALT_AT], path.as_bytes()];
    let expanded = secret.expand(&info, &AES_256_GCM).expect("the key is short enough");
    LessSafeKey::new(UnboundKey::from(expanded))
}

/// The pieces of a file.
struct Pieces {
    key: LessSafeKey,
    /// Bytes that do not fill a piece yet.
    rest: Vec<u8>,
    number: u64,
}

/// Position of a piece.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Piece {
    Inner,
    Last,
}

impl Pieces {
    fn nonce(&mut self, piece: Piece) -> Nonce {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&self.number.to_le_bytes());
        nonce[11] = u8::from(piece == Piece::Last);
        self.number += 1;
        Nonce::assume_unique_for_key(nonce)
    }
}

/// Encrypts a file.
struct Sealer(Pieces);

impl Sealer {
    /// Adds bytes. Returns complete pieces.
    fn push(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.0.rest.extend_from_slice(bytes);
        let mut out = Vec::new();
        // The last piece is marked, so one is always held back.
        while self.0.rest.len() > PIECE_BYTES {
            let rest = self.0.rest.split_off(PIECE_BYTES);
            let piece = std::mem::replace(&mut self.0.rest, rest);
            out.extend(self.seal(piece, Piece::Inner));
        }
        out
    }

    /// Returns the last piece.
    fn finish(mut self) -> Vec<u8> {
        let piece = std::mem::take(&mut self.0.rest);
        self.seal(piece, Piece::Last)
    }

    fn seal(&mut self, mut bytes: Vec<u8>, piece: Piece) -> Vec<u8> {
        let nonce = self.0.nonce(piece);
        let sealed = self.0.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes);
        sealed.expect("a piece is short enough");
        bytes
    }
}

/// Reads a file, encrypted or not.
pub(crate) struct Opener {
    keys: Option<Keys>,
    path: String,
    state: State,
}

enum State {
    /// The beginning of the file.
    Begun(Vec<u8>),
    Plain,
    Sealed(Box<Pieces>),
}

impl Opener {
    pub(crate) fn new(keys: Option<Keys>, path: &str) -> Opener {
        Opener { keys, path: path.to_owned(), state: State::Begun(Vec::new()) }
    }

    /// Adds bytes. Returns what they contain.
    pub(crate) fn push(&mut self, bytes: &[u8]) -> Result<Vec<u8>> {
        match &mut self.state {
            State::Plain => return Ok(bytes.to_vec()),
            State::Sealed(pieces) => pieces.rest.extend_from_slice(bytes),
            State::Begun(begun) => {
                begun.extend_from_slice(bytes);
                let is_sealed = begun.starts_with(&MAGIC);
                if is_sealed && begun.len() >= HEAD_BYTES {
                    let rest = begun.split_off(HEAD_BYTES);
                    let key = self.key()?;
                    self.state = State::Sealed(Box::new(Pieces { key, rest, number: 0 }));
                } else if !is_sealed && MAGIC.len() <= begun.len() {
                    let begun = std::mem::take(begun);
                    self.state = State::Plain;
                    return Ok(begun);
                }
            }
        }
        let State::Sealed(pieces) = &mut self.state else { return Ok(Vec::new()) };
        let mut out = Vec::new();
        while PIECE_BYTES + TAG_BYTES < pieces.rest.len() {
            let rest = pieces.rest.split_off(PIECE_BYTES + TAG_BYTES);
            let piece = std::mem::replace(&mut pieces.rest, rest);
            out.extend(open(pieces, piece, Piece::Inner)?);
        }
        Ok(out)
    }

    /// Returns the end of the content.
    pub(crate) fn finish(self) -> Result<Vec<u8>> {
        match self.state {
            State::Begun(begun) => Ok(begun),
            State::Plain => Ok(Vec::new()),
            State::Sealed(mut pieces) => {
                let piece = std::mem::take(&mut pieces.rest);
                open(&mut pieces, piece, Piece::Last)
            }
        }
    }

    /// Returns the key of the file whose head was read.
    fn key(&self) -> Result<LessSafeKey> {
        let State::Begun(head) = &self.state else { bail!("the head was read before") };
        let format = u32::from_le_bytes(head[4..8].try_into()?);
        ensure!(
            format == FORMAT,
            "it has format {format}: use a version after {}",
            env!("CARGO_PKG_VERSION")
        );
        let wanted = &head[8..SALT_AT];
        let name = key_id(wanted);
        let Some(keys) = &self.keys else {
            bail!("it is encrypted with key {name}: name its file by --backup-encryption-key-file");
        };
        let key = keys.keys.iter().find(|key| id(*key) == wanted).with_context(|| {
            format!("it is encrypted with key {name}, which {} does not hold", keys.path.display())
        })?;
        Ok(file_key(key, head, &self.path))
    }
}

fn open(pieces: &mut Pieces, mut piece: Vec<u8>, position: Piece) -> Result<Vec<u8>> {
    let nonce = pieces.nonce(position);
    let opened = pieces.key.open_in_place(nonce, Aad::empty(), &mut piece);
    let len = opened.map_err(|_| anyhow!("it is incomplete, damaged or another file"))?.len();
    piece.truncate(len);
    Ok(piece)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(directory: &FilePath, content: &[u8]) -> Result<Keys> {
        let path = directory.join("key");
        fs::write(&path, content).unwrap();
        Keys::read(&path)
    }

    fn sealed(keys: &Keys, path: &str, content: &[u8]) -> Vec<u8> {
        let parts: Vec<_> = content.chunks(99_999).map(<[u8]>::to_vec).collect();
        seal(keys, path, Box::new(parts.into_iter().map(Ok)))
            .unwrap()
            .flat_map(Result::unwrap)
            .collect()
    }

    fn opened(keys: Option<&Keys>, path: &str, bytes: &[u8], step: usize) -> Result<Vec<u8>> {
        let mut opener = Opener::new(keys.cloned(), path);
        let mut out = Vec::new();
        for part in bytes.chunks(step) {
            out.extend(opener.push(part)?);
        }
        out.extend(opener.finish()?);
        Ok(out)
    }

    #[test]
    fn files_of_any_size_are_read_in_any_pieces() {
        let directory = tempfile::tempdir().unwrap();
        let keys = keys(directory.path(), &[7; 32]).unwrap();
        for len in [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES] {
            let content: Vec<u8> = (0..=250).cycle().take(len).collect();
            let sealed = sealed(&keys, "a", &content);
            for step in [1_000, 70_000, usize::MAX] {
                assert!(
                    opened(Some(&keys), "a", &sealed, step).unwrap() == content,
                    "{len} {step}"
                );
                assert!(opened(None, "a", &content, step).unwrap() == content, "{len} {step}");
            }
        }
    }

    #[test]
    fn changed_and_moved_pieces_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let keys = keys(directory.path(), &[7; 32]).unwrap();
        let whole = sealed(&keys, "a", &[1; 3 * PIECE_BYTES]);
        let piece = PIECE_BYTES + TAG_BYTES;
        let (first, second) =
            (HEAD_BYTES..HEAD_BYTES + piece, HEAD_BYTES + piece..HEAD_BYTES + 2 * piece);
        let mut swapped = whole.clone();
        swapped[first.clone()].copy_from_slice(&whole[second.clone()]);
        swapped[second].copy_from_slice(&whole[first]);
        let mut flipped = whole.clone();
        flipped[20] ^= 1;
        let without_end = whole[..HEAD_BYTES + 2 * piece].to_vec();
        for damaged in [swapped, flipped, without_end, whole[..HEAD_BYTES].to_vec()] {
            assert!(opened(Some(&keys), "a", &damaged, usize::MAX).is_err());
        }
        assert!(opened(Some(&keys), "b", &whole, usize::MAX).is_err(), "it has another name");
    }

    #[test]
    fn keys_are_bytes_or_lines_and_wrong_ones_are_named() {
        let directory = tempfile::tempdir().unwrap();
        let keys = |content: &[u8]| keys(directory.path(), content);
        let file = sealed(&keys(&[7; 32]).unwrap(), "a", b"x");
        let (hex, base64) = ("07".repeat(32), BASE64_STANDARD.encode([7; 32]));
        let other = "08".repeat(32);
        for text in [format!("{hex}\n"), base64, format!("{other}\n{hex}\n")] {
            let keys = keys(text.as_bytes()).unwrap();
            assert_eq!(opened(Some(&keys), "a", &file, 9).unwrap(), b"x");
        }
        let line = format!("{other}\r\n").into_bytes();
        for parts in [[&line[..], &[7; 32]], [&[0x88; 32], &[7; 32]], [&[7; 32], b"\n"]] {
            let keys = keys(&parts.concat()).unwrap();
            assert_eq!(opened(Some(&keys), "a", &file, 9).unwrap(), b"x");
        }
        let wrong = keys(other.as_bytes()).unwrap();
        let error = opened(Some(&wrong), "a", &file, 9).unwrap_err().to_string();
        assert!(error.starts_with("it is encrypted with key ") && error.contains("does not hold"));
        let error = opened(None, "a", &file, 9).unwrap_err().to_string();
        assert!(error.ends_with("--backup-encryption-key-file"), "{error}");
        for content in [&b""[..], b"short", &[0xff; 33], &[b'g'; 64]] {
            let error = keys(content).err().unwrap().to_string();
            assert!(error.contains("holds no key"), "{error}");
        }
    }
}
