//! Judges what `check` has read, and names the remedies.

mod adoption;
mod clusters;
mod installation;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::storage::v1::StorageClass;
use kube::ResourceExt as _;
use serde::Serialize;

use crate::text::{BAD, GOOD, WARNING, paragraph};

pub(crate) use clusters::{ClusterFacts, cluster};
pub(crate) use installation::{INSTALLER_RIGHTS, OPERATOR_RIGHTS, Right, USER_RIGHTS};
pub(crate) use installation::{Operator, Platform, before_installation, installation};

/// Something that was read, or why that failed.
pub(crate) type Read<T> = Result<T, String>;

/// The result of one check.
#[derive(Debug, Serialize)]
pub(crate) struct Finding {
    result: Verdict,
    message: String,
    remedy: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Verdict {
    Passed,
    Warning,
    Failed,
    /// The user may not read what the check needs.
    Skipped,
}

/// The checks of one subject.
#[derive(Debug, Serialize)]
pub(crate) struct Section {
    subject: String,
    checks: Vec<Finding>,
}

/// All checks.
#[derive(Debug, Serialize)]
pub(crate) struct Findings {
    /// Whether no check has failed.
    pub(crate) passed: bool,
    sections: Vec<Section>,
}

impl Section {
    fn new(subject: impl Into<String>) -> Section {
        Section { subject: subject.into(), checks: Vec::new() }
    }

    fn add(&mut self, result: Verdict, message: impl Into<String>, remedy: Option<String>) {
        self.checks.push(Finding { result, message: message.into(), remedy });
    }

    fn pass(&mut self, message: impl Into<String>) {
        self.add(Verdict::Passed, message, None);
    }

    fn warn(&mut self, message: impl Into<String>, remedy: impl Into<String>) {
        self.add(Verdict::Warning, message, Some(remedy.into()));
    }

    fn fail(&mut self, message: impl Into<String>, remedy: impl Into<String>) {
        self.add(Verdict::Failed, message, Some(remedy.into()));
    }

    /// Returns what was read, or records that the check of `what` is skipped.
    fn known<'a, T>(&mut self, what: &str, read: &'a Read<T>) -> Option<&'a T> {
        if let Err(cause) = read {
            self.add(Verdict::Skipped, format!("{what}: not checked: {cause}"), None);
        }
        read.as_ref().ok()
    }

    /// Checks a StorageClass, or the default one.
    fn storage_class(&mut self, classes: &[StorageClass], name: Option<&str>, absent: Verdict) {
        let is_default = |class: &StorageClass| {
            let mark = class.annotations().get("storageclass.kubernetes.io/is-default-class");
            mark.is_some_and(|mark| mark == "true")
        };
        let is_it = |class: &&StorageClass| match name {
            Some(name) => class.name_any() == name,
            None => is_default(class),
        };
        // Of several default classes, Kubernetes takes the newest.
        let Some(class) = classes.iter().filter(is_it).max_by_key(|it| it.creation_timestamp())
        else {
            let message = name.map_or("there is no default StorageClass".to_owned(), |name| {
                format!("StorageClass {name} does not exist, so no volumes are provisioned")
            });
            let remedy = "set spec.storage.storageClassName to one of kubectl get storageclasses";
            return self.add(absent, message, Some(remedy.to_owned()));
        };
        let name = class.name_any();
        if class.allow_volume_expansion == Some(true) {
            self.pass(format!("volumes of StorageClass {name} can grow"));
        } else {
            self.warn(
                format!("volumes of StorageClass {name} cannot grow"),
                "set its allowVolumeExpansion if the driver supports that, or choose a size that \
                 lasts",
            );
        }
        if class.volume_binding_mode.as_deref() == Some("Immediate") {
            self.warn(
                format!("StorageClass {name} places volumes before their pods are spread"),
                "with several zones, use a class with volumeBindingMode: WaitForFirstConsumer",
            );
        }
    }
}

/// Returns why a pod does not run, if Kubernetes says so.
fn obstacle(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    let mut conditions = status.conditions.iter().flatten();
    let unscheduled = conditions.find(|it| it.type_ == "PodScheduled" && it.status == "False");
    let mut containers = status.container_statuses.iter().flatten();
    let waiting = containers.find_map(|it| it.state.as_ref()?.waiting.as_ref());
    let unscheduled = unscheduled.map(|it| [&it.reason, &it.message]);
    let texts = unscheduled.or(waiting.map(|it| [&it.reason, &it.message]))?;
    let texts: Vec<&str> = texts.into_iter().flatten().map(String::as_str).collect();
    Some(format!("pod {} does not run: {}", pod.name_any(), texts.join(": ")))
}

impl Findings {
    pub(crate) fn of(sections: Vec<Section>) -> Findings {
        let mut checks = sections.iter().flat_map(|section| &section.checks);
        Findings { passed: checks.all(|check| check.result != Verdict::Failed), sections }
    }

    /// Says why no cluster was checked, if so. `namespace` is where they were looked for.
    pub(crate) fn add_absence<T>(&mut self, clusters: &Read<Vec<T>>, namespace: Option<&str>) {
        let mut section = Section::new("Clusters");
        match (clusters, namespace) {
            (Ok(clusters), _) if !clusters.is_empty() => return,
            (Ok(_), Some(namespace)) => section.warn(
                format!("there is no RaftCluster in namespace {namespace}"),
                "if you expect one, choose its namespace with -n, or add -A",
            ),
            (Ok(_), None) => section.pass("there is no RaftCluster yet"),
            (Err(cause), _) => {
                section.fail(cause, "ask for the role view, or choose another namespace with -n");
                self.passed = false;
            }
        }
        self.sections.push(section);
    }

    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        for Section { subject, checks } in &self.sections {
            text += &format!("{subject}\n");
            for Finding { result, message, remedy } in checks {
                let mark = match result {
                    Verdict::Passed => GOOD,
                    Verdict::Warning => WARNING,
                    Verdict::Failed => BAD,
                    Verdict::Skipped => '?',
                };
                text += &paragraph(&format!("  {mark} "), message);
                // A remedy stays on one line, so that its command can be copied.
                text.extend(remedy.iter().map(|remedy| format!("    → {remedy}\n")));
            }
            text.push('\n');
        }
        let checks = self.sections.iter().flat_map(|section| &section.checks);
        let count = |verdict| checks.clone().filter(|check| check.result == verdict).count();
        let [passed, warned, failed, skipped] =
            [Verdict::Passed, Verdict::Warning, Verdict::Failed, Verdict::Skipped].map(count);
        text + &format!("{passed} passed, {warned} warned, {failed} failed, {skipped} skipped\n")
    }
}
