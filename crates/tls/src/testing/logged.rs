//! Captures log lines, so that tests can check warnings.

use std::sync::Arc;

use parking_lot::Mutex;
use tracing::subscriber::DefaultGuard;

/// Captures the log of this thread until it is dropped.
pub struct Logged {
    text: Arc<Mutex<Vec<u8>>>,
    _guard: DefaultGuard,
}

impl Logged {
    /// Starts to capture.
    #[must_use]
    pub fn begin() -> Logged {
        let text = Arc::<Mutex<Vec<u8>>>::default();
        let writer = Arc::clone(&text);
        let subscriber = tracing_subscriber::fmt()
            .with_ansi(false)
            .with_writer(move || Appender(Arc::clone(&writer)))
            .finish();
        Logged { text, _guard: tracing::subscriber::set_default(subscriber) }
    }

    /// Returns the whole log.
    pub fn text(&self) -> String {
        String::from_utf8(self.text.lock().clone()).unwrap()
    }

    /// Waits until a line contains `part`, and returns the line.
    pub async fn line(&self, part: &str) -> String {
        loop {
            let text = self.text();
            if let Some(line) = text.lines().find(|line| line.contains(part)) {
                return line.to_owned();
            }
            tokio::task::yield_now().await;
        }
    }
}

struct Appender(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for Appender {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
