//! Runs work whose size a client chooses on a thread that serves no clients and sends no
//! heartbeats.

use tokio::sync::Semaphore;
use tonic::Status;

/// Held during the work. So all of it takes one processor, and the memory of one request.
static TURN: Semaphore = Semaphore::const_new(1);

/// Runs the conversion of a long request, after those that came before.
///
/// # Errors
///
/// Those of the work.
pub async fn run<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    let turn = TURN.acquire().await;
    let done = tokio::task::spawn_blocking(move || {
        // The work goes on if the client disconnects.
        let _turn = turn;
        work()
    });
    done.await.map_err(|error| Status::internal(error.to_string()))?
}
