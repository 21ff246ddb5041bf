//! Durations as users write them, for the options of `shoal` and of the bridges.

/// Each unit with its seconds.
const UNITS: [(&str, f64); 5] = [("us", 1e-6), ("ms", 1e-3), ("s", 1.0), ("min", 60.0), ("h", 3600.0)];

/// Parses a duration such as `0.5`, `30ms` or `5 min` into seconds. A number without a unit is in seconds. The caller
/// checks its own limits, and so refuses negative and infinite numbers.
///
/// # Errors
/// A sentence for the user, if the text is not a duration.
pub fn parse_seconds(text: &str) -> Result<f64, String> {
    let with_unit =
        |(unit, seconds): &(&str, f64)| Some(text.strip_suffix(unit)?.trim().parse::<f64>().ok()? * seconds);
    let seconds = text.parse().ok().or_else(|| UNITS.iter().find_map(with_unit));
    seconds.ok_or_else(|| {
        format!("'{text}' is not a time; give seconds, such as 0.5 or 300, or a number with us, ms, s, min or h")
    })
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
}
