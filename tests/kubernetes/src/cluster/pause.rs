//! The image of the container that holds a pod's namespaces.

use std::path::PathBuf;

use anyhow::Result;
use xtask::arch::Arch;
use xtask::kubernetes::PAUSE_IMAGE;
use xtask::run::must;
use xtask::{files, image};

use crate::cluster::layout::State;

/// It only has to stay: containerd kills it.
const SOURCE: &str = "fn main() { loop { std::thread::park(); } }";

/// Returns the path of the image's archive, and builds it first if necessary.
pub(super) fn archive(state: &State) -> Result<PathBuf> {
    let archive = state.path("images/pause.tar");
    if archive.is_file() {
        return Ok(archive);
    }
    let (source, program) = (state.path("images/pause.rs"), state.path("images/pause"));
    files::write(&source, SOURCE)?;
    let [from, to] = [&source, &program].map(|path| path.display().to_string());
    must(&["rustc", "-Ctarget-feature=+crt-static", "-Cstrip=symbols", &from, "-o", &to])?;
    image::write_program(&program, PAUSE_IMAGE, &[Arch::HOST], archive)
}
