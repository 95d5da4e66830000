//! Archives of the programs, and the server's packages for Debian and RPM, which nFPM writes.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};

use crate::arch::Arch;
use crate::dist::notices::{Licences, NOTICES};
use crate::image::VERSION;
use crate::release::Programs;
use crate::tar::{Archive, gzip};
use crate::workspace::{Workspace, output};
use crate::{files, tools};

/// Directory with the unit, the settings and the scripts of the packages.
const SOURCES: &str = "crates/server/package";

/// Returns the name of a program's archive without `.tar.gz`, which is also its only directory.
pub(super) fn archive_name(program: &str, arch: Arch) -> String {
    format!("{program}-{VERSION}-linux-{arch}")
}

/// The files that come with the server.
pub(super) struct Documents {
    /// Path below `/usr`, and content.
    files: Vec<(&'static str, Vec<u8>)>,
    sources: PathBuf,
    /// Directory for what nFPM reads.
    scratch: PathBuf,
}

impl Documents {
    /// Collects the files. `server` runs on this machine, and prints some of them.
    pub(super) fn of(workspace: &Workspace, server: &Path) -> Result<Documents> {
        let printed = |words: &[&str]| output(Command::new(server).args(words)).map(Vec::from);
        let sources = workspace.root.join(SOURCES);
        let files = vec![
            (
                "lib/systemd/system/holdfast.service",
                files::read(&sources.join("holdfast.service"))?,
            ),
            ("share/bash-completion/completions/holdfast", printed(&["completions", "bash"])?),
            ("share/fish/vendor_completions.d/holdfast.fish", printed(&["completions", "fish"])?),
            ("share/zsh/site-functions/_holdfast", printed(&["completions", "zsh"])?),
            ("share/man/man1/holdfast.1.gz", gzip(&printed(&["man"])?, 9)?),
        ];
        Ok(Documents { files, sources, scratch: workspace.target.join("packages") })
    }

    /// Writes an archive of each program. The first is the server. `level` is that of gzip.
    pub(super) fn write_archives(&self, programs: &Programs, level: u8, to: &Path) -> Result<()> {
        for (at, program) in programs.paths.iter().enumerate() {
            let name = program.file_name().unwrap_or_default().display();
            let top = archive_name(&name.to_string(), programs.arch);
            let mut archive = Archive::default();
            archive.file(&format!("{top}/{name}"), 0o755, &files::read(program)?);
            programs.licences[at].add_to(&mut archive, &top);
            if at == 0 {
                let settings = files::read(&self.sources.join("holdfast.default"))?;
                archive.file(&format!("{top}/etc/default/holdfast"), 0o644, &settings);
                for (path, content) in &self.files {
                    archive.file(&format!("{top}/{path}"), 0o644, content);
                }
            }
            files::write(&to.join(format!("{top}.tar.gz")), gzip(&archive.finish(), level)?)?;
        }
        Ok(())
    }

    /// Writes both packages. All their files have the time `time`.
    pub(super) fn write_packages(
        &self,
        programs: &Programs,
        (time, homepage): (&str, Option<&str>),
        to: &Path,
    ) -> Result<()> {
        files::empty_directory(&self.scratch)?;
        let script = |name: &str| self.sources.join(format!("{name}.sh"));
        let mut config = json!({
            "name": "holdfast",
            "version": VERSION,
            "release": "1",
            "arch": programs.arch.to_string(),
            "mtime": time,
            "section": "database",
            "priority": "optional",
            "maintainer": "The Holdfast developers",
            "license": "Apache-2.0",
            "description": "replicated key-value store with etcd's API\n\
                            Clients of etcd and kube-apiserver work with it unchanged.",
            "contents": self.contents(&programs.paths[0], &programs.licences[0])?,
            "scripts": {
                "preinstall": script("preinstall"),
                "postinstall": script("reload"),
                "preremove": script("preremove"),
                "postremove": script("reload"),
            },
            "overrides": {
                "deb": {"depends": ["passwd"]},
                "rpm": {"depends": ["/usr/sbin/useradd"]},
            },
            "rpm": {"buildhost": "localhost", "group": "Applications/Databases"},
        });
        if let Some(homepage) = homepage {
            config["homepage"] = json!(homepage);
        }
        let path = self.scratch.join("nfpm.json");
        files::write(&path, config.to_string())?;
        let nfpm = tools::path_or_build("nfpm")?;
        for format in ["deb", "rpm"] {
            let mut command = Command::new(&nfpm);
            command.args(["package", "--packager", format, "--config"]).arg(&path);
            output(command.arg("--target").arg(to))?;
        }
        Ok(())
    }

    /// Returns the files of the packages, as nFPM lists them.
    fn contents(&self, server: &Path, licences: &Licences) -> Result<Vec<Value>> {
        let entry = |from: &Path, to: &str, mode: u32| {
            let info = json!({"mode": mode});
            json!({"src": from, "dst": to, "file_info": info})
        };
        // It may come to hold passwords. systemd reads it as root.
        let mut settings =
            entry(&self.sources.join("holdfast.default"), "/etc/default/holdfast", 0o640);
        settings["type"] = json!("config|noreplace");
        let data = json!({"dst": "/var/lib/holdfast", "type": "dir",
            "file_info": {"mode": 0o700, "owner": "holdfast", "group": "holdfast"}});
        let mut contents = vec![entry(server, "/usr/bin/holdfast", 0o755), settings, data];
        let notices = format!("share/doc/holdfast/{NOTICES}");
        let licences = [
            ("share/doc/holdfast/copyright", Vec::from(licences.ours.as_str())),
            (notices.as_str(), Vec::from(licences.notices.as_str())),
        ];
        for (path, content) in self.files.iter().chain(&licences) {
            let from = self.scratch.join(path);
            files::write(&from, content)?;
            for format in ["deb", "rpm"] {
                let path = match format {
                    "deb" => path.replace("site-functions", "vendor-completions"),
                    _ => (*path).to_owned(),
                };
                let mut entry = entry(&from, &format!("/usr/{path}"), 0o644);
                entry["packager"] = json!(format);
                contents.push(entry);
            }
        }
        Ok(contents)
    }
}
