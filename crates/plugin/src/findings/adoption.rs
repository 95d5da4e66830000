//! The checks of a cluster that has adopted an etcd. They also work while no operator runs.

use planner::adopt::objects::{Objects, name_of};
use planner::adopt::{Mark, SourceState};
use planner::crd::ConditionType;

use super::Section;
use crate::adoption;
use crate::cluster::Cluster;

pub(super) fn check(section: &mut Section, cluster: &Cluster, objects: &Objects) {
    let name = cluster.name();
    let old = &objects.spec.stateful_set;
    let adopt = adoption::command(cluster, &objects.spec);
    if cluster.field("/follow").is_some() && cluster.status.adopted_source.is_none() {
        return section.fail(format!("the adoption of {old} is not finished"), adopt);
    }
    let before = section.checks.len();
    let state = objects.state();
    if state.source != SourceState::Stopped && state.set != Some(Mark::Removed) {
        let verdict = cluster.condition(ConditionType::Adopted).filter(|it| it.is_false());
        let remedy = verdict.map_or(&adopt, |it| &it.message);
        section.fail(format!("the adopted StatefulSet {old} has pods again"), remedy);
    }
    for service in &objects.services {
        let route = objects.route(service);
        let service = name_of(&service.metadata);
        if route.is_redirected || route.mark == Mark::Removed {
            continue;
        }
        let text = match service == objects.spec.headless_service {
            true => format!("the names of the pods of {old} no longer lead to {name}"),
            false => format!("the Service {service} no longer leads to {name}"),
        };
        section.fail(text, &adopt);
    }
    for service in objects.missing_services() {
        section.warn(
            format!("the adopted Service {service} is gone"),
            format!("if a client needs it, apply the manifests that this prints: {adopt}"),
        );
    }
    if section.checks.len() == before && state.source == SourceState::Stopped && state.is_cut_off()
    {
        section.pass(format!("the adopted {old} is stopped, and its names lead to {name}"));
    }
}
