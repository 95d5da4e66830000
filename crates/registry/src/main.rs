//! The program `registry`.

fn main() -> std::process::ExitCode {
    registry::main()
}
