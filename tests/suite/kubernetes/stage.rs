//! Commands of the scripts: `kubectl` requests of users and their answers.

use std::error::Error;

use anyhow::{Context as _, Result, ensure};
use goldenscript::{Command, Context, Runner};
use tests::programs;

use super::control_plane::{ControlPlane, Programs};

/// Directory of the CustomResourceDefinition, relative to the root of the workspace.
const DEFINITIONS: &str = "manifests/crd";

/// An API server with the CustomResourceDefinition.
pub(super) struct Stage<'a> {
    programs: &'a Programs,
    plane: ControlPlane,
}

impl Stage<'_> {
    /// Starts the server and applies the definition with `kubectl apply`.
    pub(super) fn new(programs: &Programs) -> Result<Stage<'_>> {
        let plane = ControlPlane::start(programs)?;
        let definitions = programs::workspace().join(DEFINITIONS);
        let definitions = definitions.to_str().context("paths are text")?;
        plane.must(programs, &["apply", "--filename", definitions], "")?;
        let wait = ["wait", "--for=condition=Established", "crd", "--all", "--timeout=30s"];
        plane.must(programs, &wait, "")?;
        Ok(Stage { programs, plane })
    }

    /// Deletes all clusters of a script.
    fn clear(&self) -> Result<()> {
        self.plane.must(self.programs, &["delete", "raftclusters", "--all"], "").map(drop)
    }

    fn apply(&self, cluster: &str) -> Result<()> {
        let said = self.plane.must(self.programs, &["apply", "--filename=-"], cluster)?;
        ensure!(said.starts_with("raftcluster"), "kubectl said: {said}");
        Ok(())
    }

    /// Returns the answer to a dry run of `kubectl apply`.
    fn try_apply(&self, cluster: &str) -> Result<String> {
        self.ask(&["apply", "--dry-run=server", "--filename=-"], cluster)
    }

    fn write_status(&self, name: &str, status: &str) -> Result<()> {
        let patch = format!("{{\"status\": {status}}}");
        let arguments = ["patch", "raft", name, "--subresource=status", "--type=merge", "--patch"];
        let arguments = [&arguments[..], &[&patch]].concat();
        self.plane.must(self.programs, &arguments, "").map(drop)
    }

    fn ask(&self, arguments: &[&str], input: &str) -> Result<String> {
        let output = self.plane.kubectl(self.programs, arguments, input)?;
        let (said, failed) = (&output.stdout, &output.stderr);
        let answers = [said, failed].map(|text| String::from_utf8_lossy(text));
        Ok(without_ages(&answers.concat()))
    }

    fn play(&self, command: &Command) -> Result<String> {
        let mut arguments = command.consume_args();
        let name = arguments.take_key("name").unwrap_or("demo").to_owned();
        let mut texts = Vec::new();
        while let Some(text) = arguments.next_pos() {
            texts.push(text.to_owned());
        }
        arguments.reject_next().map_err(|error| anyhow::anyhow!("{error}"))?;
        let mut texts = texts.into_iter();
        let mut next = || texts.next();
        match command.name.as_str() {
            // Would a cluster with this specification be created?
            "create" => self.try_apply(&cluster(&name, next().as_deref())),
            // The same for a RaftUser.
            "user" => self
                .try_apply(&cluster(&name, next().as_deref()).replace("RaftCluster", "RaftUser")),
            // Could an existing cluster with the first specification be changed to the second?
            // `change` gives it data before, or the status in a third text. `correct` does not.
            "change" | "correct" => {
                let (from, to, status) = (next(), next(), next());
                self.apply(&cluster(&name, from.as_deref()))?;
                if command.name == "change" {
                    let status = status.as_deref().unwrap_or(r#"{"clusterID": "1"}"#);
                    self.write_status(&name, status)?;
                }
                let said = self.try_apply(&cluster(&name, to.as_deref()));
                self.clear()?;
                said
            }
            // Creates a cluster with this specification.
            "apply" => self.apply(&cluster(&name, next().as_deref())).map(|()| String::new()),
            // Writes a status, like the operator.
            "status" => {
                self.write_status(&name, &next().context("what status?")?).map(|()| String::new())
            }
            // Runs any kubectl command.
            "kubectl" => {
                let words: Vec<String> = std::iter::from_fn(next).collect();
                self.ask(&words.iter().map(String::as_str).collect::<Vec<_>>(), "")
            }
            other => anyhow::bail!(
                "unknown command `{other}`; use apply, change, correct, create, kubectl, status \
                 or user"
            ),
        }
    }
}

impl Runner for Stage<'_> {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String, Box<dyn Error>> {
        Ok(self.play(command)?)
    }

    fn end_script(&mut self) -> Result<(), Box<dyn Error>> {
        Ok(self.clear()?)
    }
}

/// Replaces the age of objects, which differs between runs.
fn without_ages(answer: &str) -> String {
    let lines = answer.lines().map(|line| match line.rsplit_once(' ') {
        Some((before, age)) if is_age(age) => format!("{before} 0s\n"),
        Some(_) | None => format!("{line}\n"),
    });
    lines.collect()
}

/// Returns whether a word is an age such as `7s`, `2m` or `2m46s`.
fn is_age(word: &str) -> bool {
    let numbers = word.strip_suffix(['s', 'm']);
    numbers.is_some_and(|numbers| numbers.split('m').all(|number| number.parse::<u32>().is_ok()))
}

/// Returns the manifest of a cluster. `spec` is YAML on one line, or `None` for a manifest without
/// a specification.
fn cluster(name: &str, spec: Option<&str>) -> String {
    let spec = spec.map(|spec| format!("spec: {{{spec}}}\n")).unwrap_or_default();
    format!(
        "apiVersion: raft.holdfast.dev/v1alpha1\nkind: RaftCluster\nmetadata:\n  name: \
         {name:?}\n{spec}"
    )
}
