//! `completion`, and the hidden command that its script runs.

use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, ResourceExt as _};
use planner::crd::RaftCluster;

use super::backup;
use crate::api::{self, Kubernetes};
use crate::completion::{self, COMMAND, Wanted};
use crate::flags::{Completion, Connection};
use crate::output::{self, print};
use crate::text::printable;

/// How long a shell waits for names from Kubernetes.
const LOOKUP_LIMIT: Duration = Duration::from_secs(3);

/// The last line of an answer: whether the shell should offer files, or not.
const WITH_FILES: &str = ":0";
const WITHOUT_FILES: &str = ":4";

/// Writes the script that kubectl looks for in PATH.
pub(super) fn install(flags: Completion) -> Result<()> {
    let search = std::env::var_os("PATH").unwrap_or_default();
    let search: Vec<PathBuf> = std::env::split_paths(&search).collect();
    // krew links the plugin into PATH, and keeps the program itself elsewhere.
    let own = || search.iter().find(|directory| directory.join("kubectl-raft").is_file()).cloned();
    let directory = flags.dir.or_else(own).context("kubectl-raft is not in PATH: move it there")?;
    let path = directory.join("kubectl_complete-raft");
    fs::write(&path, format!("#!/bin/sh\nexec kubectl-raft {COMMAND} \"$@\"\n"))
        .and_then(|()| fs::set_permissions(&path, Permissions::from_mode(0o755)))
        .with_context(|| format!("cannot write {}; --dir chooses another place", path.display()))?;
    let rest = if search.contains(&directory) { "" } else { ", once that directory is in PATH" };
    print(&format!("{} lets the completion of kubectl cover the plugin{rest}", path.display()))
}

/// Prints the candidates for the last of the words.
pub(crate) async fn complete(words: &[OsString]) -> Result<ExitCode> {
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into()).collect();
    let (typed, before) = words.split_last().map_or(("", &[][..]), |(last, rest)| (last, rest));
    let (wanted, connection) = completion::wanted(before, typed);
    let end = if wanted == Wanted::Files { WITH_FILES } else { WITHOUT_FILES };
    let found = tokio::time::timeout(LOOKUP_LIMIT, candidates(wanted, &connection)).await;
    // An error would only disturb the line that the user is typing.
    let found = found.ok().and_then(Result::ok).unwrap_or_default();
    let lines = found.iter().filter(|line| line.starts_with(typed));
    let lines = lines.map(|line| line.split('\t').map(printable).collect::<Vec<_>>().join("\t"));
    output::write(
        lines.chain([end.to_owned()]).map(|it| it + "\n").collect::<String>().as_bytes(),
    )?;
    Ok(ExitCode::SUCCESS)
}

async fn candidates(wanted: Wanted, connection: &Connection) -> Result<Vec<String>> {
    let connect = async || Kubernetes::connect(connection).await;
    Ok(match wanted {
        Wanted::Words(words) => words,
        Wanted::Files => Vec::new(),
        Wanted::Contexts => {
            let file = api::kubeconfig(connection)?.unwrap_or_default();
            file.contexts.into_iter().map(|context| context.name).collect()
        }
        Wanted::Namespaces => {
            let api: Api<Namespace> = Api::all(connect().await?.client);
            api::list(&api, "").await?.iter().map(Namespace::name_any).collect()
        }
        Wanted::Clusters => {
            let api = connect().await?.untyped::<RaftCluster>();
            api::list(&api, "").await?.iter().map(|cluster| cluster.name_any()).collect()
        }
        Wanted::Users => {
            let api = connect().await?.untyped::<planner::crd::RaftUser>();
            api::list(&api, "").await?.iter().map(|user| user.name_any()).collect()
        }
        Wanted::Members(name) => {
            let members = connect().await?.cluster(&name).await?.status.members.into_iter();
            members.map(|member| format!("{}\t{}", member.name, member.role)).collect()
        }
        Wanted::Backups(name) => {
            let all = backup::all(&connect().await?).await?.into_iter();
            all.filter(|it| it.spec.cluster == name).map(|it| it.metadata.name).collect()
        }
    })
}
