//! Tests the warning about a full store.

use std::time::Duration;

use anyhow::ensure;
use tests::{Cluster, Options, Server};

use super::run;

#[test]
fn warning_about_a_full_store_names_the_three_largest_prefixes() {
    run(async {
        let options = Options::new(Server::Holdfast, 1).flags(&["--quota-backend-bytes=200000"]);
        let mut cluster = Cluster::start(options)?;
        let client = cluster.client(0)?;
        let value = "v".repeat(1000);
        for (prefix, keys) in [("nodes", 21), ("leases", 30), ("pods\n", 40), ("events", 200)] {
            for key in 0..keys {
                if client.put(&format!("/registry/{prefix}/{key}"), &value).await.is_err() {
                    break;
                }
            }
        }
        let member = cluster.process_mut(0)?;
        member.wait_for(
            "NOSPACE refuses writes, because the quota is used up",
            Duration::from_secs(30),
        )?;
        let said = member.said();
        let warning = said.lines().find(|line| line.contains("alarm NOSPACE")).unwrap_or_default();
        let places = ["events/*", "pods", "leases/*"].map(|name| warning.find(name));
        let is_named = places[0].is_some() && places.is_sorted() && !warning.contains("nodes");
        ensure!(is_named, "the warning is {warning}");
        Ok(())
    });
}
