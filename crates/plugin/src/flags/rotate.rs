//! The flags of `rotate`.

use clap::Args;

use super::Waiting;

#[derive(Debug, Args)]
pub(crate) struct Rotate {
    /// Name of the RaftUser
    #[arg(value_name = "NAME")]
    pub(crate) raft_user: String,
    /// Revoke all old credentials of the user at once, without an overlap
    #[arg(long)]
    pub(crate) now: bool,
    #[command(flatten)]
    pub(crate) waiting: Waiting,
}
