//! Times on the command line, in nanoseconds.

use crate::protocol::SECOND;

/// Formats a time without loss, so that [`parse_time`] reads it back.
pub fn format_exact(nanoseconds: u64) -> String {
    format!("{}s", nanoseconds as f64 / SECOND as f64)
}

/// Formats a time for a message.
pub fn format_rounded(nanoseconds: u64) -> String {
    if nanoseconds < SECOND {
        format!("{} ms", (nanoseconds as f64 / 1e4).round() / 100.0)
    } else {
        format!("{} s", (nanoseconds as f64 / 1e7).round() / 100.0)
    }
}

pub fn parse_time(text: &str) -> Result<u64, String> {
    const YEAR: f64 = 365.0 * 86400e9;
    let time = shoal_client::parse_seconds(text)? * 1e9;
    if (0.0..=YEAR).contains(&time) {
        Ok(time.round() as u64)
    } else {
        Err(format!("'{text}' is not between zero and a year"))
    }
}
