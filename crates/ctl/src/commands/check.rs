//! `check`: judges a cluster, and names a remedy for each finding.

use std::io::Write;
use std::time::{Duration, Instant};

use anyhow::Result;
use checks::ClientCertificate;
use clap::Args;
use etcd_api::holdfast::Finding;
use etcd_api::holdfast::finding::Severity::{Failed, Passed, Warning};
use serde_json::json;
use tokio::time::sleep;

use super::findings;
use super::repository::{self, BackupReport, KeptSettings};
use super::survey::{self, Reach};
use crate::arguments::duration;
use crate::client::{Client, PAUSE};
use crate::failure::note;
use crate::output::{Format, Printer};

#[derive(Args, Debug)]
pub(super) struct Check {
    /// Treat warnings as failures.
    #[arg(long)]
    strict: bool,
    /// Repeat the checks until they pass, for at most this long.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
}

impl Check {
    pub(super) async fn run(
        self,
        client: &Client,
        kept: Option<&dyn KeptSettings>,
        clients: &[ClientCertificate],
        out: &mut Printer<'_>,
    ) -> Result<u8> {
        let fails = |it: &Finding| it.severity() >= if self.strict { Warning } else { Failed };
        let began = Instant::now();
        let mut awaited = String::new();
        let (found, notes) = loop {
            let rows = survey::rows(client, Reach::Cluster).await?;
            let mut found = findings::of(client, &rows, Reach::Cluster).await;
            found.extend(clients.iter().filter_map(ClientCertificate::judge));
            let waits = self.wait.is_some_and(|limit| began.elapsed() < limit);
            let mut report = BackupReport::default();
            let mut pause = 5 * PAUSE;
            // These tests download files, so they run last, and less often.
            let may_end = !waits || !found.iter().any(fails);
            if may_end && let Some(at) = found.iter().rposition(|it| it.topic == "backups") {
                report = repository::test(&rows, kept).await;
                let later = found.split_off(at + 1);
                found.extend(report.findings.into_iter().chain(later));
                pause *= 4;
            }
            let Some(first) = found.iter().find(|it| waits && fails(it)) else {
                break (found, report.notes);
            };
            if std::mem::replace(&mut awaited, first.message.clone()) != awaited {
                note(&format!("waiting, because {awaited}"));
            }
            sleep(pause).await;
        };
        let has_passed = !found.iter().any(fails);
        if out.format() == Format::Json {
            let each = found.iter().map(|it| {
                let result = it.severity().as_str_name().to_lowercase();
                let Finding { topic, message, remedy, .. } = it;
                json!({ "result": result, "topic": topic, "message": message, "remedy": remedy })
            });
            let each = Vec::from_iter(each);
            writeln!(out, "{}", json!({ "passed": has_passed, "findings": each, "notes": notes }))?;
        } else {
            findings::print(&found, out)?;
            for text in &notes {
                findings::print_marked("note", text, out)?;
            }
            let [passed, warned, failed] = [Passed, Warning, Failed]
                .map(|severity| found.iter().filter(|it| it.severity() == severity).count());
            let verdict =
                if has_passed { "The cluster works" } else { "The cluster needs attention" };
            writeln!(out, "\n{verdict}: {passed} passed, {warned} warned, {failed} failed.")?;
        }
        Ok(u8::from(!has_passed))
    }
}
