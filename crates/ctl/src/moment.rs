//! Reads times as people type them, for `holdfast` and `kubectl raft`.

use std::time::Duration;

use chrono::{DateTime, Days, FixedOffset, Local, NaiveDateTime, NaiveTime, Offset, TimeZone, Utc};
pub use jiff::Timestamp;
pub use settings::parse_long_duration as duration;
use thiserror::Error;

/// Forms of the time of day.
const CLOCK_FORMATS: [&str; 2] = ["%H:%M:%S%.f", "%H:%M"];

/// A time as it was typed. One without a zone is in this machine's zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Typed {
    /// This time.
    At(Timestamp),
    /// This long before now.
    Ago(Duration),
    /// The last moment at which the local clock showed this.
    TimeOfDay(NaiveTime),
}

/// Why a text names no moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum TimeError {
    /// It has no known form, or is out of range.
    #[error(
        "write 2026-12-18T03:00:00Z, or in local time \"2026-12-18 03:00\" or 03:00, or how long \
         ago, such as 15m"
    )]
    Unknown,
    /// The local clock showed it twice, or never.
    #[error(
        "that local time is ambiguous, because the clocks changed: give the date and the UTC \
         offset, such as +01:00"
    )]
    Ambiguous,
    /// It has a date but no zone, and the machine's is not UTC.
    #[error("it has no zone: append {0} for this machine's time zone, or Z for UTC")]
    NoZone(FixedOffset),
}

impl Typed {
    /// Reads a time.
    ///
    /// # Errors
    ///
    /// If it has no known form, or could mean several moments.
    pub fn parse(text: &str) -> Result<Typed, TimeError> {
        parse(text, &Local)
    }

    /// Like [`Typed::parse`], for commands that read a date without a zone as UTC in 0.1.0. An old
    /// script must not get another moment.
    ///
    /// # Errors
    ///
    /// Also if the text has a date, and means another moment in UTC.
    pub fn parse_strictly(text: &str) -> Result<Typed, TimeError> {
        parse_strictly(text, &Local)
    }

    /// Returns the time, if the present one is `now`.
    ///
    /// # Errors
    ///
    /// If it is out of range, or could mean several moments.
    pub fn at(self, now: Timestamp) -> Result<Timestamp, TimeError> {
        self.in_zone(now, &Local)
    }

    fn in_zone(self, now: Timestamp, zone: &impl TimeZone) -> Result<Timestamp, TimeError> {
        match self {
            Typed::At(time) => Ok(time),
            Typed::Ago(span) => now.checked_sub(span).map_err(|_| TimeError::Unknown),
            Typed::TimeOfDay(time) => {
                let now = zone.timestamp_millis_opt(now.as_millisecond()).single();
                let now = now.ok_or(TimeError::Unknown)?.naive_local();
                let days = Days::new((now.time() < time).into());
                let date = now.date().checked_sub_days(days).ok_or(TimeError::Unknown)?;
                local(date.and_time(time), zone)
            }
        }
    }
}

fn parse(text: &str, zone: &impl TimeZone) -> Result<Typed, TimeError> {
    let text = text.trim();
    let words: Vec<&str> = text.split_whitespace().collect();
    if let Ok(time) = text.parse() {
        return Ok(Typed::At(time));
    }
    // `+5m` is a duration, but would read like a time in the future.
    let span = Some(text.strip_suffix("ago").unwrap_or(text).trim());
    if let Some(span) = span.filter(|it| !it.starts_with(['+', '-'])).and_then(duration) {
        let ago = Typed::Ago(span);
        return ago.in_zone(Timestamp::UNIX_EPOCH, zone).map(|_| ago);
    }
    match words[..] {
        ["now"] => return Ok(Typed::Ago(Duration::ZERO)),
        [word] if let Ok(time) = NaiveDateTime::parse_from_str(word, "@%s%.f") => {
            return exact(&time.and_utc()).map(Typed::At);
        }
        // As in mails and HTTP. The standard takes unknown names of zones for UTC.
        [.., last] if last == "GMT" || last.starts_with(['+', '-']) => {
            if let Ok(time) = DateTime::parse_from_rfc2822(text) {
                return exact(&time).map(Typed::At);
            }
        }
        _ => {}
    }
    let dated = normalized(&words).ok_or(TimeError::Unknown)?;
    for clock in CLOCK_FORMATS {
        if let Ok(time) = NaiveTime::parse_from_str(text.trim_start_matches('T'), clock) {
            return Ok(Typed::TimeOfDay(time));
        }
        if let Ok(time) = DateTime::parse_from_str(&dated, &format!("%Y-%m-%dT{clock}%#z")) {
            return exact(&time).map(Typed::At);
        }
        if let Ok(time) = NaiveDateTime::parse_from_str(&dated, &format!("%Y-%m-%dT{clock}")) {
            return local(time, zone).map(Typed::At);
        }
    }
    Err(TimeError::Unknown)
}

fn parse_strictly(text: &str, zone: &impl TimeZone) -> Result<Typed, TimeError> {
    match parse(text, zone)? {
        // This is more likely an unset timestamp than a duration.
        Typed::Ago(_) if text.trim() == "0" => Err(TimeError::Unknown),
        Typed::At(time) if parse(text, &Utc) != Ok(Typed::At(time)) => {
            let local = zone.timestamp_millis_opt(time.as_millisecond()).single();
            Err(local.map_or(TimeError::Unknown, |it| TimeError::NoZone(it.offset().fix())))
        }
        typed @ (Typed::At(_) | Typed::Ago(_) | Typed::TimeOfDay(_)) => Ok(typed),
    }
}

fn local(time: NaiveDateTime, zone: &impl TimeZone) -> Result<Timestamp, TimeError> {
    exact(&zone.from_local_datetime(&time).single().ok_or(TimeError::Ambiguous)?)
}

fn exact(time: &DateTime<impl TimeZone>) -> Result<Timestamp, TimeError> {
    Timestamp::from_millisecond(time.timestamp_millis()).map_err(|_| TimeError::Unknown)
}

/// Joins date, time of day and offset as RFC 3339 does.
fn normalized(words: &[&str]) -> Option<String> {
    let is_offset = |word: &str| word.starts_with(['+', '-']);
    let words = match words {
        // Go prints the name of the zone after the offset.
        [rest @ .., offset, name]
            if is_offset(offset) && !rest.is_empty() && !name.contains(':') =>
        {
            &words[..words.len() - 1]
        }
        words => words,
    };
    let words: Vec<String> =
        words.iter().map(|word| word.to_uppercase().replace(',', ".")).collect();
    let (first, rest) = words.split_first()?;
    let separator = if first.contains('T') { "" } else { "T" };
    let text = format!("{first}{separator}{}", rest.concat());
    let without = text.strip_suffix("UTC").or(text.strip_suffix("GMT"));
    Some(without.map_or(text.clone(), |text| format!("{text}Z")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-12-18T02:00:00Z.
    const TIME: i64 = 1_797_559_200_000;

    /// Reads a text at `TIME`, in a zone that is one hour ahead of UTC.
    fn millis(text: &str) -> Result<i64, TimeError> {
        let (now, zone) = (Timestamp::from_millisecond(TIME), FixedOffset::east_opt(3600).unwrap());
        Ok(parse(text, &zone)?.in_zone(now.unwrap(), &zone)?.as_millisecond())
    }

    #[test]
    fn usual_forms_are_understood() {
        for (text, time) in [
            ("2026-12-18T02:00:00Z", TIME),
            ("2026-12-18t02:00z", TIME),
            ("2026-12-18T04:00:00.422+02:00", TIME + 422),
            ("2026-12-18T04:00:00,422999999+02:00", TIME + 422),
            ("2026-12-17T21:00:00-0500", TIME),
            (" 2026-12-18 03:00 +01:00\n", TIME),
            ("2026-12-18 03:00:00+01", TIME),
            ("2026-12-18 03:00:00 +0100 CET", TIME),
            ("2026-12-18 02:00:00 UTC", TIME),
            ("2026-12-18 03:00", TIME),
            ("2026-12-18T03:00:05", TIME + 5000),
            ("2026-12-18T03:00+01:00[Europe/Berlin]", TIME),
            ("03:00", TIME),
            ("03:00:01", TIME + 1000 - 86_400_000),
            ("1h30m", TIME - 5_400_000),
            ("Fri, 18 Dec 2026 03:00:00 +0100", TIME),
            ("20261218T020000.070Z", TIME + 70),
            ("@1797559200", TIME),
            ("10m ago", TIME - 600_000),
            ("1 hour 30 minutes ago", TIME - 5_400_000),
            ("now", TIME),
        ] {
            assert_eq!(millis(text), Ok(time), "{text}");
        }
    }

    #[test]
    fn ambiguous_forms_are_refused() {
        let dates = ["2026-12-18", "2026-12-18 03:00 CST", "12/11/2026 03:00", "yesterday"];
        for text in ["", "15", "25:00", "ago", "99999999years"].into_iter().chain(dates) {
            assert_eq!(millis(text), Err(TimeError::Unknown), "{text}");
        }
        let berlin = FixedOffset::east_opt(3600).unwrap();
        assert_eq!(parse_strictly("2026-12-18 03:00", &berlin), Err(TimeError::NoZone(berlin)));
        assert_eq!(parse_strictly("0", &berlin), Err(TimeError::Unknown));
        assert_eq!(parse_strictly("03:00", &berlin), parse("03:00", &berlin));
    }
}
