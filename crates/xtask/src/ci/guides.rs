//! The steps that run guides of the manual as they are written: see `tests/guides`.

use anyhow::Result;

use crate::arch::Arch;
use crate::ci::runner::Job;
use crate::ci::setup::text;
use crate::command::CommandLine;
use crate::release::etcd_image::{self, KUBEADM_TAG};
use crate::{image, tools};

/// The scripts that run the pages for plain machines, and then the mistakes that a reader can make.
const MACHINE_SCRIPTS: [&str; 6] = [
    "machines.sh",
    "machines-certificates.sh",
    "backups.sh",
    "split-brain.sh",
    "damaged-backups.sh",
    "restore-guards.sh",
];

const KUBEADM_PROGRAMS: [&str; 8] = [
    "etcd",
    "etcdutl",
    "kubeadm",
    "kubelet",
    "kubectl",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

pub(super) fn machines(job: &mut Job<'_>) -> Result<()> {
    let server = job.gate.directory.join("programs/holdfast");
    for script in MACHINE_SCRIPTS {
        let path = format!("tests/guides/{script}");
        job.check_part(script, CommandLine::new(["bash", &path, &text(&server)]));
    }
    Ok(())
}

pub(super) fn kubeadm(job: &mut Job<'_>) -> Result<()> {
    let server = job.gate.directory.join("programs/holdfast");
    let shell = etcd_image::shell(Arch::HOST)?;
    let ours = etcd_image::image(job.gate.workspace, &server, &shell, Arch::HOST)?;
    let name = format!("registry.example.com/holdfast/etcd:{KUBEADM_TAG}");
    let archive = image::write(&name, &[ours], None, job.gate.directory.join("etcd.tar"))?.archive;
    let mut line =
        CommandLine::new(["bash", "tests/guides/kubeadm.sh", &text(&server), &text(&archive)]);
    for name in KUBEADM_PROGRAMS {
        line = line.with([text(&tools::path_or_build(name)?)]);
    }
    job.check(line)
}
