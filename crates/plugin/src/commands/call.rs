//! `ctl` and `top`: commands of `holdfast`, run through forwarded ports.

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::{Result, ensure};
use clap::error::{ContextKind, ErrorKind};
use ctl::Preset;
use serde_json::json;

use crate::api::Kubernetes;
use crate::cluster::Cluster;
use crate::flags::{Caller, Connection, Ctl, Top};
use crate::members::Members;
use crate::snapshot;

/// A connection through the API server and a node takes longer than the default of `ctl` allows.
const DIAL_TIMEOUT: &str = "--dial-timeout=8s";

/// Flags of the plugin that users put after the command by habit.
const OUR_FLAGS: [&str; 7] =
    ["-n", "--namespace", "--context", "--kubeconfig", "--as", "--secret", "--member"];

pub(super) async fn ctl(connection: &Connection, flags: Ctl) -> Result<ExitCode> {
    let program = format!("kubectl raft ctl {} --", flags.caller.name);
    let words = [OsString::from("ctl")].into_iter().chain(flags.arguments.iter().cloned());
    if let Err(error) = snapshot::commands(&program).try_get_matches_from(words) {
        if error.kind() == ErrorKind::DisplayHelp {
            return run(program, flags.arguments, Preset::default()).await;
        }
        let word = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
        let is_unknown = error.kind() == ErrorKind::UnknownArgument;
        ensure!(
            !is_unknown || !OUR_FLAGS.contains(&word.as_str()),
            "{word} must come before the command: kubectl raft ctl {} {word} … -- COMMAND",
            flags.caller.name
        );
    }
    let kubernetes = Kubernetes::connect(connection).await?;
    call(&kubernetes, None, &flags.caller, flags.member.as_deref(), flags.arguments).await
}

pub(super) async fn top(kubernetes: &Kubernetes, flags: Top) -> Result<ExitCode> {
    let mut arguments = vec![OsString::from("usage")];
    arguments
        .extend(flags.prefix.map(|prefix| [OsString::from("--prefix="), prefix].join("".as_ref())));
    arguments.extend(flags.output.map(|format| format!("--write-out={format}").into()));
    call(kubernetes, Some("kubectl raft top".to_owned()), &flags.caller, None, arguments).await
}

async fn call(
    kubernetes: &Kubernetes,
    program: Option<String>,
    caller: &Caller,
    member: Option<&str>,
    mut arguments: Vec<OsString>,
) -> Result<ExitCode> {
    let is_given = |word: &OsString| word.as_encoded_bytes().starts_with(b"--dial-timeout");
    if !arguments.iter().any(is_given) && std::env::var_os("ETCDCTL_DIAL_TIMEOUT").is_none() {
        arguments.insert(0, DIAL_TIMEOUT.into());
    }
    let cluster = kubernetes.cluster(&caller.name).await?;
    let members = Members::open(kubernetes, &cluster, caller.secret.as_deref(), member).await?;
    let promote = cluster.patch_command(&json!({"follow": {"promote": true}}));
    let ctl = suggested_ctl(&cluster, caller);
    let program = program.unwrap_or_else(|| format!("{ctl} --"));
    let wording = vec![
        ("`holdfast follow promote`".to_owned(), format!("spec.follow.promote: {promote}")),
        ("`holdfast ".to_owned(), format!("`{ctl} -- ")),
    ];
    run(program, arguments, Preset { wording, ..members.preset().await? }).await
}

/// Returns the start of suggested commands, with the same namespace, context and user.
fn suggested_ctl(cluster: &Cluster, caller: &Caller) -> String {
    let mut ctl = cluster.command("ctl");
    ctl.extend(caller.secret.iter().map(|secret| format!(" --secret {secret}")));
    ctl
}

async fn run(program: String, arguments: Vec<OsString>, preset: Preset) -> Result<ExitCode> {
    // This thread keeps forwarding the ports meanwhile.
    let command =
        tokio::task::spawn_blocking(move || snapshot::run_any(&program, &arguments, preset));
    Ok(ExitCode::from(command.await?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::load;

    #[test]
    fn command_that_is_suggested_to_a_user_does_not_get_the_operators_rights() {
        let cluster = Cluster::read(load("healthy").unwrap(), "").unwrap();
        let caller = Caller { name: "demo".to_owned(), secret: Some("orders".to_owned()) };
        let suggested = suggested_ctl(&cluster, &caller);
        assert!(suggested.ends_with(" --secret orders"), "{suggested}");
    }
}
