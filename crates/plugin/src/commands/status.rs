//! `status`.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::process::ExitCode;

use anyhow::{Result, anyhow};
use futures_util::StreamExt as _;
use jiff::Timestamp;
use kube::api::{ApiResource, DynamicObject};
use kube::runtime::WatchStreamExt as _;
use kube::runtime::watcher::{self, Event};
use kube::{Api, Client};
use planner::crd::RaftCluster;
use serde_json::json;

use crate::api::{self, Kubernetes, Progress, object_name};
use crate::flags::{Format, Status};
use crate::members::Members;
use crate::moment::Clock;
use crate::output::{self, note, print};
use crate::summary::{self, Detail, Summary};

/// How long `status` waits for the members. It shows the operator's report in any case.
const MEMBERS_LIMIT: std::time::Duration = std::time::Duration::from_secs(2);

/// Summaries by namespace and name.
type Summaries = BTreeMap<(String, String), Summary>;

pub(super) fn detail(format: Option<Format>) -> Detail {
    if format == Some(Format::Wide) { Detail::Wide } else { Detail::Normal }
}

pub(super) async fn run(kubernetes: &Kubernetes, flags: &Status) -> Result<ExitCode> {
    let mut summaries = read(kubernetes, flags).await?;
    let clock = kubernetes.clock().await;
    let mut waited = Ok(());
    if flags.wait {
        let look = async || {
            summaries = read(kubernetes, flags).await?;
            let first = summaries.values().find_map(|it| Some((it, it.problems.first()?)));
            Ok(first.map_or(Progress::Done(()), |(summary, problem)| {
                Progress::Waiting(format!("{}: {}", summary.name, problem.message))
            }))
        };
        waited = api::wait(flags.timeout, look).await;
    }
    if flags.watch {
        return watch(kubernetes, flags, summaries, clock).await;
    }
    if let Some(summary) = summaries.values_mut().next().filter(|_| flags.name.is_some()) {
        date_comparison(kubernetes, summary).await;
    }
    show(kubernetes, flags, &summaries, clock.now())?;
    waited?;
    Ok(ExitCode::from(u8::from(summaries.values().any(|summary| !summary.well))))
}

fn api(client: &Client, kubernetes: &Kubernetes, flags: &Status) -> Api<DynamicObject> {
    let resource = ApiResource::erase::<RaftCluster>(&());
    if flags.all_namespaces {
        return Api::all_with(client.clone(), &resource);
    }
    Api::namespaced_with(client.clone(), &kubernetes.namespace, &resource)
}

/// Adds the time of the last comparison, if the user may reach the members and they answer soon.
async fn date_comparison(kubernetes: &Kubernetes, summary: &mut Summary) {
    let ask = async {
        let cluster = kubernetes.cluster(&summary.name).await.ok()?;
        Members::open(kubernetes, &cluster, None, None).await.ok()?.comparison().await
    };
    if summary.data.is_some()
        && let Ok(Some(text)) = tokio::time::timeout(MEMBERS_LIMIT, ask).await
    {
        summary.data = Some(text);
    }
}

fn key(summary: &Summary) -> (String, String) {
    (summary.namespace.clone(), summary.name.clone())
}

async fn read(kubernetes: &Kubernetes, flags: &Status) -> Result<Summaries> {
    let clusters = match &flags.name {
        Some(name) => vec![kubernetes.cluster(name).await?],
        None => {
            let api = api(&kubernetes.client, kubernetes, flags);
            kubernetes.clusters(&api, flags.selector.as_deref().unwrap_or_default()).await?
        }
    };
    Ok(clusters.iter().map(Summary::of).map(|summary| (key(&summary), summary)).collect())
}

fn show(
    kubernetes: &Kubernetes,
    flags: &Status,
    summaries: &Summaries,
    now: Timestamp,
) -> Result<()> {
    let all: Vec<&Summary> = summaries.values().collect();
    match (&flags.name, &all[..]) {
        (Some(_), [summary]) => show_one(flags, summary, summaries, now),
        (None, []) if is_table(flags) && flags.all_namespaces => {
            note("no RaftClusters found");
            Ok(())
        }
        (None, []) if is_table(flags) => {
            note(&format!("no RaftClusters found in namespace {}", kubernetes.namespace));
            Ok(())
        }
        _ => {
            let names = all.iter().map(|it| object_name("raftcluster", &it.name));
            output::result(flags.output, &json!({"items": all}), &Vec::from_iter(names), || {
                table(flags, &all, now)
            })
        }
    }
}

/// Shows one of the clusters: as a tree if it was named, and else as its line of the table.
fn show_one(flags: &Status, one: &Summary, summaries: &Summaries, now: Timestamp) -> Result<()> {
    if flags.watch && flags.output == Some(Format::Yaml) {
        print("---")?;
    }
    let detail = detail(flags.output);
    output::result(flags.output, one, &[object_name("raftcluster", &one.name)], || {
        if flags.name.is_none() {
            let all: Vec<&Summary> = summaries.values().chain([one]).collect();
            summary::list(&all, detail, now).pop().unwrap_or_default()
        } else if flags.watch {
            format!("--- {now:.0}\n{}\n", summary::tree(one, detail, now))
        } else {
            summary::tree(one, detail, now)
        }
    })
}

fn table(flags: &Status, all: &[&Summary], now: Timestamp) -> String {
    summary::list(all, detail(flags.output), now)[usize::from(flags.no_headers)..].join("\n")
}

fn is_table(flags: &Status) -> bool {
    flags.name.is_none() && matches!(flags.output, None | Some(Format::Wide))
}

/// Returns whether a change of a cluster shows in the output.
fn differs(flags: &Status, old: &Summary, new: &Summary) -> bool {
    let line = |summary| summary::list(&[summary], detail(flags.output), Timestamp::UNIX_EPOCH);
    if is_table(flags) { line(old) != line(new) } else { old != new }
}

/// Shows the clusters, and then each change.
async fn watch(
    kubernetes: &Kubernetes,
    flags: &Status,
    mut shown: Summaries,
    clock: Clock,
) -> Result<ExitCode> {
    if is_table(flags) {
        let all: Vec<&Summary> = shown.values().collect();
        if !(flags.no_headers && all.is_empty()) {
            print(&table(flags, &all, clock.now()))?;
        }
    } else {
        shown.values().try_for_each(|summary| show_one(flags, summary, &shown, clock.now()))?;
    }
    let config = watcher::Config {
        label_selector: flags.selector.clone(),
        field_selector: flags.name.as_ref().map(|name| format!("metadata.name={name}")),
        ..watcher::Config::default()
    };
    let api = api(&kubernetes.streams, kubernetes, flags);
    let mut events = pin!(watcher::watcher(api, config).default_backoff());
    // The clusters that are not known to exist any more.
    let mut missing = BTreeSet::new();
    while let Some(event) = events.next().await {
        let gone = match event {
            Ok(Event::Init) => {
                missing = shown.keys().cloned().collect();
                continue;
            }
            Ok(Event::Apply(object) | Event::InitApply(object)) => {
                let summary = Summary::of(&kubernetes.read(&object)?);
                missing.remove(&key(&summary));
                if shown.get(&key(&summary)).is_none_or(|old| differs(flags, old, &summary)) {
                    show_one(flags, &summary, &shown, clock.now())?;
                }
                shown.insert(key(&summary), summary);
                continue;
            }
            Ok(Event::InitDone) => std::mem::take(&mut missing),
            Ok(Event::Delete(object)) => [key(&Summary::of(&kubernetes.read(&object)?))].into(),
            Err(error) => {
                interrupted(error)?;
                continue;
            }
        };
        for key in gone {
            shown.remove(&key);
            note(&format!("{}/{} is gone", key.0, key.1));
        }
    }
    Err(anyhow!("the watch has ended"))
}

/// Reports an error of the watch. Fails if another attempt cannot help.
fn interrupted(error: watcher::Error) -> Result<()> {
    let cause = match error {
        watcher::Error::InitialListFailed(cause)
        | watcher::Error::WatchStartFailed(cause)
        | watcher::Error::WatchFailed(cause) => cause,
        watcher::Error::WatchError(status) => kube::Error::Api(status),
        watcher::Error::NoResourceVersion => return Err(error.into()),
    };
    if api::has_code(&cause, 401) || api::has_code(&cause, 403) {
        return Err(api::explain(cause));
    }
    // The API server ends old watches as a matter of course.
    if !api::has_code(&cause, 410) {
        note(&format!("watching again: {:#}", api::explain(cause)));
    }
    Ok(())
}
