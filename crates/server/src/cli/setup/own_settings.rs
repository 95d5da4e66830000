//! Keeps the settings that are a machine's own from `setup remove` until the next `setup add`.
//!
//! A setting is a machine's own if the machines differed in it when this one was removed. Only
//! `setup remove` can see that, because the others may change afterwards, so it records the names.
//! All other settings come from the present machines, as they do for a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use ctl::failure::note;
use settings::{SETTINGS_FILE_NAME, SettingsFile, escaped_path};

use super::files::Files;
use super::machine::Machine;

/// The file with the names of the settings that differed. Hidden, so that no machine gets it.
const RECORD: &str = ".own-settings";

/// Settings that are always a machine's own, because they say where its data is.
const STORAGE: [&str; 2] = ["DATA_DIR", "WAL_DIR"];

/// Settings that never return. An old value could bootstrap a second cluster, write to the wrong
/// repository, or accept a revoked certificate.
const OF_CLUSTER: [&str; 11] = [
    "NAME",
    "INITIAL_ADVERTISE_PEER_URLS",
    "INITIAL_CLUSTER",
    "INITIAL_CLUSTER_STATE",
    "INITIAL_CLUSTER_TOKEN",
    "FORCE_NEW_CLUSTER",
    "BACKUP_URL",
    "BACKUP_PREFIX",
    "BACKUP_ENCRYPTION_KEY_FILE",
    "CLIENT_CRL_FILE",
    "PEER_CRL_FILE",
];

/// Returns whether a file is one of a machine's keys or certificates, which are never reused.
pub(super) fn is_identity(file: &Path) -> bool {
    let name = file.to_string_lossy();
    name.starts_with("member.") || name.starts_with("peer.")
}

/// Returns the member's setting that a line sets, without its prefix: `DATA_DIR`.
fn setting_of(line: &str) -> Option<&str> {
    let name = line.split_once('=')?.0.trim().trim_start_matches("export ").trim();
    name.strip_prefix("HOLDFAST_").or(name.strip_prefix("ETCD_"))
}

/// The lines of a settings file, by the setting that they set.
struct Lines(BTreeMap<String, Vec<String>>);

impl Lines {
    fn of(text: &str) -> Lines {
        let mut lines = BTreeMap::<String, Vec<String>>::new();
        for line in text.lines().map(str::trim) {
            if let Some(name) = setting_of(line) {
                lines.entry(name.to_owned()).or_default().push(line.to_owned());
            }
        }
        Lines(lines)
    }

    /// Returns `None` if the directory has no settings that can be read.
    fn read(dir: &Path) -> Option<Lines> {
        Some(Lines::of(&settings::secret::text(&fs::read(dir.join(SETTINGS_FILE_NAME)).ok()?)?))
    }

    /// Returns the settings that only one of the two has, or that have different lines.
    fn differences(&self, other: &Lines) -> BTreeSet<String> {
        let names = self.0.keys().chain(other.0.keys());
        names.filter(|name| self.0.get(*name) != other.0.get(*name)).cloned().collect()
    }
}

/// Records in a machine's directory in which settings it differs from any of the others.
pub(super) fn record(dir: &Path, others: impl Iterator<Item = PathBuf>) -> Result<()> {
    let Some(own) = Lines::read(dir) else { return Ok(()) };
    let others = others.filter_map(|other| Lines::read(&other));
    let names = BTreeSet::from_iter(others.flat_map(|other| own.differences(&other)));
    let mut files = Files::default();
    files.put(RECORD, String::from_iter(names.into_iter().map(|name| name + "\n")));
    files.write(dir)
}

/// Gives the new files of a machine its own settings from its `former` directory.
pub(super) fn restore(former: &Path, machine: &Machine, files: &mut Files) -> Result<()> {
    let shown = escaped_path(former);
    let Some(old) = Lines::read(former) else {
        note(&format!("warning: {shown} has no readable settings, so none of them are kept"));
        return Ok(());
    };
    // Releases before 0.5.0 have recorded nothing, so each difference counts.
    let record = fs::read_to_string(former.join(RECORD)).ok();
    let has_differed = |name: &str| record.as_ref().is_none_or(|it| it.lines().any(|n| n == name));
    let peer_urls = old.0.get("INITIAL_ADVERTISE_PEER_URLS");
    let has_moved = !peer_urls.is_some_and(|lines| lines.concat().contains(&machine.peer_url()));
    let is_own = |name: &str| {
        let is_outdated = OF_CLUSTER.contains(&name) || (has_moved && name.ends_with("_URLS"));
        STORAGE.contains(&name) || (has_differed(name) && !is_outdated)
    };
    let text = files.text(SETTINGS_FILE_NAME).unwrap_or_default();
    let mut own = old.differences(&Lines::of(&text));
    own.retain(|name| is_own(name));
    if own.is_empty() {
        return Ok(());
    }

    let shared = text.lines().filter(|line| setting_of(line).is_none_or(|it| !own.contains(it)));
    let restored = own.iter().filter_map(|name| old.0.get(name)).flatten().map(String::as_str);
    files.put(SETTINGS_FILE_NAME, Vec::from_iter(shared.chain(restored)).join("\n") + "\n");
    restore_files(former, &own, files)?;
    let names = Vec::from_iter(own.iter().map(|name| format!("HOLDFAST_{name}"))).join(", ");
    note(&format!("{} keeps its own settings from {shown}: {names}.", machine.name));
    Ok(())
}

/// Adds the files of the `former` directory that the `own` settings refer to, if they are missing.
fn restore_files(former: &Path, own: &BTreeSet<String>, files: &mut Files) -> Result<()> {
    // Invalid settings are reported by `setup script`.
    let Ok(settings) = SettingsFile::read(former) else { return Ok(()) };
    let is_own = |flag: &str| own.contains(&flag.to_uppercase().replace('-', "_"));
    let values = settings.flags.iter().filter(|(flag, _)| is_own(flag)).map(|(_, value)| value);
    let paths = Vec::from_iter(values.filter_map(|it| Path::new(it).strip_prefix(former).ok()));
    if paths.is_empty() {
        return Ok(());
    }
    for (name, content) in Files::read(former)?.0 {
        if !is_identity(&name) && paths.iter().any(|path| name.starts_with(path)) {
            files.0.entry(name).or_insert(content);
        }
    }
    Ok(())
}
