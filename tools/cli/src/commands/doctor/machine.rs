//! Checks the machine: the file system of the domains, its size, the memory limit, logind, containers.

use crate::diagnosis::finding::{Finding, Level, note, ok, wrong};
use crate::diagnosis::space::{Space, room};
use crate::format::bytes;
use crate::machine::{self, logind, memory};
use nix::unistd::AccessFlags;
use shoal_client::quoted;
use std::path::Path;

pub fn examine(root: &Path) -> Vec<Finding> {
    let mut findings = file_system(root);
    findings.extend(logind(root));
    findings.extend(container(root));
    findings
}

fn file_system(root: &Path) -> Vec<Finding> {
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
    let space = Space::of(&stat);
    findings.extend(room(root, space));
    findings.extend(limit(root, space.size, memory::limit(&machine::root())));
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
            "logind removes this user's files from /dev/shm at the last logout (RemoveIPC): nodes that are still running then lose contact with new ones",
            format!("if nodes have to outlast your logout: loginctl enable-linger {}; or RemoveIPC=no in /etc/systemd/logind.conf; or run the nodes as a system user", quoted(&user.name)),
        )
        .level(Level::Remark)
    } else {
        ok("logind keeps the files in /dev/shm when this user logs out")
    })
}

/// Checks the memory limit. Shared memory is charged to the process that writes it, and the kernel kills a process that
/// exceeds the limit.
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
