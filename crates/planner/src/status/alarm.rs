//! Explains the alarms of a cluster.

use crate::crd::{Alarm, Remedy, RemedyAction};
use crate::observed::View;

/// Returns cause and remedy of the alarm that is raised, if there is one.
pub(super) fn message(view: &View<'_>) -> Option<String> {
    match view.leader_report()?.alarm? {
        Alarm::NoSpace => remedy(view).map(|remedy| remedy.text),
        // It is reported as a danger to the last copy.
        Alarm::LogLost => None,
        Alarm::Corrupt => Some(
            "the alarm CORRUPT refuses reads and writes, usually because a copy of this cluster \
             was promoted: send the clients to that copy"
                .to_owned(),
        ),
    }
}

/// Returns how to end the alarm `NOSPACE`, if it is raised.
pub(super) fn remedy(view: &View<'_>) -> Option<Remedy> {
    if view.leader_report()?.alarm? != Alarm::NoSpace {
        return None;
    }
    let cause = "the alarm NOSPACE refuses writes";
    if !view.is_out_of_space() {
        return Some(view.advise(RemedyAction::MakeRoom, &[], |make_room| {
            format!("{cause}: {make_room}; the alarm then clears within a minute")
        }));
    }
    let ordinals = view.members().map(|(ordinal, ..)| ordinal);
    let short = Vec::from_iter(ordinals.filter(|ordinal| view.fault(*ordinal).is_some()));
    let names = view.pod_names(&short).join(", ");
    Some(view.advise(RemedyAction::GrowVolumes, &short, |grow| {
        format!("{cause}, because the disk is full on {names}: {grow}")
    }))
}
