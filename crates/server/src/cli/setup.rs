//! `holdfast setup`: writes certificates and settings for plain machines, and restores them.

mod backup_key;
mod clients;
mod directory;
mod files;
mod held_data;
mod machine;
mod own_settings;
mod restore;
mod revoke;
mod script;

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, Subcommand};
use ctl::failure::note;
use ctl::{Printer, shell_word};
use serde_json::json;
use settings::{CredentialSource, Location, REPOSITORY_FLAGS};
use tls::authority::{LIFETIME, new_secret};

use super::member_flags::Repository;
use crate::layout;
pub(super) use clients::certificates_beside;
pub(super) use directory::machines_beside;
use directory::{Data, Directory};
use files::Files;
use held_data::HeldData;
use machine::Machine;
pub(super) use script::{check_machine, config_of};

#[derive(Subcommand)]
pub(super) enum Setup {
    /// Create the directory of a new cluster, with CAs, certificates and settings.
    ///
    /// DIR gets a subdirectory for each machine, and `admin` for the administrator. It holds the CA
    /// private keys and the backup encryption key, so keep a safe copy: without it you cannot
    /// restore the backups.
    New {
        #[command(flatten)]
        issuing: Issuing,
        /// The machines, such as m1=10.0.0.1 or m2=db2.example.com. An optional :PORT is the client
        /// port (default: 2379). The peer port is the next one.
        #[arg(required = true, value_name = "NAME=ADDRESS", value_delimiter = ',')]
        machines: Vec<Machine>,
        #[command(flatten)]
        names: Names,
        #[command(flatten)]
        backups: Backups,
    },
    /// Print a script that installs a machine's files and starts its member.
    ///
    /// Install the Holdfast package on the machine first. Then pipe the script into `ssh
    /// root@MACHINE sh`. The script contains the machine's private keys.
    Script {
        /// The cluster's directory, which `setup new` creates.
        dir: PathBuf,
        /// Name of the machine.
        machine: String,
        /// Do not start the member, so that it can be restored first.
        #[arg(long)]
        no_start: bool,
    },
    /// Create the directory of a machine that will join the running cluster.
    ///
    /// The machine gets new keys, and the settings of the first machine. If a machine with this
    /// name was removed earlier, it gets its own settings back, such as its data directory.
    Add {
        #[command(flatten)]
        issuing: Issuing,
        /// The machine, as for `setup new`.
        #[arg(value_name = "NAME=ADDRESS")]
        machine: Machine,
        /// Undo an earlier `setup remove`: the machine is still a member, and keeps its data.
        #[arg(long)]
        existing: bool,
    },
    /// Remove a machine from all settings, and move its directory to `removed`.
    ///
    /// This changes only files in DIR. To remove the member from the running cluster, use `member
    /// remove`.
    Remove {
        /// The cluster's directory, which `setup new` creates.
        dir: PathBuf,
        /// Name of the machine.
        machine: String,
    },
    /// Create a certificate and settings for a client, in `clients/USER`.
    Client {
        #[command(flatten)]
        issuing: Issuing,
        /// The user that the certificate authenticates.
        #[arg(value_parser = machine::name)]
        user: String,
        /// Also write the certificate for a web browser: browser.p12 and browser.password.
        #[arg(long)]
        browser: bool,
    },
    /// Renew all certificates.
    ///
    /// The private keys stay the same, and the old certificates work until they expire.
    Renew {
        #[command(flatten)]
        issuing: Issuing,
        #[command(flatten)]
        names: Names,
    },
    /// Revoke all certificates of a leaked private key, and issue a new key.
    Revoke {
        #[command(flatten)]
        issuing: Issuing,
        /// Whose key has leaked: a client, a machine, a removed machine, or `admin`. If the name is
        /// ambiguous, give its path in DIR, such as clients/app.
        holder: String,
    },
    /// Add a new backup encryption key.
    ///
    /// The old keys are kept, because older backups need them.
    RotateBackupKey {
        /// The cluster's directory, which `setup new` creates.
        dir: PathBuf,
    },
    /// Restore all machines from the backups over SSH, and start them.
    ///
    /// Use this for disaster recovery when all members have lost their data, or for point-in-time
    /// recovery of the whole cluster. By default, it restores the latest state in the backups.
    ///
    /// Stop all members first. Their old data is moved aside, not deleted, and only after every
    /// machine has read the backups successfully. Without --copy, the command refuses to run if the
    /// original cluster still runs on other machines.
    Restore(restore::Restore),
    /// Print the cluster ID in a data directory (used by `setup restore`).
    ClusterId {
        /// The data directory.
        data_dir: PathBuf,
    },
}

#[derive(Args)]
pub(super) struct Names {
    /// Additional host names or addresses for the members' certificates, such as a load balancer's.
    /// They are saved in the file authorities/names.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = machine::host)]
    extra_names: Vec<String>,
}

#[derive(Args)]
pub(super) struct Issuing {
    /// The cluster's directory, which `setup new` creates.
    dir: PathBuf,
    /// Time until the certificates expire.
    #[arg(long, value_name = "DURATION", default_value = "730d", value_parser = lifetime)]
    valid_for: Duration,
}

fn lifetime(text: &str) -> Result<Duration, &'static str> {
    let is_allowed = |it: &Duration| (Duration::from_secs(1)..=LIFETIME).contains(it);
    settings::parse_duration(text).filter(is_allowed).ok_or("expected up to ten years, like 365d")
}

impl Setup {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<()> {
        let word = |dir: &PathBuf| shell_word(&dir.to_string_lossy());
        let (directory, text) = match self {
            Setup::Script { dir, machine, no_start } => {
                ensure!(
                    !out.is_terminal(),
                    "the script contains private keys, so it is not printed to a terminal: pipe it \
                     into `ssh MACHINE sh`"
                );
                let start = if no_start { "" } else { script::START };
                let directory = Directory::open(&dir)?;
                let script = script::text(&directory.path_of(&machine)?, start)?;
                directory.print_warnings(&machine)?;
                return Ok(out.write_all(script.as_bytes())?);
            }
            Setup::Restore(restore) => return restore.run(out),
            Setup::ClusterId { data_dir } => {
                let dir = layout::member_dir(&data_dir);
                let held = HeldData::read(&dir)?;
                return Ok(out.either(format!("{:x}", held.cluster_id), held.to_json())?);
            }
            Setup::Revoke { issuing: Issuing { dir, valid_for }, holder } => {
                let directory = Directory::open(&dir)?;
                let text = revoke::run(&directory, &holder, valid_for)?;
                (directory, text)
            }
            Setup::RotateBackupKey { dir } => {
                let directory = Directory::open(&dir)?;
                let text = backup_key::rotate(&directory)?;
                (directory, text)
            }
            Setup::New { issuing: Issuing { dir, valid_for }, machines, names, backups } => {
                let directory = Directory::create(
                    &dir,
                    machines,
                    &names.extra_names,
                    &backups.files()?,
                    valid_for,
                )?;
                let text = format!(
                    "Keep {} safe, and off the machines: it has all keys. Next:\n{}\n  export \
                     HOLDFAST_SETTINGS={}\n  holdfast auth enable --add-root\n  holdfast check",
                    word(&dir),
                    directory.install_commands(),
                    word(&std::path::absolute(dir.join(directory::ADMIN))?)
                );
                (directory, text)
            }
            Setup::Add { issuing: Issuing { dir, valid_for }, machine, existing: true } => {
                let directory = Directory::open(&dir)?.add(machine, Data::Kept, valid_for)?;
                let commands = directory.install_commands();
                (directory, format!("Next, update the machines that are members:\n{commands}"))
            }
            Setup::Add { issuing: Issuing { dir, valid_for }, machine, existing: false } => {
                let add = format!(
                    "holdfast member add {} --peer-urls {}",
                    machine.name,
                    shell_word(&machine.peer_url())
                );
                let directory = Directory::open(&dir)?.add(machine, Data::Empty, valid_for)?;
                let commands = directory.install_commands();
                (
                    directory,
                    format!("Next, announce it, and update all machines:\n  {add}\n{commands}"),
                )
            }
            Setup::Remove { dir, machine } => {
                let directory = Directory::open(&dir)?.remove(&machine)?;
                let text = format!(
                    "Its certificates stay valid, so wipe its disk. Next, if that is not done:\n  \
                     holdfast member remove {machine}\n{}",
                    directory.install_commands()
                );
                (directory, text)
            }
            Setup::Client { issuing: Issuing { dir, valid_for }, user, browser } => {
                let directory = Directory::open(&dir)?;
                let password = browser.then(new_secret::<12>).transpose()?;
                let path = directory.add_client(&user, password, valid_for)?;
                let text = format!(
                    "Give the client the files in {}. If its user is new, add it, and grant it a \
                     role:\n  holdfast user add {user} --no-password",
                    word(&path)
                );
                (directory, text)
            }
            Setup::Renew { issuing: Issuing { dir, valid_for }, names } => {
                let directory = Directory::open(&dir)?;
                directory.add_names(&names.extra_names)?;
                directory.renew(valid_for)?;
                let commands = directory.install_commands();
                (directory, format!("Renewed. Give clients their new files, and run:\n{commands}"))
            }
        };
        let machines = Vec::from_iter(directory.machines.iter().map(|it| &it.name));
        Ok(out.either(text, json!({ "machines": machines, "endpoints": directory.endpoints() }))?)
    }
}

/// The flags for backups, if there is a URL.
pub(super) struct Backups(Option<(Repository, ArgMatches)>);

impl Backups {
    /// Returns the settings and files that machines and administrator need for the backups.
    fn files(&self) -> Result<Files> {
        let mut files = Files::default();
        let Some((repository, matches)) = &self.0 else {
            note("warning: without --backup-url, the cluster has no backups");
            return Ok(files);
        };
        let config = repository.config()?;
        files.set("HOLDFAST_BACKUP_URL", &config.url)?;
        files.set("HOLDFAST_BACKUP_COMPRESSION", "zstd")?;
        let is_typed = |id| matches.value_source(id) == Some(ValueSource::CommandLine);
        for flag in REPOSITORY_FLAGS.iter().filter(|flag| is_typed(flag.name)) {
            let value = matches.get_raw(flag.name).into_iter().flatten().next().unwrap_or_default();
            files.set(&flag.variable("HOLDFAST"), &value.to_string_lossy())?;
        }
        let read = |path: &PathBuf| {
            fs::read(path).with_context(|| format!("{} cannot be read", path.display()))
        };
        let new_key = || Ok(format!("{}\n", new_secret::<32>()?).into());
        files.put("backup.key", config.encryption_keys.as_ref().map_or_else(new_key, read)?);
        files.set("HOLDFAST_BACKUP_ENCRYPTION_KEY_FILE", "backup.key")?;
        if let Some(path) = &config.trusted_ca {
            files.put("backup-ca.crt", read(path)?);
            files.set("HOLDFAST_BACKUP_CACERT", "backup-ca.crt")?;
        }
        let names: &[&str] = match config.location {
            _ if config.credentials == CredentialSource::Platform => return Ok(files),
            Location::Directory(_) => return Ok(files),
            Location::S3 { .. } => {
                &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
            }
            Location::Google { .. } => &["GOOGLE_SERVICE_ACCOUNT_KEY"],
            Location::Azure { .. } => &["AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_SAS_TOKEN"],
        };
        let value = |name: &str| match &config.credentials {
            CredentialSource::Directory(dir) => fs::read(dir.join(name)).ok(),
            CredentialSource::Environment | CredentialSource::Platform => {
                env::var(name).ok().map(String::into_bytes)
            }
        };
        let found =
            names.iter().filter_map(|name| Some((name, value(name).filter(|it| !it.is_empty())?)));
        let found = Vec::from_iter(found);
        ensure!(
            names.len().div_ceil(2) <= found.len(),
            "the backups have no credentials: set {}, or give --backup-credentials",
            names[..names.len().div_ceil(2)].join(" and ")
        );
        for (name, value) in found {
            note(&format!("The machines get your {name}."));
            if ["AWS_SESSION_TOKEN", "AZURE_STORAGE_SAS_TOKEN"].contains(name) {
                note(&format!(
                    "warning: {name} expires, and the backups then stop: delete the new directory, \
                     and start again with credentials that do not expire, or with \
                     --backup-credentials platform"
                ));
            }
            files.put(&format!("credentials/{name}"), value);
        }
        files.set("HOLDFAST_BACKUP_CREDENTIALS", "credentials")?;
        Ok(files)
    }
}

impl Args for Backups {
    fn augment_args(command: Command) -> Command {
        let url = Arg::new("backup-url").long("backup-url").value_name("URL");
        let url =
            url.help("URL of the backup repository. The backups are encrypted and compressed");
        command.arg(url).args(Repository::flags().map(|flag| flag.requires("backup-url")))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Backups::augment_args(command)
    }
}

impl FromArgMatches for Backups {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Backups, clap::Error> {
        let url = matches.get_one("backup-url").cloned();
        Ok(Backups(url.map(|url| (Repository::at(url, matches), matches.clone()))))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Backups::from_arg_matches(matches).map(|new| *self = new)
    }
}
