//! A restore that is killed before it has written anything.

use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::ensure;
use tests::{Cluster, Options, Server, programs, wait};

use super::{run, shown};

#[test]
fn restore_that_is_killed_while_it_reads_stops_a_start_and_can_be_repeated() {
    run(async {
        let source = Cluster::start(Options::new(Server::Holdfast, 1))?;
        source.client(0)?.put("key", "value").await?;
        let file = source.directory().join("snapshot.db");
        let mut save = Command::new(programs::holdfast()?);
        save.args(["snapshot", "save", "--endpoints", &source.client_url(0)]).arg(&file);
        ensure!(save.output()?.status.success(), "the snapshot was not saved");

        // This object store never answers.
        let store = TcpListener::bind("127.0.0.1:0")?;
        store.set_nonblocking(true)?;
        let mut cluster = Cluster::prepare(Options::new(Server::Holdfast, 1))?;
        let mut restore = Command::new(programs::holdfast()?)
            .args(["backup", "restore", "s3://bucket/path", "--data-dir", &shown(&cluster.data(0))])
            .arg(format!("--backup-endpoint=http://{}", store.local_addr()?))
            .env_clear()
            .envs([("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")])
            .stdout(Stdio::null())
            .spawn()?;
        let read = wait::until("the first read", Duration::from_secs(60), || store.accept().ok());
        restore.kill()?;
        restore.wait()?;
        read?;

        cluster.launch(0)?;
        let said = cluster.await_end(0)?;
        ensure!(said.contains("holds a restore or import that has not finished"), "{said}");
        crate::process::formats::restore(&file, &cluster)?;
        cluster.start_all()?;
        ensure!(cluster.client(0)?.range("key").await?.count == 1, "the key is missing");
        Ok(())
    });
}
