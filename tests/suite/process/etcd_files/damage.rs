//! Every command that reads etcd's files refuses damaged ones. It names the place that is wrong,
//! and leaves no data directory behind.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use tests::programs::require;
use tests::{Cluster, Options, Server, programs};

use super::save;
use crate::process::run;

/// Length of the header of a page in bytes, and of each element behind it.
const HEAD: usize = 16;

/// Types of pages.
const BRANCH: usize = 1;
const LEAF: usize = 2;

/// A database file of etcd.
struct File(Vec<u8>);

impl File {
    /// Returns a number in the file.
    fn number(&self, at: usize, len: usize) -> usize {
        self.0[at..at + len].iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte))
    }

    /// Returns the number at this position of the newer of both first pages.
    fn meta(&self, at: usize, len: usize) -> usize {
        let second = self.page_bytes();
        let is_second = self.number(64, 8) < self.number(second + 64, 8);
        self.number(at + if is_second { second } else { 0 }, len)
    }

    fn page_bytes(&self) -> usize {
        self.number(24, 4)
    }

    /// Returns the position of the root page of the bucket `key`.
    fn keys(&self) -> Result<usize> {
        let list = self.meta(32, 8) * self.page_bytes();
        let count = self.number(list + 10, 2);
        let root = (0..count).find_map(|at| {
            let element = list + HEAD + 16 * at;
            let name = element + self.number(element + 4, 4);
            self.0[name..].starts_with(b"key").then(|| self.number(name + 3, 8))
        });
        Ok(root.context("there is no bucket `key`")? * self.page_bytes())
    }

    /// Returns this file with some bytes replaced.
    fn with(&self, at: usize, bytes: &[u8]) -> Vec<u8> {
        let mut file = self.0.clone();
        file[at..at + bytes.len()].copy_from_slice(bytes);
        file
    }

    /// Returns this file with a flipped bit.
    fn flipped(&self, at: usize) -> Vec<u8> {
        self.with(at, &[self.0[at] ^ 1])
    }

    /// Returns damaged copies, each with what the error should say.
    fn damaged(&self) -> Result<Vec<(Vec<u8>, String)>> {
        let page_bytes = self.page_bytes();
        let pages = self.meta(56, 8);
        let mut damaged = Vec::new();
        for page in 1..pages {
            // Only the first page is left of the first two.
            let pages = if page == 1 { self.number(56, 8) } else { pages };
            let text = format!("page {page} is missing or cut off, and {pages} pages are expected");
            damaged.push((self.0[..page * page_bytes].to_vec(), text));
        }
        let branch = self.keys()?;
        ensure!(self.number(branch + 8, 2) == BRANCH, "the file is too small for the test");
        let first_child = branch + HEAD + 8;
        let leaf = self.number(first_child, 8) * page_bytes;
        ensure!(self.number(leaf + 8, 2) == LEAF, "the file is too large for the test");
        let page = |at: usize| format!("page {} is damaged: ", at / page_bytes);
        let elements = "its elements and their keys do not fit";
        let order = "its keys are out of order";
        let first_child_bytes = &self.0[first_child..first_child + 8];
        let first_key = leaf + HEAD + self.number(leaf + HEAD + 4, 4);
        damaged.extend([
            (self.flipped(branch + 10), page(branch) + elements),
            (self.flipped(branch + HEAD), page(branch) + elements),
            (
                self.with(first_child + 16, first_child_bytes),
                page(leaf) + "it belongs to two places",
            ),
            (self.flipped(leaf), page(leaf) + "it has another number"),
            (self.flipped(leaf + 8), page(leaf) + "it is neither branch nor leaf"),
            (self.flipped(leaf + 10), page(leaf) + elements),
            (self.flipped(leaf + HEAD + 8), page(leaf) + elements),
            (self.with(first_key, &[0x7f]), page(leaf) + order),
        ]);
        Ok(damaged)
    }
}

/// Runs a command that creates a data directory, or describes a file.
fn holdfast(words: &[&str], input: &Path, data: &Path) -> Result<Output> {
    let mut command = Command::new(programs::holdfast()?);
    command.args(words).arg(input);
    if words != ["snapshot", "status"] {
        command.arg("--data-dir").arg(data);
    }
    command.output().context("cannot start holdfast")
}

/// Checks that a command fails with this text and a remedy, and creates nothing.
fn check_refused(words: &[&str], input: &Path, text: &str) -> Result<()> {
    let data = input.with_extension("data");
    let output = holdfast(words, input, &data)?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(!output.status.success(), "{words:?} accepts a file although {text}");
    ensure!(error.contains(text), "{words:?} says {error}, and not that {text}");
    ensure!(error.contains("use "), "{words:?} names no remedy: {error}");
    ensure!(!data.exists(), "{words:?} leaves a data directory behind: {error}");
    Ok(())
}

/// Writes enough for a tree with branches.
async fn start_etcd() -> Result<Cluster> {
    let etcd = Cluster::start(Options::new(Server::Etcd, 1))?;
    let client = etcd.client(0)?;
    for at in 0..20 {
        client.put(&format!("key{at}"), &format!("value {at:01000}")).await?;
    }
    Ok(etcd)
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn damaged_snapshot_is_refused_with_the_place_that_is_wrong() {
        require(programs::etcd());
        run(async {
            let etcd = start_etcd().await?;
            let path = save(&etcd, "snapshot.db")?;
            let file = File(fs::read(&path)?);
            let len = file.0.len();
            let value = (0..len).find(|at| file.0[*at..].starts_with(b"value 0"));
            let value = value.context("there is no value in the file")?;
            let mut damaged = file.damaged()?;
            damaged.extend([
                (file.flipped(16), "page 0 is damaged: its checksum".to_owned()),
                (file.flipped(40), "page 0 is damaged: its checksum".to_owned()),
                (
                    file.flipped(file.page_bytes() + 40),
                    "page 1 is damaged: its checksum".to_owned(),
                ),
                (file.flipped(value), "is damaged: its SHA-256 is".to_owned()),
                (file.flipped(len - 1), "is damaged: its SHA-256 is".to_owned()),
                (file.0[..len - 1].to_vec(), "its pages are followed by 31 bytes".to_owned()),
            ]);
            for (bytes, text) in damaged {
                fs::write(&path, bytes)?;
                check_refused(&["snapshot", "status"], &path, &text)?;
                check_refused(&["snapshot", "restore"], &path, &text)?;
            }
            fs::write(&path, file.with(0, &[0x1f, 0x8b, 8]))?;
            check_refused(&["snapshot", "restore"], &path, "is compressed: unpack it with gzip")?;
            fs::write(&path, &file.0[..len - 32])?;
            check_refused(&["snapshot", "restore"], &path, "has no SHA-256 at its end")?;
            for words in
                [&["snapshot", "status"][..], &["snapshot", "restore", "--skip-hash-check"]]
            {
                let output = holdfast(words, &path, &path.with_extension("data"))?;
                ensure!(output.status.success(), "{words:?} needs the hash: {output:?}");
            }
            Ok(())
        });
    }

    #[test]
    fn damaged_data_of_a_member_is_refused_with_the_place_that_is_wrong() {
        require(programs::etcd());
        run(async {
            let mut etcd = start_etcd().await?;
            // The database has everything then.
            etcd.stop(0)?;
            let data = etcd.data(0);
            let import = |text: &str| check_refused(&["import"], &data, text);
            let path = data.join("member/snap/db");
            let file = File(fs::read(&path)?);
            for (bytes, text) in file.damaged()? {
                fs::write(&path, bytes)?;
                import(&text)?;
            }
            let both = File(file.flipped(40)).flipped(file.page_bytes() + 40);
            fs::write(&path, both)?;
            import("both pages at its beginning are damaged")?;

            // etcd starts with one of both pages, as its log has what is missing. So does this.
            fs::write(&path, file.flipped(40))?;
            let imported = holdfast(&["import"], &data, &data.with_extension("one"))?;
            let said = String::from_utf8_lossy(&imported.stdout);
            ensure!(said.contains("revision 21, 20 keys"), "{said}{imported:?}");

            fs::write(&path, &file.0)?;
            let log = fs::read_dir(data.join("member/wal"))?.map(|entry| Ok(entry?.path()));
            let mut log = log.collect::<Result<Vec<_>>>()?;
            log.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
            let [log] = &log[..] else { anyhow::bail!("the log has several files: {log:?}") };
            let good = File(fs::read(log)?);
            let value = (0..good.0.len()).find(|at| good.0[*at..].starts_with(b"value 0"));
            let value = value.context("there is no value in the log")?;
            for bytes in [good.flipped(value), good.0[..value].to_vec()] {
                fs::write(log, bytes)?;
                import(".wal is damaged or incomplete at offset")?;
            }
            fs::remove_file(log)?;
            import("has no files of etcd's log")?;
            Ok(())
        });
    }
}
