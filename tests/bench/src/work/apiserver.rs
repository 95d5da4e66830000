//! Measures the store under a real kube-apiserver.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use launcher::process::Process;
use xtask::kubernetes::ApiServer;
use xtask::tools;
use xtask::workspace::Workspace;

use super::{Bench, Meter, QUICK_DIVISOR, put};
use crate::cluster::{Cluster, free_ports};
use crate::metric;
use crate::samples::Values;

const PODS: u64 = 1500;

impl Bench {
    /// Creates, updates, lists and watches pods. Costs are for each write.
    pub(super) fn api_server(&self, cluster: &Cluster<'_>) -> Result<Values> {
        let tls = self.load.tls.as_ref().context("the case needs TLS")?;
        let directory = &tls.directory;
        let [_, certificate, key] =
            crate::tls::FILES.map(|name| directory.join(name).display().to_string());
        let urls = Vec::from_iter(cluster.clients().iter().map(|it| format!("https://{it}")));
        let port = free_ports(self.port, 1)?[0];
        let settings = ApiServer {
            store: &urls.join(","),
            address: "127.0.0.1",
            port,
            authorization: "AlwaysAllow",
            accounts_verifier: &certificate,
            accounts_key: &key,
            services: None,
        };
        let words = [
            settings.arguments(&[]),
            tls.flags(["etcd-cafile", "etcd-certfile", "etcd-keyfile"]),
            tls.flags(["client-ca-file", "tls-cert-file", "tls-private-key-file"]),
        ];
        let words = Vec::from_iter(words.into_iter().flatten().map(Into::into));
        let log = cluster.directory().join("apiserver.log");
        let server = Process::start(&tools::path_or_build("kube-apiserver")?, &words, &[], &log)?;
        let sources = Workspace::find()?.root.join("tests/suite/go");
        let run = |pods: u64| {
            let output = Command::new("go")
                .args(["run", "./apiload", &format!("https://127.0.0.1:{port}")])
                .arg(directory)
                .arg(pods.to_string())
                .env("GOFLAGS", tools::GO_FLAGS)
                .current_dir(&sources)
                .output()
                .context("cannot run `go`, which this case needs")?;
            let said = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.success(), "{}\n{said}", server.last_words());
            Ok(serde_json::from_slice::<(f64, f64)>(&output.stdout)?)
        };
        // Compiles the load, and waits for the API server.
        run(0)?;
        let (meter, mut values) = (Meter::start(cluster)?, Values::new());
        let (writes, seconds) = run(self.scaled(PODS, PODS / QUICK_DIVISOR))?;
        meter.finish(cluster, writes, &mut values)?;
        put(&mut values, metric::RATE, writes / seconds);
        Ok(values)
    }
}
