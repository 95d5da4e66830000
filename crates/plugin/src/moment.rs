//! Reads the moments and durations that flags name.

use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use chrono::{DateTime, Days, Local, NaiveDateTime, NaiveTime, TimeZone};
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};

/// Longest time that `spec.keepDays` allows.
const KEEP_DAYS_MAX: u32 = 3660;

const FORMS: &str = "write 2026-12-18T03:00:00Z, or in local time \"2026-12-18 03:00\" or 03:00, \
                     or how long ago, such as 15m";

/// Differences between two clocks that may come from the time that an answer takes.
const SKEW_IGNORED: SignedDuration = SignedDuration::from_secs(5);

/// The time of Kubernetes, in which the status and the backups count.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clock {
    /// How far it is ahead of this machine's.
    pub(crate) skew: SignedDuration,
}

impl Clock {
    /// Returns the clock of a server whose answer had the header `date` at the local time `now`.
    pub(crate) fn of(date: Option<&str>, now: Timestamp) -> Clock {
        let time = date.and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
        let skew = time.map(|time| time.duration_since(now));
        Clock { skew: skew.filter(|skew| skew.abs() > SKEW_IGNORED).unwrap_or_default() }
    }

    pub(crate) fn now(self) -> Timestamp {
        let now = Timestamp::now();
        now.checked_add(self.skew).unwrap_or(now)
    }
}

/// A moment as the user wrote it.
#[derive(Clone, Debug)]
pub(crate) struct Moment(String);

impl Moment {
    pub(crate) fn parse(text: &str) -> Result<Moment, String> {
        parse_at(text, &Local::now()).map(|_| Moment(text.to_owned()))
    }

    /// Returns the moment, in this machine's time zone. It must not be after `now`.
    pub(crate) fn at(&self, now: Timestamp) -> anyhow::Result<Timestamp> {
        let local = Local.timestamp_opt(now.as_second(), 0).single().context("invalid time")?;
        let moment = parse_at(&self.0, &local).map_err(|error| anyhow!(error))?;
        let is_past = moment.as_second() <= now.as_second();
        ensure!(is_past, "{moment} is in the future: in Kubernetes it is {now:.0}");
        Ok(moment)
    }
}

fn parse_at<Zone: TimeZone>(text: &str, now: &DateTime<Zone>) -> Result<Timestamp, String> {
    let exact = |time: &DateTime<Zone>| {
        Timestamp::from_second(time.timestamp()).map_err(|error| error.to_string())
    };
    if let Ok(moment) = text.parse() {
        Ok(moment)
    } else if let Some(local) = local(text, now.naive_local()) {
        let time = now.timezone().from_local_datetime(&local).single();
        exact(&time.ok_or("the clocks changed at that time: add the offset, such as +01:00")?)
    } else {
        let ago = humantime::parse_duration(text.trim_end_matches(" ago")).map_err(|_| FORMS)?;
        exact(now)?.checked_sub(ago).map_err(|_| FORMS.to_owned())
    }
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
    }

    #[test]
    fn moments_count_from_the_time_of_kubernetes() {
        let local: Timestamp = "2026-12-18T12:00:00Z".parse().unwrap();
        let skew = |date| Clock::of(date, local).skew.as_secs();
        assert_eq!(skew(Some("Fri, 18 Dec 2026 10:00:00 GMT")), -7200);
        assert_eq!([Some("Fri, 18 Dec 2026 11:59:58 GMT"), Some("noon"), None].map(skew), [0; 3]);
        let at = |text| Moment::parse(text).unwrap().at(local);
        assert_eq!(at("15m").unwrap().to_string(), "2026-12-18T11:45:00Z");
        assert!(at("2026-12-18T12:00:01Z").unwrap_err().to_string().contains("future"));
    }

    #[test]
    fn backups_are_kept_for_whole_days() {
        assert_eq!((days("365d"), days("7")), (Ok(365), Ok(7)));
        assert!(["0d", "3661d", "12h", "-1"].iter().all(|text| days(text).is_err()));
    }
}
