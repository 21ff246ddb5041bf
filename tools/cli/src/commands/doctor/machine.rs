//! Checks the machine: the file system of the domains, its size, the memory limit, logind, containers.

use crate::diagnosis::finding::{Finding, Level, note, ok, wrong};
use crate::diagnosis::space::room;
use crate::format::bytes;
use crate::machine::{self, logind};
use nix::unistd::AccessFlags;
use shoal_client::quoted;
use shoal_rmw::tools::DomainLocation;
use shoal_shm::cgroup::MemoryLimit;
use shoal_shm::segment::{Orphans, is_default_root};
use std::path::Path;
use std::time::Duration;

pub fn examine(location: &DomainLocation) -> Vec<Finding> {
    let root = &location.root;
    let mut findings = file_system(location);
    findings.extend(logind(root));
    findings.extend(container(root));
    findings
}

fn file_system(location: &DomainLocation) -> Vec<Finding> {
    let root = &location.root;
    let shown = root.display();
    let stat = match nix::sys::statfs::statfs(root) {
        Ok(stat) => stat,
        Err(e) => {
            let advice = "set SHOAL_DIR (or --dir) to a directory that this user can use, preferably on a tmpfs";
            return vec![wrong(format!("{shown} cannot be examined: {e}"), advice)];
        }
    };
    let mut findings = Vec::new();
    match stat.filesystem_type() {
        nix::sys::statfs::TMPFS_MAGIC => findings.push(ok(format!("{shown} is a tmpfs"))),
        nix::sys::statfs::NFS_SUPER_MAGIC => findings.push(wrong(
            format!("{shown} is a network file system, which cannot share memory"),
            "set SHOAL_DIR to a directory on a tmpfs of this machine",
        )),
        _ => findings.push(note(
            format!("{shown} is not a tmpfs: the kernel may write each message to a disk"),
            "set SHOAL_DIR to a directory on a tmpfs, such as /dev/shm",
        )),
    }
    findings.extend(room(location));
    if is_default_root(root) {
        findings.extend(orphans());
    } else {
        let size = stat.blocks() * stat.block_size().unsigned_abs();
        findings.extend(limit(root, size, MemoryLimit::find(&machine::root()).map(|limit| limit.bytes())));
    }
    if nix::unistd::access(root, AccessFlags::R_OK | AccessFlags::W_OK | AccessFlags::X_OK).is_err() {
        findings.push(wrong(
            format!("{shown} cannot be read and written by this user: nodes cannot start"),
            "set SHOAL_DIR to a directory that this user can read and write",
        ));
    }
    findings
}

/// Reports whether logind removes this user's files at the last logout, although nodes still use them. That is
/// systemd's default, and harmless while the user stays logged in, so it is only a remark.
fn logind(root: &Path) -> Option<Finding> {
    let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).ok().flatten()?;
    if !root.starts_with("/dev/shm") {
        return None;
    }
    Some(if logind::removes_files_of(&machine::root(), user.uid.as_raw(), &user.name)? {
        note(
            "logind removes this user's files from /dev/shm at the last logout (RemoveIPC): new nodes then lose contact with running ones that they cannot see in /proc, such as those in containers",
            format!("if nodes have to outlast your logout: loginctl enable-linger {}; or RemoveIPC=no in /etc/systemd/logind.conf; or run the nodes as a system user", quoted(&user.name)),
        )
        .level(Level::Remark)
    } else {
        ok("logind keeps the files in /dev/shm when this user logs out")
    })
}

fn orphans() -> Option<Finding> {
    let orphans = Orphans::find(Duration::ZERO);
    (orphans.count() > 0).then(|| {
        let what = format!("{} of System V memory belong to killed nodes whose files are gone", bytes(orphans.bytes()));
        note(what, "remove them with `shoal clean`")
    })
}

/// Checks the memory limit against a directory that the user has chosen. Shared memory is charged to the process that
/// writes it, and the kernel kills a process that exceeds the limit.
fn limit(root: &Path, size: u64, limit: Option<u64>) -> Option<Finding> {
    let limit = limit.filter(|&limit| limit <= size)?;
    let shown = root.display();
    Some(wrong(
        format!(
            "{shown} can grow to {}, but this control group may use only {} of memory: the kernel kills a node that \
             reaches the limit. If {shown} is full first, `publish` returns an error instead",
            bytes(size),
            bytes(limit)
        ),
        "make it clearly smaller than the limit (docker run --shm-size; mount -o remount,size=…), or raise the limit",
    ))
}

fn container(root: &Path) -> Option<Finding> {
    machine::is_in_container().then(|| {
        note(
            format!("this is a container: its nodes see those of other containers only if all share {}", root.display()),
            "mount the same volume there in all containers (see docs/deploy/containers.md), or for /dev/shm use --ipc=container:NAME; without SHOAL_GROUP the users have to be the same on the host, whatever their numbers are inside",
        )
        .level(Level::Remark)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memory_limit_is_reported_unless_the_file_system_is_full_first() {
        let is_reported = |memory| limit(Path::new("/dev/shm"), 64 << 20, memory).is_some();
        assert_eq!([Some(32 << 20), Some(64 << 20), Some(65 << 20), None].map(is_reported), [true, true, false, false]);
    }
}
