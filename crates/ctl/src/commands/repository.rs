//! Tests for `check` whether the backups could be restored.
//!
//! A finding needs proof. A test that cannot run gives a note instead.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use async_trait::async_trait;
use checks::Probe;
use etcd_api::holdfast::backup_files_client::BackupFilesClient;
use etcd_api::holdfast::{Finding, ProbeRepositoryRequest};
use futures_util::future::join_all;
use tonic::{Code, Status};

use super::survey::{Row, id_of};
use crate::client::{Client, rpc};
use crate::failure::describe_all;

/// The result of the tests.
#[derive(Debug, Default)]
pub struct BackupReport {
    /// What was proved.
    pub findings: Vec<Finding>,
    /// What could not be tested, and why.
    pub notes: Vec<String>,
}

/// What the members say about their backups.
pub struct MemberProbes<'s> {
    /// The leader's listing, which has a file.
    pub leader: &'s Probe,
    /// The answers of other members.
    pub others: &'s [Probe],
    /// The client that calls the leader.
    pub client: &'s Client,
}

impl MemberProbes<'_> {
    /// Returns whether the leader backs up to a URL; `None` if it does not answer.
    pub async fn has_url(&self, url: String) -> Option<bool> {
        let request = ProbeRepositoryRequest { url, path: self.leader.seen.newest_path.clone() };
        let mut client = self.client.clone();
        Some(rpc!(client, Local, BackupFilesClient.probe(request)).ok()?.has_url)
    }
}

/// The settings from which a restore would begin. Only `holdfast` itself can read backups.
#[async_trait(?Send)]
pub trait KeptSettings {
    /// Returns the URL of their repository, with its prefix.
    fn url(&self) -> String;

    /// Tests whether they restore what the members store.
    async fn test(&self, probes: &MemberProbes<'_>, report: &mut BackupReport);
}

async fn probe(row: &Row, request: &ProbeRepositoryRequest) -> Result<Probe> {
    let (Some(mut client), Ok(_)) = (row.client.clone(), &row.answer) else {
        bail!("it does not answer");
    };
    match rpc!(client, Local, BackupFilesClient.probe(request.clone())) {
        Err(error) if error.downcast_ref().map(Status::code) == Some(Code::Unimplemented) => {
            bail!("that needs Holdfast 0.4.0 or later")
        }
        seen => Ok(Probe { name: row.name().to_owned(), seen: seen? }),
    }
}

pub(super) async fn test(rows: &[Row], kept: Option<&dyn KeptSettings>) -> BackupReport {
    let mut report = BackupReport::default();
    let id = |row: &Row| row.answer.as_ref().ok().map(id_of);
    let leads = |row: &&Row| row.answer.as_ref().is_ok_and(|it| it.leader == id_of(it));
    let Some(row @ Row { client: Some(client), .. }) = rows.iter().find(leads) else {
        report.notes.push("the backups are not tested: the leader does not answer".to_owned());
        return report;
    };
    let untested = |row: &Row, error| {
        let name = if row.name().is_empty() { &row.endpoint } else { row.name() };
        format!("the backups of {name} are not tested: {}", describe_all(error))
    };
    let url = kept.map(KeptSettings::url).unwrap_or_default();
    let mut request = ProbeRepositoryRequest { url, path: String::new() };
    let leader = match probe(row, &request).await {
        Ok(leader) if leader.seen.has_repository => leader,
        Ok(_) => return report,
        Err(error) => {
            report.notes.push(untested(row, error));
            return report;
        }
    };
    if leader.seen.newest_path.is_empty() {
        report.findings = checks::repository(&leader, &[]);
        report.notes.push("no restore is tested: the leader lists no backup".to_owned());
        return report;
    }
    request.path.clone_from(&leader.seen.newest_path);
    // Two endpoints may lead to one member.
    let mut ids = BTreeSet::from_iter(id(row));
    // A member that was added, and has not started yet, has no endpoint.
    let started = rows.iter().filter(|it| !it.endpoint.is_empty());
    let rest = Vec::from_iter(started.filter(|it| id(it).is_none_or(|id| ids.insert(id))));
    let answers = join_all(rest.iter().map(|other| probe(other, &request))).await;
    let mut others = Vec::new();
    for (other, answer) in rest.into_iter().zip(answers) {
        match answer {
            Ok(answer) if answer.seen.has_repository => others.push(answer),
            // The members' own check names it.
            Ok(_) => {}
            Err(error) => report.notes.push(untested(other, error)),
        }
    }
    report.findings = checks::repository(&leader, &others);
    match kept {
        Some(kept) => {
            kept.test(&MemberProbes { leader: &leader, others: &others, client }, &mut report).await
        }
        None => report.notes.push(
            "no restore is tested: that needs `holdfast --settings` with the backups".to_owned(),
        ),
    }
    report
}
