//! The facts about this machine that this crate and the tools read from `/proc`, `/run` and the like.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use shoal_shm::procfs;

/// The `SHOAL_DIR` of the systemd units in `packaging/systemd`.
pub const SERVICES_ROOT: &str = "/run/shoal";

/// The directory in which the machine's settings and its list of processes are found. A test supplies its own machine
/// with `SHOAL_TEST_MACHINE`.
pub fn root() -> PathBuf {
    std::env::var_os("SHOAL_TEST_MACHINE").map_or_else(|| PathBuf::from("/"), PathBuf::from)
}

/// [`SERVICES_ROOT`] below [`root`].
pub(crate) fn services_root() -> PathBuf {
    root().join(SERVICES_ROOT.trim_start_matches('/'))
}

/// Whether Docker or Podman runs this process.
pub fn is_in_container() -> bool {
    [".dockerenv", "run/.containerenv"].iter().any(|file| root().join(file).exists())
}

/// The inode number of this thread's network namespace, if the thread has left the network of its computer or
/// container, as under `unshare --net`. That network is the one of process 1. `None` also if `/proc` hides process 1.
pub(crate) fn separate_network() -> Option<u64> {
    if has_network_of("1")? {
        return None;
    }
    // A container that shares the PID namespace of its host or of another container sees their process 1.
    if root_mount(&read("/proc/1/mountinfo")) != root_mount(&read("/proc/thread-self/mountinfo")) {
        return None;
    }
    inode("/proc/thread-self/ns/net")
}

/// Whether this thread is in the network namespace that systemd has given to its service.
pub(crate) fn has_network_of_service() -> bool {
    std::env::var("SYSTEMD_EXEC_PID").is_ok_and(|pid| has_network_of(&pid) == Some(true))
}

/// Whether this thread is in the network namespace of a process. `None` if `/proc` does not show that process.
fn has_network_of(pid: &str) -> Option<bool> {
    // Only root may read `ns/net` of any process. But each namespace also has its own files in `net`, for any user.
    Some(inode(&format!("/proc/{pid}/net/dev"))? == inode("/proc/thread-self/net/dev")?)
}

fn inode(path: &str) -> Option<u64> {
    std::fs::metadata(path).ok().map(|found| found.ino())
}

/// The device and the directory that are mounted on `/`, from the text of a file `mountinfo`.
fn root_mount(mounts: &str) -> Option<(&str, &str)> {
    mounts.lines().rev().find_map(|mount| {
        let mut fields = mount.split(' ').skip(2);
        let (device, directory) = (fields.next()?, fields.next()?);
        (fields.next()? == "/").then_some((device, directory))
    })
}

/// A text that differs after each boot. `None` if it cannot be read.
pub fn boot_id() -> Option<String> {
    procfs::read("/proc/sys/kernel/random/boot_id").ok()
}

/// The name of this computer. Empty if it cannot be read.
pub fn host_name() -> String {
    read("/proc/sys/kernel/hostname").trim().to_owned()
}

/// The file locks of all processes, one in each line.
pub(crate) fn locks() -> String {
    read("/proc/locks")
}

/// The Unix sockets of this network namespace, one in each line.
pub(crate) fn unix_sockets() -> String {
    read("/proc/net/unix")
}

/// Whether this network namespace has an IPv4 route.
pub(crate) fn has_route() -> bool {
    read("/proc/net/route").lines().nth(1).is_some()
}

/// The name that was given to the file system on `/dev/shm`. Docker and Podman call it `shm`.
pub(crate) fn name_of_shm() -> Option<String> {
    let mounts = read("/proc/self/mounts");
    let newest = mounts.lines().rfind(|mount| mount.split(' ').nth(1) == Some("/dev/shm"))?;
    newest.split(' ').next().map(str::to_owned)
}

fn read(path: &str) -> String {
    procfs::read(path).unwrap_or_default()
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn the_root_mount_is_the_last_one_on_the_root_directory() {
        let mounts = "1 0 0:2 / / rw - rootfs rootfs rw\n29 1 8:1 /@ / rw - btrfs /dev/sda1 rw\n30 29 0:5 / /dev rw\n";
        assert_eq!([mounts, "30 29 0:5 / /dev rw", ""].map(root_mount), [Some(("8:1", "/@")), None, None]);
    }
}
