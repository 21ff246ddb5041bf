//! The facts about this machine that this crate and the tools read from `/proc`, `/run` and the like.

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
