//! The directory of a cluster.
//!
//! ```text
//! authorities/    ca and peer-ca, with the only copies of their keys; further names of the
//!                 members; each certificate that `setup client` has issued
//! admin/          the certificate of the user root; its settings list the machines
//! MACHINE/        what goes to /etc/holdfast there
//! clients/USER/   what a client needs
//! removed/        the directories of former machines
//! ```
//!
//! Each change writes the administrator's settings last, so an interrupted one can be repeated.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use ctl::failure::note;
use ctl::shell_word;
use settings::{InitialCluster, SETTINGS_FILE_NAME, SettingsFile, escaped_path};
use tls::authority::{self, Authority, new_key, new_secret};

use super::super::defaults::PACKAGE_DATA_DIR;
use super::files::Files;
use super::machine::{self, Machine};
use super::own_settings;
use crate::layout;

pub(super) const ADMIN: &str = "admin";
const AUTHORITIES: &str = "authorities";
const NAMES: &str = "names";
/// Hidden, so that [`Files::read`] leaves it out.
const ISSUED: &str = ".issued";
pub(super) const CLIENTS: &str = "clients";
pub(super) const REMOVED: &str = "removed";

/// The authorities of clients and of members. With one for both, a client could pose as a member.
pub(super) const CAS: [&str; 2] = ["ca", "peer-ca"];

const MEMBER_SETTINGS: [(&str, &str); 12] = [
    ("HOLDFAST_DATA_DIR", PACKAGE_DATA_DIR),
    ("HOLDFAST_AUTO_COMPACTION_RETENTION", "1h"),
    ("HOLDFAST_UI", "true"),
    ("HOLDFAST_REQUIRE_CATCH_UP", "true"),
    ("HOLDFAST_CERT_FILE", "member.crt"),
    ("HOLDFAST_KEY_FILE", "member.key"),
    ("HOLDFAST_TRUSTED_CA_FILE", "ca.crt"),
    ("HOLDFAST_CLIENT_CERT_AUTH", "true"),
    ("HOLDFAST_PEER_CERT_FILE", "peer.crt"),
    ("HOLDFAST_PEER_KEY_FILE", "peer.key"),
    ("HOLDFAST_PEER_TRUSTED_CA_FILE", "peer-ca.crt"),
    ("HOLDFAST_PEER_CLIENT_CERT_AUTH", "true"),
];

const CLIENT_SETTINGS: [(&str, &str); 3] =
    [("ETCDCTL_CACERT", "ca.crt"), ("ETCDCTL_CERT", "client.crt"), ("ETCDCTL_KEY", "client.key")];

pub(super) struct Directory {
    pub(super) path: PathBuf,
    pub(super) machines: Vec<Machine>,
    /// Keeps other commands out.
    _lock: File,
}

/// The data with which an added machine starts.
#[derive(Clone, Copy)]
pub(super) enum Data {
    /// None: it is a new member, also if it has the name of an earlier one.
    Empty,
    /// What it has: its cluster has never removed it.
    Kept,
}

/// Issues certificates for the keys in files.
pub(super) struct Issuer {
    /// In the order of [`CAS`].
    pub(super) authorities: Vec<Authority>,
    /// Further names at which clients reach each member.
    names: Vec<String>,
    lifetime: Duration,
}

impl Issuer {
    pub(super) fn open(cluster: &Path, lifetime: Duration) -> Result<Issuer> {
        let dir = cluster.join(AUTHORITIES);
        let mut files = Files::read(&dir)?;
        let mut authorities = Vec::new();
        for name in CAS {
            let unusable = || {
                format!(
                    "{name} in {} cannot be used: restore the files of this CA from your safe \
                     copy",
                    escaped_path(&dir)
                )
            };
            let text = |ending| files.text(&format!("{name}.{ending}")).with_context(unusable);
            let mut authority =
                Authority::new(text("crt")?, &text("key")?).with_context(unusable)?;
            authority.outlast(lifetime)?;
            files.put(&format!("{name}.crt"), &*authority.certificate);
            authorities.push(authority);
        }
        files.write(&dir)?;
        Ok(Issuer { authorities, names: names_in(&files)?, lifetime })
    }

    /// Puts the certificate `STEM.crt` and that of its authority. Creates the key if there is none.
    fn issue(
        &self,
        files: &mut Files,
        (ca, stem): (usize, &str),
        name: &str,
        hosts: &[&str],
    ) -> Result<[String; 2]> {
        let (authority, file) = (&self.authorities[ca], format!("{stem}.key"));
        files.0.entry(file.clone().into()).or_insert(new_key()?.into());
        let key = files.text(&file).unwrap_or_default();
        let certificate = authority.issue(&key, name, hosts, self.lifetime);
        let certificate = certificate
            .with_context(|| format!("{file} of {name} is damaged: remove it to get a new one"))?;
        files.put(&format!("{stem}.crt"), &*certificate);
        files.put(&format!("{}.crt", CAS[ca]), &*authority.certificate);
        Ok([certificate, key])
    }

    pub(super) fn machine(&self, files: &mut Files, machine: &Machine) -> Result<()> {
        // No user of `setup client` has a space in its name.
        let name = format!("member {}", machine.name);
        let mut hosts = vec![&*machine.host, "localhost", "127.0.0.1"];
        hosts.extend(self.names.iter().map(String::as_str));
        self.issue(files, (0, "member"), &name, &hosts)?;
        self.issue(files, (1, "peer"), &name, &[&machine.host]).map(drop)
    }

    pub(super) fn client(&self, files: &mut Files, user: &str) -> Result<()> {
        let [certificate, key] = self.issue(files, (0, "client"), user, &[])?;
        if let Some(password) = files.text("browser.password") {
            files.put(
                "browser.p12",
                authority::for_browser(user, &certificate, &key, password.trim())?,
            );
        }
        CLIENT_SETTINGS.iter().try_for_each(|(name, value)| files.set(name, value))
    }
}

fn names_in(authorities: &Files) -> Result<Vec<String>> {
    let text = authorities.text(NAMES).unwrap_or_default();
    let check = |name| {
        machine::host(name).map_err(|why| anyhow!("{AUTHORITIES}/{NAMES} has {name}: {why}"))
    };
    text.split_whitespace().map(check).collect()
}

/// Returns the directory that contains `admin`, if `settings` is the file in `admin`.
pub(super) fn cluster_of(settings: &Path) -> Option<PathBuf> {
    let settings = fs::canonicalize(settings).ok()?;
    Some(settings.parent().filter(|dir| dir.ends_with(ADMIN))?.parent()?.to_owned())
}

/// Returns the directory that has one for each user of `setup client`, with its certificates.
pub(super) fn issued_in(cluster: &Path) -> PathBuf {
    cluster.join(AUTHORITIES).join(ISSUED)
}

/// Returns the directories of the machines, if settings are the administrator's in a whole cluster.
/// It takes no lock, which a restore holds for long.
pub(in crate::cli) fn machines_beside(settings: &Path) -> Result<Vec<PathBuf>> {
    let Some(path) = &cluster_of(settings) else { return Ok(Vec::new()) };
    let has_authorities = path.join(AUTHORITIES).read_dir().is_ok();
    let machines = match machines_in(path) {
        Err(_) if !has_authorities => Vec::new(),
        found => found?,
    };
    let dirs = Vec::from_iter(machines.iter().map(|machine| path.join(&machine.name)));
    // People also copy `admin` alone.
    let is_whole = has_authorities || dirs.iter().any(|dir| dir.read_dir().is_ok());
    Ok(if is_whole { dirs } else { Vec::new() })
}

fn foreign_directory(path: &Path) -> String {
    format!("{} was not created by `holdfast setup new`", escaped_path(path))
}

fn machines_in(path: &Path) -> Result<Vec<Machine>> {
    let foreign = || foreign_directory(path);
    let admin = SettingsFile::read(&path.join(ADMIN)).with_context(foreign)?;
    let members = admin.flags.get("initial-cluster").with_context(foreign)?.to_string_lossy();
    let members = InitialCluster::parse(&members).with_context(foreign)?;
    let machines = members.members().map(|(name, urls)| Machine::of_peer(name, urls.first()?));
    machines.collect::<Option<_>>().with_context(foreign)
}

fn lock(path: &Path) -> Result<File> {
    let shown = escaped_path(path);
    let file = File::open(path).with_context(|| format!("{shown} cannot be opened"))?;
    file.lock().with_context(|| format!("{shown} cannot be locked"))?;
    Ok(file)
}

fn check(machine: &Machine, others: &[Machine]) -> Result<()> {
    let name = &machine.name;
    let is_reserved = [ADMIN, AUTHORITIES, CLIENTS, REMOVED].contains(&&*name.to_lowercase());
    ensure!(!is_reserved, "a machine cannot be named {name}: choose another name");
    let Some(other) = others.iter().find(|other| other.collides_with(machine)) else {
        return Ok(());
    };
    bail!(
        "{name} has the name or the address of {}: choose another, or first run `holdfast setup \
         remove` to replace that one",
        other.name
    )
}

fn place(files: &mut Files, machine: &Machine) -> Result<()> {
    let [clients, peers] = machine.listen_urls();
    files.set("HOLDFAST_NAME", &machine.name)?;
    files.set("HOLDFAST_LISTEN_CLIENT_URLS", &clients)?;
    files.set("HOLDFAST_ADVERTISE_CLIENT_URLS", &machine.client_url())?;
    files.set("HOLDFAST_LISTEN_PEER_URLS", &peers)?;
    files.set("HOLDFAST_INITIAL_ADVERTISE_PEER_URLS", &machine.peer_url())
}

pub(super) fn change(dir: &Path, change: impl FnOnce(&mut Files) -> Result<()>) -> Result<()> {
    let mut files = Files::read(dir)?;
    change(&mut files)?;
    files.write(dir)
}

impl Directory {
    /// Creates the directory. Machines and administrator get the files of `backups`.
    pub(super) fn create(
        path: &Path,
        machines: Vec<Machine>,
        names: &[String],
        backups: &Files,
        lifetime: Duration,
    ) -> Result<Directory> {
        (0..machines.len()).try_for_each(|at| check(&machines[at], &machines[..at]))?;
        let shown = escaped_path(path);
        ensure!(
            !shown.contains('='),
            "{shown} looks like a machine: give the cluster's directory before the machines"
        );
        layout::create(path).with_context(|| format!("{shown} cannot be created"))?;
        let directory = Directory { path: path.to_owned(), machines, _lock: lock(path)? };
        ensure!(
            datadir::first_entry(&disk::RealDisk::new(), path)?.is_none(),
            "{shown} is not empty, and keys are never replaced: choose another directory, or use \
             `holdfast setup add` or `renew`"
        );
        if directory.machines.len() < 3 || directory.machines.len().is_multiple_of(2) {
            note(
                "warning: a cluster needs three machines to survive one failure, and five to \
                 survive two",
            );
        }
        let mut files = Files::default();
        for name in CAS {
            let key = new_key()?;
            files.put(&format!("{name}.crt"), authority::self_signed(&key)?);
            files.put(&format!("{name}.key"), key);
        }
        files.write(&path.join(AUTHORITIES))?;
        directory.add_names(names)?;
        let issuer = Issuer::open(path, lifetime)?;
        let token = new_secret::<8>()?;
        for machine in &directory.machines {
            let mut files = backups.clone();
            MEMBER_SETTINGS.iter().try_for_each(|(name, value)| files.set(name, value))?;
            place(&mut files, machine)?;
            files.set("HOLDFAST_INITIAL_CLUSTER_TOKEN", &token)?;
            issuer.machine(&mut files, machine)?;
            files.write(&path.join(&machine.name))?;
        }
        let mut files = backups.clone();
        issuer.client(&mut files, "root")?;
        files.write(&path.join(ADMIN))?;
        directory.list_machines()
    }

    pub(super) fn open(path: &Path) -> Result<Directory> {
        let lock = lock(path).with_context(|| foreign_directory(path))?;
        Ok(Directory { path: path.to_owned(), machines: machines_in(path)?, _lock: lock })
    }

    /// Returns the directory of a machine.
    pub(super) fn path_of(&self, name: &str) -> Result<PathBuf> {
        let names = Vec::from_iter(self.machines.iter().map(|machine| machine.name.as_str()));
        ensure!(
            names.contains(&name),
            "there is no machine {name}: choose from {}",
            names.join(", ")
        );
        Ok(self.path.join(name))
    }

    /// Prints what is probably a mistake in the settings of a machine. Its member only logs that.
    pub(super) fn print_warnings(&self, name: &str) -> Result<()> {
        for warning in SettingsFile::read(&self.path_of(name)?)?.warnings {
            note(&format!("warning: {}", warning.text));
        }
        Ok(())
    }

    /// Adds a machine with the settings of the first one, which the user may have changed. A
    /// machine that was removed earlier gets its own settings back.
    pub(super) fn add(
        mut self,
        machine: Machine,
        data: Data,
        lifetime: Duration,
    ) -> Result<Directory> {
        check(&machine, &self.machines)?;
        let (issuer, dir) = (Issuer::open(&self.path, lifetime)?, self.path.join(&machine.name));
        let model = &self.machines[0];
        let mut files = Files::read(&self.path.join(&model.name))?;
        files.0.retain(|name, _| !own_settings::is_identity(name));
        let text = files
            .text(SETTINGS_FILE_NAME)
            .with_context(|| format!("the settings of {} cannot be read", model.name))?;
        let [old, new] = [model, &machine]
            .map(|it| it.peer_url().trim_end_matches(char::is_numeric).replace("https:", ""));
        let lines = text.lines().filter(|line| !line.contains("FORCE_NEW_CLUSTER"));
        let moved = |line: &str| {
            if line.contains("_LISTEN_") { line.replace(&old, &new) } else { line.to_owned() }
        };
        files.put(SETTINGS_FILE_NAME, Vec::from_iter(lines.map(moved)).join("\n"));
        place(&mut files, &machine)?;
        if let Some(number) = self.last_removal(&machine.name) {
            let former = self.removed(&machine.name, number);
            own_settings::restore(&former, &machine, &mut files);
        }
        issuer.machine(&mut files, &machine)?;
        match data {
            // With this ID, `install.sh` can distinguish two members that have the same name.
            Data::Empty => files.put("added", new_secret::<8>()? + "\n"),
            Data::Kept => files.0.retain(|name, _| name != Path::new("added")),
        }
        self.set_aside(&machine.name)?;
        files.write(&dir)?;
        self.machines.push(machine);
        // With this list, machines that lose their disks would found a second cluster.
        for machine in &self.machines {
            change(&self.path.join(&machine.name), |files| {
                files.set("HOLDFAST_INITIAL_CLUSTER_STATE", "existing")
            })?;
        }
        self.list_machines()
    }

    pub(super) fn remove(mut self, name: &str) -> Result<Directory> {
        let dir = self.path_of(name)?;
        ensure!(self.machines.len() > 1, "{name} is the last machine: add its replacement first");
        self.machines.retain(|machine| machine.name != name);
        own_settings::record(&dir, self.machines.iter().map(|it| self.path.join(&it.name)))?;
        self.set_aside(name)?;
        self.list_machines()
    }

    /// Returns the directory that a machine had before its removal with this number.
    fn removed(&self, name: &str, number: u32) -> PathBuf {
        self.path.join(REMOVED).join(format!("{name}-{number}"))
    }

    /// Returns the number of the latest directory of a machine in `removed`.
    fn last_removal(&self, name: &str) -> Option<u32> {
        let number = |entry: fs::DirEntry| {
            entry.file_name().to_str()?.strip_prefix(name)?.strip_prefix('-')?.parse().ok()
        };
        fs::read_dir(self.path.join(REMOVED)).ok()?.flatten().filter_map(number).max()
    }

    /// Moves a machine's directory to `removed`, if it exists.
    fn set_aside(&self, name: &str) -> Result<()> {
        let (dir, removed) = (self.path.join(name), self.path.join(REMOVED));
        if dir.exists() {
            let place = self.removed(name, self.last_removal(name).unwrap_or(0).saturating_add(1));
            let moved = layout::create(&removed).and_then(|()| fs::rename(&dir, place));
            moved.with_context(|| format!("{} cannot be moved", escaped_path(&dir)))?;
        }
        Ok(())
    }

    /// Creates or renews a client. Returns its directory.
    pub(super) fn add_client(
        &self,
        user: &str,
        password: Option<String>,
        lifetime: Duration,
    ) -> Result<PathBuf> {
        let (issuer, dir) =
            (Issuer::open(&self.path, lifetime)?, self.path.join(CLIENTS).join(user));
        let mut files = if dir.exists() { Files::read(&dir)? } else { Files::default() };
        if let Some(password) = password {
            files.0.entry("browser.password".into()).or_insert((password + "\n").into());
        }
        issuer.client(&mut files, user)?;
        files.set("ETCDCTL_ENDPOINTS", &self.endpoints())?;
        // People move the directory to the client, and its key must still be revocable.
        let mut issued = Files::default();
        issued.put(&(new_secret::<8>()? + ".crt"), files.text("client.crt").unwrap_or_default());
        issued.write(&issued_in(&self.path).join(user))?;
        files.write(&dir).map(|()| dir)
    }

    /// Adds names to the certificates that machines get from now on.
    pub(super) fn add_names(&self, new: &[String]) -> Result<()> {
        if new.is_empty() {
            return Ok(());
        }
        change(&self.path.join(AUTHORITIES), |files| {
            let mut names = [&names_in(files)?, new].concat();
            names.sort();
            names.dedup();
            files.put(NAMES, names.join("\n") + "\n");
            Ok(())
        })
    }

    pub(super) fn renew(&self, lifetime: Duration) -> Result<()> {
        let issuer = Issuer::open(&self.path, lifetime)?;
        for machine in &self.machines {
            change(&self.path.join(&machine.name), |files| issuer.machine(files, machine))?;
        }
        let all = self.clients()?.into_iter().chain([("root".to_owned(), self.path.join(ADMIN))]);
        { all }.try_for_each(|(user, dir)| change(&dir, |files| issuer.client(files, &user)))
    }

    /// Returns the user and the directory of each client.
    pub(super) fn clients(&self) -> Result<Vec<(String, PathBuf)>> {
        let dir = self.path.join(CLIENTS);
        let entries = dir.exists().then(|| fs::read_dir(&dir)).transpose()?.into_iter().flatten();
        let entries = entries.collect::<Result<Vec<_>, _>>()?.into_iter();
        let clients = entries.filter(|entry| entry.path().join("client.crt").exists());
        Ok(clients.map(|it| (it.file_name().to_string_lossy().into(), it.path())).collect())
    }

    pub(super) fn endpoints(&self) -> String {
        Vec::from_iter(self.machines.iter().map(Machine::client_url)).join(",")
    }

    /// Writes the present machines into all settings.
    fn list_machines(self) -> Result<Directory> {
        let members = self.machines.iter().map(|it| format!("{}={}", it.name, it.peer_url()));
        let (members, endpoints) = (Vec::from_iter(members).join(","), self.endpoints());
        for (_, dir) in self.clients()? {
            change(&dir, |files| files.set("ETCDCTL_ENDPOINTS", &endpoints))?;
        }
        for name in self.machines.iter().map(|machine| machine.name.as_str()).chain([ADMIN]) {
            change(&self.path.join(name), |files| {
                files.set("HOLDFAST_INITIAL_CLUSTER", &members)?;
                files.set("ETCDCTL_ENDPOINTS", &endpoints)
            })?;
        }
        Ok(self)
    }

    /// Returns the commands that run `systemctl VERB holdfast` on each machine.
    pub(super) fn unit_commands(&self, verb: &str) -> Vec<String> {
        let command =
            |it: &Machine| format!("ssh root@{} systemctl {verb} holdfast", shell_word(&it.host));
        self.machines.iter().map(command).collect()
    }

    /// Returns an indented command for each machine.
    pub(super) fn install_commands(&self) -> String {
        let dir = shell_word(&self.path.to_string_lossy());
        let command = |Machine { name, host, .. }: &Machine| {
            format!("  holdfast setup script {dir} {name} | ssh root@{} sh", shell_word(host))
        };
        Vec::from_iter(self.machines.iter().map(command)).join("\n")
    }
}
