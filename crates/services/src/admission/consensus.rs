//! Requests that need the cluster's consensus, with the errors that clients receive for them.

use std::sync::Arc;

use member::{Executed, refused};
use replica::{Published, Unavailable};
use store::Command;
use tonic::Status;

use super::Admission;

impl Admission {
    /// Converts an error of the replica to a gRPC status. A member in quarantine tells the cause.
    pub(crate) fn refused(&self, why: Unavailable) -> Status {
        let quarantine = self.handle.published().quarantine;
        let cause = quarantine.filter(|_| why == Unavailable::Quarantined);
        cause.map_or_else(|| refused(why), refused)
    }

    /// Waits until this member has all writes that were acknowledged before the call.
    pub(crate) async fn read_index(&self) -> Result<Arc<Published>, Status> {
        self.handle.read_index().await.map_err(|why| self.refused(why))
    }

    /// Has the cluster execute a command as it is. Unlike [`Admission::propose`], it does not
    /// identify the caller.
    pub(crate) async fn propose_unchecked(&self, command: Command) -> Result<Executed, Status> {
        self.handle.propose(command).await.map_err(|why| self.refused(why))
    }
}
