//! Where the shared files of a domain are, what its directory is called, and who may use it.

use std::fmt;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::path::{Path, PathBuf};

use shoal_registry::{Reach, Scope};
use shoal_shm::segment::{Access, DEFAULT_ROOT, chosen_root};

use crate::values::config::ignored;
use crate::values::error::{Error, Result};
use crate::values::machine;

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

/// The name of a domain's directory. Processes with the same `ROS_DOMAIN_ID` that would not find each other on DDS get
/// different directories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DomainName {
    /// The ordinary domain with this ID.
    Shared(usize),
    /// The domain of the processes in a network namespace that is separate from their computer's.
    OfNetwork {
        /// `ROS_DOMAIN_ID`.
        id: usize,
        /// The inode number of the namespace.
        namespace: u64,
    },
    /// The domain of one context whose discovery is off.
    Private {
        /// `ROS_DOMAIN_ID`.
        id: usize,
        /// Keeps other contexts from joining.
        random: u64,
    },
}

impl DomainName {
    /// The domain in which this process finds the nodes with this ID. A user who sets `SHOAL_DIR` has chosen which
    /// processes meet, whatever their network. But every shell of a robot has the directory of the systemd units, so
    /// that one connects only the services.
    pub fn of_process(id: usize) -> DomainName {
        let is_chosen = |root: PathBuf| root != Path::new(machine::SERVICES_ROOT) || machine::has_network_of_service();
        match if chosen_root().is_some_and(is_chosen) { None } else { machine::separate_network() } {
            Some(namespace) => DomainName::OfNetwork { id, namespace },
            None => DomainName::Shared(id),
        }
    }

    pub(super) fn of_context(id: usize, scope: Scope) -> DomainName {
        if scope == Scope::Node(Reach::Off) {
            return DomainName::Private { id, random: RandomState::new().build_hasher().finish() };
        }
        DomainName::of_process(id)
    }

    /// The domain whose directory has this name.
    pub fn parse(name: &str) -> Option<DomainName> {
        let Some((id, ending)) = name.split_once('.') else { return name.parse().ok().map(DomainName::Shared) };
        let id = id.parse().ok()?;
        match ending.split_once('-')? {
            ("net", namespace) => Some(DomainName::OfNetwork { id, namespace: namespace.parse().ok()? }),
            ("off", random) => Some(DomainName::Private { id, random: u64::from_str_radix(random, 16).ok()? }),
            _ => None,
        }
    }

    /// `ROS_DOMAIN_ID`.
    pub fn id(self) -> usize {
        match self {
            DomainName::Shared(id) | DomainName::OfNetwork { id, .. } | DomainName::Private { id, .. } => id,
        }
    }

    /// The name of the domain's journal directory. It leaves out the part that differs at each start.
    pub(super) fn of_journals(self) -> String {
        match self {
            DomainName::Shared(id) => id.to_string(),
            DomainName::OfNetwork { id, .. } => format!("{id}.net"),
            DomainName::Private { id, .. } => format!("{id}.off"),
        }
    }

    /// How the names of all domains of this kind and ID begin. `None` for the ordinary domain.
    pub(super) fn prefix(self) -> Option<String> {
        (self != DomainName::Shared(self.id())).then(|| self.of_journals() + "-")
    }
}

impl fmt::Display for DomainName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DomainName::Shared(id) => write!(f, "{id}"),
            DomainName::OfNetwork { id, namespace } => write!(f, "{id}.net-{namespace}"),
            DomainName::Private { id, random } => write!(f, "{id}.off-{random:016x}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_shm::segment::is_default_root;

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

    #[test]
    fn the_name_of_a_directory_gives_its_domain() {
        let names = [
            DomainName::Shared(7),
            DomainName::OfNetwork { id: 7, namespace: 4_026_532_301 },
            DomainName::Private { id: 7, random: 0xab },
        ];
        assert_eq!(names.map(|name| DomainName::parse(&name.to_string())), names.map(Some));
        assert_eq!(["4.7", "x.net-1", "7.net-", ""].map(DomainName::parse), [None; 4]);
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
