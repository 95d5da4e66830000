//! What `history`, `diff`, `undo`, `revert`, `dump` and `load` share. The crate `undo` decides.
//!
//! The past comes from the cluster's own history, or from an [`Archive`] that the program adds. Of
//! the members, these commands need only `Range`, `Watch` and `Txn`, so they also work with etcd.

mod archive;
pub(crate) mod events;
pub(crate) mod exports;
mod interruption;
mod invocation;
pub(crate) mod lines;
mod reverting;
mod scope;
pub(crate) mod state;
pub(crate) mod undoing;
pub(crate) mod wording;
pub(crate) mod writes;

pub use archive::{Archive, Extent, Since, Stored, Visit};
pub(crate) use invocation::Invocation;
pub use invocation::flag_text;
pub(crate) use reverting::Draft;
pub use reverting::PreparedRevert;
pub use scope::{Kubernetes, Only};
pub(crate) use scope::{Scope, ensure_namespace_exists, revision};
