//! The processor architectures for which programs are shipped, all with Linux.

use std::fmt;
use std::path::Path;
use std::process::Command;

use crate::command::on_path;
use crate::workspace::output;

/// An architecture, named as in Kubernetes, Debian and Go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Arch {
    /// x86-64.
    Amd64,
    /// 64-bit Arm.
    Arm64,
}

impl Arch {
    /// All architectures.
    pub const ALL: [Arch; 2] = [Arch::Amd64, Arch::Arm64];

    /// The architecture of this machine.
    pub const HOST: Arch = if cfg!(target_arch = "aarch64") { Arch::Arm64 } else { Arch::Amd64 };

    /// Returns its name in GNU's tools and in RPM.
    pub(crate) fn machine(self) -> &'static str {
        match self {
            Arch::Amd64 => "x86_64",
            Arch::Arm64 => "aarch64",
        }
    }

    /// Returns Rust's target.
    pub(crate) fn target(self) -> String {
        format!("{}-unknown-linux-gnu", self.machine())
    }

    /// Returns whether this machine runs programs of the architecture.
    pub(crate) fn is_native(self) -> bool {
        self == Arch::HOST && cfg!(target_os = "linux")
    }

    /// Returns the linker that cargo must be told of, unless it knows one.
    pub(crate) fn cross_linker(self) -> Option<String> {
        let target = self.target().to_uppercase().replace('-', "_");
        let is_known = std::env::var_os(format!("CARGO_TARGET_{target}_LINKER")).is_some();
        (!self.is_native() && !is_known).then(|| format!("{}-linux-gnu-gcc", self.machine()))
    }

    /// Returns what this machine lacks to build for the architecture, with the remedy.
    pub(crate) fn lacks(self) -> Option<String> {
        let (target, mut missing) = (self.target(), Vec::new());
        let ask = ["--print", "target-libdir", "--target", &target];
        let library = output(Command::new("rustc").args(ask));
        if !library.is_ok_and(|directory| Path::new(directory.trim()).is_dir()) {
            missing.push(format!("Rust's standard library (`rustup target add {target}`)"));
        }
        if let Some(linker) = self.cross_linker().filter(|linker| on_path(linker).is_none()) {
            missing.push(format!(
                "{linker} (on Debian: `apt-get install crossbuild-essential-{self}`)"
            ));
        }
        (!missing.is_empty()).then(|| format!("a build for {self} needs {}", missing.join(" and ")))
    }
}

impl fmt::Display for Arch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Arch::Amd64 => "amd64",
            Arch::Arm64 => "arm64",
        })
    }
}
