//! The memory of a member stays near its budget, whichever threads bring values into it.

use anyhow::{Result, ensure};
use etcd_api::etcdserverpb as pb;
use tests::{Client, Cluster, Options, Server, alone, converge};

use super::run;

const BUDGET_BYTES: u32 = 80_000_000;
const VALUE_BYTES: usize = 60_000;
/// Number of keys. Their values take a little more than the budget.
const KEYS: usize = 1_600;
/// The part of the budget by which memory may grow once the budget is full. A second thread that
/// holds values takes a whole budget.
const GROWTH_MAX: f64 = 0.6;

/// Returns options for one member whose RSS follows the memory in use. By default, the allocator
/// keeps freed memory for half a second, and takes huge pages of 2 MiB if the kernel has them.
pub(super) fn with_exact_rss(flags: &[&str]) -> Options {
    let mut options = Options::new(Server::Holdfast, 1).flags(flags);
    for (name, value) in [("MIMALLOC_PURGE_DELAY", "10"), ("MIMALLOC_ALLOW_THP", "0")] {
        options.variables.push((name.to_owned(), value.to_owned()));
    }
    options
}

fn put(number: usize) -> pb::PutRequest {
    let (key, value) = (format!("{number:04}").into(), vec![1; VALUE_BYTES].into());
    pb::PutRequest { key, value, ..Default::default() }
}

fn megabytes(cluster: &mut Cluster) -> Result<f64> {
    Ok(alone::memory(cluster.process_mut(0)?.id())?.anonymous)
}

async fn write(client: &Client) -> Result<()> {
    let mut kv = client.kv();
    for number in 0..KEYS {
        kv.put(put(number)).await?;
    }
    Ok(())
}

async fn read(client: &Client) -> Result<()> {
    for number in 0..KEYS {
        ensure!(client.range(&format!("{number:04}")).await?.kvs.len() == 1, "{number} is missing");
    }
    Ok(())
}

/// Writes each key if it has its value. That value is cold, so a job executes the command.
async fn compare_and_write(client: &Client) -> Result<()> {
    let mut kv = client.kv();
    for put in (0..KEYS).map(put) {
        let compare = vec![pb::Compare {
            key: put.key.clone(),
            target: pb::compare::CompareTarget::Value.into(),
            result: pb::compare::CompareResult::NotEqual.into(),
            target_union: Some(pb::compare::TargetUnion::Value("another".into())),
            ..Default::default()
        }];
        let request = Some(pb::request_op::Request::RequestPut(put));
        let success = vec![pb::RequestOp { request }];
        let done = kv.txn(pb::TxnRequest { compare, success, failure: Vec::new() }).await?;
        ensure!(done.into_inner().succeeded, "a comparison has failed");
    }
    Ok(())
}

#[test]
fn alone_memory_does_not_grow_when_other_threads_read_and_write_values() {
    run(async {
        let budget = format!("--memory-budget-bytes={BUDGET_BYTES}");
        let flags =
            [&budget, "--client-threads=2", "--unsafe-no-fsync", "--snapshot-catchup-entries=1"];
        let mut cluster = Cluster::start(with_exact_rss(&flags))?;
        let writer = cluster.client(0)?;
        write(&writer).await?;
        let full = megabytes(&mut cluster)?;

        // After a start all values are cold, so the warming fills the budget.
        cluster.stop(0)?;
        cluster.start_all()?;
        let is_warm = |bytes| 0.7 * f64::from(BUDGET_BYTES) < bytes;
        converge::metric(&cluster.client_urls(), "holdfast_resident_value_bytes", is_warm).await?;
        // Both connections stay open, so each has a thread of its own. The thread of the reader is
        // idle while its values are evicted.
        let (reader, writer) = (cluster.client(0)?, cluster.client(0)?);
        read(&reader).await?;
        read(&reader).await?;
        write(&writer).await?;
        let after_gets = megabytes(&mut cluster)?;
        compare_and_write(&writer).await?;
        let after_jobs = megabytes(&mut cluster)?;

        ensure!(
            after_gets.max(after_jobs) < full + GROWTH_MAX * f64::from(BUDGET_BYTES) / 1e6,
            "the member had {full} MB after puts, {after_gets} after a start, gets and puts, and \
             {after_jobs} after transactions"
        );
        Ok(())
    });
}

#[test]
fn member_configures_its_allocator_and_keeps_its_name() {
    run(async {
        let mut cluster = Cluster::start(Options::new(Server::Holdfast, 1))?;
        let process = cluster.process_mut(0)?.id();
        let read = |file| std::fs::read_to_string(format!("/proc/{process}/{file}"));
        let has_delay = read("environ")?.split('\0').any(|it| it == "MIMALLOC_PURGE_DELAY=500");
        ensure!(has_delay, "the allocator has its default delay");
        ensure!(read("comm")? == "holdfast\n", "the process is named {}", read("comm")?);
        Ok(())
    });
}
