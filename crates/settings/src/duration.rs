//! Durations, for all programs: in Go's notation, as `1h15m` or `1.5s`, or as `7d` or `10 min`.

use std::time::Duration;

/// Units with their length in nanoseconds.
const UNITS: [(&str, u64); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("μs", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60 * 1_000_000_000),
    ("h", 3600 * 1_000_000_000),
];

/// Parses a duration: decimal numbers with units, or `0`. Returns `None` if the text is invalid,
/// negative, or longer than 292 years, which is Go's limit.
#[must_use]
pub fn parse_duration(text: &str) -> Option<Duration> {
    parse_long_duration(text).filter(|span| i64::try_from(span.as_nanos()).is_ok())
}

/// Does the same without Go's limit, for durations that never become a timer.
#[must_use]
pub fn parse_long_duration(text: &str) -> Option<Duration> {
    parse_as_go(text).or_else(|| humantime::parse_duration(text).ok())
}

fn parse_as_go(text: &str) -> Option<Duration> {
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    if rest == "0" || rest == "-0" {
        return Some(Duration::ZERO);
    }
    if rest.is_empty() {
        return None;
    }
    let mut nanos: u64 = 0;
    while !rest.is_empty() {
        let number_len = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
        let (number, after) = rest.split_at(number_len);
        let unit_len = after.find(|c: char| c.is_ascii_digit() || c == '.').unwrap_or(after.len());
        let (unit, after) = after.split_at(unit_len);
        let (_, unit_nanos) = UNITS.iter().find(|(name, _)| *name == unit)?;
        nanos = nanos.checked_add(scaled(number, *unit_nanos)?)?;
        rest = after;
    }
    Some(Duration::from_nanos(nanos))
}

/// Returns a decimal number times `unit`, rounded down.
pub(crate) fn scaled(number: &str, unit: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if whole.is_empty() && fraction.is_empty() || fraction.contains('.') {
        return None;
    }
    let whole: u64 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    let mut nanos = whole.checked_mul(unit)?;
    let mut digit_worth = unit;
    for digit in fraction.bytes() {
        digit_worth /= 10;
        nanos = nanos.checked_add(u64::from(digit - b'0') * digit_worth)?;
    }
    Some(nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_of_go_are_read() {
        for (text, nanos) in [
            ("0", 0),
            ("5s", 5_000_000_000),
            ("+30s", 30_000_000_000),
            ("1h15m30.5s", 4_530_500_000_000),
            ("100ms", 100_000_000),
            (".5s", 500_000_000),
            ("1.s", 1_000_000_000),
            ("2µs", 2_000),
            ("7ns", 7),
            ("1m1ms", 60_001_000_000),
        ] {
            assert_eq!(parse_duration(text), Some(Duration::from_nanos(nanos)), "{text}");
        }
    }

    #[test]
    fn days_and_words_are_durations_too() {
        for (text, hours) in [("7d", 168), ("1d12h", 36), ("1w", 168), ("1 hour 60 min", 2)] {
            assert_eq!(parse_duration(text), Some(Duration::from_hours(hours)), "{text}");
        }
    }

    #[test]
    fn invalid_durations_are_refused() {
        for text in ["", "5", "s", ".s", "-1s", "1x", "1.2.3s", "99999999h", "1e3s"] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
