//! Puts the steps of `adopt::upkeep` among those of the cluster.

use super::follow;
use crate::adopt::upkeep;
use crate::observed::{ObservedAdoption, View};
use crate::step::{Next, Step};

/// Returns the adopted etcd, if its objects could be read.
pub(crate) fn observed<'a>(view: &View<'a>) -> Option<&'a ObservedAdoption> {
    view.observed.adoption.as_ref()?.as_deref().ok()
}

/// Comes before all repairs, because clients may be using two stores.
pub(super) fn step(view: &View<'_>) -> Next {
    let Some(adoption) = observed(view) else { return Next::Nothing };
    let state = adoption.objects.state();
    let steps = match &adoption.evidence {
        Some(evidence) => upkeep::after_promotion(&state, evidence),
        None if follow::is_due(view) => {
            Vec::from_iter(upkeep::before_promotion(&state, forwards(view)))
        }
        None => Vec::new(),
    };
    view.first_untried(steps.into_iter().map(Step::Adoption)).map_or(Next::Nothing, Next::Step)
}

/// Returns whether the clients of an adopted etcd could be moved after a promotion.
pub(crate) fn allows_promotion(view: &View<'_>) -> bool {
    match &view.observed.adoption {
        Some(Ok(adoption)) => upkeep::allows_promotion(&adoption.objects.state(), forwards(view)),
        Some(Err(_)) => false,
        None => true,
    }
}

fn forwards(view: &View<'_>) -> bool {
    view.spec.follow.as_ref().is_some_and(|follow| follow.forward_writes)
}
