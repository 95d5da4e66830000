//! Looks, lets `planner::adopt` decide, and executes, until the adoption ends.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use etcd_api::holdfast::FollowState;
use futures_util::FutureExt as _;
use k8s_openapi::api::core::v1::Pod;
use planner::adopt::{self, Awaited, CopyState, Facts, Goal, Next, Outcome, Request, Run, Step};
use planner::crd::{ConditionType, RaftCluster};
use serde_json::{Value, json};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, sleep};

use super::copy::Caller;
use super::{CREATED_FOR, PROMOTION_LIMIT, find_cluster, is_healthy, objects};
use crate::adoption::{RECORD, Record, Routes};
use crate::api::{Kubernetes, POLL_INTERVAL, selector};
use crate::cluster::Cluster;
use crate::flags::Adopt;
use crate::output::{confirm, note};
use crate::text::paragraph;

/// Pause between two looks while clients may be unable to write.
const URGENT_INTERVAL: Duration = Duration::from_millis(50);

/// Time after which an operator that has not read a withdrawal counts as stopped. A running one
/// reads the specification again just before it promotes.
const OPERATOR_LIMIT: Duration = Duration::from_secs(10);

/// One run of the command.
pub(super) struct Driver<'a> {
    kubernetes: &'a Kubernetes,
    flags: &'a Adopt,
    manifest: Option<Value>,
    caller: Caller<'a>,
    run: Run,
    /// The objects at the last look.
    pub(super) copy: Option<Cluster>,
    pub(super) routes: Routes,
    is_promoted: bool,
    /// Why the copy is not in step, or not promoted.
    obstacle: String,
    taking_over_since: Option<Instant>,
    withdrawn_since: Option<Instant>,
    /// The signals that end the command, from the first urgent step on, and how many have come.
    interrupts: Option<(Vec<Signal>, u32)>,
}

impl<'a> Driver<'a> {
    pub(super) fn new(
        kubernetes: &'a Kubernetes,
        flags: &'a Adopt,
        record: Record,
        copy: Option<Cluster>,
        manifest: Option<Value>,
    ) -> Driver<'a> {
        let goal = match (flags.cancel, flags.copy_only) {
            (true, _) => Goal::Cancel,
            (_, true) => Goal::CopyOnly,
            _ => Goal::TakeOver,
        };
        Driver {
            kubernetes,
            flags,
            manifest,
            caller: Caller { kubernetes, link: None },
            run: Run { goal, ..Run::default() },
            copy,
            routes: Routes { record, ..Routes::default() },
            is_promoted: false,
            obstacle: String::new(),
            taking_over_since: None,
            withdrawn_since: None,
            interrupts: None,
        }
    }

    /// Repeats what fails, because giving up halfway leaves clients without a store.
    pub(super) async fn drive(&mut self) -> Result<Outcome> {
        let (mut last, mut since, mut shown) = (None, Instant::now(), String::new());
        let mut show = |text: &str| {
            if text != shown && !text.is_empty() {
                note(&paragraph("… ", text));
                shown = text.to_owned();
            }
        };
        loop {
            let uid = self.copy.as_ref().map(|copy| copy.metadata.uid.clone());
            let next = self.look().await.map(|facts| adopt::next(&self.run, &facts));
            self.ensure_same_objects(uid.as_deref())?;
            let is_new = next.as_ref().is_ok_and(|next| last.replace(*next) != Some(*next));
            let is_urgent = last.is_some_and(is_urgent);
            self.heed_interrupts(last)?;
            let (text, pause) = match next {
                Ok(Next::Step(step)) => {
                    if is_new {
                        show(&self.announcement(step));
                    }
                    match self.execute(step).await {
                        Ok(()) if is_new => (String::new(), Duration::ZERO),
                        Ok(()) => (String::new(), URGENT_INTERVAL),
                        Err(error) if matches!(step, Step::Create | Step::Ask) => {
                            return Err(error);
                        }
                        Err(error) => (format!("trying again: {error:#}"), POLL_INTERVAL),
                    }
                }
                Ok(Next::WaitFor(awaited)) if is_urgent => (self.waiting(awaited), URGENT_INTERVAL),
                Ok(Next::WaitFor(awaited)) => (self.waiting(awaited), POLL_INTERVAL),
                Ok(Next::End(outcome)) => return Ok(outcome),
                Err(error) if last.is_none() => return Err(error),
                Err(error) => (format!("trying again: {error:#}"), POLL_INTERVAL),
            };
            show(&text);
            if is_new {
                since = Instant::now();
            }
            // A short --timeout must not prevent the way back.
            let least = if is_urgent { 2 * PROMOTION_LIMIT } else { Duration::ZERO };
            let is_in_time = since.elapsed() < self.flags.timeout.max(least);
            ensure!(is_in_time, "stopped waiting (--timeout): the same command continues");
            sleep(pause).await;
        }
    }

    fn ensure_same_objects(&self, uid: Option<&str>) -> Result<()> {
        let Adopt { source, name, .. } = self.flags;
        let found = self.copy.as_ref().map(|copy| &*copy.metadata.uid);
        ensure!(
            uid.is_none() || uid == found,
            "{name} was deleted: --cancel restores the Services"
        );
        ensure!(
            self.flags.cancel || !self.routes.is_replaced(),
            "{source} was created again, and may have data that {name} lacks: save that, and scale \
             it to 0"
        );
        Ok(())
    }

    fn heed_interrupts(&mut self, next: Option<Next>) -> Result<()> {
        let is_urgent = next.is_some_and(is_urgent);
        if is_urgent && self.interrupts.is_none() && (self.run.is_approved || self.flags.cancel) {
            let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
            self.interrupts = Some((kinds.into_iter().map(signal).collect::<Result<_, _>>()?, 0));
        }
        let Some((signals, count)) = &mut self.interrupts else { return Ok(()) };
        if signals.iter_mut().any(|signal| signal.recv().now_or_never().is_some()) {
            *count += 1;
            if is_urgent && *count == 1 {
                note("Ending as soon as clients have a store. Another Ctrl-C ends now.");
            }
        }
        ensure!(*count <= u32::from(is_urgent), "interrupted: the same command continues");
        Ok(())
    }

    async fn look(&mut self) -> Result<Facts> {
        let (kubernetes, name) = (self.kubernetes, &self.flags.name);
        let routes = objects::routes(kubernetes, name, &self.routes.record);
        (self.copy, self.routes) = tokio::try_join!(find_cluster(kubernetes, name), routes)?;
        let copy = self.copy.clone().unwrap_or_default();
        let request = match copy.field("/follow") {
            Some(follow) if follow["promote"] == true => Request::Promote,
            Some(_) => Request::Follow,
            None => Request::Nothing,
        };
        let is_recorded = Record::of(&copy)?.is_some();
        if self.copy.is_some() && !self.is_promoted {
            let asked = self.ask_members(&copy, request).await;
            self.obstacle = asked.err().map(|error| format!(": {error:#}")).unwrap_or_default();
        }
        if is_recorded && self.run.is_approved {
            let since = self.taking_over_since.get_or_insert_with(Instant::now);
            self.run.is_overdue = since.elapsed() >= PROMOTION_LIMIT;
        }
        let is_withdrawn = request == Request::Follow && (self.run.is_overdue || self.flags.cancel);
        self.withdrawn_since = is_withdrawn.then(|| self.withdrawn_since.unwrap_or(Instant::now()));
        self.run.is_called_off &= is_withdrawn;
        let is_silent = self.withdrawn_since.is_some_and(|it| it.elapsed() >= OPERATOR_LIMIT);
        Ok(Facts {
            copy: match self.copy {
                None => CopyState::Absent,
                Some(_) if self.is_promoted => CopyState::Promoted,
                Some(_) => CopyState::Unconfirmed,
            },
            request,
            is_recorded,
            forwards: copy.object["spec"]["follow"]["forwardWrites"] == true,
            is_operator_behind: !copy.is_observed() && !is_silent,
            is_healthy: is_healthy(&copy),
            routes: self.routes.services.iter().map(|it| self.routes.route(it)).collect(),
            source: self.routes.source(),
            are_names_kept: self.routes.are_names_kept(),
        })
    }

    /// Fails with what is missing.
    async fn ask_members(&mut self, copy: &Cluster, request: Request) -> Result<()> {
        self.is_promoted = copy.is(ConditionType::Promoted);
        let may_be_promoted = request != Request::Follow || Record::of(copy)?.is_some();
        if may_be_promoted && !self.is_promoted && !self.run.is_called_off {
            self.is_promoted = self.caller.state(copy).await? == FollowState::Promoted;
        }
        if self.is_promoted || self.flags.cancel || self.run.is_overdue {
            return Ok(());
        }
        if request == Request::Follow && !self.run.is_in_step {
            self.caller.ensure_in_step(copy).await?;
            self.run.is_in_step = true;
        }
        match copy.condition(ConditionType::Promoted).filter(|_| copy.is_observed()) {
            Some(condition) => bail!("{}", condition.message),
            None => Ok(()),
        }
    }

    async fn execute(&mut self, step: Step) -> Result<()> {
        let (kubernetes, routes, name) = (self.kubernetes, &self.routes, &self.flags.name);
        let copy = self.copy.clone().unwrap_or_default();
        let change = async |mut patch: Value| {
            patch["metadata"]["uid"] = json!(copy.metadata.uid);
            objects::merge::<RaftCluster>(kubernetes, name, &patch).await
        };
        let record = |text: Option<String>| json!({"metadata": {"annotations": {RECORD: text}}});
        match step {
            Step::Create => {
                let mut manifest = self.manifest.take().context("the RaftCluster was deleted")?;
                manifest["metadata"]["annotations"] = json!({CREATED_FOR: self.flags.source});
                kubernetes.create::<RaftCluster>(&manifest).await.map(drop)
            }
            Step::Ask => self.ask_user(&copy).await,
            Step::Record => change(record(Some(json!(routes.record).to_string()))).await,
            // A Service that cannot be changed must not keep the source running.
            Step::Redirect if self.is_promoted => {
                let redirected = objects::redirect(kubernetes, routes).await;
                objects::stop(kubernetes, routes).await.and(redirected)
            }
            Step::Redirect => objects::redirect(kubernetes, routes).await,
            Step::Promote => {
                objects::try_redirect(kubernetes, routes).await?;
                change(json!({"spec": {"follow": {"promote": true, "sourceLost": false}}})).await
            }
            Step::Stop => objects::stop(kubernetes, routes).await,
            Step::KeepNames => objects::keep_names(kubernetes, routes).await,
            Step::Finish => {
                ensure!(
                    copy.is(ConditionType::Promoted),
                    "the operator has not seen the promotion"
                );
                change(json!({"spec": {"follow": null}})).await
            }
            Step::Withdraw => change(json!({"spec": {"follow": {"promote": false}}})).await,
            Step::CallOff => {
                let remedy = |cause| {
                    anyhow::anyhow!(
                        "{cause:#}; if {name} is lost for good, delete it, and use --cancel"
                    )
                };
                self.caller
                    .call_off(&copy)
                    .await
                    .map(|()| self.run.is_called_off = true)
                    .map_err(remedy)
            }
            Step::Restore => objects::restore(kubernetes, routes).await,
            Step::Release => {
                let pods = objects::list::<Pod>(kubernetes, &selector(name)).await?;
                objects::delete_pods(kubernetes, &pods).await?;
                change(record(None)).await
            }
        }
    }

    async fn ask_user(&mut self, copy: &Cluster) -> Result<()> {
        let Adopt { source, name, yes, .. } = self.flags;
        note(&match (self.is_promoted, Record::of(copy)?) {
            (true, _) => format!("{name} is promoted, but has not taken over completely."),
            (_, Some(_)) => format!("{name} has begun to take over."),
            (_, None) => format!("{name} is in step. {}", self.caller.leases(copy).await),
        });
        let services = self.routes.record.names.services.iter();
        let steps = services.map(|it| format!("The Service {it} will lead to {name}."));
        let ending = (!self.is_promoted).then(|| format!("Writes at {source} end for good."));
        let steps = steps.chain(ending).chain([
            format!("{source} is scaled to 0. Its volume claims stay."),
            format!(
                "The names of its pods will lead to {name}. Clients that use them wait for DNS \
                 caches, often 30 s, so their leases can expire."
            ),
        ]);
        (1..).zip(steps).for_each(|(at, step)| note(&paragraph(&format!("  {at}. "), &step)));
        if !yes {
            let answer = confirm("Take over?", "yes").await?;
            let is_agreed =
                answer.context("there is no terminal to ask: add --yes to take over")?;
            ensure!(
                is_agreed,
                "not confirmed: {name} stays as it is, and the same command continues"
            );
            // The answer may have taken hours.
            self.run.is_in_step = false;
        }
        self.run.is_approved = true;
        Ok(())
    }

    fn announcement(&self, step: Step) -> String {
        let Adopt { source, name, .. } = self.flags;
        match step {
            Step::Ask | Step::Record => String::new(),
            Step::Create => format!("creating the RaftCluster {name}"),
            Step::Redirect => format!("pointing the Services to {name}"),
            Step::Promote => format!("promoting {name}"),
            Step::Stop => format!("stopping {source}"),
            Step::KeepNames => format!("pointing the names of the old pods to {name}"),
            Step::Finish => "removing spec.follow, which restarts the members in turn".to_owned(),
            Step::Withdraw | Step::CallOff => "calling the promotion off".to_owned(),
            Step::Restore => format!("pointing the Services to {source}"),
            Step::Release => format!("restarting {name}, so that its clients return to {source}"),
        }
    }

    fn waiting(&self, awaited: Awaited) -> String {
        let (Adopt { source, name, .. }, obstacle) = (self.flags, &self.obstacle);
        match awaited {
            Awaited::Copy => format!("{name} is not in step yet{obstacle}"),
            Awaited::Endpoints => "waiting for the endpoints of the Services".to_owned(),
            Awaited::Promotion => format!("waiting for {name} to report its promotion{obstacle}"),
            Awaited::Operator => "waiting for the operator".to_owned(),
            Awaited::SourceGone => format!("waiting for the pods of {source} to end"),
            Awaited::Health => self.copy.as_ref().map(Cluster::activity).unwrap_or_default(),
        }
    }
}

/// Returns whether clients may be unable to write if the command ends before this.
fn is_urgent(next: Next) -> bool {
    !matches!(
        next,
        Next::Step(Step::Create | Step::Ask | Step::Finish)
            | Next::WaitFor(Awaited::Copy | Awaited::SourceGone | Awaited::Health)
    )
}

#[cfg(test)]
mod tests;
