//! Who may join a domain, and the names, owners and permission bits that follow from that choice.

use super::sys;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;

/// How often a process tries to create a directory or file that others keep removing. The last process that leaves a
/// domain removes its directory, so a process that joins just then has to start again.
pub(super) const ATTEMPTS: usize = 1000;

/// Who may join a domain.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Access {
    /// Processes of the same effective user. Directories have mode 0700, files 0600.
    Owner,
    /// Processes of the user with this id. Only root can inspect the domains of another user this way, and no process
    /// joins a domain this way.
    User(u32),
    /// Members of the group with this id. Directories have mode 0770, files 0660.
    Group(u32),
}

impl Access {
    /// The usual name of the directory that holds all domains of this user or group. The directory has another name if
    /// a process in a user namespace created it: see `DomainDir::parent_of`.
    pub fn directory_name(self) -> String {
        match self {
            Access::Owner => format!("shoal-{}", sys::effective_uid()),
            Access::User(uid) => format!("shoal-{uid}"),
            Access::Group(gid) => format!("shoal-g{gid}"),
        }
    }

    /// The name that a process in a user namespace gives to the directory of all domains. It cannot collide with the
    /// usual name of any user or group.
    pub(super) fn foreign_name(self, number: usize) -> String {
        format!("{}ns{number}", self.prefix())
    }

    /// Whether a process in some user namespace could have given this name to the directory of this user's or group's
    /// domains.
    pub(super) fn may_use_name(self, name: &str) -> bool {
        let number = name.strip_prefix(self.prefix()).map(|rest| rest.strip_prefix("ns").unwrap_or(rest));
        number.is_some_and(|number| number.parse::<u32>().is_ok())
    }

    fn prefix(self) -> &'static str {
        match self {
            Access::Owner | Access::User(_) => "shoal-",
            Access::Group(_) => "shoal-g",
        }
    }

    /// The user or group whose domains are in the directory `name`, with ids as this user namespace sees them. `None`
    /// if `name` is not such a directory.
    pub fn of_directory(name: &str, found: &Metadata) -> Option<Access> {
        let owners = [Access::User(found.uid()), Access::Group(found.gid())];
        owners.into_iter().find(|access| found.is_dir() && access.may_use_name(name))
    }

    /// The uid that the kernel reports for every user who has no mapping in this user namespace.
    pub fn unmapped_uid() -> u32 {
        read_overflow_id("/proc/sys/kernel/overflowuid")
    }

    /// Like [`unmapped_uid`](Self::unmapped_uid), for groups.
    pub fn unmapped_gid() -> u32 {
        read_overflow_id("/proc/sys/kernel/overflowgid")
    }

    pub(super) fn directory_mode(self) -> u32 {
        match self {
            Access::Owner | Access::User(_) => 0o700,
            Access::Group(_) => 0o770,
        }
    }

    pub(super) fn file_mode(self, shared: Sharing) -> u32 {
        match (self, shared) {
            (Access::Owner | Access::User(_), Sharing::Written) => 0o600,
            (Access::Group(_), Sharing::Written) => 0o660,
            (Access::Owner | Access::User(_), Sharing::Read) => 0o400,
            (Access::Group(_), Sharing::Read) => 0o460,
        }
    }

    /// Checks the owner of a file or directory. If the owner is wrong, returns the actual and the expected owner as
    /// text.
    pub(super) fn wrong_owner(self, found: &Metadata) -> Option<(String, String)> {
        let (kind, owner, me) = match self {
            Access::Owner => ("uid", found.uid(), sys::effective_uid()),
            Access::User(uid) => ("uid", found.uid(), uid),
            Access::Group(gid) => ("gid", found.gid(), gid),
        };
        (owner != me).then(|| (format!("{kind} {owner}"), format!("{kind} {me}")))
    }
}

fn read_overflow_id(setting: &str) -> u32 {
    const DEFAULT: u32 = 65534;
    std::fs::read_to_string(setting).ok().and_then(|text| text.trim().parse().ok()).unwrap_or(DEFAULT)
}

/// What other processes of a domain do with a file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Sharing {
    /// Other processes only read the file, except to evict a block. An evictor that runs as the file's owner adds the
    /// write permission when it needs it. Other members of a group cannot `chmod` the file, so the group has the write
    /// permission from the start (mode 0460).
    Read,
    /// Other processes read and write the file.
    Written,
}
