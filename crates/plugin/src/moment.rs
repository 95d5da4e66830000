//! Reads the moments and durations that flags name.

use std::time::Duration;

use anyhow::ensure;
use ctl::moment::{TimeError, Typed, duration};
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};

/// Longest time that `spec.keepDays` allows.
const KEEP_DAYS_MAX: u32 = 3660;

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
pub(crate) struct Moment(Typed);

impl Moment {
    pub(crate) fn parse(text: &str) -> Result<Moment, TimeError> {
        Typed::parse(text).map(Moment)
    }

    /// Returns the moment, in this machine's time zone. It must not be after `now`.
    pub(crate) fn at(&self, now: Timestamp) -> anyhow::Result<Timestamp> {
        let moment = self.0.at(Timestamp::from_second(now.as_second())?)?;
        let is_past = moment.as_second() <= now.as_second();
        ensure!(is_past, "{moment} is in the future: in Kubernetes it is {now:.0}");
        Ok(moment)
    }
}

/// Reads a number of days, such as `365d`.
pub(crate) fn days(text: &str) -> Result<u32, String> {
    let day = Duration::from_hours(24).as_nanos();
    let whole = duration(text).map(|it| it.as_nanos()).filter(|it| it.is_multiple_of(day));
    let days = text.parse().ok().or_else(|| (whole? / day).try_into().ok());
    days.filter(|days| (1..=KEEP_DAYS_MAX).contains(days))
        .ok_or_else(|| format!("write whole days from 1d to {KEEP_DAYS_MAX}d"))
}

/// Reads a time limit as kubectl does: a number alone means seconds.
pub(crate) fn limit(text: &str) -> Result<Duration, &'static str> {
    let limit = text.parse().ok().map(Duration::from_secs).or_else(|| duration(text));
    limit.ok_or("write a duration such as 90s or 1h30m")
}

#[cfg(test)]
mod tests {
    use super::*;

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
