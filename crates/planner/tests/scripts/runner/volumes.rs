//! Commands about volumes.

use planner::crd::quantity_of;
use planner::observed::{
    ClusterId, Location, Mark, MemberId, ObservedStorage, ObservedVolume, Ordinal, Resize, Uid,
};
use planner::step::{RetentionStep, Step};
use planner::{Plan, plan};

use super::{CLUSTER, ScriptRunner, id};

impl ScriptRunner {
    /// Plans. The steps that only keep records on claims and Secrets are executed, and not shown.
    pub(super) fn plan_after_records(&mut self) -> Plan {
        loop {
            let made = plan(&self.spec, &self.observed);
            match &made.step {
                Some(Step::Retention(RetentionStep::Record(ordinal, _, record))) => {
                    self.observed.volumes.get_mut(ordinal).unwrap().record.clone_from(record);
                }
                Some(Step::Retention(RetentionStep::KeepAuthorities(audience, claims))) => {
                    let pki = self.observed.certificates.get_mut(audience).unwrap();
                    pki.claims = claims.iter().map(|(_, uid)| uid.clone()).collect();
                }
                Some(_) | None => return made,
            }
        }
    }

    pub(super) fn volume(&mut self, ordinal: u32, word: &str) {
        let at = Ordinal(ordinal);
        if word == "absent" {
            self.observed.volumes.remove(&at);
            return;
        }
        let volume = self.observed.volumes.entry(at).or_insert_with(|| new_volume(ordinal));
        match word {
            "fresh" => *volume = new_volume(ordinal),
            "gone" => volume.location = Location::Gone,
            "deleting" => volume.is_deleting = true,
            "unlabelled" => volume.is_labelled = false,
            "leftover" => volume.is_leftover = true,
            "unmade" => volume.location = Location::Unbound,
            "founder" => volume.mark.is_founder = true,
            "unmarked" => volume.mark = Mark::default(),
            "marked" => volume.mark.cluster_id = Some(CLUSTER),
            "member" => volume.mark.member_id = Some(id(ordinal)),
            "recovered" => volume.mark.cluster_id = self.observed.pods[&at].membership.cluster_id(),
            "stranger" => volume.mark.member_id = Some(MemberId(0xff)),
            "foreign" => volume.mark.cluster_id = Some(ClusterId(0xdead)),
            "to-be-replaced" => volume.is_to_be_replaced = true,
            "owned" => volume.mark.is_owned = true,
            "nearly-full" => volume.storage.is_nearly_full = true,
            "rigid" => volume.storage.is_expandable = Some(false),
            "infeasible" => volume.storage.resize = Resize::Infeasible("no space".to_owned()),
            "awaits-node" => volume.storage.resize = Resize::AwaitsNode(self.observed.now),
            "grown" => {
                volume.size = volume.storage.requested.map(quantity_of);
                volume.storage.resize = Resize::Quiet;
            }
            other => panic!("no such volume: {other}"),
        }
    }
}

pub(super) fn new_volume(ordinal: u32) -> ObservedVolume {
    ObservedVolume {
        uid: Uid(format!("v{ordinal}")),
        is_deleting: false,
        is_labelled: true,
        is_leftover: false,
        mark: Mark::default(),
        record: Default::default(),
        is_to_be_replaced: false,
        location: Location::Present,
        size: Some("8Gi".to_owned()),
        storage: ObservedStorage {
            requested: Some(8 << 30),
            class: Some("standard".to_owned()),
            is_expandable: Some(true),
            ..ObservedStorage::default()
        },
    }
}
