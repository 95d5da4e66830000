//! Keeps the settings that are a machine's own from `setup remove` until the next `setup add`.
//!
//! A setting is a machine's own if it concerns only that machine, and the machines differed in it
//! when this one was removed. Only `setup remove` can see that, because the others may change
//! afterwards, so it records the names. All other settings come from the present machines, as they
//! do for a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use ctl::failure::note;
use settings::{SETTINGS_FILE_NAME, escaped_path};

use super::files::Files;
use super::machine::Machine;

/// The file with the names of the settings that differed. Hidden, so that no machine gets it.
const RECORD: &str = ".own-settings";

/// Settings that are always a machine's own, because they say where its data is.
const STORAGE: [&str; 2] = ["DATA_DIR", "WAL_DIR"];

/// Settings that depend on a machine's hardware or its surroundings. No others ever return: an old
/// value could shorten the retention of backups, end the audit log, or bootstrap a second cluster.
const OF_MACHINE: [&str; 9] = [
    "MEMORY_BUDGET_BYTES",
    "MEMORY_MLOCK",
    "CLIENT_THREADS",
    "LOG_OUTPUTS",
    "LOG_LEVEL",
    "ENABLE_LOG_ROTATION",
    "LOG_ROTATION_CONFIG_JSON",
    "DISTRIBUTED_TRACING_ADDRESS",
    "DISTRIBUTED_TRACING_INSTANCE_ID",
];

/// Settings that return only if the machine has kept its address.
const OF_ADDRESS: [&str; 5] = [
    "LISTEN_PEER_URLS",
    "LISTEN_CLIENT_URLS",
    "LISTEN_CLIENT_HTTP_URLS",
    "LISTEN_METRICS_URLS",
    "ADVERTISE_CLIENT_URLS",
];

/// Settings that `setup` writes for each machine, so that they always differ.
const OF_MEMBERSHIP: [&str; 4] =
    ["NAME", "INITIAL_ADVERTISE_PEER_URLS", "INITIAL_CLUSTER", "INITIAL_CLUSTER_STATE"];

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
pub(super) fn restore(former: &Path, machine: &Machine, files: &mut Files) {
    let shown = escaped_path(former);
    let Some(old) = Lines::read(former) else {
        note(&format!("warning: {shown} has no readable settings, so none of them are kept"));
        return;
    };
    // Releases before 0.5.0 have recorded nothing, so each difference counts.
    let record = fs::read_to_string(former.join(RECORD)).ok();
    let has_differed = |name: &str| record.as_ref().is_none_or(|it| it.lines().any(|n| n == name));
    let peer_urls = old.0.get("INITIAL_ADVERTISE_PEER_URLS");
    let has_moved = !peer_urls.is_some_and(|lines| lines.concat().contains(&machine.peer_url()));
    let is_own = |name: &str| {
        let is_local = OF_MACHINE.contains(&name) || (OF_ADDRESS.contains(&name) && !has_moved);
        STORAGE.contains(&name) || (is_local && has_differed(name))
    };
    let text = files.text(SETTINGS_FILE_NAME).unwrap_or_default();
    let differences = old.differences(&Lines::of(&text));
    let (own, mut shared): (BTreeSet<_>, BTreeSet<_>) =
        differences.into_iter().partition(|name| is_own(name));

    let is_generated = |name: &str| OF_MEMBERSHIP.contains(&name) || OF_ADDRESS.contains(&name);
    shared.retain(|name| has_differed(name) && !is_generated(name));
    if !shared.is_empty() {
        note(&format!(
            "{} gets these settings from the other machines, although they were different in \
             {shown}: {}.",
            machine.name,
            listed(&shared)
        ));
    }
    if own.is_empty() {
        return;
    }

    let others = text.lines().filter(|line| setting_of(line).is_none_or(|it| !own.contains(it)));
    let restored = own.iter().filter_map(|name| old.0.get(name)).flatten().map(String::as_str);
    files.put(SETTINGS_FILE_NAME, Vec::from_iter(others.chain(restored)).join("\n") + "\n");
    note(&format!("{} keeps its own settings from {shown}: {}.", machine.name, listed(&own)));
}

fn listed(settings: &BTreeSet<String>) -> String {
    Vec::from_iter(settings.iter().map(|name| format!("HOLDFAST_{name}"))).join(", ")
}
