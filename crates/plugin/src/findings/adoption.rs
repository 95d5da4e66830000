//! The checks of a cluster that has adopted an etcd.

use planner::adopt::SourceState;

use super::Section;
use crate::adoption::{RECORD, Routes, name_of};
use crate::cluster::Cluster;
use crate::text::quoted;

pub(super) fn check(section: &mut Section, cluster: &Cluster, routes: &Routes) {
    let (name, old, names) = (cluster.name(), &routes.record.source, &routes.record.names);
    let set = quoted(&format!("statefulset/{old}"));
    let adopt = cluster.kubectl(&format!("raft adopt {set} {name}"));
    if cluster.field("/follow").is_some() {
        return section.fail(format!("the adoption of {old} is not finished"), adopt);
    }
    let before = section.checks.len();
    if routes.is_replaced() {
        let scale = cluster.kubectl(&format!("scale {set} --replicas 0"));
        section.fail(
            format!("the adopted StatefulSet {old} was created again, and may take writes"),
            format!("save what was written to it, and run {scale}"),
        );
    } else if routes.source() != SourceState::Stopped {
        section.fail(format!("the adopted StatefulSet {old} has pods again"), &adopt);
    }
    for service in routes.services.iter().filter(|it| !routes.route(it).is_redirected) {
        section.fail(format!("the Service {} no longer leads to {name}", name_of(service)), &adopt);
    }
    if !routes.are_names_kept() {
        section.fail(format!("the names of the pods of {old} no longer lead to {name}"), &adopt);
    }
    let found: Vec<&str> = routes.services.iter().chain(&routes.headless).map(name_of).collect();
    let forget = cluster.kubectl(&format!("annotate raftcluster {name} {RECORD}-"));
    for service in names.services.iter().chain([&names.headless]) {
        if !found.contains(&service.as_str()) {
            section.warn(
                format!("the adopted Service {service} is gone"),
                format!("apply the manifests that adopt printed; if no client needs it: {forget}"),
            );
        }
    }
    if section.checks.len() == before {
        section.pass(format!("the adopted {old} is stopped, and its names lead to {name}"));
    }
}
