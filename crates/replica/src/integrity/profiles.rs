//! Collects the evidence in the [`Profile`]s of other members: that they refuse this member, that
//! a recovery has replaced its cluster, or that a second cluster serves at its cluster's addresses.

use std::collections::{BTreeMap, BTreeSet};

use raft::{MemberId, Term};
use store::MemberAttributes;

use super::judgement::{Contents, News, Refusal, RefusalCause, Refuser};
use super::{Context, Integrity, OwnState};
use crate::event::Inquiry;
use crate::history::Fork;
use crate::identity::{Identity, KnownDisks};
use crate::output::Published;
use crate::profile::Profile;
use crate::quarantine::Quarantine;
use crate::recoveries::Successor;
use crate::rollback::{Mark, Report, Service, Testimony};
use crate::status::{Kinship, OtherCluster};

/// How long a member that has started waits for the profiles of its peers, in milliseconds.
pub const PROFILE_WAIT_MILLIS: u32 = 2000;

/// The number of members of other clusters that are remembered. Any process can call.
const OUTSIDERS_MAX: usize = 16;

/// What a member has learned from profiles.
#[derive(Debug, Default)]
pub(super) struct Profiles {
    /// The peers whose addresses have neither answered nor failed since the start. The successor of
    /// this cluster may run at one of them.
    awaited: BTreeSet<MemberId>,
    /// Members of other clusters by their incarnations, each with the tick of its last profile.
    outsiders: BTreeMap<u64, (OtherCluster, u64)>,
}

impl Profiles {
    pub(super) fn forget_before(&mut self, oldest: u64) {
        self.outsiders.retain(|_, (_, heard_at)| oldest <= *heard_at);
    }

    pub(super) fn knows_successor(&self) -> bool {
        self.outsiders.values().any(|(other, _)| other.kinship == Kinship::Successor)
    }

    pub(super) fn is_waiting(&self) -> bool {
        !self.awaited.is_empty()
    }
}

/// This member's side of an exchange of profiles.
pub(crate) struct OwnSide<'a> {
    pub(crate) identity: Identity,
    pub(crate) members: &'a BTreeMap<u64, MemberAttributes>,
}

impl OwnSide<'_> {
    /// Returns the peer URLs of this member in its own member list.
    fn peer_urls(&self) -> &[String] {
        self.members.get(&self.identity.member_id).map_or(&[], |own| &own.peer_urls)
    }
}

impl Integrity {
    /// Returns the profile of this member.
    pub(crate) fn profile(
        &self,
        own: &OwnState<'_>,
        published: &Published,
        identity: Identity,
        disks: KnownDisks,
    ) -> Profile {
        let members = published.members.iter();
        let started = members.clone().filter(|(_, member)| !member.client_urls.is_empty());
        let testimony = Some(self.testimony(own));
        Profile {
            identity,
            disks,
            peer_urls: members.map(|(id, member)| (*id, member.peer_urls.clone())).collect(),
            started: started.map(|(id, _)| *id).collect(),
            removed: (*published.removed).clone(),
            has_data: match own.contents() {
                Contents::Keys | Contents::NoKeys => true,
                Contents::Unknown => Term(1) < own.core.last().term,
                Contents::Nothing => false,
            },
            report: Report { testimony, ..self.report(own.core, &published.membership) },
            recoveries: self.lineage.recoveries.clone(),
            overruled: self.lineage.overruled.clone(),
            clock: self.lineage.activity.clock,
        }
    }

    /// Keeps this member from voting and leading until it has tried to reach these peers.
    pub(crate) fn await_profiles(&mut self, cx: &mut Context<'_>, peers: BTreeSet<MemberId>) {
        self.profiles.awaited = peers;
        self.decide(cx, News::Nothing);
    }

    /// Ends the wait for profiles when its time is over, or the others have a leader anyway.
    pub(super) fn limit_wait_for_profiles(&mut self, cx: &mut Context<'_>) {
        let is_over = self.ticks_of(PROFILE_WAIT_MILLIS) <= self.now;
        if self.profiles.is_waiting() && (is_over || self.service(cx) == Service::Serving) {
            self.await_profiles(cx, BTreeSet::new());
        }
    }

    /// Ends the wait for the profile at a peer's address.
    pub(crate) fn on_inquiry_ended(&mut self, cx: &mut Context<'_>, peer: MemberId) {
        if self.profiles.awaited.remove(&peer) {
            self.decide(cx, News::Nothing);
        }
    }

    /// Judges the profile of a member of any cluster.
    pub(crate) fn on_inquiry(&mut self, cx: &mut Context<'_>, own: &OwnSide<'_>, inquiry: Inquiry) {
        let Inquiry { disks, is_founder, called, profile } = &inquiry;
        if let Some(testimony) = &profile.report.testimony {
            let is_outsider = if profile.identity.cluster_id == own.identity.cluster_id {
                self.on_profile_with_own_cluster_id(cx, own, &inquiry, testimony)
            } else {
                self.on_profile_of_other_cluster(cx, own, disks, profile, *is_founder)
            };
            self.note_outsider(own, &inquiry, testimony, is_outsider);
        }
        if let Some(peer) = called {
            self.on_inquiry_ended(cx, *peer);
        }
    }

    /// Returns whether the other cluster concerns this one. An address that was merely reused, as
    /// Kubernetes does with those of pods, is not in both member lists.
    fn on_profile_of_other_cluster(
        &mut self,
        cx: &mut Context<'_>,
        own: &OwnSide<'_>,
        disks: &KnownDisks,
        profile: &Profile,
        is_founder: bool,
    ) -> bool {
        for recovery in &profile.recoveries {
            if recovery.replaces(own.identity.cluster_id, disks) {
                self.decide(cx, News::Recovered(Successor::of(recovery, profile.clock)));
            }
        }

        let is_new_and_empty = is_founder && cx.own_state().contents() == Contents::Nothing;
        if is_new_and_empty && profile.has_data && profile.lists_any(own.peer_urls().iter()) {
            self.claim = Some((profile.identity.cluster_id, self.now));
            self.decide(cx, News::Nothing);
        }
        profile.lists_any(own.members.values().flat_map(|member| &member.peer_urls))
    }

    /// Returns whether the member belongs to a second cluster with the same ID.
    fn on_profile_with_own_cluster_id(
        &mut self,
        cx: &mut Context<'_>,
        own: &OwnSide<'_>,
        Inquiry { disks, called, profile, .. }: &Inquiry,
        testimony: &Testimony,
    ) -> bool {
        let peer = MemberId(profile.identity.member_id);
        let fork = self.fork_with(cx.core, testimony);
        let has_other_disk = disks.refuses(peer.0, profile.disks.own);
        let is_removed_here = cx.state.removed().contains(&peer.0);
        let cause = if profile.removed.contains(&self.id.0) {
            Some(RefusalCause::Removed)
        } else {
            profile.disks.refuses(self.id.0, disks.own).then_some(RefusalCause::OtherDisk)
        };

        let accept_each_other = !has_other_disk && !is_removed_here && cause.is_none();
        if accept_each_other && fork.is_none() {
            self.learn_from_peer(cx, profile);
        }
        // Only the process at a peer's listed address speaks for that peer.
        if !accept_each_other && *called == Some(peer) && !is_removed_here {
            self.on_refusing_peer(cx, profile, testimony, (has_other_disk, fork), cause);
        }
        // Members that can connect judge their fork by reports instead.
        let is_call_for_its_receiver = match called {
            Some(called) => *called == peer,
            None => profile.lists_member_at(self.id.0, own.peer_urls()),
        };
        let can_connect = accept_each_other && is_call_for_its_receiver;
        fork.is_some() && !can_connect && testimony.service == Service::Serving
    }

    fn learn_from_peer(&mut self, cx: &mut Context<'_>, profile: &Profile) {
        self.lineage.learn(&profile.recoveries);
        for recovery_id in &profile.overruled {
            self.lineage.overrule(*recovery_id);
        }
        self.lineage.save(&self.files);
        if let Some(Quarantine::Superseded { .. }) = self.quarantine {
            self.decide(cx, News::Nothing);
        }
    }

    /// Takes the profile of a peer that refuses this member, or that this member refuses.
    fn on_refusing_peer(
        &mut self,
        cx: &mut Context<'_>,
        profile: &Profile,
        testimony: &Testimony,
        (has_other_disk, fork): (bool, Option<Fork>),
        cause: Option<RefusalCause>,
    ) {
        let peer = MemberId(profile.identity.member_id);
        let Testimony { service, revision, .. } = *testimony;
        let refuser = Some(Refuser { service, revision, fork });
        let witness = self.peers.entry(peer).or_default();
        witness.refusal = cause.map(|cause| Refusal { cause, at: self.now, refuser });
        if fork.is_some() {
            witness.has_other_disk = has_other_disk;
            self.take_report(cx, peer, Report { mark: Mark::default(), ..profile.report.clone() });
        } else {
            self.decide(cx, News::Nothing);
        }
    }

    /// Remembers a member of another cluster for [`Integrity::other_clusters`].
    fn note_outsider(
        &mut self,
        own: &OwnSide<'_>,
        Inquiry { disks, profile, .. }: &Inquiry,
        testimony: &Testimony,
        is_outsider: bool,
    ) {
        let Identity { cluster_id, member_id } = profile.identity;
        let (mut theirs, mut ours) = (profile.recoveries.iter(), self.lineage.recoveries.iter());
        let kinship = if theirs.any(|recovery| recovery.replaces(own.identity.cluster_id, disks)) {
            Some(Kinship::Successor)
        } else if ours.any(|recovery| recovery.replaces(cluster_id, &profile.disks)) {
            Some(Kinship::Predecessor)
        } else {
            is_outsider.then_some(Kinship::Unknown)
        };

        let outsiders = &mut self.profiles.outsiders;
        outsiders.remove(&profile.disks.own);
        if let Some(kinship) = kinship.filter(|_| outsiders.len() < OUTSIDERS_MAX) {
            let Testimony { service, revision, .. } = *testimony;
            let member = MemberId(member_id);
            let other = OtherCluster { cluster_id, member, kinship, service, revision };
            outsiders.insert(profile.disks.own, (other, self.now));
        }
    }

    /// Returns the members of other clusters that have lately called or answered this one.
    pub(crate) fn other_clusters(&self) -> Vec<OtherCluster> {
        self.profiles.outsiders.values().map(|(other, _)| *other).collect()
    }
}
