//! The release of rmw_shoal. Each release has its own layout of shared memory, so two releases cannot share a domain.
//!
//! To refuse each other, all releases agree on this much: the file names `lock` and `registry`, the shared lock on byte
//! 0 of `lock`, and words 0 and 1 of the registry's header.

use std::fmt;

/// A release, as the number `major * 10,000 + minor * 100 + patch`.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct Release(pub u64);

impl Release {
    /// The release of this build.
    pub const OWN: Release = Release(
        number(env!("CARGO_PKG_VERSION_MAJOR")) * 10_000
            + number(env!("CARGO_PKG_VERSION_MINOR")) * 100
            + number(env!("CARGO_PKG_VERSION_PATCH")),
    );

    /// How a refusal names this release, which has another layout than this build.
    pub fn as_other(self) -> String {
        if self == Release::OWN { format!("{self} from another build") } else { self.to_string() }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            // These releases have numbered their layouts instead.
            ..100 => f.write_str("0.6.0 or older"),
            number => write!(f, "{}.{}.{}", number / 10_000, number / 100 % 100, number % 100),
        }
    }
}

const fn number(digits: &str) -> u64 {
    match u64::from_str_radix(digits, 10) {
        Ok(number @ ..100) => number,
        _ => panic!("each number of the version has to be below 100"),
    }
}
