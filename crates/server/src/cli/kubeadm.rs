//! `holdfast follow manifest`: derives the static pod of a copy from that of kubeadm's etcd.
//!
//! The copy keeps every flag, volume and probe of etcd. It gets other ports, another directory on
//! the node, and the flags for following.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::Args;
use ctl::{Calling, Client, Format, Printer, block_on};
use etcd_api::etcdserverpb::Member;
use serde_json::{Value, json};
use settings::{Environment, SettingsFile, Url, escaped_path};

use super::defaults::PACKAGE_DATA_DIR;

/// What the copy adds to each port of etcd.
const PORT_SHIFT: u16 = 10_000;

const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];

type Flags = BTreeMap<&'static str, String>;

#[derive(Args)]
pub(super) struct Manifest {
    /// etcd's static pod manifest on this node. Also give it as --settings, so that the command can
    /// connect to that etcd.
    file: PathBuf,
    /// The Holdfast image to run in place of etcd's image.
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    image: String,
    #[command(flatten)]
    calling: Calling,
}

impl Manifest {
    pub(super) fn run(self, out: &mut Printer<'_>) -> Result<()> {
        let flags = SettingsFile::read(&self.file)?.flags.into_iter();
        let flags = Flags::from_iter(flags.map(|(name, it)| (name, it.to_string_lossy().into())));
        let foreign =
            || format!("{} is not the manifest of a pod with etcd", escaped_path(&self.file));
        let pod: Value =
            serde_yaml::from_slice(&std::fs::read(&self.file)?).with_context(foreign)?;
        ensure!(pod["spec"]["containers"][0]["command"][0] == "etcd", foreign());
        // The manifest names only the members that existed when this one joined.
        let members = block_on(ctl::members(&mut Client::new(self.calling, None)?));
        let flags = flags_of_copy(flags, &members.context("etcd does not list its members")?)?;
        let pod = pod_of_copy(pod, &flags, &self.image)?;
        match out.format() == Format::Json {
            true => Ok(writeln!(out, "{pod:#}")?),
            false => Ok(write!(out, "{}", serde_yaml::to_string(&pod)?)?),
        }
    }
}

fn shifted(urls: &str) -> Result<String> {
    let shift = |text: &str| {
        let port = Url::parse(text).ok().filter(|url| !url.scheme().is_unix())?.port();
        Some(format!("{}:{}", text.rsplit_once(':')?.0, port.checked_add(PORT_SHIFT)?))
    };
    let all = urls.split(',').map(shift).collect::<Option<Vec<_>>>();
    Ok(all
        .with_context(|| format!("{PORT_SHIFT} cannot be added to the ports of {urls}"))?
        .join(","))
}

fn flags_of_copy(mut flags: Flags, members: &[Member]) -> Result<Flags> {
    for name in ["wal-dir", "follow", "force-new-cluster"] {
        ensure!(
            !flags.contains_key(name),
            "the manifest has --{name}: use a copy without that flag"
        );
    }
    ensure!(
        members.iter().all(|it| !it.is_learner && !it.client_ur_ls.is_empty()),
        "a member of etcd is still joining: wait for it, or remove it"
    );
    let own = members.iter().find(|member| Some(&member.name) == flags.get("name"));
    let own = own.context("the endpoints are not those of this etcd: check --settings")?;
    ensure!(
        flags
            .get("initial-advertise-peer-urls")
            .is_some_and(|it| it.split(',').all(|url| own.peer_ur_ls.iter().any(|it| it == url))),
        "the cluster knows {} at {}, but its manifest has other peer URLs: check --settings, or \
         correct them with `holdfast member update`",
        own.name,
        own.peer_ur_ls.join(",")
    );
    for (_, urls) in flags.iter_mut().filter(|(name, it)| name.ends_with("-urls") && !it.is_empty())
    {
        *urls = shifted(urls)?;
    }
    let peers = members.iter().flat_map(|it| it.peer_ur_ls.iter().map(move |url| (&it.name, url)));
    let peers = peers.map(|(name, url)| Ok(format!("{name}={}", shifted(url)?)));
    flags.insert("initial-cluster", peers.collect::<Result<Vec<_>>>()?.join(","));
    flags.insert("initial-cluster-state", "new".into());
    flags.insert("initial-cluster-token", "holdfast".into());
    flags.insert("follow", Vec::from_iter(members.iter().map(|it| &*it.client_ur_ls[0])).join(","));
    flags.insert("follow-forwards-writes", "true".into());
    // kubeadm's certificate for the server is also one for clients.
    for (own, etcd) in [
        ("follow-cacert", "trusted-ca-file"),
        ("follow-cert", "cert-file"),
        ("follow-key", "key-file"),
    ] {
        flags.extend(flags.get(etcd).cloned().map(|path| (own, path)));
    }
    Ok(flags)
}

fn items<'v>(of: &'v mut Value, list: &str) -> impl Iterator<Item = &'v mut Value> {
    of.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten()
}

fn pod_of_copy(mut pod: Value, flags: &Flags, image: &str) -> Result<Value> {
    let words = Vec::from_iter(flags.iter().map(|(name, value)| format!("--{name}={value}")));
    let checked =
        settings::load(&Vec::from_iter(words.iter().map(Into::into)), &Environment::new());
    checked.context("Holdfast would not start with the flags of this etcd")?;
    // kubeadm finds etcd by its labels and annotations, so the copy has none of them.
    let labels = json!({ "component": "holdfast" });
    pod["metadata"] = json!({ "name": "holdfast", "namespace": "kube-system", "labels": labels });
    let mut container = pod["spec"]["containers"][0].take();
    (container["name"], container["image"]) = ("holdfast".into(), image.into());
    (container["command"], container["args"]) = (json!(["etcd"]), words.into());
    let shift = |port: Option<&mut Value>| {
        if let Some(port) = port
            && let Some(old) = port.as_u64()
        {
            *port = old.saturating_add(PORT_SHIFT.into()).into();
        }
    };
    for port in items(&mut container, "ports") {
        ["containerPort", "hostPort"].into_iter().for_each(|name| shift(port.get_mut(name)));
    }
    PROBES.iter().for_each(|probe| shift(container.pointer_mut(&format!("/{probe}/httpGet/port"))));
    let dir = flags.get("data-dir").map(PathBuf::from);
    let mount = items(&mut container, "volumeMounts")
        .find(|it| it["mountPath"].as_str().map(PathBuf::from) == dir);
    let name = mount.map(|mount| mount["name"].clone());
    let volume = items(&mut pod["spec"], "volumes").find(|it| it.get("name") == name.as_ref());
    let volume = volume.context("--data-dir is not a volume of its own, as it is with kubeadm")?;
    let path = json!({ "path": PACKAGE_DATA_DIR, "type": "DirectoryOrCreate" });
    *volume = json!({ "name": name, "hostPath": path });
    pod["spec"]["containers"] = json!([container]);
    Ok(pod)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_keeps_unusual_flags_and_shares_no_port_or_directory() {
        let flags = [
            ("name", "a"),
            ("data-dir", "/data/"),
            ("max-txn-ops", "9"),
            ("initial-advertise-peer-urls", "http://a:2380"),
        ];
        let members = ["a", "b"].map(|name| Member {
            name: name.into(),
            peer_ur_ls: vec![format!("http://{name}:2380")],
            client_ur_ls: vec![format!("http://{name}:2379")],
            ..Member::default()
        });
        let flags = Flags::from(flags.map(|(name, value)| (name, value.into())));
        assert!(flags_of_copy(flags.clone(), &members[1..]).is_err());
        let etcd = "spec: {volumes: [{name: d, hostPath: {path: /old}}], \
                    containers: [{volumeMounts: [{name: d, mountPath: /data}], \
                    startupProbe: {httpGet: {port: 2381}}}]}";
        let flags = flags_of_copy(flags, &members).unwrap();
        let pod =
            pod_of_copy(serde_yaml::from_str(etcd).unwrap(), &flags, "i").unwrap().to_string();
        for part in
            ["--max-txn-ops=9", "b=http://b:12380", ",http://b:2379", ":12381", PACKAGE_DATA_DIR]
        {
            assert!(pod.contains(part) && !pod.contains("/old"), "{part}: {pod}");
        }
    }

    #[test]
    fn copy_that_would_share_the_log_or_follow_another_cluster_is_refused() {
        let member = Member {
            name: "a".into(),
            peer_ur_ls: vec!["http://a:2380".into()],
            client_ur_ls: vec!["http://a:2379".into()],
            ..Member::default()
        };
        let own = [("name", "a"), ("initial-advertise-peer-urls", "http://a:2380")];
        for (flag, refusal) in [
            (("wal-dir", "/log"), "has --wal-dir"),
            (("force-new-cluster", "true"), "has --force-new-cluster"),
            (("initial-advertise-peer-urls", "http://other:2380"), "other peer URLs"),
        ] {
            let flags = own.into_iter().chain([flag]).map(|(name, value)| (name, value.into()));
            let error = flags_of_copy(flags.collect(), std::slice::from_ref(&member)).unwrap_err();
            assert!(error.to_string().contains(refusal), "{error}");
        }
    }
}
