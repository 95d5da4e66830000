//! `setup restore`: restores all machines to one moment, over SSH.
//!
//! Each step ends on all machines before the next one begins. No data moves before all have read
//! the moment, and no member starts before all have restored the same state. No data is deleted.

mod copy;
mod lineages;
mod original;
mod target;

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use ctl::failure::note;
use ctl::{Printer, counted, shell_word};
use serde_json::{Value, json};
use settings::Location;

use super::super::backup::{HistoryFlags, MomentFlags, fixed_flags, selector};
use super::directory::Directory;
use super::files::Files;
use super::{machine, script};
use crate::bootstrap::REVISIONS_SKIPPED_MIN;
use target::Target;

#[derive(Args)]
pub(in crate::cli) struct Restore {
    /// The cluster's directory, which `setup new` creates.
    dir: PathBuf,
    /// SSH user. A user other than root needs `sudo` without a password.
    #[arg(long, value_name = "USER", default_value = "root", value_parser = machine::name)]
    login: String,
    /// Restore a separate copy while the original cluster keeps running, for example to rehearse a
    /// restore. The copy never writes to the original's backup repository. This changes the
    /// settings in DIR, so give a copy of the original's directory.
    #[arg(long)]
    copy: bool,
    /// Backup repository for the copy, which uses the original's credentials and encryption key.
    /// Default: the copy makes no backups.
    #[arg(long, value_name = "URL", requires = "copy", value_parser = repository_url)]
    backup_url: Option<String>,
    #[command(flatten)]
    moment: MomentFlags,
    #[command(flatten)]
    history: HistoryFlags,
}

fn repository_url(text: &str) -> Result<String, String> {
    Location::parse(text).map(|_| text.to_owned())
}

/// The repository from which a machine is restored.
struct Source {
    /// The machine's files, with settings that name this repository.
    files: Files,
    url: String,
}

impl Restore {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<()> {
        let flags = fixed_flags(&self.history, &self.moment)?;
        let directory = Directory::open(&self.dir)?;
        let target = |machine| Target::new(&directory, machine, &self.login);
        let targets = directory.machines.iter().map(target).collect::<Result<Vec<_>>>()?;
        targets.iter().try_for_each(|target| directory.print_warnings(&target.machine.name))?;
        let sources = targets.iter().map(|target| self.source(target));
        let sources = sources.collect::<Result<Vec<_>>>()?;
        let has_data = self.inspect(&directory, &targets).context("no data was changed")?;
        let bump = self.protect_original(&directory, &targets, &sources[0]);
        let bump = bump.context("no data was changed")?;
        let machines = Vec::from_iter(targets.iter().zip(&sources));
        install(&targets).context("no data was changed")?;
        if has_data {
            read_moment(&machines, &flags).context("no data was changed")?;
        }
        let restored = restore(&machines, &format!("{flags} --bump-revision {bump}"));
        let restored = restored.context("no member was started")?;
        for target in &targets {
            let remedy = "all machines are restored, so start them with `holdfast setup script`";
            target.call(script::START).context(remedy)?;
        }
        let text = format!(
            "Restored and started all machines: {}.\nNext: holdfast check --wait 2m",
            describe(&restored)
        );
        let mut json =
            json!({ "machines": Vec::from_iter(targets.iter().map(|it| &it.machine.name)) });
        for field in ["cluster", "history", "keys", "revision", "sourceRevision", "time"] {
            json[field] = restored[field].clone();
        }
        Ok(out.either(text, json)?)
    }

    fn source(&self, target: &Target<'_>) -> Result<Source> {
        let dir = &target.dir;
        let (url, files) = if self.copy {
            let files = copy::files_for_reading(dir)?;
            (copy::backup_url(dir, &files)?, files)
        } else {
            (script::config_of(dir)?.backup.map(|backup| backup.repository.url), Files::read(dir)?)
        };
        let lacking = || format!("{} has no backups: set HOLDFAST_BACKUP_URL", target.machine.name);
        Ok(Source { url: url.with_context(lacking)?, files })
    }

    /// Fails if a member runs on one of the machines. Returns whether any of them has data.
    fn inspect(&self, directory: &Directory, targets: &[Target<'_>]) -> Result<bool> {
        let mut has_data = false;
        for target in targets {
            let name = &target.machine.name;
            match &*target.call(&format!("state {}", target.data_dir))? {
                "running" if self.copy => bail!(
                    "{name} is running. If it belongs to the original, remove it from this \
                     directory with `holdfast setup remove`. If it is an earlier copy, stop it"
                ),
                "running" => bail!(
                    "{name} is running: to replace all data of the cluster, first run `{}`",
                    directory.unit_commands("stop").join("; ")
                ),
                state => has_data |= state != "empty",
            }
        }
        Ok(has_data)
    }

    /// Makes sure that the restored cluster will not back up beside a running original. Returns the
    /// least number of revisions to skip.
    fn protect_original(
        &self,
        directory: &Directory,
        targets: &[Target<'_>],
        source: &Source,
    ) -> Result<u64> {
        if !self.copy {
            original::ensure_stopped(directory, targets, &source.files, selector(&self.history)?)?;
            return Ok(REVISIONS_SKIPPED_MIN);
        }
        let url = self.backup_url.as_deref();
        let highest = copy::convert(directory, targets, (&source.files, &source.url), url)?;
        // The machines see only the original's revisions, and not those of earlier copies.
        Ok(REVISIONS_SKIPPED_MIN.saturating_add(highest))
    }
}

/// Describes the result of `backup restore`.
fn describe(restored: &Value) -> String {
    let keys = counted(restored["keys"].as_u64().unwrap_or_default(), "key");
    let time = restored["time"].as_str().unwrap_or_default();
    format!("{keys} as of {time}, revision {}", restored["sourceRevision"])
}

/// Installs the machines' files.
fn install(targets: &[Target<'_>]) -> Result<()> {
    for target in targets {
        target.install()?;
        // A member that waits for its majority does not count as running.
        target.call("systemctl stop holdfast")?;
    }
    Ok(())
}

/// Checks that all machines can read the moment.
fn read_moment(machines: &[(&Target<'_>, &Source)], flags: &str) -> Result<()> {
    for (target @ Target { machine, data_dir, .. }, source) in machines {
        note(&format!("{}: reading the backups", machine.name));
        let url = shell_word(&source.url);
        let line = format!("as_member usage --backup-url {url} --temp-dir {data_dir} {flags}");
        target.call_with(&source.files, &line)?;
    }
    Ok(())
}

/// Restores each machine, and returns their common result.
fn restore(machines: &[(&Target<'_>, &Source)], flags: &str) -> Result<Value> {
    let mut common: Option<Value> = None;
    for (target @ Target { machine, data_dir, wal_dir, .. }, source) in machines {
        let name = &machine.name;
        note(&format!("{name}: restoring from {}", shell_word(&source.url)));
        let line =
            format!("set_aside {data_dir} {wal_dir}; as_member backup restore -w json {flags}");
        let said = target.call_with(&source.files, &line)?;
        let own = serde_json::from_str::<Value>(&said).ok().filter(|it| it["cluster"].is_string());
        let own = own.with_context(|| format!("{name} has printed no result, but `{said}`"))?;
        let first = common.get_or_insert_with(|| own.clone());
        ensure!(
            own["cluster"] == first["cluster"],
            "{name} has restored another cluster ({}) than {} ({}): check that all have the same \
             repository and version, and that no old member runs; then repeat the command",
            describe(&own),
            machines[0].0.machine.name,
            describe(first)
        );
    }
    common.context("there are no machines")
}
