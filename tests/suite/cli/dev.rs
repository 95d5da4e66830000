//! `holdfast dev`.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use tests::process::Process;
use tests::wait;

use super::{LIMIT, end_of, launch, must, signal};

/// Waits for the last event that fits.
fn event(dev: &Process, what: &str, fits: impl Fn(&Value) -> bool) -> Result<Value> {
    let find =
        || dev.said().lines().filter_map(|line| serde_json::from_str(line).ok()).rfind(&fits);
    wait::until(what, LIMIT, find).with_context(|| dev.said())
}

fn pid(value: &Value) -> Result<u64> {
    value.as_u64().context("no process")
}

/// Returns whether a process runs. One whose parent is gone may never be reaped.
fn is_running(pid: u64) -> bool {
    fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

/// Waits until the processes and the files of the event `ready` are gone.
fn until_nothing_is_left(ready: &Value) -> Result<()> {
    let members = ready["members"].as_array().context("no members")?.iter().map(|one| &one["pid"]);
    let pids = members.chain([&ready["supervisor"]]).map(pid).collect::<Result<Vec<_>>>()?;
    let directory = ready["directory"].as_str().and_then(|dir| Path::new(dir).parent());
    let directory = directory.context("no directory")?;
    let is_clean = || !directory.exists() && !pids.iter().any(|pid| is_running(*pid));
    wait::until("processes and files to go", LIMIT, || is_clean().then_some(()))
}

#[test]
fn dev_shows_who_leads_and_ends_with_ctrl_c() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut dev = launch("", "dev --port 0 -w json", directory.path())?;
    let ready = event(&dev, "the start", |event| event["event"] == "ready")?;
    let endpoints = ready["endpoints"].as_str().context("no endpoints")?;
    ensure!(must(endpoints, "put greeting hello")? == "OK\n");
    let leads = |event: &Value| event["event"] == "leader" && event["name"].is_string();
    let first = event(&dev, "a leader", leads)?;
    signal(pid(&first["pid"])?, Signal::KILL)?;
    event(&dev, "another leader", |event| leads(event) && event["name"] != first["name"])?;
    ensure!(must(endpoints, "get greeting")? == "greeting\nhello\n");
    event(&dev, "the loss", |event| event["event"] == "stopped")?;
    signal(pid(&ready["supervisor"])?, Signal::USR1)?;
    let again = event(&dev, "the restart", |event| event["event"] == "started")?;
    signal(dev.id().into(), Signal::INT)?;
    ensure!(end_of(&mut dev)?.success(), "{}", dev.said());
    ensure!(!is_running(pid(&again["pid"])?));
    until_nothing_is_left(&ready)
}

#[test]
fn dev_leaves_nothing_if_one_of_its_processes_is_killed() -> Result<()> {
    for is_supervisor in [false, true] {
        let directory = tempfile::tempdir()?;
        let dev = launch("", "dev --port 0 -w json", directory.path())?;
        let ready = event(&dev, "the start", |event| event["event"] == "ready")?;
        signal(
            if is_supervisor { pid(&ready["supervisor"])? } else { dev.id().into() },
            Signal::KILL,
        )?;
        until_nothing_is_left(&ready)?;
    }
    Ok(())
}

#[test]
fn dev_names_a_port_that_is_taken() -> Result<()> {
    let (directory, taken) = (tempfile::tempdir()?, TcpListener::bind("127.0.0.1:0")?);
    let port = taken.local_addr()?.port();
    let mut dev = launch("", &format!("dev --port {port}"), directory.path())?;
    ensure!(end_of(&mut dev)?.code() == Some(1));
    ensure!(dev.said().contains(&format!("port {port} cannot be used")), "{}", dev.said());
    ensure!(fs::read_dir(directory.path())?.count() == 1, "more than the log is left");
    Ok(())
}
