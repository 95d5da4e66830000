//! The program `kubectl-raft`.

fn main() -> std::process::ExitCode {
    plugin::run(std::env::args_os().collect())
}
