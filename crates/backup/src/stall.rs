//! Takes the content away from an upload that hangs.
//!
//! A snapshot keeps all later changes of its member in memory, and all segments on its disk. A
//! write to a volume on the network can neither time out nor be cancelled.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use backup_core::store::{Cause, Content, StoreError};
use parking_lot::Mutex;
use tokio::time::timeout;

/// A content, as the upload and its watcher share it.
struct Shared {
    /// `None` once it is taken away.
    content: Option<Content>,
    has_moved: bool,
}

/// Runs an upload. If that takes no piece for `patience`, the content is dropped, and the next
/// piece is an error. The upload is still awaited, so that hanging ones do not pile up.
pub(crate) async fn watch<F: Future>(
    content: Content,
    patience: Duration,
    upload: impl FnOnce(Content) -> F,
) -> F::Output {
    let shared = Arc::new(Mutex::new(Shared { content: Some(content), has_moved: false }));
    let taken = Arc::clone(&shared);
    let mut upload = pin!(upload(Box::new(std::iter::from_fn(move || {
        let mut taken = taken.lock();
        taken.has_moved = true;
        let stalled = || StoreError::new(Cause::Other, "the volume of the backups has hung");
        taken.content.as_mut().map_or_else(|| Some(Err(stalled())), Iterator::next)
    }))));
    loop {
        if let Ok(output) = timeout(patience, &mut upload).await {
            return output;
        }
        // While it is locked, the upload waits for the member's own disk.
        if let Some(mut shared) = shared.try_lock()
            && !std::mem::take(&mut shared.has_moved)
        {
            shared.content = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn content_of_a_hanging_upload_is_dropped_and_does_not_seem_complete() {
        let (held, dropped) = oneshot::channel::<()>();
        let content = Box::new(std::iter::repeat_with(move || Ok(vec![held.is_closed().into()])));
        let upload = async |mut content: Content| {
            assert_eq!(content.next(), Some(Ok(vec![0])));
            dropped.await.unwrap_err();
            content.next()
        };
        let error = watch(content, Duration::from_millis(1), upload).await.unwrap().unwrap_err();
        assert!(error.text.contains("has hung"), "{error}");
    }
}
