//! Times on the command line: seconds, or a number with a unit.

use shoal_client::parse_seconds;
use std::ops::RangeInclusive;
use std::time::Duration;

/// Parses a positive time of at most a year.
pub fn seconds(text: &str) -> Result<Duration, String> {
    within(text, 0.001..=31_536_000.0)
}

/// Parses a time from zero to a year.
pub fn from_zero(text: &str) -> Result<Duration, String> {
    within(text, 0.0..=31_536_000.0)
}

/// Parses a limit as `ros2 bag` does: zero or a negative time means no limit, and is returned as zero.
pub fn limit(text: &str) -> Result<Duration, String> {
    match parse_seconds(text) {
        Ok(number) if number <= 0.0 => Ok(Duration::ZERO),
        _ => seconds(text),
    }
}

/// Parses a duration as `ros2 bag play` does: a negative time means no limit, and is returned as zero. Zero itself is
/// refused.
pub fn length(text: &str) -> Result<Duration, String> {
    match parse_seconds(text) {
        Ok(number) if number < 0.0 => Ok(Duration::ZERO),
        _ => seconds(text),
    }
}

/// The time between two measurements.
pub fn interval(text: &str) -> Result<Duration, String> {
    within(text, 0.01..=3600.0)
}

fn within(text: &str, range: RangeInclusive<f64>) -> Result<Duration, String> {
    let seconds = parse_seconds(text)?;
    if range.contains(&seconds) {
        Ok(Duration::from_secs_f64(seconds))
    } else {
        Err(format!("{seconds} s is not between {} and {}", range.start(), range.end()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_write_them() {
        assert_eq!(["0.5", "5min", "2s"].map(|text| seconds(text).ok()), [500, 300_000, 2000].map(ms));
        assert_eq!((interval("0.01").ok(), from_zero("0").ok()), (ms(10), ms(0)));
        for wrong in ["", "five", "1m"] {
            assert!(seconds(wrong).is_err_and(|text| text.contains("such as 0.5")), "{wrong}");
        }
        for wrong in ["0", "-1", "nan", "inf", "1e9"] {
            assert!(seconds(wrong).is_err_and(|text| text.contains("between 0.001 and 31536000")), "{wrong}");
        }
        assert!(interval("3601").is_err_and(|text| text.contains("between 0.01 and 3600")));
    }

    fn ms(ms: u64) -> Option<Duration> {
        Some(Duration::from_millis(ms))
    }
}
