//! The version of rmw_shoal and the ROS 2 distribution that a context runs on. Both are for people to read: features
//! depend on capabilities.
//!
//! A context stores its id and the distribution's name in its entry before the entry becomes LIVE, and never changes
//! them. Older releases write neither word, so both may be left from the entry's previous owner. The name is therefore
//! valid only if the id beside it matches.

use std::sync::OnceLock;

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

static DISTRIBUTION: OnceLock<&'static str> = OnceLock::new();

/// Sets the distribution that contexts of this process report from now on, such as `jazzy`. Only the first call counts,
/// and only the first eight bytes of the name.
pub fn set_distribution(name: &'static str) {
    DISTRIBUTION.get_or_init(|| name);
}

/// The word with the name of this process's distribution. 0 for a program that belongs to none.
pub(crate) fn own_distribution_word() -> u64 {
    let name = DISTRIBUTION.get().map_or(&[][..], |name| name.as_bytes());
    u64::from_le_bytes(std::array::from_fn(|index| name.get(index).copied().unwrap_or(0)))
}

/// The name in a word. `None` if the word is 0 or damaged.
pub(crate) fn distribution_of_word(word: u64) -> Option<String> {
    let name: String = word.to_le_bytes().into_iter().take_while(|byte| *byte != 0).map(char::from).collect();
    Some(name).filter(|name| !name.is_empty() && name.chars().all(|c| c.is_ascii_graphic()))
}
