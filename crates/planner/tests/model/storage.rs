//! Volume claims and the storage driver in the model.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use planner::crd::{in_bytes, quantity_of};
use planner::observed::{
    Location, Mark, MemberId, ObservedStorage, ObservedVolume, Ordinal, Resize, Uid,
};
use planner::step::{RetentionStep, Step, StorageStep};

use super::world::World;

/// The storage driver.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Driver {
    /// Whether file systems only grow when a pod mounts them.
    pub(super) is_offline: bool,
    /// Size in bytes up to which volumes can grow. `None` means any.
    pub(super) size_max: Option<u64>,
    /// Bytes in use on each volume.
    pub(super) used: u64,
}

impl World {
    pub(super) fn ask_for_size(&mut self, size: &str) {
        self.spec.storage.size = Quantity(size.to_owned());
    }

    pub(super) fn ask_for_class(&mut self, class: &str) {
        self.spec.storage.storage_class_name = Some(class.to_owned());
    }

    /// Returns the digest of the wanted claim template.
    pub(super) fn wanted_claims(&self) -> String {
        let storage = &self.spec.storage;
        format!("{}/{}", storage.size.0, storage.storage_class_name.as_deref().unwrap_or("-"))
    }

    /// Returns a new volume for a claim that was made from a template.
    pub(super) fn new_volume(&mut self, claims: &str) -> ObservedVolume {
        let (size, class) = claims.split_once('/').unwrap();
        let storage = ObservedStorage {
            requested: in_bytes(size),
            class: Some(class.to_owned()),
            created: Some(self.now),
            is_expandable: Some(true),
            ..ObservedStorage::default()
        };
        ObservedVolume {
            uid: self.uid(),
            is_deleting: false,
            is_labelled: true,
            is_leftover: false,
            mark: Mark::default(),
            record: Default::default(),
            is_to_be_replaced: false,
            location: if class == "absent" { Location::Unbound } else { Location::Present },
            size: Some(size.to_owned()),
            storage,
        }
    }

    /// The storage driver and the nodes work on claims that ask for more.
    pub(super) fn run_driver(&mut self) {
        let Driver { is_offline, size_max, used } = self.driver;
        for volume in self.objects.volumes.values_mut() {
            let requested = volume.storage.requested.unwrap();
            let is_growing = capacity(volume) < requested;
            if is_growing && size_max.is_some_and(|size_max| size_max < requested) {
                volume.storage.resize = Resize::Infeasible("no space".to_owned());
            } else if is_growing && is_offline {
                if !matches!(volume.storage.resize, Resize::AwaitsNode(_)) {
                    volume.storage.resize = Resize::AwaitsNode(self.now);
                }
            } else {
                mount(volume);
            }
            volume.storage.is_nearly_full = capacity(volume) - capacity(volume) / 5 < used;
        }
    }

    /// Executes a step, and asserts that volumes grow in the right order.
    pub(super) fn change_storage(&mut self, step: &StorageStep) -> bool {
        match step {
            StorageStep::ReplaceStatefulSet { uid, .. } => {
                // The operator always crashes before it creates the new one.
                let is_same = self.objects.set.as_ref().is_some_and(|set| set.uid == *uid);
                if is_same {
                    self.objects.set = None;
                }
                is_same
            }
            StorageStep::Grow { ordinal, uid, size } => self.grow(*ordinal, uid, *size),
            StorageStep::Leave { ordinal, id, class } => self.leave(*ordinal, *id, class),
            StorageStep::TakeBack { ordinal, uid, size, refused } => {
                let volume = self.objects.volumes.get_mut(ordinal);
                let Some(volume) = volume.filter(|volume| volume.uid == *uid) else { return false };
                // The executor reads the claim again.
                let is_refused = matches!(volume.storage.resize, Resize::Infeasible(_));
                let is_same = volume.storage.requested == Some(refused.size);
                // Kubernetes accepts no request up to the capacity.
                if !is_refused || !is_same || *size <= capacity(volume) {
                    return false;
                }
                volume.storage.requested = Some(*size);
                volume.storage.refused = Some(refused.clone());
                true
            }
        }
    }

    pub(super) fn retain(&mut self, step: &RetentionStep) {
        for volume in self.objects.volumes.values_mut() {
            match step {
                RetentionStep::KeepVolume(_, uid) => volume.mark.is_owned &= volume.uid != *uid,
                RetentionStep::Record(_, uid, record) if volume.uid == *uid => {
                    volume.record.clone_from(record)
                }
                RetentionStep::Record(..) | RetentionStep::KeepAuthorities(..) => {}
            }
        }
    }

    fn leave(&mut self, ordinal: Ordinal, id: MemberId, class: &str) -> bool {
        let volume = self.objects.volumes.get(&ordinal);
        let is_old = |volume: &ObservedVolume| volume.storage.class.as_deref() != Some(class);
        let voters = self.leader_report().map_or(0, |report| report.members.len());
        if !volume.is_some_and(is_old) || voters != self.spec.replicas as usize {
            return false;
        }
        let ordinals = (0..self.spec.replicas).map(Ordinal);
        let healthy = ordinals.filter(|at| *at != ordinal && self.votes(*at)).count();
        assert_eq!(healthy + 1, voters, "{ordinal} leaves while another member is not healthy");
        let claims = self.objects.set.as_ref().and_then(|set| set.claims.as_ref());
        let is_new = claims.is_some_and(|claims| claims.ends_with(&format!("/{class}")));
        assert!(is_new, "{ordinal} leaves for a volume of the old class");
        self.change_members(&Step::RemoveMember(ordinal, id))
    }

    fn grow(&mut self, ordinal: Ordinal, uid: &Uid, size: u64) -> bool {
        let Some(volume) = self.objects.volumes.get(&ordinal) else { return false };
        if volume.uid != *uid || Some(size) <= volume.storage.requested {
            return false;
        }
        let leads = |at: Ordinal| {
            let report = self.leader_report();
            report.is_some_and(|report| report.members[&report.leader].ordinal == Some(at))
        };
        for (other, volume) in self.objects.volumes.iter().filter(|(other, _)| **other != ordinal) {
            let is_growing = Some(capacity(volume)) < volume.storage.requested;
            assert!(!is_growing, "{ordinal} grows before {other} has grown");
            let is_late = other.0 < self.spec.replicas && capacity(volume) < size;
            assert!(
                !is_late || !leads(ordinal),
                "the leader's volume grows before that of {other}"
            );
        }
        let volume = self.objects.volumes.get_mut(&ordinal).unwrap();
        volume.storage.requested = Some(size);
        volume.storage.refused = None;
        true
    }

    /// Returns whether all volumes are as the user wants, as far as the driver can provide that.
    pub(super) fn is_storage_reached(&self) -> bool {
        let size = in_bytes(&self.spec.storage.size.0).unwrap();
        let volumes = self.objects.volumes.iter().filter(|(at, _)| at.0 < self.spec.replicas);
        let mut volumes = volumes.map(|(_, volume)| volume);
        volumes.all(|volume| {
            let is_impossible = self.driver.size_max.is_some_and(|size_max| size_max < size);
            let class = self.spec.storage.storage_class_name.as_deref();
            let has_class =
                class.is_none_or(|class| volume.storage.class.as_deref() == Some(class));
            let has_room = !volume.storage.is_nearly_full;
            has_room
                && (size <= capacity(volume) || is_impossible)
                && (has_class || class == Some("absent"))
        })
    }
}

fn capacity(volume: &ObservedVolume) -> u64 {
    in_bytes(volume.size.as_ref().unwrap()).unwrap()
}

/// The file system gets the size of the volume.
pub(super) fn mount(volume: &mut ObservedVolume) {
    volume.size = volume.storage.requested.map(quantity_of);
    volume.storage.resize = Resize::Quiet;
}
