//! Classifies a file descriptor by what it leads to, which decides how a call on it waits.

use crate::peers;
use crate::protocol::{FileId, Timespec, request};
use crate::supervisor::{ask, page};
use crate::system::{call, number, output};
use core::ffi::c_int;
use core::sync::atomic::Ordering::Relaxed;

/// The fields of a `statx` that matter here. Unlike `stat`, it is the same on all architectures.
#[repr(C)]
#[derive(Default)]
pub struct Statx {
    _before_mode: [u32; 7],
    pub mode: u16,
    inode: u64,
    _sizes_and_other_times: [u64; 9],
    modified_seconds: i64,
    modified_nanoseconds: u32,
    _reserved: u32,
    device: [u32; 2],
    file_system: [u32; 2],
    _rest: [u64; 14],
}

impl Statx {
    pub fn modified(&self) -> Timespec {
        Timespec { seconds: self.modified_seconds, nanoseconds: self.modified_nanoseconds.into() }
    }

    /// As a `dev_t`.
    pub fn file_system_id(&self) -> u64 {
        let [major, minor] = self.file_system.map(u64::from);
        (major >> 12) << 44 | (minor >> 8) << 20 | (major & 0xfff) << 8 | minor & 0xff
    }
}

#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    /// A file, or an invalid descriptor. A call never waits for another thread.
    File,
    Random,
    /// A pipe or a socket that the command has inherited.
    Inherited,
    /// Hardware.
    Device,
    Socket,
    /// The ends of a pseudo terminal.
    Master,
    Slave,
    /// A pipe, an eventfd and the like.
    Channel,
}

impl Kind {
    pub fn is_terminal(self) -> bool {
        matches!(self, Self::Master | Self::Slave)
    }

    /// Reports the use of a descriptor to the supervisor, if its data may come from outside the run.
    pub fn report_use(self, descriptor: c_int) {
        match self {
            Self::Inherited | Self::Device | Self::Slave => drop(ask(request::OUTSIDE, [descriptor as usize])),
            Self::Socket => peers::report_use(descriptor),
            _ => {}
        }
    }
}

pub fn kind_of(descriptor: c_int) -> Kind {
    const AT_EMPTY_PATH: usize = 0x1000;
    const TYPE_AND_INODE: usize = 0x101;
    let mut status = Statx::default();
    let path = c"".as_ptr() as usize;
    // SAFETY: the path is a C string, and `status` is as large as a `statx`.
    if unsafe { call(number::STATX, [descriptor as usize, path, AT_EMPTY_PATH, TYPE_AND_INODE, output(&mut status)]) }
        < 0
    {
        return Kind::File;
    }
    let is_this = |file: &FileId| {
        file.inode.load(Relaxed) == status.inode
            && [file.major.load(Relaxed), file.minor.load(Relaxed)] == status.file_system
    };
    const CHARACTER_DEVICE: u16 = 0o02;
    const DIRECTORY: u16 = 0o04;
    const BLOCK_DEVICE: u16 = 0o06;
    const REGULAR: u16 = 0o10;
    const SOCKET: u16 = 0o14;
    // Linux's device numbers: 1 has `null` and `zero`, with 8 and 9 for `random` and `urandom`. 5 has `tty`, with 2 for
    // `ptmx`. 136 to 143 are `/dev/pts`.
    match (status.mode >> 12, status.device) {
        (REGULAR | DIRECTORY | BLOCK_DEVICE, _) => Kind::File,
        (CHARACTER_DEVICE, [1, 8 | 9]) => Kind::Random,
        (CHARACTER_DEVICE, [1, _]) => Kind::File,
        _ if page().inherited.iter().any(is_this) => Kind::Inherited,
        (CHARACTER_DEVICE, [5, 2]) => Kind::Master,
        (CHARACTER_DEVICE, [5 | 136..=143, _]) => Kind::Slave,
        (CHARACTER_DEVICE, _) => Kind::Device,
        (SOCKET, _) => Kind::Socket,
        _ => Kind::Channel,
    }
}
