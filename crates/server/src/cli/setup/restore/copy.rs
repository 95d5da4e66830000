//! Turns the directory of a cluster into that of a copy, which never writes to the repository of
//! the original.
//!
//! The settings keep the original's repository in comments. No member reads those, but a later
//! `setup restore --copy` does.
//!
//! ```text
//! # original: HOLDFAST_BACKUP_URL=file:///mnt/backups
//! HOLDFAST_BACKUP_URL=file:///mnt/rehearsals
//! ```

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ctl::failure::note;
use settings::{SETTINGS_FILE_NAME, SettingsFile, escaped_path};

use super::super::directory::{ADMIN, Directory};
use super::super::files::{self, Files};
use super::lineages;
use super::target::Target;

/// Begins each line with a backup setting of the original.
const ORIGINAL: &str = "# original: ";

const URL: &str = "HOLDFAST_BACKUP_URL";

/// The lines of a settings file, by their purpose.
#[derive(Debug, Default)]
struct Lines<'a> {
    /// The backup settings of the original.
    original: Vec<&'a str>,
    /// The backup settings that the directory has as a copy. Empty if it is none yet.
    own: Vec<&'a str>,
    others: Vec<&'a str>,
}

impl Lines<'_> {
    fn of(text: &str) -> Lines<'_> {
        let mut lines = Lines::default();
        for line in text.lines() {
            match line.strip_prefix(ORIGINAL) {
                Some(setting) => lines.original.push(setting),
                None if backup_setting(line).is_some() => lines.own.push(line),
                None => lines.others.push(line),
            }
        }
        if lines.original.is_empty() {
            lines.original = std::mem::take(&mut lines.own);
        }
        lines
    }

    fn for_reading(&self) -> String {
        [&self.others[..], &self.original].concat().join("\n") + "\n"
    }

    /// Returns the settings of the copy, without the URL of its repository.
    fn for_copy(&self, url: Option<&str>) -> String {
        let model = if self.own.is_empty() { &self.original } else { &self.own };
        // A member refuses the other backup settings without a URL.
        let is_kept = |line: &&&str| url.is_some() && backup_setting(line) != Some("URL");
        let own = model.iter().filter(is_kept).map(|line| format!("{line}\n"));
        let others = self.others.iter().map(|line| format!("{line}\n"));
        let comments = self.original.iter().map(|line| format!("{ORIGINAL}{line}\n"));
        others.chain(comments).chain(own).collect()
    }
}

/// Returns the name of the backup setting in a line, such as `URL`.
fn backup_setting(line: &str) -> Option<&str> {
    let name = line.split_once('=')?.0.trim().trim_start_matches("export ").trim();
    name.strip_prefix("HOLDFAST_BACKUP_").or(name.strip_prefix("ETCD_BACKUP_"))
}

/// Returns the files of a directory, with other settings.
fn with_settings(dir: &Path, rewrite: impl Fn(&Lines<'_>) -> String) -> Result<Files> {
    let mut files = Files::read(dir)?;
    let unreadable = || format!("the settings in {} cannot be read", escaped_path(dir));
    let text = files.text(SETTINGS_FILE_NAME).with_context(unreadable)?;
    files.put(SETTINGS_FILE_NAME, rewrite(&Lines::of(&text)));
    Ok(files)
}

/// Returns the files with which a machine reads the original's repository.
pub(super) fn files_for_reading(dir: &Path) -> Result<Files> {
    with_settings(dir, |lines| lines.for_reading())
}

/// Returns the files of a machine or of the administrator that back up to `url`, or not at all.
fn files_of_copy(dir: &Path, url: Option<&str>) -> Result<Files> {
    let mut files = with_settings(dir, |lines| lines.for_copy(url))?;
    url.map(|url| files.set(URL, url)).transpose()?;
    ensure!(
        backup_url(dir, &files)?.as_deref() == url,
        "the settings in {} take the repository from another file: set {URL} in them instead",
        escaped_path(dir)
    );
    Ok(files)
}

/// Returns the repository that files would name if they were in `dir`.
pub(super) fn backup_url(dir: &Path, files: &Files) -> Result<Option<String>> {
    let text = files.text(SETTINGS_FILE_NAME).unwrap_or_default();
    let staged = files::stage(dir, text.as_bytes())?;
    let url = SettingsFile::read(staged.path())?.flags.remove("backup-url");
    Ok(url.map(|url| url.to_string_lossy().into_owned()))
}

/// Returns whether a URL names a repository, or a path inside it.
fn is_inside(url: &str, repository: &str) -> bool {
    Path::new(url).starts_with(repository)
}

/// Checks that a copy would leave the original alone, and rewrites the directory's settings.
/// Returns the highest revision in the copy's own repository, or 0.
pub(super) fn convert(
    directory: &Directory,
    targets: &[Target<'_>],
    (source, source_url): (&Files, &str),
    url: Option<&str>,
) -> Result<u64> {
    let originals = lineages::list(&targets[0], source)?;
    for target in targets {
        let held = target.held_data()?.map(|data| data.cluster_id);
        ensure!(
            !originals.iter().any(|lineage| Some(lineage.cluster_id) == held),
            "{} holds data of the original cluster, and a copy needs other machines: change them \
             with `holdfast setup add` and `setup remove`, or move that data away",
            target.machine.name
        );
    }
    let dirs = targets.iter().map(|target| target.dir.clone()).chain([directory.path.join(ADMIN)]);
    let converted = dirs.map(|dir| Ok((files_of_copy(&dir, url)?, dir)));
    let converted = converted.collect::<Result<Vec<_>>>()?;
    let mut earlier_copies = Vec::new();
    if let Some(url) = url {
        let not_separate = || {
            format!(
                "--backup-url {url} is in the original's repository, or holds its backups: give a \
                 separate repository, or leave the flag out"
            )
        };
        ensure!(!is_inside(url, source_url), not_separate());
        earlier_copies = lineages::list(&targets[0], &converted[0].0)?;
        // A link or a second mount can give one directory two URLs.
        let is_shared = |id| originals.iter().any(|original| original.id == id);
        ensure!(!earlier_copies.iter().any(|lineage| is_shared(lineage.id)), not_separate());
    }
    converted.iter().try_for_each(|(files, dir)| files.write(dir))?;
    let backups = url.map_or("has no backups".to_owned(), |url| format!("backs up to {url}"));
    note(&format!("{} now describes a copy, which {backups}.", escaped_path(&directory.path)));
    Ok(earlier_copies.iter().map(|lineage| lineage.revision).max().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETTINGS: &str =
        "HOLDFAST_NAME=m\nexport ETCD_BACKUP_URL=file:///a\nHOLDFAST_BACKUP_PREFIX=p\n";

    #[test]
    fn copy_reads_the_original_again_after_each_conversion() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, settings) = (dir.path(), dir.path().join(SETTINGS_FILE_NAME));
        std::fs::write(&settings, SETTINGS).unwrap();
        for url in [Some("file:///b"), None, Some("file:///c"), Some("file:///d")] {
            files_of_copy(dir, url).unwrap().write(dir).unwrap();
            let flags = SettingsFile::read(dir).unwrap().flags;
            assert_eq!(flags.get("backup-url").and_then(|url| url.to_str()), url);
            assert_eq!(flags.contains_key("backup-prefix"), url.is_some());
            assert_eq!(files_for_reading(dir).unwrap().text(SETTINGS_FILE_NAME).unwrap(), SETTINGS);
        }
    }

    #[test]
    fn only_whole_parts_of_a_path_count_as_inside() {
        assert!(is_inside("s3://bucket/prod/", "s3://bucket/prod"));
        assert!(is_inside("file:///mnt//backups/drill", "file:///mnt/backups/"));
        assert!(!is_inside("s3://bucket/prod-drill", "s3://bucket/prod"));
    }
}
