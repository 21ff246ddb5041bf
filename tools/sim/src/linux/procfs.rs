//! Reads the state of threads and processes from `/proc`, and accesses their memory through it.

use crate::protocol::Timespec;
use nix::unistd::Pid;
use procfs::net::{TcpState, UdpState};
use procfs::process::{MMPermissions, MMapPath, MemoryMap, MemoryMaps, Process, Status};
use shoal_shm::procfs::{Stat, mask_has_signal, parse, read};
use std::fs::{File, read_to_string};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Activity {
    /// Running, waiting for the disk, or on its way out.
    Busy,
    /// Asleep in the system call with this number.
    Sleeping(i64),
    Stopped,
    /// Stopped by a debugger.
    Traced,
    Dead,
}

/// What a thread does. `Dead` means that its files are closed, and that its parent is being told.
pub fn activity(tid: Pid, is_leader: bool) -> Activity {
    const EXITING_OR_SIGNALED: u64 = 0x604;
    let Some(stat) = Stat::read(format!("/proc/{tid}/task/{tid}/stat")) else { return Activity::Dead };
    match stat.state {
        'Z' if is_leader => Activity::Dead,
        'T' => Activity::Stopped,
        't' => Activity::Traced,
        // A thread that was preempted just before it slept has this state too, but shows no system call.
        'S' if stat.flags & EXITING_OR_SIGNALED == 0 => {
            let call = read_to_string(format!("/proc/{tid}/syscall")).unwrap_or_default();
            let number = call.split(' ').next().and_then(|number| number.parse().ok());
            number.filter(|number| *number >= 0).map_or(Activity::Busy, Activity::Sleeping)
        }
        _ => Activity::Busy,
    }
}

fn numbers_in(folder: &str) -> Vec<Pid> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).map(Pid::from_raw).collect()
}

/// All processes of the machine.
pub fn processes() -> Vec<Pid> {
    numbers_in("/proc")
}

/// The value of a setting such as `kernel.randomize_va_space`. `None` if this kernel lacks it.
pub fn kernel_setting(name: &str) -> Option<String> {
    read_to_string(format!("/proc/sys/{}", name.replace('.', "/"))).ok()
}

pub fn threads(pid: Pid) -> Vec<Pid> {
    numbers_in(&format!("/proc/{pid}/task"))
}

/// The CPU time of a thread.
pub fn cpu_time(tid: Pid) -> Duration {
    Duration::from_millis(10 * Stat::read(format!("/proc/{tid}/task/{tid}/stat")).map_or(0, |stat| stat.cpu_ticks))
}

/// The CPU time of this process and of these others, with the children that they have waited for.
pub fn family_cpu_time(others: Vec<Pid>) -> Duration {
    let pids = others.into_iter().chain([Pid::this()]);
    let stats = pids.filter_map(|pid| Stat::read(format!("/proc/{pid}/stat")));
    stats.map(|stat| Duration::from_millis(10 * (stat.cpu_ticks + stat.children_cpu_ticks))).sum()
}

/// `None` if the thread is gone.
pub fn status(tid: Pid) -> Option<Status> {
    parse(format!("/proc/{tid}/status"))
}

pub fn parent(pid: Pid) -> Option<Pid> {
    status(pid).and_then(|status| known_pid(status.ppid))
}

/// The debugger that is attached to a thread.
pub fn tracer(tid: Pid) -> Option<Pid> {
    status(tid).and_then(|status| known_pid(status.tracerpid))
}

/// A status has 0 for no process, and for one outside of this PID namespace.
pub fn known_pid(number: i32) -> Option<Pid> {
    (number != 0).then(|| Pid::from_raw(number))
}

pub fn catches(pid: Pid, signal: i32) -> bool {
    status(pid).is_some_and(|status| mask_has_signal(status.sigcgt, signal))
}

pub fn ignores(pid: Pid, signal: i32) -> bool {
    status(pid).is_some_and(|status| mask_has_signal(status.sigign, signal))
}

pub fn blocks(tid: Pid, signal: i32) -> bool {
    status(tid).is_some_and(|status| mask_has_signal(status.sigblk, signal))
}

/// The name of a process's program. For an interpreter, that is the name of the script.
pub fn program(pid: Pid) -> String {
    let line = read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let mut words = line.split_terminator('\0').map(|word| word.rsplit('/').next().unwrap_or(word));
    let program = words.next().unwrap_or("a process");
    let is_interpreter = program.starts_with("python") || ["sh", "bash", "dash"].contains(&program);
    let script = words.take_while(|word| *word != "-c").find(|word| !word.starts_with('-'));
    script.filter(|_| is_interpreter).unwrap_or(program).into()
}

/// Whether a process has the master of the pseudo terminal with this number.
pub fn has_terminal_master(pid: Pid, number: &str) -> bool {
    let line = format!("tty-index:\t{number}");
    let entries = std::fs::read_dir(format!("/proc/{pid}/fdinfo")).into_iter().flatten().flatten();
    entries.filter_map(|entry| read_to_string(entry.path()).ok()).any(|info| info.lines().any(|found| found == line))
}

/// Whether a server has this TCP or UDP port, in the network of a process.
pub fn is_served(pid: Pid, port: u16) -> bool {
    let Ok(process) = Process::new(pid.as_raw()) else { return false };
    let mut tcp = [process.tcp(), process.tcp6()].into_iter().flatten().flatten();
    let mut udp = [process.udp(), process.udp6()].into_iter().flatten().flatten();
    // A UDP socket without a peer has the state `Close`.
    tcp.any(|socket| socket.local_address.port() == port && socket.state == TcpState::Listen)
        || udp.any(|socket| socket.local_address.port() == port && socket.state == UdpState::Close)
}

/// Whether a server has this abstract Unix socket, in the network of a process.
pub fn has_abstract_socket(pid: Pid, name: &str) -> bool {
    let sockets = read(format!("/proc/{pid}/net/unix")).unwrap_or_default();
    sockets.lines().any(|line| line.split_once(" @").is_some_and(|(_, found)| found == name))
}

/// Whether a thread may be waiting for a file system. Also true if it is running just now, and so shows no call.
pub fn waits_for_files(tid: Pid, memory: &ProcessMemory) -> bool {
    let call = read_to_string(format!("/proc/{tid}/syscall")).unwrap_or_default();
    let mut fields = call.split(' ');
    let Some(number) = fields.next().and_then(|number| number.parse().ok()) else { return true };
    let arguments: Vec<u64> = fields.filter_map(|field| u64::from_str_radix(field.get(2..)?, 16).ok()).collect();
    let [first, second, ..] = arguments[..] else { return false };
    let descriptor = format!("/proc/{tid}/fd/{}", first as i32);
    let is_special = |path: &Path| path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir());
    match syscalls::Sysno::new(number).map_or("", |call| call.name()) {
        "openat" => {
            let folder = if first as i32 == libc::AT_FDCWD { format!("/proc/{tid}/cwd") } else { descriptor };
            !is_special(&Path::new(&folder).join(memory.string(second).unwrap_or_default()))
        }
        "read" | "write" | "readv" | "writev" | "close" => !is_special(Path::new(&descriptor)),
        name => FILE_CALLS.iter().any(|part| name.contains(part)),
    }
}

/// Parts of the names of the other system calls that work on files.
const FILE_CALLS: [&str; 20] = [
    "stat",
    "access",
    "getdents",
    "link",
    "dir",
    "rename",
    "chmod",
    "chown",
    "utime",
    "xattr",
    "sync",
    "truncate",
    "fallocate",
    "pread",
    "pwrite",
    "copy_file",
    "mmap",
    "execve",
    "mknod",
    "lseek",
];

/// The mappings of a thread's process. Empty if the thread is gone.
pub fn maps(tid: Pid) -> Vec<MemoryMap> {
    parse::<MemoryMaps>(format!("/proc/{tid}/maps")).into_iter().flatten().collect()
}

/// The mappings with `MAP_SHARED`.
pub fn shared_mappings(tid: Pid) -> Vec<MemoryMap> {
    maps(tid).into_iter().filter(|mapping| mapping.perms.contains(MMPermissions::SHARED)).collect()
}

pub fn mapping_at(maps: &[MemoryMap], address: u64) -> Option<&MemoryMap> {
    maps.iter().find(|mapping| (mapping.address.0..mapping.address.1).contains(&address))
}

/// The path of a mapping's file.
pub fn file_of(mapping: &MemoryMap) -> Option<&str> {
    let MMapPath::Path(path) = &mapping.pathname else { return None };
    path.to_str()
}

/// The file that is mapped at an address, and where its mappings begin.
pub fn file_at(maps: &[MemoryMap], address: u64) -> Option<(u64, &str)> {
    let path = file_of(mapping_at(maps, address)?)?;
    let first = maps.iter().find(|mapping| file_of(mapping) == Some(path))?;
    Some((first.address.0, path))
}

/// The memory of a process, until its next `execve`. Docker refuses `process_vm_readv`, but allows this file.
pub struct ProcessMemory(File);

impl ProcessMemory {
    pub fn open(tid: Pid) -> io::Result<Self> {
        File::options().read(true).write(true).open(format!("/proc/{tid}/mem")).map(Self)
    }

    pub fn read<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.read_into(address, &mut bytes).map(|()| bytes)
    }

    pub fn read_into(&self, address: u64, bytes: &mut [u8]) -> Option<()> {
        self.0.read_exact_at(bytes, address).ok()
    }

    pub fn read_u32(&self, address: u64) -> Option<u32> {
        self.read(address).map(u32::from_ne_bytes)
    }

    pub fn read_u64(&self, address: u64) -> Option<u64> {
        self.read(address).map(u64::from_ne_bytes)
    }

    pub fn timespec(&self, address: u64) -> Option<Timespec> {
        let both = u128::from_le_bytes(self.read(address)?);
        Some(Timespec { seconds: both as i64, nanoseconds: (both >> 64) as i64 })
    }

    /// A C string of at most 511 bytes.
    pub fn string(&self, address: u64) -> Option<String> {
        let mut bytes = [0; 512];
        self.0.read_at(&mut bytes[..511], address).ok()?;
        Some(std::ffi::CStr::from_bytes_until_nul(&bytes).ok()?.to_string_lossy().into_owned())
    }

    pub fn write(&self, address: u64, bytes: &[u8]) -> Option<()> {
        self.0.write_all_at(bytes, address).ok()
    }

    pub fn write_timespec(&self, address: u64, time: Timespec) -> Option<()> {
        self.write(address, [time.seconds, time.nanoseconds].map(i64::to_ne_bytes).as_flattened())
    }
}
