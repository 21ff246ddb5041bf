//! The size of loops and floods: small by default, and full in the gate.

/// The environment variable that selects the full sizes.
pub const FULL_SIZE: &str = "SHOAL_TEST_FULL_SIZE";

/// `full` in the gate and in longer runs, and otherwise `small`. The small size has to reach every case that the test
/// asserts. The full size adds the chance of rare interleavings.
pub fn sized<T>(small: T, full: T) -> T {
    if std::env::var_os(FULL_SIZE).is_some_and(|value| !value.is_empty()) {
        full
    } else {
        small
    }
}
