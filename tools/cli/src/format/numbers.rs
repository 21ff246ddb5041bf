//! Sizes, counts, time spans and rates with few digits.

/// A number of bytes with a unit, in four or five characters.
pub fn bytes(n: u64) -> String {
    let mut value = n as f64;
    for unit in ["B", "K", "M", "G"] {
        if value < 1000.0 {
            let digits = usize::from(unit != "B" && value < 99.95);
            return format!("{value:.digits$}{unit}");
        }
        value /= 1024.0;
    }
    format!("{value:.1}T")
}

/// A count with its noun: `1 node`, `2 nodes`.
pub fn count(n: usize, one: &str) -> String {
    let plural = if one.ends_with('s') { "es" } else { "s" };
    format!("{n} {one}{}", if n == 1 { "" } else { plural })
}

/// A time span with its largest units: `0.4 s`, `12 s`, `3 min`, `2 h 5 min`, `4 days`.
pub fn span(ns: u64) -> String {
    let seconds = ns as f64 / 1e9;
    let (minutes, hours) = ((seconds / 60.0).round() as u64, (seconds / 3600.0) as u64);
    match seconds {
        s if s < 0.0009995 => latency(ns),
        s if s < 0.0995 => format!("{:.0} ms", s * 1e3),
        s if s < 9.95 => format!("{} s", number(s)),
        s if s < 119.5 => format!("{s:.0} s"),
        _ if minutes < 60 => format!("{minutes} min"),
        _ if hours < 48 && minutes % 60 == 0 => format!("{} h", minutes / 60),
        _ if hours < 48 => format!("{} h {} min", minutes / 60, minutes % 60),
        s => format!("{:.0} days", s / 86_400.0),
    }
}

/// A latency or jitter with two or three digits: `45 µs`, `4.2 ms`, `712 ms`, `1.25 s`.
pub fn latency(ns: u64) -> String {
    match ns as f64 / 1e6 {
        ms if ms < 0.9995 => format!("{} µs", number(ms * 1e3)),
        ms if ms < 999.5 => format!("{} ms", number(ms)),
        ms if ms < 9995.0 => format!("{:.2} s", ms / 1e3),
        _ => span(ns),
    }
}

/// A number without decimal places, or with one if the number is below 10.
pub fn number(value: f64) -> String {
    // An empty sum of floats is -0.0, which would be printed with its sign.
    let value = value.abs();
    let text = if value < 9.95 { format!("{value:.1}") } else { format!("{value:.0}") };
    text.trim_suffix(".0").to_owned()
}

/// A rate with few digits: `15`, `0.2`, `6`.
pub fn rate(per_second: f64) -> String {
    match per_second {
        small if small > 0.0 && small < 0.095 => format!("{small:.2}"),
        other => number(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_have_one_unit_and_few_digits() {
        let shown = [0, 999, 1000, 4096, 262_144, 5 << 20, 3 << 30].map(bytes);
        assert_eq!(shown, ["0B", "999B", "1.0K", "4.0K", "256K", "5.0M", "3.0G"]);
    }

    #[test]
    fn spans_have_the_units_that_people_use() {
        let seconds = [0.004, 0.42, 3.0, 12.3, 119.0, 180.0, 3600.0, 3601.0, 7500.0, 400_000.0];
        let shown = seconds.map(|s: f64| span((s * 1e9) as u64));
        assert_eq!(shown, ["4 ms", "0.4 s", "3 s", "12 s", "119 s", "3 min", "1 h", "1 h", "2 h 5 min", "5 days"]);
    }

    #[test]
    fn rates_and_latencies_have_few_digits() {
        assert_eq!([0.0, 0.05, 0.2, 6.02, 14.96, 1234.4].map(rate), ["0", "0.05", "0.2", "6", "15", "1234"]);
        assert_eq!(
            [45_100, 4_210_000, 712_000_000, 1_250_000_000].map(latency),
            ["45 µs", "4.2 ms", "712 ms", "1.25 s"]
        );
    }

    #[test]
    fn numbers_have_few_digits() {
        assert_eq!([-0.0, 0.25, 6.0, 14.96, 940.2].map(number), ["0", "0.2", "6", "15", "940"]);
    }
}
