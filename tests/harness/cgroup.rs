//! Control groups with a memory limit, in either version.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};

const ROOT: &str = "/sys/fs/cgroup";

/// A control group. Dropping it removes it, if its processes have ended.
#[derive(Debug)]
pub struct Group {
    dir: PathBuf,
    is_unified: bool,
}

impl Group {
    /// Creates a group with a limit in MiB.
    ///
    /// # Errors
    ///
    /// Without root, or without the controller for memory.
    pub fn new(mebibytes: u64) -> Result<Group> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let is_unified = Path::new(ROOT).join("cgroup.controllers").exists();
        let name =
            format!("holdfast-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let dir = Path::new(ROOT).join(if is_unified { "" } else { "memory" }).join(name);
        fs::create_dir(&dir).context("creating a control group needs root")?;
        let group = Group { dir, is_unified };
        group.set_limit(mebibytes).map(|()| group)
    }

    /// Changes the limit, in MiB.
    ///
    /// # Errors
    ///
    /// If the kernel refuses it.
    pub fn set_limit(&self, mebibytes: u64) -> Result<()> {
        let file = if self.is_unified { "memory.max" } else { "memory.limit_in_bytes" };
        fs::write(self.dir.join(file), (mebibytes << 20).to_string()).context("cannot limit memory")
    }

    /// Returns how many of its processes the kernel has killed for lack of memory.
    ///
    /// # Errors
    ///
    /// If the kernel does not count them.
    pub fn kills(&self) -> Result<u64> {
        let file = if self.is_unified { "memory.events" } else { "memory.oom_control" };
        let text = fs::read_to_string(self.dir.join(file))?;
        let count = text.lines().find_map(|line| line.strip_prefix("oom_kill "));
        Ok(count.context("the kernel counts no kills")?.parse()?)
    }

    /// Returns the arguments with which `sh` runs the words after them in this group.
    #[must_use]
    pub fn shell_words(&self) -> Vec<OsString> {
        let script = r#"echo 0 >"$0" && exec "$@""#;
        vec!["-c".into(), script.into(), self.dir.join("cgroup.procs").into()]
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        _ = fs::remove_dir(&self.dir);
    }
}
