//! The ROS processes of this machine, as `/proc` shows them: which middleware they use, and whether they are stopped.

use nix::time::ClockId;
use nix::unistd::Pid;
use procfs_core::process::{Schedstat, Status};
use shoal_rmw::machine;
use shoal_rmw::tools::{DomainName, domain_id};
use shoal_shm::procfs;
use std::collections::HashMap;
use std::ffi::OsStr;
use std::fs::read_dir;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Identifies a file by its device and inode. The path would not do, because it may differ inside a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    pub fn of(file: &std::fs::Metadata) -> FileId {
        FileId { device: file.dev(), inode: file.ino() }
    }
}

/// For how many ns a thread has run, and has waited for a CPU.
#[derive(Clone, Copy)]
pub struct CpuTimes {
    pub ran: u64,
    pub waited: u64,
    /// It runs or waits for a CPU now.
    pub is_runnable: bool,
}

/// A process that has a ROS 2 middleware loaded. Only root can see the processes of other users.
#[derive(Clone, Debug, Default)]
pub struct Process {
    /// The PID in the PID namespace of `shoal`.
    pub pid: u32,
    /// The PID in the process's own PID namespace. The process writes this PID into the registry.
    own_pid: u32,
    /// The folder of the process in `/proc`.
    folder: PathBuf,
    pub name: String,
    /// Whether the process is stopped by a signal or by a debugger.
    pub is_stopped: bool,
    /// The copy of librmw_shoal.so that the process has loaded.
    pub plugin: Option<PathBuf>,
    /// Other middlewares that the process has loaded, such as `rmw_fastrtps_cpp`.
    pub others: Vec<String>,
    /// The registry files that the process has mapped, with their paths.
    registries: Vec<(FileId, PathBuf)>,
}

impl Process {
    /// Whether this is the process that has written `pid` into the given registry.
    pub fn is(&self, pid: u32, registry: FileId) -> bool {
        self.own_pid == pid && self.is_in(registry)
    }

    pub fn is_in(&self, registry: FileId) -> bool {
        self.registries.iter().any(|(file, _)| *file == registry)
    }

    /// The paths of the registries of the domains that the process has joined.
    pub fn domains(&self) -> impl Iterator<Item = &Path> {
        self.registries.iter().map(|(_, path)| path.as_path())
    }

    /// The environment with which the process was started. `None` if it cannot be read.
    pub fn variables(&self) -> Option<HashMap<String, String>> {
        let all = procfs::read(self.folder.join("environ")).ok()?;
        let entries = all.split('\0').filter_map(|entry| entry.split_once('='));
        Some(entries.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Whether the process was started with the `ROS_DOMAIN_ID` of this domain. True if its environment cannot be read.
    pub fn has_domain_id(&self, domain: &str) -> bool {
        let Some(variables) = self.variables() else { return true };
        let own = domain_id(variables.get("ROS_DOMAIN_ID").map_or("", String::as_str));
        own.is_ok_and(|own| DomainName::parse(domain).is_some_and(|name| name.id() == own))
    }

    /// Whether the process has the network namespace of this process. True if that cannot be read, unless the process
    /// has ended meanwhile.
    pub fn is_on_our_network(&self) -> bool {
        let theirs = std::fs::read_link(self.folder.join("ns/net"));
        match (theirs, std::fs::read_link("/proc/self/ns/net")) {
            (Ok(theirs), Ok(ours)) => theirs == ours,
            _ => std::fs::read(self.folder.join("maps")).is_ok_and(|maps| !maps.is_empty()),
        }
    }

    /// Translates a thread ID from the process's PID namespace to ours. `None`: the thread has exited.
    pub fn thread(&self, own_id: u32) -> Option<u32> {
        let tasks = self.folder.join("task");
        if self.pid == self.own_pid {
            return tasks.join(own_id.to_string()).exists().then_some(own_id);
        }
        let mut ids = read_dir(&tasks).ok()?.flatten().filter_map(|task| task.file_name().to_str()?.parse().ok());
        ids.find(|id: &u32| {
            procfs::parse(tasks.join(format!("{id}/status")))
                .is_some_and(|status| innermost_id(&status) == Some(own_id))
        })
    }

    /// `None`: the thread has ended, or the kernel keeps no such statistics.
    pub fn cpu_times(&self, thread: u32) -> Option<CpuTimes> {
        let task = self.folder.join(format!("task/{thread}"));
        let statistics: Schedstat = procfs::parse(task.join("schedstat"))?;
        let is_runnable = procfs::Stat::read(task.join("stat"))?.is_runnable();
        Some(CpuTimes { ran: statistics.sum_exec_runtime, waited: statistics.run_delay, is_runnable })
    }

    /// The CPU time of all threads since the process started.
    pub fn cpu_time(&self) -> Option<Duration> {
        Some(ClockId::pid_cpu_clock_id(Pid::from_raw(self.pid.try_into().ok()?)).ok()?.now().ok()?.into())
    }

    /// Reads the name and state of the process again. False: the process has ended.
    pub fn update(&mut self) -> bool {
        let Some(stat) = procfs::Stat::read(self.folder.join("stat")) else { return false };
        self.is_stopped = stat.is_stopped();
        self.name = stat.name;
        true
    }

    /// Whether the process uses another middleware instead of rmw_shoal.
    pub fn is_foreign(&self) -> bool {
        self.plugin.is_none() && self.registries.is_empty() && !self.others.is_empty()
    }

    /// Whether the process has loaded a middleware that speaks DDS.
    pub fn uses_dds(&self) -> bool {
        self.others.iter().any(|name| name.contains("dds") || name.contains("fastrtps"))
    }
}

/// The ID that a process or thread has in its own PID namespace.
fn innermost_id(status: &Status) -> Option<u32> {
    Some(status.nspid.as_ref()?.last()?.cast_unsigned())
}

pub fn all() -> Vec<Process> {
    procfs::processes(&machine::root()).filter_map(|(pid, folder)| read_process(pid, &folder)).collect()
}

fn read_process(pid: u32, path: &Path) -> Option<Process> {
    let mut process = Process { pid, own_pid: pid, folder: path.to_owned(), ..Process::default() };
    for line in std::fs::read(path.join("maps")).ok()?.split(|byte| *byte == b'\n') {
        add_mapping(&mut process, line);
    }
    if process.plugin.is_none() && process.others.is_empty() && process.registries.is_empty() {
        return None;
    }
    process.own_pid = procfs::parse(path.join("status")).as_ref().and_then(innermost_id).unwrap_or(pid);
    process.update().then_some(process)
}

/// Reads a line of `maps`: `addresses mode offset device inode path`. The path may have blanks, and need not be UTF-8.
fn add_mapping(process: &mut Process, line: &[u8]) {
    let Some(start) = line.iter().position(|byte| *byte == b'/') else { return };
    let (columns, path) = line.split_at(start);
    let path = Path::new(OsStr::from_bytes(path.trim_suffix(b" (deleted)")));
    let Some(name) = path.file_name().and_then(|name| name.to_str()) else { return };
    if name == "registry" {
        let file = file_id(columns).filter(|file| !process.is_in(*file));
        process.registries.extend(file.map(|file| (file, path.to_owned())));
    } else if name.starts_with("librmw_shoal.") {
        process.plugin = Some(path.to_owned());
    } else if let Some(other) = middleware(name).filter(|other| !process.others.contains(other)) {
        process.others.push(other);
    }
}

fn file_id(columns: &[u8]) -> Option<FileId> {
    let mut words = std::str::from_utf8(columns).ok()?.split_whitespace().skip(3);
    let (major, minor) = words.next()?.split_once(':')?;
    let number = |text| u64::from_str_radix(text, 16).ok();
    let device = nix::sys::stat::makedev(number(major)?, number(minor)?);
    Some(FileId { device, inode: words.next()?.parse().ok()? })
}

/// The name of the middleware that a library implements. `None` for helper libraries that have similar names.
fn middleware(library: &str) -> Option<String> {
    const HELPERS: [&str; 5] =
        ["rmw_implementation", "rmw_dds_common", "rmw_fastrtps_shared_cpp", "rmw_security_common", "rmw_test_fixture"];
    let name = library.strip_prefix("lib")?.split_once(".so")?.0;
    (name.starts_with("rmw_") && !HELPERS.iter().any(|part| name.starts_with(part))).then(|| name.to_owned())
}

/// Whether this is the process that answers `ros2 node list` and `ros2 topic list`.
pub fn is_ros2_daemon(process: &Process) -> bool {
    procfs::read(process.folder.join("cmdline")).is_ok_and(|line| line.contains("ros2cli.daemon"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_known_by_what_it_has_mapped() {
        let mut process = Process { own_pid: 7, ..Process::default() };
        for line in [
            "7f00-7f10 r--p 00000000 08:01 12 /opt/ros/jazzy/lib/librmw_implementation.so",
            "7f10-7f20 r--p 00000000 08:01 13 /opt/ros/jazzy/lib/librmw_fastrtps_cpp.so",
            "7f10-7f20 r-xp 00001000 08:01 13 /opt/ros/jazzy/lib/librmw_fastrtps_cpp.so",
            "7f10-7f20 r--p 00000000 08:01 14 /opt/ros/jazzy/lib/librmw_fastrtps_shared_cpp.so",
            "7f30-7f40 rw-p 00000000 00:00 0 ",
        ] {
            add_mapping(&mut process, line.as_bytes());
        }
        assert_eq!(process.others, ["rmw_fastrtps_cpp"]);
        assert!(process.is_foreign());
        add_mapping(&mut process, b"7f50-7f60 rw-s 00000000 00:1c 99 /dev/shm/my dir/shoal-0/5/registry (deleted)");
        let registry = FileId { device: nix::sys::stat::makedev(0, 0x1c), inode: 99 };
        assert!(process.is(7, registry) && !process.is(8, registry) && !process.is_foreign());
        assert_eq!(process.domains().collect::<Vec<_>>(), [Path::new("/dev/shm/my dir/shoal-0/5/registry")]);
    }

    #[test]
    fn a_process_that_has_ended_is_on_no_network() {
        let folder = shoal_test_support::TempDir::on_disk();
        let process = Process { folder: folder.path().into(), ..Process::default() };
        for (maps, runs) in [("7f30-7f40 rw-p 00000000 00:00 0", true), ("", false)] {
            std::fs::write(folder.join("maps"), maps).expect("written");
            assert_eq!(process.is_on_our_network(), runs);
        }
    }

    #[test]
    fn the_paths_of_mapped_files_need_not_be_utf_8() {
        let folder = shoal_test_support::TempDir::on_disk();
        let plugin = b"/home/andr\xe9/librmw_shoal.so";
        let maps = [b"7f00-7f10 r--p 00000000 08:01 12 ".as_slice(), plugin, b"\n"].concat();
        std::fs::write(folder.join("maps"), maps).expect("written");
        std::fs::write(folder.join("stat"), procfs::read("/proc/self/stat").expect("a state")).expect("written");
        let process = read_process(7, &folder).expect("a ROS process");
        assert_eq!(process.plugin.expect("the plugin").as_os_str().as_encoded_bytes(), plugin);
    }
}
