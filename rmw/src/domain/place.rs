//! Where the shared files of a domain are, what its directory is called, and who may use it.

use std::hash::{BuildHasher, Hasher};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use shoal_shm::segment::Access;

use crate::values::config::ignored;
use crate::values::error::{Error, Result};

const DEFAULT_ROOT: &str = "/dev/shm";

/// The settings of `SHOAL_DIR` and `SHOAL_GROUP`.
#[derive(Clone, Debug)]
pub struct DomainLocation {
    /// The directory of all domains.
    pub root: PathBuf,
    /// Who may join the domains.
    pub access: Access,
}

impl DomainLocation {
    /// Reads the settings. `SHOAL_DIR` replaces `/dev/shm`. `SHOAL_GROUP`, a group's name or number, opens the domains
    /// to that group.
    ///
    /// # Errors
    /// `SHOAL_GROUP` names a group that does not exist.
    pub fn from_environment() -> Result<DomainLocation> {
        let root = chosen_root().unwrap_or_else(|| DEFAULT_ROOT.into());
        Ok(DomainLocation { root, access: access_from_environment()? })
    }
}

/// Whether `root` is the default, `/dev/shm`, and the user has not set `SHOAL_DIR`.
pub(crate) fn is_default_root(root: &Path) -> bool {
    root == Path::new(DEFAULT_ROOT) && chosen_root().is_none()
}

/// Whether the user has chosen `root`, and a file system is mounted there, which may hide the files of running nodes.
pub(crate) fn is_chosen_mount_point(root: &Path) -> bool {
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    !is_default_root(root) && device(root) != device(&root.join(".."))
}

/// The value of `SHOAL_DIR`. An empty value counts as unset, because compose files and service units turn an unset
/// variable into an empty one.
fn chosen_root() -> Option<PathBuf> {
    std::env::var_os("SHOAL_DIR").filter(|root| !root.is_empty()).map(PathBuf::from)
}

/// Parses a value of `ROS_DOMAIN_ID` as rcl does, which uses `strtoul` with base 0: `052` and `0x2a` are 42, a blank or
/// a sign may come before the digits, and what follows them is ignored. An empty value is domain 0.
///
/// # Errors
/// rcl refuses the value too: it has no digits, a zero is followed by other characters, or the number has more than 64
/// bits.
pub fn domain_id(text: &str) -> Result<usize> {
    let wrong = |why| {
        Error::InvalidArgument(format!(
            "the domain \"{text}\" {why}; give a number, such as 42 or 0x2a, here or in ROS_DOMAIN_ID"
        ))
    };
    let number = text.trim_start_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']);
    let unsigned = number.strip_prefix(['+', '-']).unwrap_or(number);
    let hexadecimal = unsigned.strip_prefix("0x").or_else(|| unsigned.strip_prefix("0X"));
    let (digits, radix) = match hexadecimal.filter(|rest| rest.starts_with(|c: char| c.is_ascii_hexdigit())) {
        Some(rest) => (rest, 16),
        None => (unsigned, if unsigned.starts_with('0') { 8 } else { 10 }),
    };
    let end = digits.find(|c: char| !c.is_digit(radix)).unwrap_or(digits.len());
    let value = match &digits[..end] {
        "" if text.is_empty() => 0,
        "" => return Err(wrong("is no number")),
        digits => usize::from_str_radix(digits, radix).map_err(|_| wrong("is too large"))?,
    };
    if value == 0 && end < digits.len() {
        return Err(wrong("is no number"));
    }
    match if number.starts_with('-') { value.wrapping_neg() } else { value } {
        // RMW_DEFAULT_DOMAIN_ID: the middleware chooses.
        usize::MAX => Ok(0),
        id => Ok(id),
    }
}

fn access_from_environment() -> Result<Access> {
    let Some(group) = ignored::value("SHOAL_GROUP") else {
        return Ok(Access::Owner);
    };
    if let Ok(gid) = group.parse::<u32>() {
        return Ok(Access::Group(gid));
    }
    match nix::unistd::Group::from_name(&group) {
        Ok(Some(found)) => Ok(Access::Group(found.gid.as_raw())),
        _ => Err(Error::InvalidArgument(format!(
            "SHOAL_GROUP='{group}' is not a group of this machine; give a name or number that `getent group` lists"
        ))),
    }
}

/// Which other contexts a context can discover (`ROS_AUTOMATIC_DISCOVERY_RANGE`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discovery {
    /// No other context.
    Off,
    /// All contexts on this host.
    Localhost,
    /// Like [`Localhost`](Self::Localhost): this middleware does not leave the host.
    Subnet,
    /// The same as for [`Localhost`](Self::Localhost).
    SystemDefault,
}

/// The prefix of the names of private domains, which have one context because discovery is off.
pub(super) fn private_prefix(domain_id: usize) -> String {
    format!("{domain_id}.off-")
}

/// The name of the domain's journal directory. A context with discovery off shares its journals with earlier contexts
/// that had discovery off.
pub(super) fn domain_of_journals(domain_id: usize, discovery: Discovery) -> String {
    match discovery {
        Discovery::Off => format!("{domain_id}.off"),
        Discovery::Localhost | Discovery::Subnet | Discovery::SystemDefault => domain_id.to_string(),
    }
}

pub(super) fn domain_name(domain_id: usize, discovery: Discovery) -> String {
    match discovery {
        Discovery::Off => {
            let random = std::collections::hash_map::RandomState::new().build_hasher().finish();
            format!("{}{random:016x}", private_prefix(domain_id))
        }
        Discovery::Localhost | Discovery::Subnet | Discovery::SystemDefault => domain_id.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_shoal_dir_is_none() {
        let with_empty_dir = |mut command: std::process::Command| {
            command.env("SHOAL_DIR", "");
            command
        };
        shoal_test_support::isolated_with(with_empty_dir, || {
            assert!(is_default_root(&DomainLocation::from_environment().expect("no group is set").root));
        });
    }

    /// The expected ids are what `rcl_get_default_domain_id` returns for each text.
    #[test]
    fn a_domain_is_the_one_that_ros_makes_of_the_text() {
        for (text, id) in [
            ("", 0),
            ("42", 42),
            ("052", 42),
            ("0x2a", 42),
            ("0X2A", 42),
            (" \t5 ", 5),
            ("+5", 5),
            ("5abc", 5),
            ("019", 1),
            ("4.7", 4),
            ("00", 0),
            ("-0", 0),
            ("-1", 0),
            ("-5", usize::MAX - 4),
            ("18446744073709551614", usize::MAX - 1),
        ] {
            assert_eq!(domain_id(text).ok(), Some(id), "{text:?}");
        }
        for text in
            [" ", "+", "abc", "0x", "08", "0 ", "0.5", "0b11", "٤", "18446744073709551616", "-99999999999999999999"]
        {
            let error = domain_id(text).expect_err(text).to_string();
            assert!(error.contains(&format!("\"{text}\"")), "{error}");
        }
    }
}
