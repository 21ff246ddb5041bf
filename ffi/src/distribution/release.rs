//! Which distribution a release of the package `rmw` belongs to. `build.rs` uses this file, too.

use std::fmt;
use std::path::Path;

/// The major and minor version of `rmw`. They are fixed for each distribution; only Rolling changes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(u32, u32);

const HUMBLE: Release = Release(6, 1);
const LYRICAL: Release = Release(7, 10);

/// The distributions that the plugin supports.
const SUPPORTED: [(Release, &str); 4] =
    [(HUMBLE, "humble"), (Release(7, 3), "jazzy"), (Release(7, 8), "kilted"), (LYRICAL, "lyrical")];

/// Distributions that reached their end of life before the plugin supported them.
const ENDED: [(Release, &str); 3] = [(Release(1, 0), "foxy"), (Release(3, 3), "galactic"), (Release(7, 1), "iron")];

impl Release {
    /// Reads a version such as `7.3.2`.
    pub fn parse(version: &str) -> Option<Release> {
        let mut numbers = version.trim().split('.').map(str::parse);
        Some(Release(numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// The release that is installed in a prefix. `None` if the prefix lacks the `package.xml` of `rmw`.
    pub fn installed(prefix: &Path) -> Option<Release> {
        let manifest = std::fs::read_to_string(prefix.join("share/rmw/package.xml")).ok()?;
        Release::parse(manifest.split_once("<version>")?.1.split_once('<')?.0)
    }

    /// The distribution, as in `ROS_DISTRO`. `None` for Rolling, and for a distribution that is not known here yet.
    pub fn name(self) -> Option<&'static str> {
        SUPPORTED.iter().chain(&ENDED).find(|(release, _)| *release == self).map(|(_, name)| *name)
    }

    /// Whether the plugin cannot be built for this release, because its distribution has ended.
    pub fn has_ended(self) -> bool {
        self < HUMBLE || ENDED.iter().any(|(release, _)| *release == self)
    }

    /// Like [`name`](Self::name), but falls back to `sourced`, the value of `ROS_DISTRO`, if that is not the name of a
    /// known distribution. For the newest release such a name takes precedence, because the next distribution starts
    /// out with the same version of `rmw`.
    pub fn name_or(self, sourced: Option<&str>) -> Option<&str> {
        let is_new = |name: &&str| !name.is_empty() && SUPPORTED.iter().chain(&ENDED).all(|(_, known)| known != name);
        let unknown = sourced.filter(is_new);
        if self == LYRICAL {
            return unknown.or(self.name());
        }
        self.name().or(unknown)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

/// Whether `cargo xtask build` knows this distribution.
pub fn is_supported(name: &str) -> bool {
    SUPPORTED.iter().any(|(_, known)| *known == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(version: &str, sourced: Option<&'static str>) -> Option<&'static str> {
        Release::parse(version).expect("a version").name_or(sourced)
    }

    #[test]
    fn every_update_of_a_distribution_has_its_name() {
        for (version, expected) in [("6.1.0", "humble"), ("7.3.0", "jazzy"), ("7.3.3", "jazzy"), ("7.10.1", "lyrical")]
        {
            assert_eq!(name(version, Some("kilted")), Some(expected));
            assert!(!Release::parse(version).expect("a version").has_ended());
        }
        assert_eq!(name("7.1.0", None), Some("iron"));
        assert!(Release(7, 1).has_ended() && Release(5, 0).has_ended());
    }

    #[test]
    fn an_unknown_distribution_is_not_taken_for_a_known_one() {
        assert_eq!(name("7.11.0", Some("rolling")), Some("rolling"));
        assert_eq!(name("7.10.1", Some("rolling")), Some("rolling"));
        for sourced in [None, Some(""), Some("lyrical")] {
            assert_eq!(name("7.11.0", sourced), None);
        }
        assert!(!Release(8, 0).has_ended());
    }
}
