//! Numbers on the command line.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Parses a playback rate, such as `0.5` or `2x`.
pub fn rate(text: &str) -> Result<f64, String> {
    let bare = text.strip_suffix('x').unwrap_or(text);
    within(bare, 0.001..=1000.0, "rate; give how many times as fast, such as 0.5 or 2")
}

/// Parses a frequency in Hz.
pub fn frequency(text: &str) -> Result<f64, String> {
    within(text, 0.001..=10_000.0, "frequency; give a number of Hz, such as 40, and name the bag before --clock")
}

/// How many messages to read ahead.
pub fn count(text: &str) -> Result<usize, String> {
    within(text, 1.0..=1e9, "number of messages; give one such as 1000").map(|number| number as usize)
}

/// Parses seconds since 1970 into nanoseconds. An `f64` has too few digits for the times that `shoal info` prints.
pub fn moment(text: &str) -> Result<i64, String> {
    let seconds = text.parse::<f64>().ok().filter(|seconds| !seconds.is_nan());
    let seconds = seconds.ok_or_else(|| format!("'{text}' is not a time; give seconds since 1970, or -1 for all"))?;
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let exact = format!("{whole}{fraction:0<9.9}").parse().ok().filter(|_| !text.contains(['e', 'E']));
    Ok(exact.unwrap_or((seconds * 1e9) as i64))
}

pub fn milliseconds(text: &str) -> Result<Duration, String> {
    let number = within(text, 0.0..=1e10, "time; give milliseconds, such as 5000, or 0 for no limit");
    number.map(|number| Duration::from_secs_f64(number / 1000.0))
}

fn within(text: &str, range: RangeInclusive<f64>, what: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| format!("'{text}' is not a {what}"))?;
    if range.contains(&number) {
        Ok(number)
    } else {
        Err(format!("{number} is not between {} and {}", range.start(), range.end()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_people_write_them() {
        assert_eq!([rate("0.5"), rate("2x"), frequency("40")], [Ok(0.5), Ok(2.0), Ok(40.0)]);
        assert_eq!((count("10"), milliseconds("1500")), (Ok(10), Ok(Duration::from_millis(1500))));
        let moments = ["1700000000.123456789", "1700000000.1", "1.7e9", "-1"].map(|text| moment(text).expect("a time"));
        assert_eq!(
            moments,
            [1_700_000_000_123_456_789, 1_700_000_000_100_000_000, 17 * 10_i64.pow(17), -1_000_000_000]
        );
        assert!(moment("nan").is_err());
        for wrong in ["", "fast", "1/2"] {
            assert!(rate(wrong).is_err_and(|text| text.contains("such as 0.5")), "{wrong}");
        }
        for wrong in ["0", "-1", "nan", "inf"] {
            assert!(rate(wrong).is_err_and(|text| text.contains("between 0.001 and 1000")), "{wrong}");
        }
    }
}
