//! Checks what leaders say about their backups.

use backup_core::file::File;
use backup_core::history::{History, Range, Wanted};
use backup_core::writer::Status;
use mvcc::Revision;

use super::super::agent::{Agent, Answer};
use super::super::bucket::LOCKED;
use super::super::{EPOCH, Fault, Probe, STEP_MAX, Site, World};
use super::Evidence;
use crate::checker::{Verdict, violation};
use crate::executor::lock;
use crate::replica::limits::Limit;

/// Number of files that a leader's checks have certainly read during the second phase.
const FILES_READ: usize = 32;

impl World {
    pub(in super::super) fn check_answer(&mut self, site: usize, answer: &Answer) -> Verdict {
        let Ok(pin) = &answer.outcome else { return Ok(()) };
        let is_harmed = self.is_harmed();
        let evidence = self.evidence();
        let stored = match pin {
            Some(pin) => {
                self.probes.hit(Probe::Pinned);
                // A snapshot may expire while its pin is under way.
                let keep = self.options.settings.retention.every_moment;
                if keep.is_some_and(|keep| answer.asked_at + keep < self.timers.now()) {
                    return Ok(());
                }
                self.pins.push(pin.clone());
                let wanted = Wanted::Snapshot(pin.snapshot.clone());
                evidence.restore(None, wanted, false).map(|restored| restored.point.revision).ok()
            }
            None => {
                self.probes.hit(Probe::Flushed);
                let history = answer.history.and_then(|id| evidence.listing.get(id));
                history
                    .and_then(History::latest)
                    .map(|latest| latest.revision)
                    .or(self.stored(&evidence, site))
            }
        };
        // A snapshot that is kept very briefly may be gone before a slow answer arrives.
        let is_over = pin
            .as_ref()
            .is_some_and(|pin| pin.until < EPOCH + self.timers.now() + self.options.tolerance());
        let is_over = self.limits.excuses(Limit::PinExpired, is_over);
        if stored < Some(Revision(answer.revision)) && !is_harmed && !is_over {
            let (revision, at) = (answer.revision, answer.asked_at);
            return violation(
                "loss",
                format!("{revision} was asked for at {at}, and {stored:?} is stored"),
            );
        }
        Ok(())
    }

    /// Returns the last revision of a cluster that can be restored.
    fn stored(&self, evidence: &Evidence, site: usize) -> Option<Revision> {
        let own = evidence.listing.histories.iter().filter(|one| self.owner(one) == Ok(site));
        own.filter_map(|history| Some(history.latest()?.revision)).max()
    }

    pub(super) fn audit_loss(&mut self, evidence: &Evidence) -> Verdict {
        let (now, loss_max) = (EPOCH + self.timers.now(), self.options.settings.loss_max);
        let (tolerance, is_harmed) = (self.options.tolerance(), self.is_harmed());
        for (number, site) in self.sites.iter().enumerate() {
            let stored = self.stored(evidence, number);
            for agent in site.agents.values().filter(|agent| agent.leads_since.is_some()) {
                let status = agent.status();
                self.probes.hit_if(Probe::Failing, status.is_failing());
                self.probes.hit_if(Probe::ClockOffset, status.clock_offset != 0);
                let is_missing = |until| {
                    stored.is_none_or(|stored| site.lacks(stored, until - loss_max / 2 - tolerance))
                };
                if status.until.is_some_and(is_missing) && !is_harmed {
                    return violation("loss", format!("{stored:?} is stored, but {status:?}"));
                }
                // The status is as old as the last mark.
                let since = status.until.or(agent.leads_since.map(|since| EPOCH + since));
                let allowed = loss_max + loss_max / 20 + 2 * STEP_MAX + tolerance;
                let has_led = agent.leads_since.is_some_and(|since| EPOCH + since + loss_max < now);
                if has_led
                    && !status.is_failing()
                    && since.is_some_and(|since| since + allowed < now)
                {
                    return violation("loss", format!("at {now} there is no alarm: {status:?}"));
                }
            }
            // The bound holds from the first snapshot on, which frequent elections can delay.
            if self.options.is_calm && (stored.is_some() || EPOCH + 8 * loss_max < now) {
                let is_told = site.agents.values().any(|agent| agent.status().is_failing());
                if !is_told && stored.is_none_or(|stored| site.lacks(stored, now - loss_max)) {
                    return violation(
                        "loss",
                        format!("nothing fails, but at {now} {stored:?} is stored"),
                    );
                }
                let first = lock(&self.bucket.state).first_stored.map(|at| EPOCH + at);
                let keep = self.options.settings.retention.every_moment;
                let promised = keep.map_or(0, |keep| now - keep).max(first.unwrap_or(now));
                let is_promised = |revision: &u64| site.shown_at(*revision) > Some(promised);
                let revisions = (1..=stored.map_or(0, |stored| stored.0)).filter(is_promised);
                let revisions = Vec::from_iter(revisions);
                // A random revision seldom lies in a short gap.
                let ranges = evidence.listing.histories.iter().flat_map(History::ranges);
                let in_gaps = ranges.map(|it| it.last.0 + 1).filter(|it| revisions.contains(it));
                for revision in in_gaps.chain(self.random.pick(&revisions)) {
                    let wanted = Wanted::Revision(Revision(revision));
                    if let Err(error) = evidence.restore(None, wanted, false) {
                        return violation("loss", format!("nothing fails, but {error}"));
                    }
                }
                self.probes.hit(Probe::BoundHeld);
            }
        }
        Ok(())
    }

    /// Checks the leaders that have lasted through the second phase.
    pub(in super::super) fn audit_leaders(&mut self) -> Verdict {
        let settled = self.options.duration + self.options.settings.loss_max;
        let mut probes = Vec::new();
        for site in self.sites.iter().filter(|site| !site.is_lost) {
            let lasts = |since| since <= settled;
            let agent = site.agents.values().find(|agent| agent.leads_since.is_some_and(lasts));
            if !self.limits.excuses(Limit::NoLastingLeader, agent.is_none())
                && let Some(agent) = agent
            {
                probes.extend(self.audit_leader(site, &agent.status())?.then_some(Probe::Repaired));
            }
        }
        probes.into_iter().for_each(|probe| self.probes.hit(probe));
        Ok(())
    }

    /// Returns whether the leader is excused if it still reports a failure.
    fn awaits_retry(&self, status: &Status) -> bool {
        // Failed snapshots have long pauses, and a leader may be unable to commit.
        let is_retrying = self.options.has(Fault::SnapshotRefusal)
            || status.fault.is_some() && status.until.is_some();
        self.limits.excuses(Limit::RetryPending, is_retrying)
    }

    /// Returns whether the leader has repaired something.
    fn audit_leader(&self, site: &Site, status: &Status) -> Result<bool, crate::Violation> {
        let (now, settings) = (self.timers.now(), self.options.settings);
        let state = lock(&self.bucket.state);
        let mut files = state.files.clone();
        let is_uploading = status.history.is_some_and(|id| state.awaits_snapshot_of(id));
        drop(state);
        let is_slow = self.limits.excuses(Limit::SlowRepair, !self.has_healthy_members(site));
        let fail =
            |oracle, text: String| violation(oracle, format!("{text}; {status:?}")).map(|()| false);
        let is_old = |until| until + 2 * settings.loss_max + self.options.tolerance() < EPOCH + now;
        if status.until.is_some_and(is_old) && !is_slow {
            return fail("repairs", "it stores no changes".to_owned());
        }
        let may_fail = self.awaits_retry(status) || is_slow;
        let Some(until) = status.until.filter(|_| !status.is_failing()) else {
            return if may_fail { Ok(false) } else { fail("repairs", "it still fails".to_owned()) };
        };
        // Old keys are needed until the snapshot with the new one arrives.
        if !self.limits.excuses(Limit::OldKeyNeeded, is_uploading) {
            files.keys.truncate(1);
        }
        let evidence = Evidence::of(files, now);
        let Some(history) = status.history.and_then(|id| evidence.listing.get(id)) else {
            return fail("repairs", "its history has no files".to_owned());
        };
        let is_damaged_change =
            |file: &File| !file.is_snapshot() && evidence.files.objects[&file.path].is_damaged;
        let is_unread =
            history.files().iter().any(is_damaged_change) && history.files().len() > FILES_READ;
        let is_excused = self.limits.excuses(Limit::DamageUnread, is_unread);
        match evidence.restore(Some(history.id), Wanted::Latest, false) {
            Ok(restored)
                if !site.lacks(
                    restored.point.revision,
                    until - settings.loss_max - self.options.tolerance(),
                ) => {}
            _ if is_excused => return Ok(false),
            other => {
                return fail(
                    "repairs",
                    format!("the latest state is {:?}", other.map(|one| one.point)),
                );
            }
        }
        let is_harmed = self.is_harmed();
        let ranges = history.ranges();
        let is_true = |claimed: &Range| {
            let holds =
                |time| ranges.iter().any(|range| range.from <= time && time <= range.until + 10);
            holds(claimed.until)
        };
        if !is_harmed && !status.ranges.last().is_some_and(is_true) {
            return fail("claims", format!("the ranges are {ranges:?}"));
        }
        let keep = settings.retention.every_moment.filter(|_| settings.snapshot_every < LOCKED);
        // Changes are deleted only after a newer snapshot, which a slow repository delays.
        let has_snapshots = !self.options.has(Fault::SnapshotRefusal);
        if let Some(keep) = keep.filter(|_| !is_harmed && has_snapshots) {
            let age_max = keep.max(LOCKED) + self.options.peace() / 2 + 100 * self.options.latency;
            let is_stale = |path: &&String| {
                let object = &evidence.files.objects[*path];
                path.starts_with(&format!("{}/changes", history.id))
                    && !object.is_held
                    && object.stored_at + age_max < now
            };
            // One file stays to show when a restored cluster began.
            let mut stale = evidence.files.objects.keys().filter(is_stale);
            if let Some(path) = stale.nth(site.is_restored.into()) {
                return fail("retention", format!("{path} is still there at {}", EPOCH + now));
            }
        }
        Ok(is_harmed)
    }

    /// Returns whether all members run, and are fast enough for the permitted loss.
    fn has_healthy_members(&self, site: &Site) -> bool {
        let cluster = &site.cluster;
        let slowest = cluster.options.network.delay_mean.max(cluster.options.disk.sync_mean);
        let (now, quick) = (self.timers.now(), self.options.settings.loss_max / 4);
        let reads = |agent: &Agent| {
            agent.leads_since.is_some()
                && agent.read.is_some_and(|(at, took)| now < at + quick && took < quick)
        };
        site.agents.values().any(reads)
            && (0..cluster.members.len()).all(|at| cluster.is_running(at))
            && cluster.options.network.loss == 0
            && slowest * 50 < self.options.settings.loss_max * 1000
            && self.has_quick_store()
    }

    /// Returns whether the object store is fast enough for the permitted loss.
    fn has_quick_store(&self) -> bool {
        self.options.latency * 50 < self.options.settings.loss_max
    }
}
