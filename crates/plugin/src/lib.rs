//! The program `kubectl-raft`.
