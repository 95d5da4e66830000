//! A static program, built as the released ones are, loads no modules to resolve a name.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use tests::programs::require;

const PROGRAM: &str =
    r#"fn main() { std::net::ToSocketAddrs::to_socket_addrs("localhost:1").unwrap(); }"#;

fn succeed(command: &mut Command) -> Result<()> {
    let output = command.output()?;
    ensure!(output.status.success(), "{command:?} has failed: {output:?}");
    Ok(())
}

#[cfg(feature = "all-levels")]
mod gate {
    use super::*;

    #[test]
    fn static_program_resolves_names_without_the_modules_of_the_machine() -> Result<()> {
        let dir = tempfile::tempdir()?;
        let [source, program, services] =
            ["main.rs", "main", "nsswitch.conf"].map(|name| dir.path().join(name));
        fs::write(&source, PROGRAM)?;
        fs::write(&services, "hosts: missing [UNAVAIL=return]\n")?;
        let with_services = || {
            let script = r#"mount --bind "$0" /etc/nsswitch.conf && exec "$@""#;
            let mut command = Command::new("unshare");
            command.args(["--mount", "sh", "-c", script]).arg(&services);
            command
        };
        require(succeed(with_services().arg("true")));
        let mut rustc = Command::new("rustc");
        rustc.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
        // The warnings lint the file in C.
        rustc.args(xtask::dist::STATIC).arg("-Clink-args=-Wall -Wextra -Werror");
        succeed(rustc.arg(&source).arg("-o").arg(&program))?;
        succeed(with_services().arg(&program))
    }
}
