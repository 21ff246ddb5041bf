//! The version of rmw_shoal that a context runs on. It is for people to read: features depend on capabilities.

/// The major, minor and patch number of a release.
#[derive(Copy, Clone, Eq, PartialEq, Ord, PartialOrd, Debug)]
pub struct Version([u16; 3]);

impl Version {
    /// The version of this build.
    pub(crate) const OWN: Version = Version([
        number(env!("CARGO_PKG_VERSION_MAJOR")),
        number(env!("CARGO_PKG_VERSION_MINOR")),
        number(env!("CARGO_PKG_VERSION_PATCH")),
    ]);

    /// The version of all releases that do not write theirs into the registry.
    pub(crate) const FIRST: Version = Version([0, 1, 0]);

    /// The first release that reads the QoS overrides in `SHOAL_CONFIG`.
    pub const WITH_OVERRIDES: Version = Version([0, 5, 0]);

    /// The word for a context entry: `{0:16 | major:16 | minor:16 | patch:16}`.
    pub(crate) fn word(self) -> u64 {
        let [major, minor, patch] = self.0.map(u64::from);
        major << 32 | minor << 16 | patch
    }

    pub(crate) fn of_word(word: u64) -> Version {
        Version([(word >> 32) as u16, (word >> 16) as u16, word as u16])
    }
}

impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

const fn number(digits: &str) -> u16 {
    match u16::from_str_radix(digits, 10) {
        Ok(number) => number,
        Err(_) => panic!("each number of the version has to fit 16 bits"),
    }
}
