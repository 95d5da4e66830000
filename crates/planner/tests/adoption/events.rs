//! What happens around the command and the operator.

use planner::adopt::command::{Record, Request};
use planner::adopt::{Mark, SourceState};

use super::world::{Data, NEW_SERVICE, Promotion, World};

type Event = fn(&mut World);

/// What Kubernetes and the members do sooner or later.
pub(super) const PROGRESS: [Event; 3] = [
    |it| it.services.iter_mut().flatten().for_each(|route| route.is_settled = true),
    |it| {
        if it.promotion == Promotion::Pending {
            it.promotion = Promotion::Complete;
        }
    },
    |it| match it.source.state {
        SourceState::Running => {
            it.source.has_started = true;
            it.source.is_known |= !it.has_all_names();
        }
        SourceState::ScaledDown | SourceState::Stopping | SourceState::Stopped => end_pods(it),
    },
];

pub(super) const FAULTS: [Event; 6] = [
    |it| it.command = None,
    |it| it.command.iter_mut().for_each(|command| command.doing = None),
    |it| it.run_out_of_time(it.record != Record::Absent),
    // The operator restarts.
    |it| {
        it.planned = None;
        it.is_unused = false;
    },
    |it| {
        if it.promotion == Promotion::Pending {
            it.promotion = Promotion::Stuck;
        }
    },
    // A client writes to the source.
    |it| {
        if it.source.is_open() && it.source.is_known {
            it.source.has_writes = true;
            if it.source.data == Data::Empty {
                it.source.data = Data::Other;
            }
        }
    },
];

/// What charts and users do after the promotion.
pub(super) const AFTERWARDS: [Event; 9] = [
    upgrade,
    upgrade_without_volumes,
    turn_etcd_off,
    uninstall,
    recreate_cluster,
    disarm,
    save_and_scale_down,
    |it| it.source.mark = it.source.mark.map(|_| Mark::Removed),
    |it| it.services.iter_mut().flatten().for_each(|route| route.mark = Mark::Removed),
];

fn end_pods(world: &mut World) {
    world.source.state = SourceState::Stopped;
    world.source.has_started = false;
    world.source.has_consent = false;
    world.source.is_known = false;
}

/// An upgrade or a rollback to a release with etcd, or a new installation.
fn upgrade(world: &mut World) {
    for service in &mut world.services {
        service.get_or_insert(NEW_SERVICE).is_redirected = false;
    }
    if world.source.state != SourceState::Running {
        end_pods(world);
    }
    world.source.mark.get_or_insert(Mark::Absent);
    world.source.state = SourceState::Running;
}

fn upgrade_without_volumes(world: &mut World) {
    if world.source.state == SourceState::Stopped {
        world.source.data = Data::Empty;
        world.source.is_fenced = false;
    }
    upgrade(world);
}

pub(super) fn save_and_scale_down(world: &mut World) {
    world.source.has_writes = false;
    world.has_seen_writes = false;
    if world.source.state == SourceState::Running {
        world.source.state = SourceState::ScaledDown;
    }
}

fn turn_etcd_off(world: &mut World) {
    save_and_scale_down(world);
    end_pods(world);
    world.source.mark = None;
}

fn uninstall(world: &mut World) {
    turn_etcd_off(world);
    world.services = [None; 2];
}

/// The new RaftCluster has no status and no record, and its Service has another address.
fn recreate_cluster(world: &mut World) {
    if world.request == Some(Request::Nothing) {
        world.record = Record::Absent;
        world.verdict = None;
        world.is_unused = false;
        world.has_seen_writes = false;
        world.services[1].iter_mut().for_each(|names| names.is_redirected = false);
    }
}

fn disarm(world: &mut World) {
    if world.source.has_started {
        world.source.is_fenced = false;
        if world.source.data == Data::Frozen {
            world.source.data = Data::Disarmed;
        }
    }
}
