//! The size of loops and floods: small by default, and full in the gate. No other Rust code reads these variables.

/// The environment variable that selects the full sizes.
pub const FULL_SIZE: &str = "SHOAL_TEST_FULL_SIZE";

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn number<T: std::str::FromStr>(name: &str) -> Option<T> {
    variable(name).map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is '{text}': set it to a number")))
}

/// Whether this is a long run. Only a long run has an idle machine, and may judge a duration or a rate.
pub fn is_long_run() -> bool {
    variable("SHOAL_TEST_LONG").is_some()
}

/// `full` in the gate and in longer runs, and otherwise `small`. The small size has to reach every case that the test
/// asserts. The full size adds the chance of rare interleavings.
pub fn sized<T>(small: T, full: T) -> T {
    if variable(FULL_SIZE).is_some() || is_long_run() { full } else { small }
}

/// The rounds of a random test: `SHOAL_ROUNDS` if it is set, and otherwise `usual` times `SHOAL_TEST_SCALE`.
///
/// # Panics
/// The variable is not a number.
pub fn rounds(usual: u64) -> u64 {
    number("SHOAL_ROUNDS").unwrap_or_else(|| (usual as f64 * number("SHOAL_TEST_SCALE").unwrap_or(1.0)).ceil() as u64)
}

/// Whether a test that damages files tries every offset, instead of a sample.
pub fn tries_every_byte() -> bool {
    variable("SHOAL_EVERY_BYTE").is_some()
}
