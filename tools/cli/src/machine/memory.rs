//! Reads the memory limit of this process's control groups. Shared memory is charged to the process that writes it.

use shoal_shm::procfs;
use std::fs::read_to_string;
use std::path::Path;

/// The lowest limit, in bytes, of this process's control group and its parents. `system` is the root directory.
pub fn limit(system: &Path) -> Option<u64> {
    let groups = procfs::read(system.join("proc/self/cgroup")).ok()?;
    let mounts = procfs::read(system.join("proc/self/mountinfo")).ok()?;
    groups.lines().filter_map(|group| limit_of(system, group, &mounts)).min()
}

/// The limit in one hierarchy, if it limits memory. `group` is a line like `0::/a/b` (version 2) or `4:memory:/a/b`
/// (version 1).
fn limit_of(system: &Path, group: &str, mounts: &str) -> Option<u64> {
    let mut parts = group.splitn(3, ':').skip(1);
    let (controllers, group) = (parts.next()?, parts.next()?);
    let (kind, option, file) = match controllers {
        "" => ("cgroup2", None, "memory.max"),
        _ if controllers.split(',').any(|name| name == "memory") => ("cgroup", Some("memory"), "memory.limit_in_bytes"),
        _ => return None,
    };
    let (root, mounted_at) = mounts.lines().find_map(|mount| parse_mount(mount, kind, option))?;
    let top = system.join(mounted_at.trim_start_matches('/'));
    // In a container, the group's path may be outside the mount. The mount point is then the process's own group.
    let own = Path::new(group).strip_prefix(root).map_or_else(|_| top.clone(), |below| top.join(below));
    let limits = own.ancestors().take_while(|dir| dir.starts_with(&top));
    limits.filter_map(|dir| read_to_string(dir.join(file)).ok()?.trim().parse().ok()).min()
}

/// Parses a line of `mountinfo`. For a mount of this kind: the mounted directory, and the place where it is mounted.
fn parse_mount<'a>(mount: &'a str, kind: &str, option: Option<&str>) -> Option<(&'a str, &'a str)> {
    let (mount_fields, fs_fields) = mount.split_once(" - ")?;
    let mut fs_fields = fs_fields.split(' ');
    let matches = fs_fields.next() == Some(kind)
        && option.is_none_or(|o| fs_fields.nth(1).is_some_and(|all| all.split(',').any(|a| a == o)));
    let mut mount_fields = mount_fields.split(' ').skip(3);
    matches.then_some((mount_fields.next()?, mount_fields.next()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::Machine;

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
