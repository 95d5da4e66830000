//! Reads the moments and durations that flags name.

use std::time::Duration;

use chrono::{DateTime, Days, Local, NaiveDateTime, NaiveTime, TimeZone};
use jiff::Timestamp;

/// Longest time that `spec.keepDays` allows.
const KEEP_DAYS_MAX: u32 = 3660;

const FORMS: &str = "write 2026-12-18T03:00:00Z, or in local time \"2026-12-18 03:00\" or 03:00, \
                     or how long ago, such as 15m";

/// Reads a moment in the past, by this machine's clock and time zone.
pub(crate) fn parse(text: &str) -> Result<Timestamp, String> {
    parse_at(text, &Local::now())
}

fn parse_at<Zone: TimeZone>(text: &str, now: &DateTime<Zone>) -> Result<Timestamp, String> {
    let exact = |time: &DateTime<Zone>| {
        Timestamp::from_second(time.timestamp()).map_err(|error| error.to_string())
    };
    let moment = if let Ok(moment) = text.parse() {
        moment
    } else if let Some(local) = local(text, now.naive_local()) {
        let time = now.timezone().from_local_datetime(&local).single();
        exact(&time.ok_or("the clocks changed at that time: add the offset, such as +01:00")?)?
    } else {
        let ago = humantime::parse_duration(text.trim_end_matches(" ago")).map_err(|_| FORMS)?;
        exact(now)?.checked_sub(ago).map_err(|_| FORMS)?
    };
    if moment.as_second() > now.timestamp() {
        return Err(format!("{moment} is in the future"));
    }
    Ok(moment)
}

/// Reads a local time. Without a date, it is the last moment at which the clock showed it.
fn local(text: &str, now: NaiveDateTime) -> Option<NaiveDateTime> {
    let text = text.replacen('T', " ", 1);
    ["%H:%M:%S", "%H:%M"].into_iter().find_map(|form| {
        NaiveDateTime::parse_from_str(&text, &format!("%Y-%m-%d {form}")).ok().or_else(|| {
            let today = now.date().and_time(NaiveTime::parse_from_str(&text, form).ok()?);
            if today <= now { Some(today) } else { today.checked_sub_days(Days::new(1)) }
        })
    })
}

/// Reads a number of days, such as `365d`.
pub(crate) fn days(text: &str) -> Result<u32, String> {
    let days = text.strip_suffix('d').unwrap_or(text).parse().ok();
    days.filter(|days| (1..=KEEP_DAYS_MAX).contains(days))
        .ok_or_else(|| format!("write whole days from 1d to {KEEP_DAYS_MAX}d"))
}

/// Reads a time limit as kubectl does: a number alone means seconds.
pub(crate) fn limit(text: &str) -> Result<Duration, humantime::DurationError> {
    text.parse().map(Duration::from_secs).or_else(|_| humantime::parse_duration(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_exact_local_or_relative() {
        let now = DateTime::parse_from_rfc3339("2026-12-18T10:00:00+01:00").unwrap();
        for (text, moment) in [
            ("2026-12-18T03:00:00.25Z", "2026-12-18T03:00:00.25Z"),
            ("2026-12-18T03:00:00-02:00", "2026-12-18T05:00:00Z"),
            ("2026-12-17 03:00", "2026-12-17T02:00:00Z"),
            ("2026-12-17T03:00:05", "2026-12-17T02:00:05Z"),
            ("03:00", "2026-12-18T02:00:00Z"),
            ("23:30", "2026-12-17T22:30:00Z"),
            ("1h30m", "2026-12-18T07:30:00Z"),
            ("15m ago", "2026-12-18T08:45:00Z"),
        ] {
            assert_eq!(parse_at(text, &now).unwrap().to_string(), moment, "{text}");
        }
        for text in ["", "15", "yesterday", "2026-12-18", "25:00", "99999999years"] {
            assert_eq!(parse_at(text, &now).unwrap_err(), FORMS, "{text}");
        }
        assert!(parse_at("2026-12-18 10:01", &now).unwrap_err().contains("future"));
    }

    #[test]
    fn backups_are_kept_for_whole_days() {
        assert_eq!((days("365d"), days("7")), (Ok(365), Ok(7)));
        assert!(["0d", "3661d", "12h", "-1"].iter().all(|text| days(text).is_err()));
    }
}
