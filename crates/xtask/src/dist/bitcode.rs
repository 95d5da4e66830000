//! Reads the symbols of each crate from the unoptimised bitcode that `-Csave-temps` leaves.
//!
//! The program's own symbols would not do: most hot functions are inlined, and have none.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::Build;

/// End of the name of a file `CRATE-HASH.UNIT.rcgu.no-opt.bc`.
const SUFFIX: &str = ".rcgu.no-opt.bc";
const MAGIC: &[u8] = b"BC\xc0\xde";
/// ID of the block with the string table.
const STRING_TABLE: u32 = 23;

/// A codegen unit. With cargo's profile `dist`, each crate is one.
#[derive(Debug)]
pub(super) struct Unit {
    pub(super) name: String,
    /// Symbols of all its functions, without separators.
    pub(super) symbols: String,
}

/// Returns the units of a build. Files of other builds in the same directory are left out.
pub(super) fn units(build: &Build) -> Result<Vec<Unit>> {
    let directory = build.program.with_file_name("deps");
    let files: Vec<PathBuf> = fs::read_dir(&directory)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect())
        .with_context(|| format!("cannot list {}", directory.display()))?;
    let libraries = build.files.iter().filter_map(|file| stem(file)?.strip_prefix("lib"));
    // Cargo reports only a copy of the program, whose name has no hash.
    let program = fs::read(&build.program)
        .with_context(|| format!("cannot read {}", build.program.display()))?;
    let is_program = |file: &&PathBuf| {
        file.extension().is_none() && fs::read(file).is_ok_and(|content| content == program)
    };
    let programs = files.iter().filter(is_program).filter_map(|file| stem(file));
    let crates: BTreeSet<&str> = libraries.chain(programs).collect();

    let mut units = Vec::new();
    for file in &files {
        let name = file.file_name().and_then(|name| name.to_str()?.strip_suffix(SUFFIX));
        let Some((owner, unit)) = name.and_then(|name| name.split_once('.')) else { continue };
        if crates.contains(owner) {
            let bytes =
                fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
            let symbols = string_table(&bytes)
                .with_context(|| format!("cannot find the symbols in {}", file.display()))?;
            let symbols = String::from_utf8_lossy(symbols).into_owned();
            units.push(Unit { name: unit.to_owned(), symbols });
        }
    }
    ensure!(
        !units.is_empty(),
        "cannot check the compiler profile: {} has no files *{SUFFIX} of this build; remove that \
         directory and build again",
        directory.display()
    );
    Ok(units)
}

fn stem(file: &Path) -> Option<&str> {
    file.file_stem()?.to_str()
}

/// Returns the block with the string table.
///
/// After the magic, a file is a sequence of blocks. Each begins with two words of 4 bytes: bits 2
/// to 9 of the first are its ID, and the second is the number of words that follow.
fn string_table(bitcode: &[u8]) -> Option<&[u8]> {
    let mut rest = bitcode.strip_prefix(MAGIC)?;
    loop {
        let mut word = || Some(u32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?));
        let (id, words) = ((word()? >> 2) & 0xff, word()?);
        let block = rest.split_off(..usize::try_from(words).ok()?.checked_mul(4)?)?;
        if id == STRING_TABLE {
            return Some(block);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn string_table_is_found_behind_other_blocks() {
        let bitcode = b"BC\xc0\xde\x35\x14\0\0\x01\0\0\0LLVM\x5d\x0c\0\0\x02\0\0\0_ZN1fE\0\0";
        assert_eq!(string_table(bitcode), Some(&b"_ZN1fE\0\0"[..]));
        assert_eq!(string_table(&bitcode[..bitcode.len() - 1]), None);
    }
}
