//! Reverts under a real API server and controller manager, without nodes.

use std::ffi::OsString;
use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::process::Process;
use tests::{Cluster, Options, Server, programs, wait};

use super::control_plane::{ControlPlane, Programs};
use crate::cli::PATIENCE;

const LIMIT: Duration = Duration::from_secs(180);

const ENCRYPTION: &str = "apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [aescbc: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}]";

const WIDGET: &str = "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: w}";

const UIDS: &str = "get deploy,rs,pod,svc,secret,cm,widget -o=jsonpath={.items[*].metadata.uid}";

struct Shop {
    plane: ControlPlane,
    programs: Programs,
    store: Cluster,
    dir: TempDir,
}

impl Shop {
    fn start() -> Result<Shop> {
        let found = programs::kube_controller_manager().and(Programs::find());
        let programs = programs::require(found);
        let (dir, store) =
            (tempfile::tempdir()?, Cluster::start(Options::new(Server::Holdfast, 1))?);
        let config = dir.path().join("encryption").display().to_string();
        fs::write(&config, ENCRYPTION)?;
        let flags = [("encryption-provider-config", &*config), ("etcd-compaction-interval", "0")];
        let plane = ControlPlane::start_with(&programs, Some(store.client_url(0)), &flags)?;
        let shop = Shop { plane, programs, store, dir };
        shop.create(include_str!("undo.yaml"))?;
        wait::until("the definition", LIMIT, || shop.create(WIDGET).ok())?;
        Ok(shop)
    }

    /// Starts the controller manager. It keeps its Lease however busy the machine is.
    fn controllers(&self, elects: &str) -> Result<Process> {
        let flags = format!(
            "--secure-port=0 --controllers=garbagecollector,namespace,deployment,replicaset \
             --leader-elect={elects} --leader-elect-retry-period=500ms \
             --leader-elect-renew-deadline=5m --leader-elect-lease-duration=6m --kubeconfig"
        );
        let words = flags.split(' ').map(OsString::from).chain([self.plane.config().into()]);
        let (program, log) = (programs::kube_controller_manager()?, self.dir.path().join(elects));
        Process::start(&program, &Vec::from_iter(words), &[], &log)
    }

    fn create(&self, objects: &str) -> Result<String> {
        self.plane.must(&self.programs, &["create", "-n=shop", "--validate=false", "-f=-"], objects)
    }

    fn kubectl(&self, line: &str) -> Result<String> {
        self.plane.must(&self.programs, &Vec::from_iter(line.split(' ').chain(["-n=shop"])), "")
    }

    fn until_words(&self, line: &str, len: usize) -> Result<String> {
        wait::until(line, LIMIT, || {
            self.kubectl(line).ok().filter(|it| it.split_whitespace().count() == len)
        })
    }

    /// Creates an owner, and 20 ConfigMaps of it, whose keys come before its own.
    fn create_owned(&self) -> Result<()> {
        let uid = self.kubectl("create serviceaccount owner -o=jsonpath={.metadata.uid}")?;
        let owner =
            json!({ "apiVersion": "v1", "kind": "ServiceAccount", "name": "owner", "uid": uid });
        let owned = (0..20).map(|at| {
            let metadata = json!({ "name": format!("c{at}"), "ownerReferences": [owner] });
            json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata }).to_string()
        });
        self.create(&String::from_iter(owned)).map(drop)
    }

    /// Runs a command that must end with a status, and say a text. Returns its output.
    fn holdfast(&self, line: &str, status: i32, text: &str) -> Result<String> {
        let mut command = Command::new(programs::holdfast()?);
        command
            .args(line.split(' '))
            .envs(PATIENCE)
            .env("ETCDCTL_ENDPOINTS", self.store.client_url(0));
        let output = command.output()?;
        let said = String::from_utf8([&*output.stdout, &output.stderr].concat())?;
        ensure!(output.status.code() == Some(status) && said.contains(text), "`{line}`: {said}");
        Ok(String::from_utf8(output.stdout)?)
    }

    fn revision(&self) -> Result<Value> {
        let found: Value = serde_json::from_str(&self.holdfast("get x -w json", 0, "")?)?;
        Ok(found["header"]["revision"].clone())
    }
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn namespace_and_definition_return_with_their_uids_and_no_other_objects() -> Result<()> {
        let shop = Shop::start()?;
        let controllers = shop.controllers("true")?;
        let (uids, revision) = (shop.until_words(UIDS, 7)?, shop.revision()?);
        let address = shop.kubectl("get service web -o=jsonpath={.spec.clusterIP}")?;
        shop.kubectl(
            r#"patch widget w --type=merge -p={"metadata":{"finalizers":["example.com/a"]}}"#,
        )?;
        // This is the order of `kubectl delete -f DIR`.
        shop.kubectl("delete deployment/web namespace/shop --wait=false")?;
        let suggested = || {
            let history =
                shop.holdfast("history --namespace shop", 0, "Namespace shop (terminating)")?;
            let (_, words) =
                history.trim().rsplit_once(": holdfast ").context("there is no command")?;
            anyhow::Ok(format!("{words} --yes"))
        };
        shop.holdfast(&suggested()?, 1, "Namespace shop is still terminating")?;
        shop.kubectl(r#"patch widget w --type=merge -p={"metadata":{"finalizers":null}}"#)?;
        shop.kubectl(
            "delete namespace/shop crd/widgets.example.com --ignore-not-found --timeout=180s",
        )?;

        let undo = suggested()?;
        shop.holdfast(&undo, 1, "--controllers-running")?;
        shop.holdfast(&format!("{undo} --dry-run"), 0, "until it returns: Widget shop/w")?;
        drop(controllers);
        let definition =
            format!("revert --prefix /registry/apiextensions.k8s.io/ --revision {revision} --yes");
        std::thread::scope(|scope| {
            let other = scope.spawn(|| shop.holdfast(&definition, 0, "1 key was put back"));
            shop.holdfast(&undo, 0, "given away: Service shop/web")
                .and(other.join().expect("no panic"))
        })?;

        // Once these are collected, the controllers have seen everything else too.
        let _controllers = shop.controllers("false")?;
        shop.create_owned()?;
        shop.kubectl("delete serviceaccount owner")?;
        ensure!(shop.until_words(UIDS, 7)? == uids, "the objects have other UIDs");
        shop.until_words(&format!("get ipaddress {address} -o=name"), 1).map(drop)
    }

    #[test]
    fn owner_returns_before_its_dependents_and_their_loss_is_reported() -> Result<()> {
        let shop = Shop::start()?;
        let controllers = shop.controllers("false")?;
        shop.create_owned()?;
        let revert = format!(
            "revert --yes --revision {} --prefix /registry/configmaps/shop/",
            shop.revision()?
        );
        shop.kubectl("delete serviceaccount owner")?;
        shop.until_words("get configmaps -o=name", 0)?;
        shop.holdfast(&revert, 1, "deleted again: /registry/configmaps/shop/c")?;
        shop.until_words("get configmaps -o=name", 0)?;

        // The garbage collector remembers an absent owner until it restarts.
        drop(controllers);
        let _controllers = shop.controllers("false")?;
        shop.kubectl("delete deployment web")?;
        shop.until_words("get pods -o=name", 0)?;
        shop.holdfast(
            &format!("{revert} --prefix /registry/serviceaccounts/shop/"),
            0,
            "21 keys were",
        )?;
        shop.until_words("get configmaps -o=name", 20).map(drop)
    }
}
