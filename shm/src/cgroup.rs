//! The memory limit of this process's control groups. Shared memory is charged to the process that writes it, and the
//! kernel kills a process of a group that exceeds its limit.

use crate::procfs;
use procfs_core::process::MountInfo;
use procfs_core::{ProcessCGroup, ProcessCGroups};
use std::fs::{File, read_to_string};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

/// The lowest limit of this process's control group and its parents.
#[derive(Debug)]
pub struct MemoryLimit {
    bytes: u64,
    /// The file `memory.stat` of the group with that limit.
    statistics: Option<File>,
}

/// The bytes of a control group that the kernel cannot simply drop.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    /// Heaps and stacks.
    pub(crate) private: u64,
    /// Files in any tmpfs, and System V segments.
    pub(crate) shared: u64,
}

impl MemoryLimit {
    /// Finds the limit. `system` is the root directory.
    pub fn find(system: &Path) -> Option<MemoryLimit> {
        let ProcessCGroups(groups) = procfs::parse(system.join("proc/self/cgroup"))?;
        let mounts = procfs::read(system.join("proc/self/mountinfo")).ok()?;
        // Line by line, because the library refuses a mount whose source is empty.
        let lines = mounts.lines().filter(|line| line.contains(" - cgroup"));
        let mounts = Vec::from_iter(lines.flat_map(MountInfo::from_line));
        groups.iter().filter_map(|group| limit_of(system, group, &mounts)).min_by_key(MemoryLimit::bytes)
    }

    /// The limit in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The same number for all processes under this limit.
    pub(crate) fn id(&self) -> u64 {
        self.statistics.as_ref().and_then(|file| file.metadata().ok()).map_or(0, |found| found.ino())
    }

    /// What the group uses now. Makes one system call, and does not allocate.
    pub(crate) fn usage(&self) -> Option<Usage> {
        let mut buffer = [0; 2048];
        let len = self.statistics.as_ref()?.read_at(&mut buffer, 0).ok()?;
        let text = str::from_utf8(&buffer[..len]).ok()?;
        let field = |name| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
        // In version 1, only the fields `total_…` include the groups below.
        let private = field("total_rss").or_else(|| field("anon"))?;
        Some(Usage { private, shared: field("total_shmem").or_else(|| field("shmem"))? })
    }
}

/// The limit in one hierarchy, if it limits memory. Hierarchy 0 is that of version 2 of the control groups.
fn limit_of(system: &Path, group: &ProcessCGroup, mounts: &[MountInfo]) -> Option<MemoryLimit> {
    let has_memory = |mount: &&MountInfo| mount.fs_type == "cgroup" && mount.super_options.contains_key("memory");
    let (mount, file) = if group.hierarchy == 0 {
        (mounts.iter().find(|mount| mount.fs_type == "cgroup2")?, "memory.max")
    } else if group.controllers.iter().any(|name| name == "memory") {
        (mounts.iter().find(has_memory)?, "memory.limit_in_bytes")
    } else {
        return None;
    };
    let top = system.join(mount.mount_point.trim_prefix("/"));
    // In a container, the group's path may be outside the mount. The mount point is then the process's own group.
    let own = top.join(Path::new(&group.pathname).strip_prefix(&mount.root).unwrap_or(Path::new("")));
    let dirs = own.ancestors().take_while(|dir| dir.starts_with(&top));
    // Among equal limits the outermost one is reached first, and has the shortest path.
    let limits = dirs.filter_map(|dir| Some((read_to_string(dir.join(file)).ok()?.trim().parse().ok()?, dir)));
    let (bytes, dir) = limits.min()?;
    Some(MemoryLimit { bytes, statistics: File::open(dir.join("memory.stat")).ok() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::Machine;

    fn limit(system: &Path) -> Option<u64> {
        MemoryLimit::find(system).map(|limit| limit.bytes())
    }

    #[test]
    fn the_usage_includes_the_groups_below_in_either_version() {
        let old =
            "cache 9\nrss 1\nrss_huge 7\nshmem 2\ntotal_cache 9\ntotal_rss 30\ntotal_rss_huge 7\ntotal_shmem 40\n";
        for statistics in [old, "anon 30\nfile 50\nshmem 40\nanon_thp 7\nshmem_thp 8\n"] {
            let system = Machine::with_files(&[
                ("proc/self/cgroup", "0::/\n"),
                ("proc/self/mountinfo", "33 30 0:28 / /sys/fs/cgroup ro - cgroup2 cgroup rw\n"),
                ("sys/fs/cgroup/memory.max", "4096\n"),
                ("sys/fs/cgroup/memory.stat", statistics),
            ]);
            let usage = MemoryLimit::find(system.root()).and_then(|limit| limit.usage());
            assert_eq!(usage, Some(Usage { private: 30, shared: 40 }));
        }
    }

    #[test]
    fn the_lowest_limit_on_the_way_up_counts() {
        let system = Machine::with_files(&[
            ("proc/self/cgroup", "0::/robot.slice/camera.service\n"),
            ("proc/self/mountinfo", "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"),
            ("sys/fs/cgroup/robot.slice/camera.service/memory.max", "max\n"),
            ("sys/fs/cgroup/robot.slice/memory.max", "1073741824\n"),
            ("sys/fs/cgroup/other.slice/memory.max", "4096\n"),
        ]);
        assert_eq!(limit(system.root()), Some(1 << 30));
    }

    #[test]
    fn a_container_finds_its_limit_in_either_version() {
        let mounts = "31 30 0:27 /docker/f00 /sys/fs/cgroup/cpu ro - cgroup cgroup rw,cpu,cpuacct\n\
                      33 30 0:28 /docker/f00 /sys/fs/cgroup/memory ro master:12 - cgroup cgroup rw,memory\n";
        let old = Machine::with_files(&[
            ("proc/self/cgroup", "5:cpu,cpuacct:/docker/f00\n4:memory:/docker/f00\n0::/docker/f00\n"),
            ("proc/self/mountinfo", mounts),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456\n"),
        ]);
        assert_eq!(limit(old.root()), Some(256 << 20));
        let new = Machine::with_files(&[
            ("proc/self/cgroup", "0::/\n"),
            ("proc/self/mountinfo", "33 30 0:28 / /sys/fs/cgroup ro - cgroup2 cgroup rw\n"),
            ("sys/fs/cgroup/memory.max", "268435456\n"),
        ]);
        assert_eq!(limit(new.root()), Some(256 << 20));
    }

    #[test]
    fn no_limit_is_none() {
        let system = Machine::with_files(&[
            ("proc/self/cgroup", "0::/user.slice\n"),
            ("proc/self/mountinfo", "30 24 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n"),
            ("sys/fs/cgroup/user.slice/memory.max", "max\n"),
        ]);
        assert_eq!(limit(system.root()), None);
    }

    #[test]
    fn a_mount_point_that_is_not_utf_8_does_not_hide_the_limit() {
        let system = Machine::with_files(&[("proc/self/cgroup", "0::/\n"), ("sys/fs/cgroup/memory.max", "4096\n")]);
        let mounts =
            b"29 24 8:1 / /media/cl\xe9 rw - vfat /dev/sda1 rw\n30 24 0:26 / /sys/fs/cgroup rw - cgroup2 none rw\n";
        std::fs::write(system.root().join("proc/self/mountinfo"), mounts).expect("written");
        assert_eq!(limit(system.root()), Some(4096));
    }
}
