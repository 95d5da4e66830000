//! Compressed files: the third format of backups.
//!
//! Such a file is a sequence of Zstandard frames with checksums (RFC 8878), and is encrypted after
//! that. `zstd -d` gives the file of the second format, whose name it has.
//!
//! A file may expand to [`RATIO_MAX`] times its size, and one frame more. The writer pads better
//! results with skippable frames. So a reader stops a file that expands without end, and never
//! refuses one of ours.

use std::iter;

use backup_core::store::{Cause, Content, Sink, StoreError};
use zstd::bulk::Compressor;
use zstd::stream::raw::{CParameter, DParameter, Decoder, Operation};

const MAGIC: [u8; 4] = 0xFD2F_B528_u32.to_le_bytes();
const SKIPPABLE_MAGIC: [u8; 4] = 0x184D_2A50_u32.to_le_bytes();

/// The library's default level.
const LEVEL: i32 = 3;

/// Content of a frame, in bytes.
const FRAME_BYTES: usize = 1 << 20;

/// Binary logarithm of the largest window that a reader allocates. RFC 8878 recommends 8 MB.
const WINDOW_LOG_MAX: u32 = 23;

const RATIO_MAX: usize = 64;

/// Size of the pieces that a reader passes on, in bytes.
const PIECE_BYTES: usize = 128 << 10;

/// Compresses a content.
pub(crate) fn compress(content: Content) -> Result<Content, StoreError> {
    let failed = |error| StoreError::new(Cause::Other, error).context("the compression has failed");
    let mut compressor = Compressor::new(LEVEL).map_err(failed)?;
    compressor.set_parameter(CParameter::ChecksumFlag(true)).map_err(failed)?;
    let (mut content, mut piece, mut taken) = (content.fuse(), Vec::new(), 0);
    let mut next = move || {
        let mut plain = Vec::new();
        while plain.len() < FRAME_BYTES {
            if taken == piece.len() {
                let Some(next) = content.next() else { break };
                (piece, taken) = (next?, 0);
            }
            let len = (piece.len() - taken).min(FRAME_BYTES - plain.len());
            plain.extend_from_slice(&piece[taken..][..len]);
            taken += len;
        }
        if plain.is_empty() {
            return Ok(None);
        }
        let mut frame = compressor.compress(&plain).map_err(failed)?;
        if let Some(padding) = plain.len().div_ceil(RATIO_MAX).checked_sub(frame.len()) {
            frame.extend(SKIPPABLE_MAGIC);
            frame.extend(u32::try_from(padding).expect("a frame is small").to_le_bytes());
            frame.extend(iter::repeat_n(0, padding));
        }
        // An upload collects frames by their lengths.
        frame.shrink_to_fit();
        Ok(Some(frame))
    };
    Ok(Box::new(iter::from_fn(move || next().transpose())))
}

/// Returns the content of a whole file, compressed or not.
pub(crate) fn expand(file: Vec<u8>) -> Result<Vec<u8>, StoreError> {
    if !file.starts_with(&MAGIC) {
        return Ok(file);
    }
    let (mut expander, mut content) = (Expander::default(), Vec::new());
    let mut append = |piece: &[u8]| {
        content.extend_from_slice(piece);
        Ok(())
    };
    expander.push(&file, &mut append)?;
    expander.finish(&mut append)?;
    Ok(content)
}

/// Reads a file in pieces, compressed or not.
pub(crate) enum Expander {
    /// The first bytes, which do not tell yet.
    Begun(Vec<u8>),
    Plain,
    Compressed(Frames),
}

pub(crate) struct Frames {
    decoder: Decoder<'static>,
    piece: Vec<u8>,
    /// How many more bytes the file so far may expand to.
    credit: usize,
    is_within_frame: bool,
}

fn damaged(why: impl std::fmt::Display) -> StoreError {
    StoreError::new(Cause::Unusable, why).context("its compressed data is damaged")
}

impl Default for Expander {
    fn default() -> Expander {
        Expander::Begun(Vec::new())
    }
}

impl Expander {
    /// Adds bytes, and passes on what they contain.
    pub(crate) fn push(&mut self, bytes: &[u8], sink: Sink<'_>) -> Result<(), StoreError> {
        let begun = match self {
            Expander::Plain => return sink(bytes),
            Expander::Compressed(frames) => return frames.push(bytes, sink),
            Expander::Begun(begun) => begun,
        };
        let (first, rest) = bytes.split_at(bytes.len().min(MAGIC.len() - begun.len()));
        begun.extend_from_slice(first);
        let Some(&magic) = begun.first_chunk() else { return Ok(()) };
        *self = if magic == MAGIC { Expander::Compressed(Frames::new()?) } else { Expander::Plain };
        self.push(&magic, sink)?;
        self.push(rest, sink)
    }

    /// Ends the file. If whole frames are missing, the content's own checks find that.
    pub(crate) fn finish(self, sink: Sink<'_>) -> Result<(), StoreError> {
        match self {
            Expander::Begun(begun) => sink(&begun),
            Expander::Compressed(it) if it.is_within_frame => Err(damaged("it ends too early")),
            Expander::Compressed(_) | Expander::Plain => Ok(()),
        }
    }
}

impl Frames {
    fn new() -> Result<Frames, StoreError> {
        let failed = |error| StoreError::new(Cause::Other, error);
        let mut decoder = Decoder::new().map_err(failed)?;
        decoder.set_parameter(DParameter::WindowLogMax(WINDOW_LOG_MAX)).map_err(failed)?;
        let piece = vec![0; PIECE_BYTES];
        Ok(Frames { decoder, piece, credit: FRAME_BYTES, is_within_frame: false })
    }

    fn push(&mut self, mut bytes: &[u8], sink: Sink<'_>) -> Result<(), StoreError> {
        let mut has_more = false;
        while has_more || !bytes.is_empty() {
            let step = self.decoder.run_on_buffers(bytes, &mut self.piece).map_err(damaged)?;
            bytes = &bytes[step.bytes_read..];
            self.is_within_frame = step.remaining > 0;
            has_more = self.is_within_frame && step.bytes_written == PIECE_BYTES;
            let credit = self.credit.saturating_add(step.bytes_read * RATIO_MAX);
            self.credit = credit.checked_sub(step.bytes_written).ok_or_else(|| {
                damaged(format_args!("it expands to more than {RATIO_MAX} times its size"))
            })?;
            sink(&self.piece[..step.bytes_written])?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compressed(content: &[u8]) -> Vec<u8> {
        let pieces = Vec::from_iter(content.chunks(700_001).map(|piece| Ok(piece.to_vec())));
        compress(Box::new(pieces.into_iter())).unwrap().flat_map(Result::unwrap).collect()
    }

    /// Returns all that is passed on, and how the reading has ended.
    fn read(file: &[u8], piece_bytes: usize) -> (Vec<u8>, Result<(), StoreError>) {
        let (mut expander, mut content) = (Expander::default(), Vec::new());
        let mut append = |piece: &[u8]| {
            content.extend_from_slice(piece);
            Ok(())
        };
        let pushed = file.chunks(piece_bytes).try_for_each(|it| expander.push(it, &mut append));
        let end = pushed.and_then(|()| expander.finish(&mut append));
        (content, end)
    }

    #[test]
    fn both_kinds_of_files_are_read_in_pieces_of_any_size() {
        let text = String::from_iter((0..200_000).map(|at| format!("key {at} "))).into_bytes();
        for content in [b"HF".to_vec(), text, vec![0; PIECE_BYTES], vec![0; 5 * FRAME_BYTES]] {
            let file = compressed(&content);
            assert!(file.len() < 20 + content.len() / 4, "{} bytes", file.len());
            assert!(zstd::decode_all(&*file).unwrap() == content);
            for (file, piece_bytes) in [(&file, 3), (&file, 1 << 30), (&content, 1_000)] {
                assert!(read(file, piece_bytes) == (content.clone(), Ok(())), "{piece_bytes}");
            }
        }
    }

    #[test]
    fn damage_never_gives_another_content() {
        let content = String::from_iter((0..100).map(|at| format!("key {at} "))).into_bytes();
        let file = compressed(&content);
        for at in MAGIC.len()..file.len() {
            assert_eq!(expand(file[..at].to_vec()).unwrap_err().cause, Cause::Unusable);
            let mut flipped = file.clone();
            flipped[at] ^= 8;
            assert!(expand(flipped).map_or_else(|it| it.is_of_file(), |it| it == content), "{at}");
        }
    }

    #[test]
    fn file_that_expands_without_end_is_stopped_early() {
        let frame = zstd::encode_all(&*vec![0; FRAME_BYTES], LEVEL).unwrap();
        let (content, end) = read(&frame.repeat(200), 1 << 30);
        assert!(end.unwrap_err().text.contains("expands") && content.len() < 2 * FRAME_BYTES);
    }

    #[test]
    fn content_that_fails_is_an_error() {
        let failure = StoreError::new(Cause::Other, "damaged");
        let content = Box::new([Ok(vec![1]), Err(failure.clone())].into_iter());
        assert_eq!(compress(content).unwrap().next(), Some(Err(failure)));
    }
}
