//! `holdfast backup revert`: puts the keys of a living cluster back to a moment.
//!
//! The difference is written as ordinary puts and deletions, so watchers see events, no member
//! restarts, and reverting can itself be reverted. A key that changes meanwhile is left alone.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use backup::restore::{Moment, restore};
use etcd_api::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use etcd_api::etcdserverpb::kv_client::KvClient;
use etcd_api::etcdserverpb::request_op::Request;
use etcd_api::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RangeResponse, RequestOp, TxnRequest,
};
use mvcc::{KeyRange, RangeRequest as Keys, Version, View};
use serde_json::json;
use settings::flag::{Kind, flag, path, switch};
use settings::{Group, escaped_path};
use store::History;
use transport::channel::{Channel, Endpoint};

use super::super::block_on;
use super::super::options::{CALLING, Options, Output};
use super::{CLUSTER_ID, MOMENT, REPOSITORY, directory, moment, repository};
use crate::cli::Command;

pub(crate) const COMMAND: Command = Command {
    name: "backup revert",
    arguments: "URL --endpoints URLS --time TIME [--prefix KEY] [--dry-run]",
    summary: "Put the keys of a living cluster back to a moment, by ordinary writes.",
    flags: FLAGS,
    run,
};

const FLAGS: &[Group] = &[
    REPOSITORY,
    Group {
        title: "Revert",
        flags: &[
            CLUSTER_ID,
            MOMENT[0],
            MOMENT[1],
            flag("prefix", Kind::Text, "", "Only keys that begin with this. Default: all."),
            switch("dry-run", "Only count what would change."),
            path("output-file", "File for the output. Default: stdout."),
        ],
    },
    CALLING[0],
    CALLING[1],
];

/// Number of keys that are read at once.
const PAGE_KEYS: usize = 500;

/// Maximum number of changes in a transaction: the servers' default limit.
const CHANGES_MAX: usize = 128;

/// Size of the values in a transaction above which the next one begins, in bytes.
const CHANGES_BYTES: usize = 512 << 10;

/// A key that differs.
struct Change {
    key: Vec<u8>,
    /// Revision of the last change to the key; 0 if it does not exist.
    seen: i64,
    /// The earlier value; `None` if the key did not exist.
    value: Option<Vec<u8>>,
}

/// What was or would be changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Summary {
    put: usize,
    deleted: usize,
    /// Keys with a lease, which belong to clients that run now.
    leased: usize,
    /// Keys that somebody else changed meanwhile.
    changed: usize,
}

/// Reverts a cluster.
fn run(options: &Options, out: &mut dyn Write) -> Result<ExitCode> {
    let settings = options.settings();
    let (wanted, is_trial) = (moment(options)?, settings.switch("dry-run"));
    ensure!(wanted != Moment::Latest, "give --time or --revision: the moment to return to");
    let prefix = settings.text("prefix").into_bytes();
    // Before anything is written: the result must not get lost.
    let unwritable = |path: &PathBuf| format!("{} cannot be written", escaped_path(path));
    let create = |path| File::create(&path).with_context(|| unwritable(&path));
    let mut file = options.path("output-file").map(create).transpose()?;
    let repository = repository(options)?;
    let (at, summary) = block_on(async {
        let directory = directory(&repository, &settings.text("cluster-id")).await?;
        let restored = restore(&directory, wanted, History::Forgotten).await?;
        let mut client = connect(options).await?;
        let earlier = restored.state_machine.view();
        let summary = revert(&mut client, &earlier, &prefix, is_trial).await?;
        Ok((restored.at, summary))
    })?;
    let out = match &mut file {
        Some(file) => file,
        None => out,
    };
    let at = humantime::format_rfc3339_millis(at);
    let Summary { put, deleted, leased, changed } = summary;
    match options.output(Output::Simple) {
        Output::Json => {
            let text = json!({
                "time": at.to_string(), "dryRun": is_trial, "put": put, "deleted": deleted,
                "leased": leased, "changedMeanwhile": changed,
            });
            writeln!(out, "{text}")?;
        }
        Output::Simple | Output::Table => {
            let verb = if is_trial { "would be" } else { "were" };
            writeln!(
                out,
                "As of {at}: {put} keys {verb} put back and {deleted} deleted. {leased} keys with \
                 a lease stay as they are."
            )?;
            if changed > 0 {
                writeln!(out, "{changed} keys changed meanwhile and stay: run the command again")?;
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn connect(options: &Options) -> Result<KvClient<Channel>> {
    let mut failure = None;
    for endpoint in &options.endpoints()? {
        match connect_to(options, endpoint).await {
            Ok(client) => return Ok(client),
            Err(error) => failure = Some(error),
        }
    }
    Err(failure.context("--endpoints is empty")?)
}

async fn connect_to(options: &Options, endpoint: &Endpoint) -> Result<KvClient<Channel>> {
    let (channel, origin) = options.connect(endpoint).await?;
    Ok(KvClient::with_origin(channel, origin).max_decoding_message_size(usize::MAX))
}

/// Compares all keys with a prefix, page by page, and writes the differences.
async fn revert(
    client: &mut KvClient<Channel>,
    earlier: &View,
    prefix: &[u8],
    is_trial: bool,
) -> Result<Summary> {
    let end = prefix_end(prefix);
    let mut from = if prefix.is_empty() { vec![0] } else { prefix.to_owned() };
    let (mut summary, mut revision) = (Summary::default(), 0);
    loop {
        let request = RangeRequest {
            key: from.clone().into(),
            range_end: end.clone().into(),
            limit: PAGE_KEYS as i64,
            revision,
            ..RangeRequest::default()
        };
        let page = client.range(request).await?.into_inner();
        // All pages show the same moment.
        revision = page.header.as_ref().map_or(revision, |header| header.revision.max(revision));
        let next = page.kvs.last().filter(|_| page.more).map(|last| {
            let mut next = last.key.to_vec();
            next.push(0);
            next
        });
        let until = next.as_deref().unwrap_or(&end);
        let keys = KeyRange::of_request(&from, until);
        let changes = difference(&page, &earlier.range(&Keys::of(keys))?.versions, &mut summary);
        if is_trial {
            changes.iter().for_each(|change| summary.count(change));
        } else {
            write(client, changes, &mut summary).await?;
        }
        let Some(next) = next else { return Ok(summary) };
        from = next;
    }
}

/// Returns the end of the range of keys with a prefix. `\0` means that there is none.
fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let len = prefix.iter().rposition(|byte| *byte != u8::MAX).map_or(0, |at| at + 1);
    match prefix[..len].split_last() {
        Some((last, rest)) => [rest, &[last + 1]].concat(),
        None => vec![0],
    }
}

/// Returns the keys of a page that differ from the earlier ones. Both are in the order of the keys.
fn difference(page: &RangeResponse, earlier: &[&Version], summary: &mut Summary) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut earlier = earlier.iter().peekable();
    let add_missing =
        |changes: &mut Vec<Change>, summary: &mut Summary, version: &Version| match version.lease()
        {
            Some(_) => summary.leased += 1,
            None => changes.push(Change {
                key: version.key().to_owned(),
                seen: 0,
                value: Some(version.value().bytes().to_vec()),
            }),
        };
    for now in &page.kvs {
        while let Some(version) = earlier.next_if(|version| version.key() < &*now.key) {
            add_missing(&mut changes, summary, version);
        }
        let before = earlier.next_if(|version| *version.key() == *now.key);
        if now.lease != 0 || before.is_some_and(|before| before.lease().is_some()) {
            summary.leased += 1;
            continue;
        }
        let value = before.map(|before| before.value().bytes().to_vec());
        if value.as_deref() != Some(&*now.value) {
            changes.push(Change { key: now.key.to_vec(), seen: now.mod_revision, value });
        }
    }
    earlier.for_each(|version| add_missing(&mut changes, summary, version));
    changes
}

/// Writes changes in transactions. If a key of a transaction has changed meanwhile, the others are
/// written one by one.
async fn write(
    client: &mut KvClient<Channel>,
    changes: Vec<Change>,
    summary: &mut Summary,
) -> Result<()> {
    let mut rest = &changes[..];
    while !rest.is_empty() {
        let mut bytes = 0;
        let fits = |change: &&Change| {
            bytes += change.value.as_ref().map_or(0, Vec::len);
            bytes <= CHANGES_BYTES
        };
        let len = rest.iter().take(CHANGES_MAX).take_while(fits).count().max(1);
        let (batch, after) = rest.split_at(len);
        rest = after;
        if client.txn(transaction(batch)).await?.into_inner().succeeded {
            batch.iter().for_each(|change| summary.count(change));
            continue;
        }
        for change in batch {
            let written = client.txn(transaction(std::slice::from_ref(change))).await?;
            if written.into_inner().succeeded {
                summary.count(change);
            } else {
                summary.changed += 1;
            }
        }
    }
    Ok(())
}

/// Returns a transaction that changes keys, unless one of them is not as it was seen.
fn transaction(changes: &[Change]) -> TxnRequest {
    let compare = changes.iter().map(|change| Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: change.key.clone().into(),
        target_union: Some(TargetUnion::ModRevision(change.seen)),
        ..Compare::default()
    });
    let success = changes.iter().map(|Change { key, value, .. }| {
        let key = key.clone().into();
        RequestOp {
            request: Some(match value {
                Some(value) => Request::RequestPut(PutRequest {
                    key,
                    value: value.clone().into(),
                    ..PutRequest::default()
                }),
                None => {
                    Request::RequestDeleteRange(DeleteRangeRequest { key, ..Default::default() })
                }
            }),
        }
    });
    TxnRequest { compare: compare.collect(), success: success.collect(), failure: Vec::new() }
}

impl Summary {
    fn count(&mut self, change: &Change) {
        match change.value {
            Some(_) => self.put += 1,
            None => self.deleted += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_a_prefix_is_the_next_text_that_does_not_begin_with_it() {
        assert_eq!(prefix_end(b"/a/"), b"/a0");
        assert_eq!(prefix_end(b"a\xff"), b"b");
        assert_eq!(prefix_end(b"\xff\xff"), b"\0");
        assert_eq!(prefix_end(b""), b"\0");
    }
}
