//! Durations and sizes as users write them, for the options of `shoal` and of the bridges.

/// Each unit with its seconds.
const TIME_UNITS: [(&str, f64); 5] = [("us", 1e-6), ("ms", 1e-3), ("s", 1.0), ("min", 60.0), ("h", 3600.0)];

/// Parses a duration such as `0.5`, `30ms` or `5 min` into seconds. A number without a unit is in seconds. The caller
/// checks its own limits, and so refuses negative and infinite numbers.
///
/// # Errors
/// A sentence for the user, if the text is not a duration.
pub fn parse_seconds(text: &str) -> Result<f64, String> {
    let with_unit =
        |(unit, seconds): &(&str, f64)| Some(text.strip_suffix(unit)?.trim().parse::<f64>().ok()? * seconds);
    let seconds = text.parse().ok().or_else(|| TIME_UNITS.iter().find_map(with_unit));
    seconds.ok_or_else(|| {
        format!("'{text}' is not a time; give seconds, such as 0.5 or 300, or a number with us, ms, s, min or h")
    })
}

/// The unit letters. Each unit is 1,024 times the one before it.
const SIZE_UNITS: [char; 4] = ['k', 'm', 'g', 't'];

/// Parses a number of bytes such as `4096`, `500M`, `1.5KiB` or `2 gb`, in upper or lower case. All units are powers of
/// 1,024. Returns `None` if the text is not a size, or if the size is less than one byte.
///
/// The result is not rounded, because it may be a rate. The caller checks its own upper limit.
pub fn parse_size(text: &str) -> Option<f64> {
    let text = text.to_ascii_lowercase();
    let text = ['b', 'i'].iter().fold(text.as_str(), |text, end| text.strip_suffix(*end).unwrap_or(text));
    let with_unit = SIZE_UNITS.iter().zip(1..).find_map(|(unit, power)| Some((text.strip_suffix(*unit)?, power)));
    let (number, power) = with_unit.unwrap_or((text, 0));
    let size = number.trim().parse::<f64>().ok()? * 1024f64.powi(power);
    (size.is_finite() && size >= 1.0).then_some(size)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_write_them() {
        let parsed = ["0.5", "2s", "250ms", "5min", "1.5 h", "1e3", "500000us", "-1"].map(parse_seconds);
        assert_eq!(parsed, [0.5, 2.0, 0.25, 300.0, 5400.0, 1000.0, 0.5, -1.0].map(Ok));
        for wrong in ["", "s", "five", "1m", "1,5", "1s30ms"] {
            assert!(parse_seconds(wrong).is_err_and(|text| text.contains("us, ms, s, min or h")), "{wrong}");
        }
    }

    #[test]
    fn sizes_are_read_as_people_write_them() {
        let sizes = ["1", "7B", "500M", "2g", "1.5KiB", "64MB", "3Ki", "2 k", "1e3", "1T"].map(parse_size);
        let bytes: [u64; 10] = [1, 7, 500 << 20, 2 << 30, 1536, 64 << 20, 3072, 2048, 1000, 1 << 40];
        assert_eq!(sizes, bytes.map(|bytes| Some(bytes as f64)));
        assert_eq!(parse_size("1.5"), Some(1.5));
    }

    #[test]
    fn what_is_not_a_size_of_at_least_one_byte_is_refused() {
        for wrong in ["", "M", "-1", "0", "0.5", "1X", "1KM", "nan", "inf", "five", "1µ"] {
            assert_eq!(parse_size(wrong), None, "{wrong}");
        }
    }
}
