//! One seed: fills three members, and then feeds, kills, restores, follows and empties them.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::cgroup::Group;
use tests::client::revision;
use tests::{Client, Cluster, Options, Random, Server, programs, wait};
use tonic::{Code, Status};

use super::super::slow_disks::SlowDisk;
use super::crowd::Crowd;
use super::load::{Mix, all_keys};
use super::oracles::Judged;

/// The time for one step, for each 256 MiB of the limit.
const PATIENCE: Duration = Duration::from_secs(300);

/// The group of commands and of the copy.
const SPARE: usize = 3;

/// What a seed chooses.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scenario {
    pub(super) mix: Mix,
    mebibytes: u64,
    format: &'static str,
    client_threads: u64,
    has_backups: bool,
    is_followed: bool,
    slow_member: Option<usize>,
    /// Those that come before the first filling, and before the second.
    crowds: [Crowd; 2],
}

struct Run<'g> {
    scenario: Scenario,
    cluster: Cluster,
    groups: &'g [Arc<Group>],
    begun: Instant,
}

impl Scenario {
    pub(super) fn draw(seed: u64, mebibytes: u64) -> Scenario {
        let random = &mut Random::new(seed);
        Scenario {
            mix: Mix::draw(random),
            mebibytes,
            format: if random.percent(30) { "snapshots" } else { "segments" },
            client_threads: *random.pick(&[0, 3, 63]),
            has_backups: random.percent(50),
            is_followed: random.percent(30),
            slow_member: *random.pick(&[None, None, None, Some(0), Some(2)]),
            crowds: [(); 2].map(|()| Crowd::draw(random)),
        }
    }

    pub(super) async fn run(self) -> Result<()> {
        println!("{self:?}");
        let groups = (0..=SPARE).map(|_| Group::new(self.mebibytes).map(Arc::new));
        let groups = groups.collect::<Result<Vec<_>>>()?;
        let options = Options::new(Server::Holdfast, 3).flags(&[
            &format!("--quota-backend-bytes={}", self.mebibytes << 19),
            &format!("--storage-format={}", self.format),
            &format!("--client-threads={}", self.client_threads),
        ]);
        let cluster = Cluster::prepare(Options { groups: groups.clone(), ..options })?;
        let mut run = Run { scenario: self, cluster, groups: &groups, begun: Instant::now() };
        let killed = || groups.iter().position(|group| !matches!(group.kills(), Ok(0)));
        let watching = wait::until_async("the end", 3 * self.patience(), async || killed());
        let result = tokio::select! {
            result = run.steps() => result,
            ended = watching => ended.map(drop),
        };
        ensure!(killed().is_none(), "a process was killed for memory in group {:?}", killed());
        result
    }

    fn patience(self) -> Duration {
        PATIENCE * u32::try_from(self.mebibytes / 256).expect("the limit is small")
    }
}

impl Run<'_> {
    async fn steps(&mut self) -> Result<()> {
        let (Scenario { mix, slow_member, .. }, written) = (self.scenario, Arc::default());
        self.start(&[0, 1, 2]).await?;
        let (urls, client) = (self.cluster.client_urls(), self.cluster.client(0)?);
        let slow = match slow_member {
            Some(at) => {
                let process = self.cluster.process_mut(at)?.id();
                Some(SlowDisk::begin(process, Duration::from_millis(100), false)?)
            }
            None => None,
        };
        let readers = mix.read(&urls, 0)?;
        self.fill(&urls, 0, &written).await?;
        drop((slow, readers));
        let readers = mix.read(&urls, 2)?;
        self.converge("filled").await?;
        self.restore()?;

        self.cluster.kill(2);
        self.make_room(&client).await?;
        self.fill(&urls[..2], 1, &written).await?;
        // These entries push those out of the log that the third member lacks.
        let nothing = pb::DeleteRangeRequest { key: vec![0; 1 << 20].into(), ..Default::default() };
        for _ in 0..=(self.scenario.mebibytes / 32).min(32) {
            self.call(async || client.kv().delete_range(nothing.clone()).await).await?;
        }
        self.converge_among(2, "filled again").await?;
        self.start(&[2]).await?;
        drop(readers);

        (0..3).for_each(|at| self.cluster.kill(at));
        self.start(&[0, 1, 2]).await?;
        if self.scenario.is_followed {
            let (copy, source) = (self.cluster.join_these(&[])?, format!("--follow={}", urls[0]));
            self.cluster.launch_with(copy, &[&source, "--initial-cluster-state=new"], &[])?;
            self.converge("followed").await?;
        }
        let (readers, (key, range_end)) =
            (mix.read(&urls, self.revision(0).await? + 1)?, all_keys());
        let all = pb::DeleteRangeRequest { key, range_end, ..Default::default() };
        self.call(async || client.kv().delete_range(all.clone()).await).await?;
        self.converge("deleted").await?;
        self.make_room(&client).await?;
        self.call(async || client.put("again", "1").await).await?;
        drop(readers);
        self.converge("writes again").await?;
        // A leader uploads its last changes when it stops.
        (0..self.cluster.members_len()).rev().try_for_each(|at| self.cluster.stop(at))?;
        self.restore_backups("after")
    }

    /// Writes until there is no space, with a crowd and the oracles at one of the members.
    async fn fill(&self, urls: &[String], round: usize, written: &Arc<AtomicU64>) -> Result<()> {
        let Scenario { mix, mebibytes, format, crowds, .. } = self.scenario;
        let judged =
            Judged { url: urls[round].clone(), mebibytes, has_segments: format == "segments" };
        let load = async {
            let _crowd = crowds[round].connect(&judged.url).await?;
            mix.fill(urls, round, written).await?;
            judged.serve_modest().await
        };
        judged.beside(load).await
    }

    fn backups(&self) -> String {
        format!("file://{}/backups", self.cluster.directory().display())
    }

    async fn start(&mut self, members: &[usize]) -> Result<()> {
        std::fs::create_dir_all(self.cluster.directory().join("backups"))?;
        let url = format!("--backup-url={}", self.backups());
        let flags: &[&str] =
            if self.scenario.has_backups { &[&url, "--backup-max-loss=2s"] } else { &[] };
        members.iter().try_for_each(|at| self.cluster.launch_with(*at, flags, &[]))?;
        self.converge(&format!("started {members:?}")).await
    }

    /// Repeats a call until it succeeds.
    async fn call<T>(&self, call: impl AsyncFn() -> Result<T, Status>) -> Result<T> {
        let mut last = None;
        let attempt = async || call().await.map_err(|status| last = Some(status)).ok();
        let answer = wait::until_async("an answer", self.scenario.patience(), attempt).await;
        answer.with_context(|| format!("the last error was {last:?}"))
    }

    async fn revision(&self, at: usize) -> Result<i64> {
        let client = self.cluster.client(at)?;
        Ok(revision(self.call(async || client.range("x").await).await?.header.as_ref()))
    }

    async fn converge(&mut self, step: &str) -> Result<()> {
        self.converge_among(self.cluster.members_len(), step).await
    }

    /// Waits until the first members answer linearizable reads, and prints their peaks.
    async fn converge_among(&mut self, members: usize, step: &str) -> Result<()> {
        let (first, mut peaks) = (self.revision(0).await?, Vec::new());
        for at in 0..members {
            if at == SPARE {
                let has_all = async || self.revision(at).await.ok().filter(|its| first <= *its);
                wait::until_async("the copy", self.scenario.patience(), has_all).await?;
            }
            ensure!(first <= self.revision(at).await?, "member {at} has lost writes");
            let peak = launcher::usage::memory(self.cluster.process_mut(at)?.id())?.peak;
            peaks.push(peak * 1e6 / f64::from(1 << 20));
        }
        println!("{:.1?}: {step}, with peaks of {peaks:.0?} MiB", self.begun.elapsed());
        Ok(())
    }

    /// Compacts, and disarms the alarm.
    async fn make_room(&self, client: &Client) -> Result<()> {
        let request = pb::CompactionRequest { revision: self.revision(0).await?, physical: true };
        let is_done =
            |status: Status| if status.code() == Code::OutOfRange { Ok(()) } else { Err(status) };
        self.call(async || client.kv().compact(request).await.map(drop).or_else(is_done)).await?;
        let alarm =
            async |request| self.call(async || client.maintenance().alarm(request).await).await;
        for raised in alarm(pb::AlarmRequest::default()).await?.into_inner().alarms {
            let action = pb::alarm_request::AlarmAction::Deactivate.into();
            alarm(pb::AlarmRequest { action, member_id: raised.member_id, alarm: raised.alarm })
                .await?;
        }
        Ok(())
    }

    /// Restores a snapshot or the backups, within the same limit.
    fn restore(&self) -> Result<()> {
        let endpoints = format!("--endpoints={}", self.cluster.client_url(1));
        if self.scenario.has_backups {
            self.command(&[
                "backup",
                "create",
                "full",
                &format!("--endpoints={}", self.cluster.client_urls().join(",")),
            ])?;
            return self.restore_backups("before");
        }
        self.command(&["snapshot", "save", "saved", &endpoints])?;
        self.command(&["snapshot", "restore", "saved", "--storage-format", self.scenario.format])
    }

    fn restore_backups(&self, name: &str) -> Result<()> {
        let words = ["backup", "restore", &self.backups(), "--data-dir", name];
        if self.scenario.has_backups { self.command(&words) } else { Ok(()) }
    }

    fn command(&self, words: &[&str]) -> Result<()> {
        let mut command = Command::new("sh");
        command.args(self.groups[SPARE].shell_words()).arg(programs::holdfast()?).args(words);
        let output = command.current_dir(self.cluster.directory()).output()?;
        ensure!(output.status.success(), "{words:?} has failed: {output:?}");
        println!("{:.1?}: {}", self.begun.elapsed(), words[..2].join(" "));
        Ok(())
    }
}
