//! `cargo xtask e2e`: end-to-end tests on a real Kubernetes with the real binaries. Pods and nodes
//! fail and specifications change while a client writes and reads all the time.
//!
//! After each test ("behaviour") the client reports what it saw since the previous one: the number
//! of acknowledged writes, and the longest time between two of them. At the end it reads back every
//! write that was ever acknowledged. The run fails if one is missing, or if an answer contradicts
//! the order of the others.

mod accidents;
mod adopted;
mod backups;
mod behaviour;
mod certificates;
mod certified;
mod divergence;
mod from_git;
mod helm;
mod installed;
mod local_cluster;
mod losses;
mod manual;
mod platform;
mod plugin;
mod probe_client;
mod restores;
mod target;
mod troubles;
mod undone;
mod upgraded;
mod volumes;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use xtask::command::step;
use xtask::image;
use xtask::record::{self, SKIPPED_STATUS, Verdict};
use xtask::tools;
use xtask::workspace::Workspace;

use crate::cluster::layout::{self, State};
use crate::cluster::plane::Store;
use crate::cluster::programs;
use crate::cluster::{self, Cluster};
use crate::e2e::behaviour::{BEHAVIOURS, Behaviour, Cost, Happens, Stage};
use crate::e2e::certified::TestRun;
use crate::e2e::helm::Helm;
use crate::e2e::local_cluster::LocalCluster;
use crate::e2e::plugin::Plugin;
use crate::e2e::probe_client::{ProbeClient, Seen};
use crate::e2e::target::{ManagedBy, Target};

/// Run the end-to-end tests on the local Kubernetes
///
/// Starts the local Kubernetes, installs the operator with Helm and creates a RaftCluster. Then
/// pods and nodes fail, and the specification changes, while a client writes and reads. The report
/// is written to target/e2e/report.md.
#[derive(Debug, clap::Args)]
#[command(after_help = behaviours())]
pub(crate) struct Options {
    /// Behaviours to run (default: all)
    #[arg(value_name = "BEHAVIOUR")]
    names: Vec<String>,
    /// Run only the short behaviours
    #[arg(long)]
    quick: bool,
    /// With --quick, also run the long behaviour that this number selects
    #[arg(long, value_name = "N", requires = "quick", conflicts_with_all = ["names", "plain"])]
    sample: Option<usize>,
    /// Leave out these behaviours
    #[arg(long, value_name = "BEHAVIOUR,…", value_delimiter = ',')]
    except: Vec<String>,
    /// How often a majority or all members are lost
    #[arg(long, value_name = "N", default_value_t = 2)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,
    /// Test a StatefulSet without the operator; leaves out what needs the operator
    #[arg(long)]
    plain: bool,
    /// Store for Kubernetes' own state
    #[arg(long, default_value = "etcd")]
    store: Store,
    /// Use the images in target/images without building them
    #[arg(long)]
    built: bool,
    /// Leave the cluster running
    #[arg(long)]
    keep: bool,
    /// Directory of the local Kubernetes (default CACHE/cluster)
    #[arg(long, value_name = "DIRECTORY")]
    state: Option<String>,
}

/// Returns the part of the help that lists the behaviours.
fn behaviours() -> String {
    let lines = BEHAVIOURS.iter().map(|one| format!("\n  {:<22}{}", one.name, one.what));
    format!("Behaviours, in order:{}", lines.collect::<String>())
}

/// Runs the selected behaviours.
pub(crate) fn run(workspace: &Workspace, options: Options) -> Result<ExitCode> {
    let mut selected = selected(&options)?;
    let Options { quick, rounds, plain, store, built, keep, state, .. } = options;
    let managed_by = if plain { ManagedBy::StatefulSet } else { ManagedBy::Operator };
    let state = cluster::state(state)?;
    if layout::addresses().is_ipv6 {
        selected.retain(|one| one.name != "installed");
        record::add("installed", Verdict::LeftOut("its registry has no name in DNS".to_owned()))?;
    }
    let problems = programs::problems();
    if !problems.is_empty() {
        eprintln!("e2e: cannot start a cluster here:\n- {}", problems.join("\n- "));
        for behaviour in selected {
            record::add(behaviour.name, Verdict::Skipped(problems.join("; ")))?;
        }
        return Ok(ExitCode::from(SKIPPED_STATUS));
    }
    if quick {
        let long = BEHAVIOURS.iter().filter(|one| one.cost != Cost::Seconds);
        let mut long: Vec<&str> = long.map(|one| one.name).collect();
        long.retain(|name| selected.iter().all(|one| one.name != *name));
        record::add(&long.join(", "), Verdict::LeftOut("--quick".to_owned()))?;
    }
    let images = match managed_by {
        ManagedBy::Operator => Vec::new(),
        ManagedBy::StatefulSet => vec!["holdfast".to_owned()],
    };
    // Builds before the cluster starts, because a running cluster would slow the build down.
    let archives = if built {
        image::archives(workspace, &images)?
    } else {
        image::build(workspace, &images)?
    };
    let program = xtask::programs::program(workspace, "probe-client")?;
    let plugin = Plugin::new(workspace, &state)?;
    if selected.iter().any(|one| one.name == "upgraded") {
        upgraded::prepare(workspace)?;
    }
    let local_cluster = LocalCluster::prepare(workspace, &state, store)?;
    let cluster = Cluster::open(&state)?;
    let directory = workspace.target.join("e2e");
    let (state, program) = (&state, &program);
    let run = Run { workspace, state, cluster: &cluster, managed_by, program, plugin, rounds };
    let result = run.all(&archives, &selected, &directory);
    if result.is_err() {
        let path = local_cluster::tell(&cluster.kubectl, &directory)?;
        eprintln!("e2e: the state of the cluster at the failure is in {}", path.display());
    }
    drop(cluster);
    local_cluster.leave(keep)?;
    result
}

fn selected(options: &Options) -> Result<Vec<&'static Behaviour>> {
    let Options { names, quick, sample, except, plain, .. } = options;
    let is_unknown = |name: &&String| BEHAVIOURS.iter().all(|one| one.name != *name);
    if let Some(name) = names.iter().chain(except).find(is_unknown) {
        let known: Vec<&str> = BEHAVIOURS.iter().map(|one| one.name).collect();
        bail!("unknown behaviour `{name}`; the behaviours are {}", known.join(", "));
    }
    let long = Vec::from_iter(BEHAVIOURS.iter().filter(|one| one.cost == Cost::Minutes));
    let sampled = sample.map(|sample| long[sample % long.len()].name);
    let selected: Vec<_> = BEHAVIOURS
        .iter()
        .filter(|one| names.is_empty() || names.iter().any(|name| name == one.name))
        .filter(|one| except.iter().all(|name| name != one.name))
        .filter(|one| !quick || one.cost == Cost::Seconds || sampled == Some(one.name))
        .filter(|one| !plain || !one.needs_operator())
        .collect();
    ensure!(!selected.is_empty(), "the options leave out all of the named behaviours");
    Ok(selected)
}

/// Result of a behaviour.
#[derive(Debug)]
struct Outcome {
    name: &'static str,
    took: Duration,
    seen: Seen,
}

/// A run on a cluster that is up.
struct Run<'a> {
    workspace: &'a Workspace,
    state: &'a State,
    cluster: &'a Cluster,
    managed_by: ManagedBy,
    /// Path of the probe client.
    program: &'a Path,
    plugin: Plugin,
    rounds: u64,
}

impl Run<'_> {
    fn all(
        &self,
        archives: &[PathBuf],
        behaviours: &[&Behaviour],
        directory: &Path,
    ) -> Result<ExitCode> {
        step("e2e: loading the images on the nodes", || self.cluster.load(archives))?;
        let target = Target {
            managed_by: self.managed_by,
            tls: None,
            kubectl: self.cluster.kubectl.clone(),
            plugin: self.plugin.clone(),
            etcdctl: tools::path_or_build("etcdctl")?,
            helm: Helm::find(self.workspace, self.state, &self.cluster.kubectl)?,
        };
        target.remove()?;
        self.cluster.sweep()?;
        if self.managed_by == ManagedBy::Operator {
            step("e2e: installing the operator", || target.helm.install())?;
        }
        let (outcomes, end) = self.happen(&target, behaviours)?;
        target.remove()?;
        self.cluster.sweep()?;
        let text = report(&outcomes, &end);
        println!("{text}");
        let path = directory.join("report.md");
        fs::create_dir_all(directory).context("cannot create target/e2e")?;
        fs::write(&path, &text).with_context(|| format!("cannot write {}", path.display()))?;
        let sum = |of: fn(&Seen) -> u64| {
            of(&end) + outcomes.iter().map(|outcome| of(&outcome.seen)).sum::<u64>()
        };
        let lost = sum(|seen| seen.lost);
        ensure!(lost == 0, "{lost} acknowledged writes are missing from later reads");
        let disordered = sum(|seen| seen.disordered);
        ensure!(disordered == 0, "{disordered} answers contradict the order of the others");
        for outcome in &outcomes {
            record::add(outcome.name, Verdict::Passed(outcome.took))?;
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Creates the target and runs all behaviours on it.
    fn happen(&self, target: &Target, behaviours: &[&Behaviour]) -> Result<(Vec<Outcome>, Seen)> {
        let mut outcomes = Vec::new();
        let mut end = Seen::default();
        let mut shared = Vec::new();
        let mut own = Vec::new();
        for behaviour in behaviours {
            match behaviour.stage {
                Stage::Common(happens) | Stage::Operated(happens) => {
                    shared.push((behaviour, happens))
                }
                Stage::Own(happens) => own.push((behaviour, happens)),
            }
        }
        if !shared.is_empty() {
            end = self.happen_to_one(target, &shared, &mut outcomes)?;
        }
        for (behaviour, happens) in own {
            target.remove()?;
            self.cluster.sweep()?;
            let began = Instant::now();
            let run = TestRun {
                target,
                workspace: self.workspace,
                state: self.state,
                cluster: self.cluster,
                program: self.program,
                rounds: self.rounds,
                directory: self.workspace.target.join("e2e").join("papers"),
            };
            let seen = step(&format!("e2e: {}", behaviour.name), || happens(&run))?;
            eprintln!("e2e: {}: longest gap {} ms", behaviour.name, seen.longest_gap_ms);
            end.writes += seen.writes;
            end.lost += seen.lost;
            outcomes.push(Outcome { name: behaviour.name, took: began.elapsed(), seen });
        }
        Ok((outcomes, end))
    }

    /// Runs behaviours one after the other on one cluster.
    fn happen_to_one(
        &self,
        target: &Target,
        behaviours: &[(&&Behaviour, Happens)],
        outcomes: &mut Vec<Outcome>,
    ) -> Result<Seen> {
        let began = Instant::now();
        step("e2e: created", || {
            target.create()?;
            target.wait_until_whole(3, &Default::default(), behaviour::LIMIT)
        })?;
        outcomes.push(Outcome { name: "created", took: began.elapsed(), seen: Seen::default() });
        let urls = target.urls(target::MEMBERS_MAX);
        let mut probe_client = ProbeClient::start(self.program, self.state, &urls, None)?;
        // Gives the client time to find the members.
        std::thread::sleep(Duration::from_secs(2));
        probe_client.mark("started")?;
        for (behaviour, happens) in behaviours {
            let began = Instant::now();
            let what = format!("e2e: {}", behaviour.name);
            step(&what, || happens(target, self.cluster))?;
            let took = began.elapsed();
            let seen = probe_client.mark(behaviour.name)?;
            eprintln!("e2e: {}: longest gap {} ms", behaviour.name, seen.longest_gap_ms);
            outcomes.push(Outcome { name: behaviour.name, took, seen });
        }
        step("e2e: reading back all writes", || probe_client.end())
    }
}

/// Head of the report's table.
const HEAD: &str = "\
| behaviour | took, s | writes | not answered | longest gap, ms | reads | lost | disordered |
| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |
";

/// Renders the report as a table.
fn report(outcomes: &[Outcome], end: &Seen) -> String {
    let mut text = String::from(HEAD);
    for Outcome { name, took, seen } in outcomes {
        text.push_str(&format!(
            "| {name} | {:.1} | {} | {} | {} | {} | {} | {} |\n",
            took.as_secs_f64(),
            seen.writes,
            seen.failed,
            seen.longest_gap_ms,
            seen.reads,
            seen.lost,
            seen.disordered
        ));
    }
    text.push_str(&format!(
        "\nOf {} acknowledged writes, {} were missing at the end.\n",
        end.writes, end.lost
    ));
    text
}

#[cfg(test)]
mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    fn select(line: &str) -> Result<Vec<&'static Behaviour>> {
        let command = Options::augment_args(clap::Command::new("e2e").no_binary_name(true));
        selected(&Options::from_arg_matches(&command.try_get_matches_from(line.split(' '))?)?)
    }

    #[test]
    fn samples_add_each_long_behaviour_in_turn() {
        let long = BEHAVIOURS.iter().filter(|one| one.cost == Cost::Minutes);
        for (sample, expected) in long.enumerate() {
            let found = select(&format!("--quick --except rolled --sample {sample}")).unwrap();
            let names = Vec::from_iter(found.iter().map(|one| one.name));
            assert!(names.contains(&expected.name) && !names.contains(&"rolled"), "{names:?}");
            assert_eq!(names.len(), select("--quick").unwrap().len());
        }
    }

    #[test]
    fn without_the_operator_only_what_kubernetes_does_is_tried() {
        let all = select("--plain").unwrap();
        assert!(all.iter().all(|one| !one.needs_operator()));
        assert!(all.iter().any(|one| one.name == "leader-deleted"));
        let error = select("leader");
        let error = error.expect_err("the name is incomplete").to_string();
        assert!(
            error.starts_with("unknown behaviour `leader`; the behaviours are follower-deleted")
        );
    }

    #[test]
    fn report_tells_what_is_missing() {
        let seen = Seen { writes: 10, failed: 1, longest_gap_ms: 20, reads: 9, ..Seen::default() };
        let outcomes = [Outcome { name: "rolled", took: Duration::from_secs(3), seen }];
        let text = report(&outcomes, &Seen { writes: 10, ..Seen::default() });
        assert!(text.contains("| rolled | 3.0 | 10 | 1 | 20 | 9 | 0 | 0 |\n"), "{text}");
        assert!(text.ends_with("Of 10 acknowledged writes, 0 were missing at the end.\n"));
    }
}
