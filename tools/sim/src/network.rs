//! Chooses the network of the runs. Seeds that run in parallel must not share ports or multicast groups.

use crate::error::{Context, Error};
use crate::linux::namespace;
use crate::options::{NetworkChoice, Options};
use crate::terminal::print;
use nix::fcntl::{FcntlArg, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};
use std::os::fd::OwnedFd;

pub enum Network {
    /// Each run has a network namespace. With `may_leave`, a run that needs the outside restarts on the host's network.
    Own {
        may_leave: bool,
    },
    Host,
    /// On the host's network, the first run that uses a port of this computer locks the other runs out.
    HostLocked(PortLock),
}

impl Network {
    pub fn choose(options: &Options) -> Result<Self, Error> {
        let is_search = options.seeds.is_some();
        let default = if is_search { NetworkChoice::Own } else { NetworkChoice::Host };
        let choice = options.network.unwrap_or(default);
        if choice == NetworkChoice::Own {
            let Err(error) = namespace::try_network() else {
                return Ok(Self::Own { may_leave: options.network.is_none() });
            };
            let cost = if is_search {
                "Seeds that use ports or multicast run one at a time, and other programs can disturb them"
            } else {
                "Other programs can disturb it through ports and multicast"
            };
            print(format_args!(
                "network namespaces are refused here ({error}), so the command uses the host's network. {cost}. {}",
                remedy(crate::linux::procfs::kernel_setting)
            ));
        }
        Self::of_host(options)
    }

    pub fn of_host(options: &Options) -> Result<Self, Error> {
        if options.seeds.is_none() {
            return Ok(Self::Host);
        }
        let file = memfd_create(c"shoal-sim-network", MFdFlags::MFD_CLOEXEC).context("create a lock")?;
        Ok(Self::HostLocked(PortLock(file)))
    }
}

/// The kernel settings that refuse user namespaces: the name, the value that refuses them, and one that allows them.
const SETTINGS: [(&str, &str, &str); 3] = [
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("user.max_user_namespaces", "0", "10000"),
];

/// How to get a network namespace. `read` returns the value of a kernel setting.
fn remedy(read: impl Fn(&str) -> Option<String>) -> String {
    const IN_DOCKER: &str = "In Docker, use `--security-opt seccomp=unconfined` and a user other than root";
    for (name, refusing, allowing) in SETTINGS {
        if read(name).is_some_and(|value| value.trim() == refusing) {
            return format!("`sudo sysctl {name}={allowing}` allows them to all users until a reboot. {IN_DOCKER} too");
        }
    }
    IN_DOCKER.to_owned()
}

/// A lock that each supervisor inherits. A supervisor holds the lock from [`try_lock`](Self::try_lock) until it ends.
pub struct PortLock(OwnedFd);

impl PortLock {
    pub fn try_lock(&self) -> bool {
        let all = libc::flock { l_type: libc::F_WRLCK as _, l_whence: 0, l_start: 0, l_len: 0, l_pid: 0 };
        fcntl(&self.0, FcntlArg::F_SETLK(&all)).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_names_only_a_setting_that_refuses_namespaces() {
        let ubuntu = remedy(|_| Some("1\n".into()));
        assert!(ubuntu.starts_with("`sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`"), "{ubuntu}");
        let debian = remedy(|name| (!name.contains("apparmor")).then(|| "1\n".into()));
        assert!(debian.starts_with("In Docker"), "{debian}");
    }
}
