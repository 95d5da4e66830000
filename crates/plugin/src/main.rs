//! The program `kubectl-raft`.

fn main() {}
