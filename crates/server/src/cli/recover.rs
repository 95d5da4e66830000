//! `holdfast recover`: continues with one stopped member, undoes the stop that another recovery has
//! caused, or gives the members new addresses.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use backup::repository::Repository;
use backup_core::choice::{Selector, choose};
use backup_core::history::Wanted;
use backup_core::listing::Listing;
use backup_core::start::KnownRevisions;
use clap::Args;
use ctl::arguments::number;
use ctl::failure::note;
use ctl::question::ask;
use ctl::{Printer, block_on};
use datadir::DataDir;
use disk::{Disk, RealDisk};
use member::peer::Dialer;
use raft::MemberId;
use replica::{Move, Options, Quarantine, RecoveryObstacle, Replica, SoleMember};
use serde_json::json;
use settings::{InitialCluster, SettingsFile, Url, escaped, escaped_path};
use store::{FollowStage, MemberAttributes};

use super::restore::urls;
use super::{kept, member_flags};
use crate::bootstrap::recovered_cluster_id;
use crate::layout::{self, owner};
use crate::recovery::force_new_cluster::{self, NewCluster};
use crate::recovery::survivors::{self, overlap, urls_of};
use crate::start::restoration::offline_options;

#[derive(Args)]
pub(super) struct Recover {
    /// The member's data directory. Default: NAME.etcd.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// The member's --name.
    #[arg(long, hide_short_help = true)]
    name: Option<String>,
    /// The member's WAL directory, if it was moved or copied.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    wal_dir: Option<PathBuf>,
    /// Peer URLs at which new members will reach this one. Default: its current peer URLs.
    #[arg(long, value_name = "URLS", value_parser = urls)]
    initial_advertise_peer_urls: Option<Box<[Url]>>,
    /// Number to add to the revision, so that no revision is used twice. It must exceed the number
    /// of writes that this member has missed. The command adds more if the backup repository in
    /// --settings contains later revisions, from this or any other cluster.
    #[arg(long, value_name = "N", value_parser = number, default_value = "1000000000")]
    #[arg(hide_short_help = true)]
    bump_revision: u64,
    /// The directory is a copy of a member's data: make a separate cluster from it, while the
    /// original cluster keeps running.
    #[arg(long)]
    copy: bool,
    /// Only change the peer URLs, given as name=url,name=url. Stop the cluster, and run the same
    /// command on each member.
    #[arg(long, value_name = "MEMBERS", conflicts_with_all = ["copy", "bump_revision"])]
    addresses: Option<String>,
    /// Recover even if the backups in --settings contain later writes than this member, or cannot
    /// be read. The recovered cluster lacks those writes.
    #[arg(long, conflicts_with_all = ["copy", "addresses"])]
    accept_loss: bool,
    /// Recover even if other members still answer, or one of them was already recovered. Writes
    /// that only they have are lost. If a recovered cluster still runs, this causes a split brain.
    #[arg(long, conflicts_with_all = ["copy", "addresses"])]
    ignore_survivors: bool,
    /// Let this member serve again after a recovery of another member has stopped it. Use this if
    /// that recovery was a mistake. Stop the recovered cluster first.
    #[arg(long, conflicts_with_all = ["copy", "addresses", "accept_loss", "ignore_survivors"])]
    #[arg(conflicts_with = "bump_revision")]
    resume: bool,
    /// Only show what would happen.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
}

fn name_of(own: &SoleMember, member: u64) -> String {
    let name = own.members.get(&member).map(|it| &it.name).filter(|name| !name.is_empty());
    name.map_or_else(|| format!("{member:x}"), |name| escaped(name).to_string())
}

fn names_of(own: &SoleMember, members: &BTreeSet<MemberId>) -> String {
    let mut names = Vec::from_iter(members.iter().map(|member| name_of(own, member.0)));
    names.sort();
    names.join(", ")
}

fn answering(
    own: &SoleMember,
    members: impl Iterator<Item = MemberId>,
) -> Result<BTreeSet<MemberId>> {
    block_on(async { Ok(survivors::answering(own, &Dialer::new(None), members).await) })
}

impl Recover {
    pub(super) fn run(self, settings: Option<&SettingsFile>, out: &mut Printer<'_>) -> Result<()> {
        crate::budget::tuning::configure_command();
        let default = || format!("{}.etcd", self.name.as_deref().unwrap_or("default")).into();
        let data_dir = self.data_dir.clone().unwrap_or_else(default);
        let dir = layout::member_dir(&data_dir);
        let directories = layout::data_dir(&data_dir, self.wal_dir.as_deref());
        let disk = RealDisk::new();
        layout::open(&directories)?;
        ensure!(
            dir.try_exists()? && Replica::exists(&disk, &dir)?,
            "{} holds no member: give the member's --data-dir, or its --settings",
            escaped_path(&data_dir)
        );
        let (own, options) = owner::keeping(&dir, || Recover::read(&dir))?;
        // A service manager must not start the member in the meantime.
        let _lock = disk.lock(&dir.join("wal"))?;
        ensure!(
            !own.members.is_empty(),
            "this member has not received any data from its cluster yet: recover another member"
        );
        if self.resume {
            return self.undo_stop(&own, &dir, out);
        }
        if let Some(addresses) = &self.addresses {
            // The new addresses replace those of an earlier run.
            let own = SoleMember { current: own.members.clone(), ..own };
            return self.change_addresses(&own, &dir, addresses, out);
        }
        let listed = urls_of(&own, own.identity.member_id);
        let moves =
            self.initial_advertise_peer_urls.as_ref().is_some_and(|it| !overlap(it, &listed));
        ensure!(
            own.last.index.0 > 1 || !force_new_cluster::has_made(&dir) || moves,
            "this member is recovered already: start it"
        );
        let mut known = KnownRevisions::default();
        if !self.copy {
            self.check_lost(&own, &dir)?;
            known = self.compare_with_backups(&own, settings)?;
        }
        let skipped = known.to_skip_after(own.snapshot.revision(), self.bump_revision);
        self.continue_alone(&directories, own, options, skipped, out)
    }

    /// Refuses to leave a cluster of which other members run, or that has a successor already.
    fn check_lost(&self, own: &SoleMember, dir: &Path) -> Result<()> {
        let mut facts = survivors::facts(own);
        let dialer = Dialer::new(None);
        let (answering, finds_successor) = block_on(async {
            let answering =
                survivors::answering(own, &dialer, own.membership.members().into_iter());
            Ok(tokio::join!(answering, survivors::finds_successor(own, dir, &dialer)))
        })?;
        facts.answering = answering;
        facts.has_successor |= finds_successor;

        let Some(obstacle) = facts.obstacle_to_recovery() else { return Ok(()) };
        let names = names_of(own, &facts.answering);
        let (risk, remedy) = match obstacle {
            RecoveryObstacle::MajorityRuns => bail!(
                "the cluster has not lost its majority, because these members answer: {names}. A \
                 recovery would cause a split brain. Start this member, or replace it. To recover \
                 anyway because the others have lost their data or have the wrong data, stop them \
                 first. If this directory is a copy, add --copy"
            ),
            RecoveryObstacle::RecoveredAlready => (
                "another member of this cluster was recovered already, and a second recovery would \
                 cause a split brain"
                    .to_owned(),
                "To join that cluster, move this data directory aside, and run `holdfast member \
                 add` there. To read this member's data, use --copy. To continue with this member \
                 instead, stop that cluster, and add --ignore-survivors",
            ),
            RecoveryObstacle::SurvivorsRun => (
                format!("these members answer, and may have writes that this one lacks: {names}"),
                "Stop them, run `holdfast recover --dry-run` on each survivor, and recover the one \
                 with the highest term and then the highest index. To discard their writes \
                 instead, add --ignore-survivors",
            ),
        };
        ensure!(
            self.ignore_survivors || self.dry_run,
            "nothing was changed, because {risk}. {remedy}"
        );
        note(&format!("warning: {risk}"));
        Ok(())
    }

    /// Lets a member serve again that has stopped because its cluster was replaced.
    fn undo_stop(&self, own: &SoleMember, dir: &Path, out: &mut Printer<'_>) -> Result<()> {
        let name = name_of(own, own.identity.member_id);
        let mut json =
            json!({ "changed": false, "member": format!("{:x}", own.identity.member_id) });
        let Some(Quarantine::Superseded { recovery_id, cluster_id, .. }) = own.quarantine else {
            ensure!(
                own.has_overruled,
                "nothing was changed, because no recovery has stopped {name}: start it, and read \
                 its log"
            );
            return Ok(
                out.either(format!("{name} has resumed already. Start it as before."), json)?
            );
        };
        let plan = format!(
            "{name} will serve in its old cluster again, and so will the members that it reaches.\n\
             The recovered cluster {cluster_id:x} will not stop them again. If that cluster still \
             runs, both take writes.\n\
             Writes that only the recovered cluster has are not copied: save a snapshot of it."
        );
        if !self.approves(&plan, &json, out)? {
            return Ok(());
        }
        owner::keeping(dir, || {
            Ok(replica::overrule_recovery(&RealDisk::new(), dir, recovery_id)?)
        })?;
        json["changed"] = json!(true);
        Ok(out.either(format!("{name} is no longer stopped. Start it as before."), json)?)
    }

    /// Refuses to give up writes that a restore would keep. Returns the revisions in the backups.
    fn compare_with_backups(
        &self,
        own: &SoleMember,
        settings: Option<&SettingsFile>,
    ) -> Result<KnownRevisions> {
        const UNKNOWN: &str = "it is not known whether the backups have later writes";
        let Some(repository) = settings.and_then(member_flags::Repository::of_file) else {
            if own.history.is_some() {
                note(&format!(
                    "warning: {UNKNOWN}: give the member's --settings, with its backup URL, to \
                     check that"
                ));
            }
            return Ok(KnownRevisions::default());
        };
        let revision = own.snapshot.revision().0;
        let listing = list_backups(&repository);
        let known = listing.as_ref().map(KnownRevisions::of).unwrap_or_default();
        let (risk, remedy) = match listing.map(|listing| last_stored_revision(own, &listing)) {
            Ok(Some(stored)) if stored <= revision => return Ok(known),
            Ok(Some(stored)) => (
                format!("the backups reach revision {stored}, and this member only {revision}"),
                "recover a newer survivor, restore the backups",
            ),
            Ok(None) => (
                format!("{UNKNOWN}: the repository has no backups of this cluster"),
                "mount the backup directory",
            ),
            Err(error) => (
                format!("{UNKNOWN} ({error:#})"),
                "run the command with the member's user and credentials",
            ),
        };
        ensure!(
            self.accept_loss || self.dry_run,
            "nothing was changed, because {risk}: {remedy}, or add --accept-loss"
        );
        note(&format!("warning: {risk}"));
        Ok(known)
    }

    fn read(dir: &Path) -> Result<(SoleMember, Options)> {
        let identity = Replica::read_identity(&RealDisk::new(), dir)?;
        force_new_cluster::read(offline_options(dir, identity.member_id, None))
            .context("cannot read the member's data; it must be stopped")
    }

    /// Shows a plan, and asks. Returns false for a dry run.
    fn approves(
        &self,
        plan: &str,
        json: &serde_json::Value,
        out: &mut Printer<'_>,
    ) -> Result<bool> {
        if self.dry_run {
            out.either(format!("{plan}\nNothing was changed."), json.clone())?;
            return Ok(false);
        }
        if self.yes {
            plan.lines().for_each(note);
            return Ok(true);
        }
        let Some(answer) = ask(&format!("{plan}\nContinue? [y/N]"))? else {
            plan.lines().for_each(note);
            bail!(
                "nothing was changed, because there is no terminal to ask for confirmation: add \
                 --yes"
            );
        };
        ensure!(["y", "yes"].contains(&&*answer.to_lowercase()), "nothing was changed");
        Ok(true)
    }

    fn continue_alone(
        &self,
        data_dir: &DataDir,
        own: SoleMember,
        options: Options,
        skipped: u64,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let replica::Identity { cluster_id: lost, member_id } = own.identity;
        let revision = own.snapshot.view().revision().0;
        let next = revision.checked_add(skipped).filter(|it| i64::try_from(*it).is_ok());
        let next =
            next.with_context(|| format!("--bump-revision is too large for revision {revision}"))?;
        let given = self.initial_advertise_peer_urls.as_deref().map(<[Url]>::to_vec);
        let urls = given.unwrap_or_else(|| urls_of(&own, member_id));
        ensure!(!urls.is_empty(), "this member has no address: give --initial-advertise-peer-urls");
        let address = settings::joined(&urls);
        // Two survivors, or two states of one, must never become one cluster.
        let approval =
            format!("{member_id} {} {} {next} {address}", own.last, own.snapshot.digest());
        let cluster_id = recovered_cluster_id(lost, &approval);
        let keys = own.snapshot.view().sizes().keys;
        let mut json = json!({
            "changed": false, "member": format!("{member_id:x}"), "keys": keys,
            "term": own.last.term.0, "index": own.last.index.0, "revision": revision,
            "newCluster": format!("{cluster_id:x}"), "newRevision": next,
        });
        if !self.approves(&describe(&own, &address, next, self.copy), &json, out)? {
            return Ok(());
        }
        let name = self.name.clone().or_else(|| Some(own.members.get(&member_id)?.name.clone()));
        let attributes = MemberAttributes {
            name: name.unwrap_or_default(),
            peer_urls: urls.iter().map(Url::to_string).collect(),
            ..MemberAttributes::default()
        };
        let recoveries = match self.copy {
            true => Vec::new(),
            false => force_new_cluster::recoveries_after(&own, &data_dir.member(), cluster_id),
        };
        let identity = replica::Identity { cluster_id, member_id };
        let new = NewCluster { identity, attributes, recoveries };
        let mut state = own.snapshot.into_state_machine();
        if self.copy {
            state.forget_lineage();
        }
        let old = owner::keeping(&data_dir.member(), || {
            force_new_cluster::recover_alone(data_dir, options, new, state, skipped)
        })?;
        json["changed"] = json!(true);
        json["oldData"] = json!(old.to_string_lossy());
        let text = format!(
            "This is now the only member of cluster {cluster_id:x}. Its old data is in {}.\n\
             Start it as before. Then add members with empty data directories.",
            escaped_path(&old)
        );
        Ok(out.either(text, json)?)
    }

    fn change_addresses(
        &self,
        own: &SoleMember,
        dir: &Path,
        addresses: &str,
        out: &mut Printer<'_>,
    ) -> Result<()> {
        let moves = moves(own, &InitialCluster::parse(addresses).context("--addresses")?)?;
        let lines = moves.iter().map(|Move { member, from, to }| {
            let name = name_of(own, *member);
            format!("{name}: {} becomes {}\n", escaped(&from.join(",")), to.join(","))
        });
        let plan = String::from_iter(lines) + "The cluster keeps its ID, members and revisions.";
        let mut json = json!({ "changed": false, "addresses": addresses });
        if !self.approves(&plan, &json, out)? {
            return Ok(());
        }
        let disk = Arc::new(RealDisk::new());
        owner::keeping(dir, || Ok(replica::save_moves(disk, dir, own.last, &moves)?))?;
        json["changed"] = json!(true);
        let text = "This member has the new addresses. Run the same command on the others,\n\
                    and start all with this version, and their new addresses in their settings.";
        Ok(out.either(text, json)?)
    }
}

fn list_backups(repository: &member_flags::Repository) -> Result<Listing> {
    let config = repository.config()?;
    block_on(async { Ok(kept::list(Repository::new(&config)).await?.listing) })
}

fn last_stored_revision(own: &SoleMember, listing: &Listing) -> Option<u64> {
    // The member may have stopped before the first backup.
    let selector = Selector { history: None, cluster_id: Some(own.identity.cluster_id) };
    let id = own.history.or_else(|| choose(listing, selector, &Wanted::Latest).ok());
    id.and_then(|id| listing.get(id)).map(|history| history.newest().last.revision.0)
}

/// Says what a recovery keeps and gives up.
fn describe(own: &SoleMember, address: &str, next: u64, is_copy: bool) -> String {
    let view = own.snapshot.view();
    let mut others = own.membership.members();
    others.remove(&MemberId(own.identity.member_id));
    let mut text = format!(
        "{} becomes the only member of a new cluster, at {address}.\n\
         It keeps {} at revision {} (term {}, index {}), and all leases and users.\n\
         The revision jumps to {next}, and the history ends, so that watchers read again.",
        name_of(own, own.identity.member_id),
        ctl::counted(view.sizes().keys as u64, "key"),
        view.revision(),
        own.last.term.0,
        own.last.index.0,
    );
    if !others.is_empty() {
        text += &format!("\nIt lacks any writes that only these have: {}.", names_of(own, &others));
        if !is_copy {
            text += "\nDo not start them with their old data: they could form a second cluster.\n\
                     If one of them was recovered before, double --bump-revision, or watchers miss \
                     writes.";
        }
    }
    let follows = *own.snapshot.follow().stage() == FollowStage::Following;
    if follows && view.revision().0 < next {
        text +=
            "\nAfter the jump, it can no longer follow its source; --bump-revision 0 avoids that.";
    }
    if is_copy {
        text += "\nGive the copy its own --backup-url, or none.";
    }
    if let Some(Quarantine::Diverged { .. } | Quarantine::Forked { .. }) = own.quarantine {
        text += "\nWarning: its data differs from that of other members.";
    }
    text
}

/// Finds the named members, and checks that they can move.
fn moves(own: &SoleMember, wanted: &InitialCluster) -> Result<Vec<Move>> {
    let mut moves = Vec::new();
    for (name, urls) in wanted.members() {
        let named =
            own.members.iter().filter(|(id, it)| it.name == name || format!("{id:x}") == name);
        let [(member, known)] = Vec::from_iter(named)[..] else {
            bail!(
                "--addresses: {name:?} is not the name or ID of exactly one member: choose from \
                 {}",
                names_of(own, &own.membership.members())
            );
        };
        let to = urls.iter().map(Url::to_string).collect();
        moves.push(Move { member: *member, from: known.peer_urls.clone(), to });
    }
    let staying = own.members.keys().filter(|id| moves.iter().all(|it| it.member != **id));
    let mut after = Vec::from_iter(staying.flat_map(|member| urls_of(own, *member)));
    for (name, urls) in wanted.members() {
        ensure!(!overlap(&after, urls), "--addresses gives {name:?} the URL of another member");
        after.extend_from_slice(urls);
    }
    let leaving = moves.iter().filter(|it| !overlap(&urls_of(own, it.member), &after));
    let running = answering(own, leaving.map(|it| MemberId(it.member)))?;
    ensure!(
        running.is_empty(),
        "these members answer at their old addresses: {}. Stop them first, or move them one at a \
         time with `holdfast member update`. If this is a copy, use --copy instead",
        names_of(own, &running)
    );
    Ok(moves)
}
