//! Writes log lines to the outputs, and accounts for the lines that an output does not take.
//!
//! A full disk or a closed pipe does not stop the member. But the log may be an audit log, so no
//! line is lost silently: it is counted in a metric, and the output gets the number of lost lines
//! before its next line.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use settings::{LogFormat, LogOutput};
use tracing_subscriber::fmt::MakeWriter;

use super::{LogError, loss_report};

static LINES_LOST: AtomicU64 = AtomicU64::new(0);

/// Returns how many lines could not be written since the start, summed over the outputs.
pub(crate) fn lines_lost() -> u64 {
    LINES_LOST.load(Ordering::Relaxed)
}

/// All outputs of the log.
pub(super) struct Outputs {
    outputs: Vec<Mutex<Output<Box<dyn Write + Send>>>>,
    format: LogFormat,
}

struct Output<W> {
    target: W,
    /// Number of lost lines that the target has not been told of yet.
    unreported: u64,
}

impl Outputs {
    pub(super) fn open(outputs: &[LogOutput], format: LogFormat) -> Result<Outputs, LogError> {
        let open = |output: &LogOutput| {
            let target: Box<dyn Write + Send> = match output {
                LogOutput::Stderr => Box::new(io::stderr()),
                LogOutput::Stdout => Box::new(io::stdout()),
                LogOutput::File(path) => {
                    let file = OpenOptions::new().create(true).append(true).open(path);
                    Box::new(file.map_err(|source| LogError::File { path: path.clone(), source })?)
                }
            };
            Ok(Mutex::new(Output { target, unreported: 0 }))
        };
        Ok(Outputs { outputs: outputs.iter().map(open).collect::<Result<_, _>>()?, format })
    }
}

impl<W: Write> Output<W> {
    fn write_line(&mut self, line: &[u8], format: LogFormat) {
        if self.report_loss(format).and_then(|()| self.target.write_all(line)).is_err() {
            self.unreported += 1;
            LINES_LOST.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn report_loss(&mut self, format: LogFormat) -> io::Result<()> {
        if self.unreported > 0 {
            // The failed write may have left half a line.
            let report = format!("\n{}", loss_report(format, self.unreported));
            self.target.write_all(report.as_bytes())?;
            self.unreported = 0;
        }
        Ok(())
    }
}

impl Write for &Outputs {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        for output in &self.outputs {
            output.lock().write_line(line, self.format);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Outputs {
    type Writer = &'a Outputs;

    fn make_writer(&'a self) -> &'a Outputs {
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    /// A file on a disk with this many free bytes.
    struct SmallDisk {
        text: Vec<u8>,
        free_bytes: usize,
    }

    impl Write for SmallDisk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let len = bytes.len().min(self.free_bytes);
            self.free_bytes -= len;
            self.text.write(&bytes[..len])
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn an_output_that_works_again_learns_once_how_many_lines_it_has_lost() {
        let target = SmallDisk { text: Vec::new(), free_bytes: 9 };
        let mut output = Output { target, unreported: 0 };
        for line in ["first\n", "second\n", "third\n"] {
            output.write_line(line.as_bytes(), LogFormat::Json);
        }
        output.target.free_bytes = usize::MAX;
        for line in ["fourth\n", "fifth\n"] {
            output.write_line(line.as_bytes(), LogFormat::Json);
        }
        let text = String::from_utf8(output.target.text).unwrap();
        let ["first", "sec", report, "fourth", "fifth"] = Vec::from_iter(text.lines())[..] else {
            panic!("unexpected lines: {text}");
        };
        let report: Value = serde_json::from_str(report).unwrap();
        assert_eq!((&report["level"], &report["lines"]), (&"error".into(), &2.into()));
    }
}
