//! Runs the commands and programs of `docs/using.md` on a new member, and compares their output
//! with the page.

use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use tests::go::Compiler;
use tests::process::Process;
use tests::programs::{self, require};
use tests::{Cluster, Options, Server, wait};

use crate::consumers::python_program;

const PAGE: &str = "docs/using.md";
const GO: &str = "tests/suite/go/using/main.go";
const PYTHON: &str = "tests/suite/clients/using.py";
/// Marks a command that does not end by itself.
const ENDLESS: &str = "# until Ctrl-C";
/// Time limit for each example.
const EXAMPLE_MAX: Duration = Duration::from_secs(120);

/// A code block of the page, and the `text` block after it.
struct Example {
    code: String,
    output: String,
}

impl Example {
    /// Returns the examples in a language; at least one.
    fn all(language: &str) -> Result<Vec<Example>> {
        let page = read(PAGE)?;
        let mut blocks = page.split("```").skip(1).step_by(2);
        let mut examples = Vec::new();
        while let Some(block) = blocks.next() {
            let Some(code) = block.strip_prefix(&format!("{language}\n")) else { continue };
            let output = blocks.next().and_then(|next| next.strip_prefix("text\n"));
            let output = output.with_context(|| format!("{PAGE} shows no output of\n{code}"))?;
            examples.push(Example { code: code.to_owned(), output: output.to_owned() });
        }
        ensure!(!examples.is_empty(), "{PAGE} has no `{language}` block");
        Ok(examples)
    }

    /// Returns the only example in a language. It must equal `file`, which the linters check.
    fn of_file(language: &str, file: &str) -> Result<Example> {
        let mut examples = Example::all(language)?;
        let source = read(file)?.replace('\t', "    ");
        ensure!(
            examples.len() == 1 && examples[0].code == source,
            "{PAGE} must show {file}, with four spaces for a tab, and no other `{language}` block"
        );
        Ok(examples.remove(0))
    }

    /// Checks that a process succeeds, and prints what the page shows.
    fn check(&self, mut process: Process) -> Result<()> {
        let Example { code, output } = self;
        if code.contains(ENDLESS) {
            process.wait_for(output, EXAMPLE_MAX).with_context(|| code.clone())?;
        } else {
            let status = wait::until(code, EXAMPLE_MAX, || process.ended())?;
            ensure!(status.success(), "{code}ended with {status}:\n{}", process.said());
        }
        let printed = process.said();
        ensure!(printed == *output, "{code}prints\n{printed}but {PAGE} shows\n{output}");
        Ok(())
    }

    /// Checks a client, which gets the address of a new member as its last argument.
    fn check_client(&self, program: &Path, mut args: Vec<OsString>) -> Result<()> {
        let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        args.push(cluster.client_url(0).trim_start_matches("http://").into());
        self.check(Process::start(program, &args, &[], &cluster.directory().join("client.log"))?)
    }
}

fn read(file: &str) -> Result<String> {
    fs::read_to_string(programs::workspace().join(file))
        .with_context(|| format!("cannot read {file}"))
}

#[test]
fn commands_print_what_the_page_shows() -> Result<()> {
    let cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
    let (bin, log) = (cluster.directory().join("bin"), cluster.directory().join("shell.log"));
    fs::create_dir(&bin)?;
    symlink(fs::canonicalize(programs::holdfast()?)?, bin.join("holdfast"))?;
    let path = format!("PATH={}:{}", bin.display(), env::var("PATH")?);
    let endpoints = format!("ETCDCTL_ENDPOINTS={}", cluster.client_url(0));
    let timeouts = ["ETCDCTL_DIAL_TIMEOUT=60s", "ETCDCTL_COMMAND_TIMEOUT=60s"];
    for example in Example::all("sh")? {
        // An endless command replaces its shell, so that it is killed with the process.
        let exec = if example.code.contains(ENDLESS) { "exec " } else { "" };
        let script = format!("set -euo pipefail\n{exec}{}", example.code);
        let args = ["-i", &path, &endpoints].into_iter().chain(timeouts);
        let args = Vec::from_iter(args.chain(["bash", "-c", &script]).map(OsString::from));
        example.check(Process::start(Path::new("env"), &args, &[], &log)?)?;
    }
    Ok(())
}

#[cfg(feature = "all-levels")]
mod group_clients {
    use super::*;

    #[test]
    fn go_client_prints_what_the_page_shows() -> Result<()> {
        let example = Example::of_file("go", GO)?;
        let compiler = require(Compiler::find());
        example.check_client(&compiler.build("using")?, Vec::new())
    }

    #[test]
    fn python_client_prints_what_the_page_shows() -> Result<()> {
        let example = Example::of_file("python", PYTHON)?;
        let python = require(python_program("python"));
        example.check_client(&python, vec![programs::workspace().join(PYTHON).into()])
    }
}
