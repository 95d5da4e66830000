//! The log: one line per event, in etcd's format, written to the configured outputs.
//!
//! ```text
//! {"level":"info","ts":"2026-01-31T12:00:00.000001Z","caller":"server/run.rs:7","msg":"…"}
//! 2026-01-31T12:00:00.000001Z  info  server/run.rs:7  …  {"term":3}
//! ```
//!
//! Each line is written at once and completely. If the reader of a pipe stops reading, the process
//! blocks, as etcd does.

mod outputs;

use std::fmt::{self, Write as _};
use std::io;
use std::panic;
use std::path::PathBuf;
use std::sync::OnceLock;

use settings::{LogConfig, LogFormat, LogLevel, escaped};
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;

use outputs::Outputs;
pub(crate) use outputs::lines_lost;

/// Our crates. Other crates are logged one level higher.
const OUR_CRATES: &[&str] = &[
    "backup",
    "backup_core",
    "checks",
    "client",
    "ctl",
    "datadir",
    "disk",
    "etcd_api",
    "follow",
    "follow_core",
    "holdfast",
    "http2",
    "member",
    "memory",
    "metrics",
    "mvcc",
    "raft",
    "replica",
    "server",
    "services",
    "settings",
    "store",
    "tls",
    "transport",
    "ui",
    "undo",
    "versions",
    "wal",
];

/// Errors while opening the log.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    /// A log file cannot be opened.
    #[error("the log file {path} of --log-outputs cannot be opened")]
    File {
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The log was opened before.
    #[error("the log is already open")]
    Twice,
}

/// ID of this member in hexadecimal, once it is known.
static MEMBER: OnceLock<String> = OnceLock::new();

/// Adds the member's ID to every following line, so that the logs of several members can be merged.
pub(crate) fn set_member(id: u64) {
    // A process runs one member, so the ID never changes.
    let _ = MEMBER.set(format!("{id:x}"));
}

/// Opens the log, and logs panics of all threads.
///
/// # Errors
///
/// If a file cannot be opened.
pub(crate) fn init(config: &LogConfig) -> Result<(), LogError> {
    let outputs = Outputs::open(&config.outputs, config.format)?;
    tracing_subscriber::registry()
        .with(filter(config.level))
        .with(
            tracing_subscriber::fmt::layer()
                .event_format(Line { format: config.format, clock: SystemTime })
                .with_ansi(false)
                .with_writer(outputs),
        )
        .try_init()
        .map_err(|_| LogError::Twice)?;
    log_panics();
    Ok(())
}

fn filter(level: LogLevel) -> Targets {
    let (ours, others) = match level {
        LogLevel::Debug => (LevelFilter::DEBUG, LevelFilter::INFO),
        LogLevel::Info => (LevelFilter::INFO, LevelFilter::WARN),
        LogLevel::Warn => (LevelFilter::WARN, LevelFilter::WARN),
        LogLevel::Error => (LevelFilter::ERROR, LevelFilter::ERROR),
    };
    Targets::new()
        .with_default(others)
        .with_targets(OUR_CRATES.iter().map(|name| (*name, ours)))
        .with_target(services::AUDIT_TARGET, LevelFilter::INFO)
}

/// Logs panics, and then calls the previous panic hook.
fn log_panics() {
    let before = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        let place = info.location().map(ToString::to_string).unwrap_or_default();
        let text = info.payload_as_str().unwrap_or("no message");
        tracing::error!(place, "panic: {text}");
        before(info);
    }));
}

/// Formats events as lines.
struct Line<C> {
    format: LogFormat,
    clock: C,
}

impl<S, N, C> FormatEvent<S, N> for Line<C>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    C: FormatTime,
{
    fn format_event(
        &self,
        _context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        let caller = caller(metadata.file().unwrap_or(metadata.target()), metadata.line());
        let mut fields = Fields::default();
        event.record(&mut fields);
        if metadata.fields().field("member").is_none() {
            fields.put_own_member();
        }
        self.write(&mut writer, *metadata.level(), &caller, &fields)
    }
}

impl<C: FormatTime> Line<C> {
    fn write(
        &self,
        writer: &mut impl fmt::Write,
        level: Level,
        caller: &str,
        fields: &Fields,
    ) -> fmt::Result {
        let level = level_name(level);
        let mut time = String::new();
        self.clock.format_time(&mut Writer::new(&mut time))?;
        match self.format {
            LogFormat::Json => {
                let message = quoted(&fields.message);
                write!(writer, r#"{{"level":"{level}","ts":"{time}","caller":"{caller}","#)?;
                write!(writer, r#""msg":{message}"#)?;
                if !fields.rest.is_empty() {
                    write!(writer, ",{}", fields.rest)?;
                }
                writeln!(writer, "}}")
            }
            LogFormat::Console => {
                let message = escaped(&fields.message);
                write!(writer, "{time}\t{level}\t{caller}\t{message}")?;
                if !fields.rest.is_empty() {
                    write!(writer, "\t{{{}}}", fields.rest)?;
                }
                writeln!(writer)
            }
        }
    }
}

/// Returns the line that reports how many lines an output has lost.
fn loss_report(format: LogFormat, lines: u64) -> String {
    let message = "log lines were lost: this output could not be written".to_owned();
    let mut fields = Fields { message, rest: format!("\"lines\":{lines}") };
    fields.put_own_member();
    let mut text = String::new();
    Line { format, clock: SystemTime }
        .write(&mut text, Level::ERROR, &caller(file!(), Some(line!())), &fields)
        .expect("writing to a string cannot fail");
    text
}

fn level_name(level: Level) -> &'static str {
    match level {
        Level::ERROR => "error",
        Level::WARN => "warn",
        Level::INFO => "info",
        Level::DEBUG | Level::TRACE => "debug",
    }
}

/// Returns the file name with its directory, and the line number.
fn caller(file: &str, line: Option<u32>) -> String {
    // The directory of a crate says more than its `src`.
    let file = file.replace("/src/", "/");
    let start = file.rmatch_indices('/').nth(1).map_or(0, |(at, _)| at + 1);
    let file = &file[start..];
    line.map_or_else(|| file.to_owned(), |line| format!("{file}:{line}"))
}

/// Fields of an event: the message, and the other fields as members of a JSON object.
#[derive(Default)]
struct Fields {
    message: String,
    rest: String,
}

impl Fields {
    fn put(&mut self, name: impl AsRef<str>, value: impl fmt::Display) {
        let comma = if self.rest.is_empty() { "" } else { "," };
        write!(self.rest, "{comma}{}:{value}", quoted(name.as_ref()))
            .expect("writing to a string cannot fail");
    }

    fn put_own_member(&mut self) {
        if let Some(member) = MEMBER.get() {
            self.put("member", quoted(member));
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        if field.name() == "message" {
            self.message = text;
        } else {
            self.put(field, quoted(&text));
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "message" {
            value.clone_into(&mut self.message);
        } else {
            self.put(field, quoted(value));
        }
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        let mut text = value.to_string();
        let mut source = value.source();
        while let Some(error) = source {
            write!(text, ": {error}").expect("writing to a string cannot fail");
            source = error.source();
        }
        self.put(field, quoted(&text));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        // JSON has no infinities.
        if value.is_finite() {
            self.put(field, value);
        } else {
            self.put(field, quoted(&value.to_string()));
        }
    }
}

/// Returns a text as a JSON string.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use settings::LogOutput;

    use super::*;

    /// A clock that always shows the same time.
    struct Noon;

    impl FormatTime for Noon {
        fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
            writer.write_str("NOON")
        }
    }

    /// Returns the log lines that `work` writes, without line numbers.
    fn lines(format: LogFormat, level: LogLevel, work: impl FnOnce()) -> String {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let outputs = Outputs::open(&[LogOutput::File(path.clone())], format).unwrap();
        let subscriber = tracing_subscriber::registry().with(filter(level)).with(
            tracing_subscriber::fmt::layer()
                .event_format(Line { format, clock: Noon })
                .with_writer(outputs),
        );
        tracing::subscriber::with_default(subscriber, work);
        let text = std::fs::read_to_string(&path).unwrap();
        let mut masked = String::new();
        for line in text.lines() {
            let (before, after) = line.split_once("server/log.rs:").unwrap();
            let after = after.trim_start_matches(|c: char| c.is_ascii_digit());
            masked += &format!("{before}log{after}\n");
        }
        masked
    }

    #[test]
    fn a_line_of_json_has_the_keys_of_etcd() {
        let text = lines(LogFormat::Json, LogLevel::Info, || {
            tracing::info!(term = 3, ratio = 0.5, leads = true, "says \"{}\"", "yes");
            let error = io::Error::other("no");
            tracing::warn!(error = &error as &dyn std::error::Error, name = "a\nb", "fails");
        });
        assert_eq!(
            text,
            "{\"level\":\"info\",\"ts\":\"NOON\",\"caller\":\"log\",\"msg\":\"says \\\"yes\\\"\",\
             \"term\":3,\"ratio\":0.5,\"leads\":true}\n\
             {\"level\":\"warn\",\"ts\":\"NOON\",\"caller\":\"log\",\"msg\":\"fails\",\
             \"error\":\"no\",\"name\":\"a\\nb\"}\n"
        );
        for line in text.lines() {
            serde_json::from_str::<serde_json::Value>(line).unwrap();
        }
    }

    #[test]
    fn a_console_line_has_columns() {
        let text = lines(LogFormat::Console, LogLevel::Info, || {
            tracing::info!("alone");
            tracing::error!(index = 7, "with a field");
            tracing::warn!("named {}", "\u{1b}[31m\n");
        });
        assert_eq!(
            text,
            "NOON\tinfo\tlog\talone\nNOON\terror\tlog\twith a field\t{\"index\":7}\n\
             NOON\twarn\tlog\tnamed \\u{1b}[31m\\n\n"
        );
    }

    #[test]
    fn events_below_the_level_are_dropped_and_other_crates_log_less() {
        let text = lines(LogFormat::Console, LogLevel::Info, || {
            tracing::debug!("hidden");
            tracing::info!(target: "hyper", "hidden");
            tracing::warn!(target: "hyper", "shown");
            tracing::info!(target: "wal::log", "shown");
        });
        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(!text.contains("hidden"), "{text}");
    }

    #[test]
    fn a_file_that_cannot_be_opened_is_named() {
        let path = Path::new("/no/such/directory/log");
        let error =
            Outputs::open(&[LogOutput::File(path.to_owned())], LogFormat::Json).err().unwrap();
        assert_eq!(
            error.to_string(),
            "the log file /no/such/directory/log of --log-outputs cannot be opened"
        );
    }

    #[test]
    fn lines_of_every_crate_of_the_server_are_shown() {
        let mut found = std::collections::BTreeSet::from(["holdfast".to_owned()]);
        let mut pending = vec!["server".to_owned()];
        while let Some(name) = pending.pop() {
            let manifest = Path::new("..").join(&name).join("Cargo.toml");
            let Ok(manifest) = std::fs::read_to_string(manifest) else { continue };
            if found.insert(name.replace('-', "_")) {
                let names = manifest.lines().filter_map(|line| line.split_once(" = { workspace"));
                pending.extend(names.map(|(name, _)| name.to_owned()));
            }
            // Their tests use the simulator, which is not part of the server.
            pending.retain(|name| name != "sim");
        }
        assert_eq!(Vec::from_iter(found), OUR_CRATES);
    }

    #[test]
    fn callers_are_a_file_in_its_directory() {
        assert_eq!(caller("crates/member/src/driver.rs", Some(7)), "member/driver.rs:7");
        assert_eq!(caller("src/log.rs", None), "src/log.rs");
        assert_eq!(caller("hyper", Some(1)), "hyper:1");
    }
}
