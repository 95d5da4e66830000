//! The steps that run guides of the manual as they are written: see `tests/guides`.

use anyhow::Result;

use crate::arch::Arch;
use crate::ci::runner::Job;
use crate::ci::setup::text;
use crate::command::CommandLine;
use crate::release::etcd_image::{self, KUBEADM_TAG};
use crate::{image, tools};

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
    job.check(CommandLine::new(["bash", "tests/guides/machines.sh", &text(&server)]))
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
