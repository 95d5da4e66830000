//! Builds the suite's programs in Go: `tests/suite/go`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};

use crate::programs;

/// Go's compiler, with all modules that the programs need.
#[derive(Debug)]
pub struct Compiler {
    program: PathBuf,
}

impl Compiler {
    /// Finds the compiler and downloads the modules.
    ///
    /// # Errors
    ///
    /// If one of them is not available.
    pub fn find() -> Result<Compiler> {
        let compiler = Compiler { program: programs::on_path("go")? };
        compiler.run(&["mod", "download"]).context("cannot download modules")?;
        Ok(compiler)
    }

    /// Builds the program in a directory below `tests/suite/go`. Returns its path.
    ///
    /// # Errors
    ///
    /// If the build fails.
    pub fn build(&self, name: &str) -> Result<PathBuf> {
        let directory = programs::target().join("clients");
        fs::create_dir_all(&directory).context("cannot create the directory of clients")?;
        let program = directory.join(name);
        let to = program.to_str().context("paths are text")?;
        self.run(&["build", "-o", to, &format!("./{name}")])?;
        Ok(program)
    }

    fn run(&self, words: &[&str]) -> Result<Output> {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("suite/go");
        let mut command = Command::new(&self.program);
        // Uses the installed compiler, and does not change the module files.
        command.args(words).current_dir(source).env("GOFLAGS", xtask::tools::GO_FLAGS);
        let output = command.env("GOTOOLCHAIN", "local").env("CGO_ENABLED", "0").output();
        let output = output.with_context(|| format!("cannot run {}", self.program.display()))?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "go {} said: {said}", words.join(" "));
        Ok(output)
    }
}
