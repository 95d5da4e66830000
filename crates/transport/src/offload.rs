//! Runs work whose size a client chooses on a thread that serves no clients and sends no
//! heartbeats.

use tonic::Status;

use crate::workers::Workers;

/// All of it takes one processor, and the memory of one request.
static WORKER: Workers = Workers::new(1);

/// Runs the conversion of a long request, after those that came before.
///
/// # Errors
///
/// Those of the work.
pub async fn run<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    WORKER.run(work).await.map_err(|error| Status::internal(error.to_string()))?
}
