//! Compares the backups with what the clusters have shown to clients.
//!
//! | oracle | rule |
//! | --- | --- |
//! | `histories` | No two clusters write to one directory, and a restore does not pick one. |
//! | `claims` | Each claimed moment can be restored, and so can each time that is printed. |
//! | `restores` | A restore gives the keys that the cluster had then, or fails. |
//! | `loss` | What a leader calls stored is stored, and is recent unless there is an alarm. |
//! | `retention` | No promised moment and no kept snapshot is deleted; all other files are. |
//! | `repairs` | After the faults, a leader's backups can be restored with today's key alone. |

mod leaders;

use backup_core::choice::{ChoiceError, Selector};
use backup_core::clock::Millis;
use backup_core::history::{History, Range, Shortfall, Wanted};
use backup_core::listing::{Depth, Listing};
use backup_core::restore::{Request, RestoreError, Restored, restore};
use mvcc::Revision;
use store::{History as Past, HistoryId};

use super::bucket::Files;
use super::{EPOCH, Probe, Site, World};
use crate::checker::{Verdict, Violation, violation};
use crate::executor::{complete, lock};
use crate::replica::limits::Limit;

/// The files at one moment, and what they claim.
struct Evidence {
    files: Files,
    listing: Listing,
}

impl Evidence {
    fn of(files: Files, now: Millis) -> Evidence {
        let listing = complete(Listing::read(&files, Depth::All, EPOCH + now));
        Evidence { listing: listing.expect("the files can be listed"), files }
    }

    fn restore(
        &self,
        history: Option<HistoryId>,
        wanted: Wanted,
        accepts_loss: bool,
    ) -> Result<Restored, RestoreError> {
        let selector = Selector { history, cluster_id: None };
        let request =
            Request { selector, wanted, accepts_loss, past: Past::Forgotten, spill: None };
        complete(restore(&self.files, &self.listing, &request))
    }

    fn has_damage(&self) -> bool {
        self.files.objects.values().any(|object| object.is_damaged)
    }
}

impl Site {
    /// Returns the true time at which clients could first see a revision.
    fn shown_at(&self, revision: u64) -> Option<Millis> {
        self.cluster.shown.get(&revision).map(|at| EPOCH + self.began + at / 1000)
    }

    /// Returns whether a revision lacks a write from before a time.
    fn lacks(&self, revision: Revision, time: Millis) -> bool {
        self.shown_at(revision.0 + 1).is_some_and(|next| next < time)
    }
}

impl World {
    /// Returns the present files, with all keys that there ever were.
    fn evidence(&self) -> Evidence {
        let state = lock(&self.bucket.state);
        let files = Files { objects: state.files.objects.clone(), keys: state.all_keys.clone() };
        Evidence::of(files, self.timers.now())
    }

    /// Returns whether a fault has taken a file or a key.
    fn is_harmed(&self) -> bool {
        self.limits.excuses(Limit::BackupsHarmed, lock(&self.bucket.state).harmed_at.is_some())
    }

    /// Returns the number of the cluster that has written a history.
    fn owner(&self, history: &History) -> Result<usize, Violation> {
        let writers = lock(&self.bucket.state).writers[&history.directory.to_string()].clone();
        match Vec::from_iter(writers)[..] {
            [site] => Ok(site),
            ref several => {
                let text = format!("the clusters {several:?} write to {}", history.directory);
                Err(Violation { oracle: "histories", text })
            }
        }
    }

    /// Returns the state with which the successor of a cluster begins, if one can be restored.
    pub(super) fn restore_latest(&mut self, site: usize) -> Option<store::Snapshot> {
        let Evidence { files, listing } = self.evidence();
        let history = listing.histories.iter().rfind(|it| self.owner(it) == Ok(site))?;
        let selector = Selector { history: Some(history.id), cluster_id: None };
        let request = Request {
            selector,
            wanted: Wanted::Latest,
            accepts_loss: true,
            past: Past::Kept,
            spill: None,
        };
        let mut state = complete(restore(&files, &listing, &request)).ok()?.into_state_machine();
        state.forget_source();
        state.reset_for_new_cluster(0, Past::Kept);
        self.probes.hit(Probe::ClusterRestored);
        Some(state.snapshot())
    }

    pub(super) fn audit(&mut self) -> Verdict {
        let evidence = self.evidence();
        let mut owners = Vec::new();
        for history in &evidence.listing.histories {
            let site = self.owner(history)?;
            // A restored cluster continues its predecessor, so a restore may choose it.
            owners.extend((!history.is_blank() && !self.sites[site].is_restored).then_some(site));
            self.audit_claims(&evidence, history, site)?;
            self.audit_any_moment(&evidence, history, site)?;
        }
        owners.sort_unstable();
        owners.dedup();
        if owners.len() > 1 {
            let chosen = evidence.restore(None, Wanted::Latest, true);
            if !matches!(chosen, Err(RestoreError::Choice(ChoiceError::Several(_)))) {
                return violation(
                    "histories",
                    format!("a restore chooses among clusters {owners:?}"),
                );
            }
            self.probes.hit(Probe::SeveralHistories);
        }
        self.audit_deletions(&evidence)?;
        self.audit_loss(&evidence)
    }

    /// Restores a moment in a range.
    fn audit_claims(&mut self, evidence: &Evidence, history: &History, site: usize) -> Verdict {
        let ranges = history.ranges();
        self.probes.hit_if(Probe::Gap, ranges.len() > 1);
        let Some(range) = self.random.pick(&ranges) else { return Ok(()) };
        let within = self.random.between(range.from, range.until);
        let time = self.random.weighted(&[(1, range.from), (1, range.until), (6, within)]);
        let restored = match evidence.restore(Some(history.id), Wanted::Time(time), false) {
            Ok(restored) => restored,
            Err(_) if evidence.has_damage() => return Ok(()),
            Err(error) => {
                return violation("claims", format!("{time} is in {range:?}, but {error}"));
            }
        };
        self.probes.hit(Probe::Restored);
        let is_end =
            history.files().iter().any(|file| file.last.revision == restored.point.revision);
        self.probes.hit_if(Probe::RestoredWithinFile, !is_end);
        self.check_restored(evidence, &restored, site, Some(time), true)
    }

    /// Asks for a moment, whether it is claimed or not.
    fn audit_any_moment(&mut self, evidence: &Evidence, history: &History, site: usize) -> Verdict {
        let (time, last) =
            (EPOCH + self.random.below(self.timers.now() + 1), history.newest().last);
        let revision = Revision(self.random.between(1, last.revision.0 + 1));
        let wanted = [Wanted::Latest, Wanted::Time(time), Wanted::Revision(revision)];
        let wanted = wanted[self.random.index(wanted.len())].clone();
        let (restored, is_whole) = match evidence.restore(Some(history.id), wanted.clone(), false) {
            Ok(restored) => (restored, true),
            Err(RestoreError::Shortfall(Shortfall::Loss { .. }, _)) => {
                self.probes.hit(Probe::LossRefused);
                match evidence.restore(Some(history.id), wanted.clone(), true) {
                    Ok(restored) => (restored, false),
                    Err(_) if evidence.has_damage() => return Ok(()),
                    Err(error) => {
                        return violation("claims", format!("no last good moment: {error}"));
                    }
                }
            }
            Err(_) => return Ok(()),
        };
        self.probes.hit_if(Probe::LossAccepted, !is_whole);
        let is_passed = restored.warnings.iter().any(|text| text.contains("other files"));
        self.probes.hit_if(Probe::FilePassedOver, is_passed && is_whole);
        let reached = restored.point.revision;
        let is_right = match wanted {
            Wanted::Latest => reached == last.revision || !is_whole,
            Wanted::Revision(revision) => reached == revision || (reached < revision && !is_whole),
            Wanted::Time(_) | Wanted::Snapshot(_) => true,
        };
        if !is_right {
            return violation("restores", format!("{wanted:?} gives {reached}, of {last:?}"));
        }
        // After the last file nobody can know, and the restore says so.
        let is_known = is_whole && time <= history.lifetime().1;
        let time = matches!(wanted, Wanted::Time(_)).then_some(time);
        self.check_restored(evidence, &restored, site, time, is_known)
    }

    /// Checks the keys of a restored state, and that it is the one for a time.
    fn check_restored(
        &self,
        evidence: &Evidence,
        restored: &Restored,
        site: usize,
        time: Option<Millis>,
        is_whole: bool,
    ) -> Verdict {
        // Moments from before a restore come from the backups of the predecessor.
        let site = match evidence.listing.get(restored.history) {
            Some(history) if self.sites[site].is_restored => self.owner(history)?,
            Some(_) | None => site,
        };
        let (site, point, tolerance) =
            (&self.sites[site], restored.point, self.options.tolerance());
        let view = restored.state_machine.view();
        if view.revision() != point.revision || site.cluster.history.last() < point.revision.0 {
            return violation("restores", format!("{point} has revision {}", view.revision()));
        }
        let compared = site.cluster.history.contains(0, &view);
        compared.map_err(|found| Violation { oracle: "restores", ..found })?;
        // The last mark of an earlier leader may have taken a third of the permitted loss.
        let lack_max = self.options.settings.loss_max * 4 / 3 + tolerance;
        let printed = point.is_exact.then_some((point.time, true));
        for (time, is_whole) in time.map(|time| (time, is_whole)).into_iter().chain(printed) {
            let shown = site.shown_at(point.revision.0);
            if shown.is_some_and(|shown| time + tolerance < shown) {
                return violation(
                    "restores",
                    format!("{time} gives {point:?}, which is from {shown:?}"),
                );
            }
            if is_whole && site.lacks(point.revision, time - lack_max) {
                let next = site.shown_at(point.revision.0 + 1);
                return violation("restores", format!("{time} gives {point:?}, without {next:?}"));
            }
        }
        if point.is_exact && !evidence.has_damage() {
            let again = evidence.restore(Some(restored.history), Wanted::Time(point.time), false);
            let again = again.map(|again| again.point.revision);
            if again != Ok(point.revision) {
                return violation("claims", format!("{point:?} was printed, and gives {again:?}"));
            }
        }
        Ok(())
    }

    /// Compares what can be restored with and without the files that were deleted lately.
    fn audit_deletions(&mut self, after: &Evidence) -> Verdict {
        let (now, mut state) = (self.timers.now(), lock(&self.bucket.state));
        let deleted = std::mem::take(&mut state.deleted);
        let promised =
            self.pins.iter().filter(|pin| EPOCH + now + self.options.tolerance() < pin.until);
        if let Some(pin) = promised.into_iter().find(|pin| deleted.contains_key(&pin.snapshot)) {
            return violation("retention", format!("{pin:?} is deleted at {}", EPOCH + now));
        }
        let Some(first) = deleted.keys().find(|path| !path.contains("/pins/")).cloned() else {
            return Ok(());
        };
        let Some(keep) = self.options.settings.retention.every_moment else {
            return violation("retention", format!("{first} is deleted, but all is to be kept"));
        };
        self.probes.hit(Probe::Deleted);
        drop(state);
        // The files that were deleted may have become necessary only by a later loss.
        if self.is_harmed() {
            return Ok(());
        }
        let mut files = after.files.clone();
        files.objects.extend(deleted);
        let horizon = EPOCH + now + self.options.tolerance() - keep;
        for before in &Evidence::of(files, now).listing.histories {
            let left = after.listing.get(before.id);
            let ranges = left.map(History::ranges).unwrap_or_default();
            let is_left = |range: &Range| {
                let covers = |left: &Range| {
                    left.from <= range.from.max(horizon) && range.until <= left.until + 10
                };
                range.until < horizon || ranges.iter().any(covers)
            };
            let revision = |history: &History| history.latest().map(|latest| latest.revision);
            if !before.ranges().iter().all(is_left) || revision(before) != left.and_then(revision) {
                let text =
                    format!("{:?} became {ranges:?}; the horizon is {horizon}", before.ranges());
                return violation("retention", text);
            }
        }
        Ok(())
    }
}
