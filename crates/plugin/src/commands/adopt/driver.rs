//! Observes, lets `planner::adopt::command` decide, and executes, until the adoption ends.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use etcd_api::holdfast::FollowState;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use planner::adopt::command::{
    self, Awaited, CopyState, Facts, Goal, Next, Outcome, Record, Request, Run, Step,
};
use planner::adopt::objects::{Objects, name_of};
use planner::crd::{AdoptedSource, AdoptionSpec, ConditionType, RaftCluster, Reason};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::copy::Caller;
use super::inspect::refuse;
use super::signals::Signals;
use super::{CREATED_FOR, PROMOTION_LIMIT, find_cluster, is_healthy, objects, questions, verdict};
use crate::adoption::{Refusal, has_old_volumes, record};
use crate::api::{Kubernetes, POLL_INTERVAL};
use crate::cluster::Cluster;
use crate::flags::Adopt;
use crate::output::note;
use crate::text::paragraph;

/// Pause between two observations while clients may be unable to write.
const URGENT_INTERVAL: Duration = Duration::from_millis(200);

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
    /// The objects at the last observation.
    pub(super) copy: Option<Cluster>,
    pub(super) objects: Objects,
    is_promoted: bool,
    /// Why the copy is not in step, or not promoted.
    obstacle: String,
    /// Since when the operator should have promoted the copy, or afterwards stopped the source.
    due_since: Option<Instant>,
    withdrawn_since: Option<Instant>,
    /// The last line about the progress.
    shown: String,
}

/// Returns for how long something has held without a break.
fn lasting(since: &mut Option<Instant>, holds: bool) -> Duration {
    *since = holds.then(|| since.unwrap_or_else(Instant::now));
    since.map_or(Duration::ZERO, |since| since.elapsed())
}

fn request(copy: &Cluster) -> Request {
    match copy.field("/follow") {
        Some(follow) if follow["promote"] == true => Request::Promote,
        Some(_) => Request::Follow,
        None => Request::Nothing,
    }
}

impl<'a> Driver<'a> {
    pub(super) fn new(
        kubernetes: &'a Kubernetes,
        flags: &'a Adopt,
        spec: AdoptionSpec,
        copy: Option<Cluster>,
        manifest: Option<Value>,
    ) -> Driver<'a> {
        let goal = if flags.cancel {
            Goal::Cancel
        } else if flags.copy_only {
            Goal::CopyOnly
        } else {
            Goal::TakeOver
        };
        Driver {
            kubernetes,
            flags,
            manifest,
            caller: Caller { kubernetes, link: None },
            run: Run { goal, ..Run::default() },
            copy,
            objects: Objects { spec, ..Objects::default() },
            is_promoted: false,
            obstacle: String::new(),
            due_since: None,
            withdrawn_since: None,
            shown: String::new(),
        }
    }

    /// Repeats what fails, because giving up halfway can leave clients without a store.
    pub(super) async fn drive(&mut self) -> Result<Outcome> {
        let mut last = None;
        let mut since = Instant::now();
        let mut signals = Signals::default();
        loop {
            let uid = self.copy.as_ref().map(|copy| copy.metadata.uid.clone());
            let next = self.observe().await.map(|facts| command::next(&self.run, &facts));
            self.ensure_own_objects(uid.as_deref())?;
            let is_new = next.as_ref().is_ok_and(|next| last.replace(*next) != Some(*next));
            let is_urgent = last.is_some_and(is_urgent) && !self.is_promoted;
            signals.handle(is_urgent)?;
            let mut failure = None;
            match next {
                Ok(Next::End(outcome)) => return Ok(outcome),
                Ok(Next::WaitFor(awaited)) => self.show(self.waiting(awaited)),
                Ok(Next::Step(step)) => {
                    if is_new {
                        self.show(self.announcement(step));
                    }
                    match self.execute(step).await {
                        Err(error) if !is_urgent && step != Step::Finish => return Err(error),
                        result => failure = result.err(),
                    }
                }
                Err(error) if last.is_none() => return Err(error),
                Err(error) => failure = Some(error),
            }
            let mut pause = if is_urgent || is_new { URGENT_INTERVAL } else { POLL_INTERVAL };
            if let Some(error) = failure {
                self.show(format!("trying again: {error:#}"));
                pause = POLL_INTERVAL;
            }
            if is_new {
                since = Instant::now();
            }
            // A short --timeout must not prevent the way back.
            let least = if is_urgent { 2 * PROMOTION_LIMIT } else { Duration::ZERO };
            let is_in_time = since.elapsed() < self.flags.timeout.max(least);
            ensure!(
                is_in_time,
                "stopped waiting (--timeout): run the same command again to continue"
            );
            sleep(pause).await;
        }
    }

    fn show(&mut self, text: String) {
        if text != self.shown && !text.is_empty() {
            note(&paragraph("… ", &text));
            self.shown = text;
        }
    }

    fn ensure_own_objects(&self, uid: Option<&str>) -> Result<()> {
        let name = &self.flags.name;
        let found = self.copy.as_ref().map(|copy| &*copy.metadata.uid);
        ensure!(
            uid.is_none() || uid == found,
            "{name} was deleted: --cancel restores the Services"
        );
        for service in &self.objects.services {
            if let Some(other) = self.objects.other_owner(&service.metadata)
                && !self.flags.cancel
            {
                refuse([Refusal::Taken(name_of(&service.metadata).to_owned(), other.to_owned())])?;
            }
        }
        Ok(())
    }

    async fn observe(&mut self) -> Result<Facts> {
        let name = &self.flags.name;
        self.copy = find_cluster(self.kubernetes, name).await?;
        self.objects = objects::read_objects(self.kubernetes, name, &self.objects.spec).await?;
        let copy = self.copy.clone().unwrap_or_default();
        if self.objects.spec.copied_at.is_none() {
            self.objects.spec.copied_at = copy.metadata.creation_timestamp.map(Time);
        }
        let request = request(&copy);
        let record = record::place(&copy);
        if self.copy.is_some() && !self.is_promoted {
            let asked = self.ask_members(&copy, request).await;
            self.obstacle = asked.err().map(|error| format!(": {error:#}")).unwrap_or_default();
        }
        let mut verdict = serde_json::from_value(json!(copy.status.adopted_source)).ok();
        // A restored cluster has only the condition.
        if copy
            .condition(ConditionType::Adopted)
            .is_some_and(|it| it.has_reason(Reason::SourceReturned))
        {
            verdict = Some(AdoptedSource::Unproven);
        }
        let state = self.objects.state();
        let is_due = match self.is_promoted {
            true => verdict == Some(AdoptedSource::Unproven) && state.is_marked(),
            false => self.run.is_overdue || (record != Record::Absent && self.run.is_approved),
        };
        self.run.is_overdue = PROMOTION_LIMIT <= lasting(&mut self.due_since, is_due);
        let is_withdrawn = request == Request::Follow && (self.run.is_overdue || self.flags.cancel);
        self.run.is_called_off &= is_withdrawn;
        let is_silent = OPERATOR_LIMIT <= lasting(&mut self.withdrawn_since, is_withdrawn);
        let has_old_volumes = self.is_promoted
            && copy.status.adopted_source.is_some()
            && self.run.is_overdue
            && has_old_volumes(&self.objects, &objects::list(self.kubernetes, "").await?);
        Ok(Facts {
            copy: match self.copy {
                None => CopyState::Absent,
                Some(_) if self.is_promoted => CopyState::Promoted,
                Some(_) => CopyState::Unconfirmed,
            },
            request,
            record,
            is_operator_behind: !copy.is_observed() && !is_silent,
            is_healthy: is_healthy(&copy),
            state,
            verdict,
            has_old_volumes,
        })
    }

    /// Fails with what is missing.
    async fn ask_members(&mut self, copy: &Cluster, request: Request) -> Result<()> {
        // Kubernetes accepts the removal of `spec.follow` only after a promotion.
        self.is_promoted = request == Request::Nothing || copy.is(ConditionType::Promoted);
        let may_be_promoted = request == Request::Promote || record::place(copy) != Record::Absent;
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
        match copy.condition(ConditionType::Promoted) {
            Some(condition) if copy.is_observed() => bail!("{}", condition.message),
            Some(_) | None => Ok(()),
        }
    }

    async fn execute(&mut self, step: Step) -> Result<()> {
        let kubernetes = self.kubernetes;
        let Adopt { source, name, .. } = self.flags;
        let copy = self.copy.clone().unwrap_or_default();
        let change = async |spec: Value| {
            let metadata =
                json!({"uid": copy.metadata.uid, "annotations": {record::ANNOTATION: null}});
            let patch = json!({"metadata": metadata, "spec": spec});
            objects::merge::<RaftCluster>(kubernetes, name, &patch).await
        };
        let adoption = &self.objects.spec;
        match step {
            Step::Create => {
                let mut manifest = self.manifest.take().context("the RaftCluster was deleted")?;
                manifest["metadata"]["annotations"] = json!({CREATED_FOR: source});
                kubernetes.create::<RaftCluster>(&manifest).await.map(drop)
            }
            Step::Ask => self.ask_user(&copy).await,
            Step::Mark => objects::mark(kubernetes, &self.objects).await,
            Step::Consent => {
                if self.is_promoted {
                    questions::stop_without_proof(self.flags).await?;
                    self.due_since = None;
                }
                objects::merge::<StatefulSet>(kubernetes, source, &self.objects.consent()).await
            }
            Step::HandOver if self.is_promoted => change(json!({"adoption": adoption})).await,
            Step::HandOver => {
                let follow = json!({"promote": true, "sourceLost": false});
                change(json!({"adoption": adoption, "follow": follow})).await
            }
            Step::Finish => change(json!({"follow": null})).await,
            Step::Withdraw => {
                let spec = json!({"adoption": adoption, "follow": {"promote": false}});
                kubernetes.try_change(&copy, &spec).await?;
                change(spec).await
            }
            Step::CallOff => {
                if let Err(cause) = self.caller.call_off(&copy).await {
                    bail!("{cause:#}; if {name} is lost for good, delete it, and use --cancel");
                }
                self.run.is_called_off = true;
                Ok(())
            }
            Step::Restore => objects::restore(kubernetes, &self.objects).await,
            Step::Release => {
                objects::restart_members(kubernetes, name).await?;
                change(json!({"adoption": null})).await
            }
        }
    }

    async fn ask_user(&mut self, copy: &Cluster) -> Result<()> {
        let name = &self.flags.name;
        note(&if self.is_promoted {
            format!("{name} is promoted, but has not taken over completely.")
        } else if record::place(copy) == Record::Absent {
            format!("{name} is in step. {}", self.caller.leases(copy).await)
        } else {
            format!("{name} has begun to take over.")
        });
        questions::take_over(self.flags, copy, &self.objects.spec, self.is_promoted).await?;
        // The answer may have taken hours.
        self.run.is_in_step &= self.flags.yes;
        self.run.is_approved = true;
        Ok(())
    }

    fn announcement(&self, step: Step) -> String {
        let Adopt { source, name, .. } = self.flags;
        match step {
            Step::Ask | Step::Consent => String::new(),
            Step::Create => format!("creating the RaftCluster {name}"),
            Step::Mark => format!("labelling {source} and its Services for the operator"),
            Step::HandOver if self.is_promoted => "handing over to the operator".to_owned(),
            Step::HandOver => format!("promoting {name}"),
            Step::Finish => "removing spec.follow, which causes a rolling restart".to_owned(),
            Step::Withdraw | Step::CallOff => "cancelling the promotion".to_owned(),
            Step::Restore => format!("pointing the Services to {source}"),
            Step::Release => format!("restarting {name}, so that its clients return to {source}"),
        }
    }

    fn waiting(&self, awaited: Awaited) -> String {
        let name = &self.flags.name;
        let obstacle = &self.obstacle;
        match awaited {
            Awaited::Copy => format!("{name} has not caught up yet{obstacle}"),
            Awaited::Endpoints => "waiting for the endpoints of the Services".to_owned(),
            Awaited::Promotion => format!("waiting for {name} to report its promotion{obstacle}"),
            Awaited::Operator => "waiting for the operator".to_owned(),
            Awaited::Takeover => self.copy.as_ref().map(verdict).unwrap_or_default().to_owned(),
            Awaited::Health => self.copy.as_ref().map(Cluster::activity).unwrap_or_default(),
        }
    }
}

/// Returns whether a promotion that is under way may have to be called off.
fn is_urgent(next: Next) -> bool {
    !matches!(
        next,
        Next::Step(Step::Create | Step::Ask | Step::Mark | Step::Consent)
            | Next::WaitFor(Awaited::Copy)
    )
}
