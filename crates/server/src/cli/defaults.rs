//! `--settings`: gives commands their endpoints, certificates, backups and members.
//!
//! The order is: a flag, the file of `--settings`, an `ETCDCTL_` variable, the file of
//! `HOLDFAST_SETTINGS`. The settings become variables and words, so no command knows about them.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::{Arg, Command, ValueHint, value_parser};
use ctl::arguments::{CONNECTION, locate};
use ctl::failure::note;
use ctl::past::flag_text;
use settings::{Environment, InitialCluster, Location, REPOSITORY_FLAGS, SettingsFile, Url};

/// The settings of the package, and the data directory that its unit adds to them.
pub(super) const PACKAGE_FILE: &str = "/etc/default/holdfast";
pub(super) const PACKAGE_DATA_DIR: &str = "/var/lib/holdfast";

pub(super) const ENDPOINTS: &str = "ETCDCTL_ENDPOINTS";

/// The flags with which a restore or an import creates a member.
const MEMBER_FLAGS: [&str; 7] = [
    "name",
    "data-dir",
    "wal-dir",
    "initial-cluster",
    "initial-cluster-token",
    "initial-advertise-peer-urls",
    "storage-format",
];

/// A command line with its environment.
pub(super) struct Line {
    pub(super) words: Vec<OsString>,
    pub(super) environment: Environment,
    /// What a suggested command begins with.
    pub(super) program: String,
    /// The settings that it was completed from.
    pub(super) settings: Option<SettingsFile>,
}

fn has(command: &Command, id: &str) -> bool {
    command.get_arguments().any(|flag| flag.get_id() == id)
}

/// Adds the flag to a command that can use it.
pub(super) fn with_flag(command: Command) -> Command {
    let flag = (Arg::new("settings").long("settings").value_name("PATH").help_heading(CONNECTION))
        .value_parser(value_parser!(OsString))
        .value_hint(ValueHint::FilePath)
        .hide_short_help(!has(&command, "endpoints") || has(&command, "url"))
        .help(
            "A settings file, or a directory from `holdfast setup` such as prod/admin. Default: \
             $HOLDFAST_SETTINGS",
        );
    let is_useful =
        ["endpoints", "url", "initial_advertise_peer_urls"].iter().any(|id| has(&command, id));
    command.args(is_useful.then_some(flag))
}

fn variable(prefix: &str, flag: &str) -> String {
    format!("{prefix}_{}", flag.to_uppercase().replace('-', "_"))
}

/// Returns whether a command, or one below it, has the flag of a variable.
fn takes(command: &Command, name: &str) -> bool {
    name == "ETCDCTL_API"
        || command
            .get_arguments()
            .filter_map(Arg::get_long)
            .any(|it| variable("ETCDCTL", it) == name)
        || command.get_subcommands().any(|below| takes(below, name))
}

impl Line {
    /// Completes a command line from the settings that it or its environment names.
    pub(super) fn new(
        root: &Command,
        words: &[OsString],
        environment: &Environment,
    ) -> Result<Line> {
        let mut line = Line {
            words: words.to_vec(),
            environment: environment.clone(),
            program: "holdfast".into(),
            settings: None,
        };
        line.environment.retain(|_, value| !value.is_empty());
        for warning in settings::comments_in(environment, &["ETCDCTL_"]) {
            note(&format!("warning: {}", warning.text));
        }
        let located = locate(root, words);
        let wants_help = located.wants_help || line.has("help") || line.has("h");
        let Some(command) = located.path.last().filter(|it| has(it, "settings") && !wants_help)
        else {
            return Ok(line);
        };
        let typed = line.value("settings").map(OsStr::to_owned);
        let set = ["HOLDFAST_SETTINGS", "ETCDCTL_SETTINGS", "ETCD_SETTINGS"]
            .iter()
            .find_map(|it| line.environment.get(*it));
        let Some(path) = typed.clone().or(set.cloned()) else {
            line.warn_of_ignored_settings(command);
            return Ok(line);
        };
        ensure!(!path.is_empty(), "--settings is empty: give a path, or leave it out");
        let origin = if typed.is_some() { "--settings" } else { "HOLDFAST_SETTINGS" };
        let mut file = SettingsFile::read(path.as_ref()).context(origin)?;
        if file.path == Path::new(PACKAGE_FILE) {
            file.flags.entry("data-dir").or_insert(PACKAGE_DATA_DIR.into());
        }
        line.warn_of_contradictions(root, &file, typed.is_some());
        let mut variables = connection(&file);
        if has(command, "initial_advertise_peer_urls") {
            ensure!(
                file.is_of_member() || line.has("name") || line.has("data-dir"),
                "the settings of {origin} describe no member: give the settings of a machine, or \
                 --data-dir"
            );
            // A trial in another directory must not touch the member's log.
            let dir = line.environment.get("ETCDCTL_DATA_DIR").filter(|_| typed.is_none());
            let is_trial =
                line.has("data-dir") || (dir.is_some() && dir != file.flags.get("data-dir"));
            let is_wanted = |it: &&str| file.is_of_member() && (*it != "wal-dir" || !is_trial);
            let flags = MEMBER_FLAGS.into_iter().filter(is_wanted);
            variables.extend(
                flags.filter_map(|it| Some((variable("ETCDCTL", it), file.flags.get(it)?.clone()))),
            );
        }
        ensure!(
            variables.contains_key(ENDPOINTS)
                || !has(command, "endpoints")
                || line.has("endpoints")
                || line.environment.contains_key(ENDPOINTS),
            "the settings of {origin} have no endpoints: set {ENDPOINTS} in them"
        );
        line.add_backups(command, &file)?;
        line.name_members(command, &file);
        variables.retain(|name, _| typed.is_some() || !line.environment.contains_key(name));
        line.environment.extend(variables);
        line.program.extend(typed.map(|path| format!(" {}", flag_text("settings", &path))));
        line.settings = Some(file);
        Ok(line)
    }

    /// Returns the position of the word with the last value of a flag, and where the value begins.
    fn find(&self, flag: &str) -> Option<(usize, usize)> {
        let words = self.words.iter().take_while(|word| *word != "--").enumerate();
        let found = words.filter_map(|(at, word)| {
            let name = word.as_bytes().strip_prefix(b"-")?;
            match name.strip_prefix(b"-").unwrap_or(name).strip_prefix(flag.as_bytes())? {
                [] => Some((at + 1, 0)),
                [b'=', value @ ..] => Some((at, word.len() - value.len())),
                _ => None,
            }
        });
        found.last()
    }

    fn has(&self, flag: &str) -> bool {
        self.find(flag).is_some()
    }

    fn value(&self, flag: &str) -> Option<&OsStr> {
        let (at, start) = self.find(flag)?;
        Some(OsStr::from_bytes(&self.words.get(at)?.as_bytes()[start..]))
    }

    fn add(&mut self, flag: &str, value: &OsStr) {
        if !self.has(flag) {
            self.words.insert(0, [format!("--{flag}=").as_ref(), value].into_iter().collect());
        }
    }

    /// Adds the repository, if the command needs one and names no other.
    fn add_backups(&mut self, command: &Command, file: &SettingsFile) -> Result<()> {
        let Some(url) = command.get_arguments().find(|it| it.get_id() == "url") else {
            return Ok(());
        };
        let is_url = |word: &&OsString| Location::parse(&word.to_string_lossy()).is_ok();
        let named = match url.is_positional() {
            true => self.words.iter().find(is_url).cloned(),
            false => self.value("backup-url").map(OsStr::to_owned),
        };
        let is_needed =
            url.is_positional() || ["time", "since", "snapshot"].iter().any(|it| self.has(it));
        let own = file.flags.get("backup-url");
        if named.is_none() {
            if !is_needed || self.has("snapshot-file") {
                return Ok(());
            }
            let own = own.context(
                "the settings have no backups: give the URL of the backup repository, or set \
                 HOLDFAST_BACKUP_URL in them",
            )?;
            match url.is_positional() {
                true => self.words.push(own.clone()),
                false => self.add("backup-url", own),
            }
        }
        // A copy of the repository has the same key, but another server and other credentials.
        let is_own = named.is_none_or(|named| Some(&named) == own);
        for flag in REPOSITORY_FLAGS.iter().filter(|it| is_own || it.name.ends_with("key-file")) {
            file.flags.get(flag.name).into_iter().for_each(|value| self.add(flag.name, value));
        }
        Ok(())
    }

    /// Gives `member add` the URL of a known machine, and `--endpoints` those of named ones.
    fn name_members(&mut self, command: &Command, file: &SettingsFile) -> Option<()> {
        let members = InitialCluster::parse(file.flags.get("initial-cluster")?.to_str()?).ok()?;
        let endpoints = Url::parse_list(file.variables.get(ENDPOINTS)?.to_str()?).ok()?;
        if has(command, "learner") {
            let after =
                self.words.windows(2).find(|it| it[0] == "add").and_then(|it| it[1].to_str());
            let urls = after.and_then(|name| members.peer_urls(name)).map(settings::joined);
            urls.into_iter().for_each(|urls| self.add("peer-urls", urls.as_ref()));
        }
        let endpoint = |name: &str| {
            let peer = members.peer_urls(name)?.first()?;
            let same = endpoints.iter().filter(|url| url.host() == peer.host());
            same.min_by_key(|url| peer.port().wrapping_sub(url.port())).map(Url::as_str)
        };
        let (at, start) = self.find("endpoints")?;
        let (flag, names) = self.words.get(at)?.to_str()?.split_at(start);
        let urls = Vec::from_iter(names.split(',').map(|name| endpoint(name).unwrap_or(name)));
        self.words[at] = format!("{flag}{}", urls.join(",")).into();
        Some(())
    }

    /// Names what is in the file without effect.
    fn warn_of_contradictions(&self, root: &Command, file: &SettingsFile, is_typed: bool) {
        let shown = settings::escaped_path(&file.path);
        file.warnings.iter().for_each(|warning| note(&format!("warning: {}", warning.text)));
        for (name, value) in connection(file) {
            if !takes(root, &name) {
                note(&format!("warning: no command knows {name} in {shown}: check the spelling"));
            } else if !is_typed && self.environment.get(&name).is_some_and(|own| *own != value) {
                note(&format!(
                    "warning: the variable {name} overrides {shown}: unset the variable to use the \
                     value in the file"
                ));
            }
        }
    }

    /// Names the settings of this machine's member that a restore would silently contradict.
    fn warn_of_ignored_settings(&self, command: &Command) {
        let is_open =
            |it: &&str| !self.has(it) && !self.environment.contains_key(&variable("ETCDCTL", it));
        if !has(command, "initial_cluster") {
            return;
        }
        let open = Vec::from_iter(MEMBER_FLAGS.into_iter().filter(is_open));
        let names = open.iter().flat_map(|flag| ["HOLDFAST", "ETCD"].map(|it| variable(it, flag)));
        let mut ignored = Vec::from_iter(names.filter(|name| self.environment.contains_key(name)));
        let package = SettingsFile::read(PACKAGE_FILE.as_ref());
        if package.is_ok_and(|file| open.iter().any(|flag| file.flags.contains_key(flag))) {
            ignored.push(PACKAGE_FILE.to_owned());
        }
        if !ignored.is_empty() {
            note(&format!(
                "warning: this command ignores {}: to create that member, give its flags, or \
                 --settings {PACKAGE_FILE}",
                ignored.join(", ")
            ));
        }
    }
}

/// Returns the variables with which a command reaches the members. Without any of their own,
/// commands call the member that the file describes, with its certificate.
fn connection(file: &SettingsFile) -> Environment {
    let first = |flags: &[&str]| flags.iter().find_map(|flag| file.flags.get(*flag));
    let authority = first(&["trusted-ca-file"]);
    let default = file.is_of_member().then(|| "127.0.0.1:2379".into());
    let derived = [
        ("endpoints", first(&["advertise-client-urls"]).or(default.as_ref())),
        ("cacert", authority),
        ("cert", authority.and(first(&["client-cert-file", "cert-file"]))),
        ("key", authority.and(first(&["client-key-file", "key-file"]))),
    ];
    let derived =
        derived.into_iter().filter_map(|(flag, it)| Some((variable("ETCDCTL", flag), it?.clone())));
    derived.chain(file.variables.clone()).collect()
}

#[cfg(test)]
mod tests;
