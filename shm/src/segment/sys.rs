//! The system calls that std does not offer.

use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd, FromRawFd, IntoRawFd, RawFd};

/// Large ranges are reserved in steps of this many bytes. Before Linux 6.11 any signal interrupts fallocate in tmpfs,
/// and the kernel then undoes the whole call.
const FALLOCATE_STEP: u64 = 16 << 20;

/// The shortest step of a reservation: one page, which takes less time than the period of any timer signal.
const MIN_STEP: u64 = 4096;

/// The longest name of a file, and its NUL.
const NAME_SIZE: usize = 256;

/// A name as a C string. It is on the stack, because liveness checks run inside calls that must not allocate.
fn c_name(name: &str) -> io::Result<[libc::c_char; NAME_SIZE]> {
    if name.len() >= NAME_SIZE {
        return Err(io::Error::from_raw_os_error(libc::ENAMETOOLONG));
    }
    if name.contains('\0') {
        return Err(io::Error::from_raw_os_error(libc::EINVAL));
    }
    let mut characters = [0; NAME_SIZE];
    for (character, byte) in characters.iter_mut().zip(name.bytes()) {
        *character = byte as libc::c_char;
    }
    Ok(characters)
}

/// Makes a system call, and retries if a signal interrupts it.
fn retry(mut call: impl FnMut() -> libc::c_int) -> io::Result<libc::c_int> {
    loop {
        let result = call();
        if result >= 0 {
            return Ok(result);
        }
        let error = io::Error::last_os_error();
        if error.raw_os_error() != Some(libc::EINTR) {
            return Err(error);
        }
    }
}

/// openat, always close-on-exec and never through a symbolic link.
pub(crate) fn open_at(dir: &File, name: &str, flags: libc::c_int, mode: u32) -> io::Result<File> {
    let name = c_name(name)?;
    let flags = flags | libc::O_CLOEXEC | libc::O_NOFOLLOW;
    // SAFETY: the directory is open for the length of the call and the name is NUL-terminated.
    let fd = retry(|| unsafe { libc::openat(dir.as_raw_fd(), name.as_ptr(), flags, mode) })?;
    // SAFETY: a fresh descriptor that nobody else owns.
    Ok(unsafe { File::from_raw_fd(fd) })
}

/// Opens a file again, even if it was removed. The new descriptor shares no locks with `file`.
///
/// # Errors
/// An I/O error, for example because `/proc` is missing.
pub fn reopen(file: &File, flags: libc::c_int) -> io::Result<File> {
    let path = c_name(&format!("/proc/self/fd/{}", file.as_raw_fd()))?;
    // SAFETY: the path is NUL-terminated.
    let fd = retry(|| unsafe { libc::open(path.as_ptr(), flags | libc::O_CLOEXEC) })?;
    // SAFETY: a fresh descriptor that nobody else owns.
    Ok(unsafe { File::from_raw_fd(fd) })
}

/// fstatat, never through a symbolic link. It also works when the process has no descriptor left.
pub(crate) fn stat_at(dir: &File, name: &str) -> io::Result<libc::stat64> {
    let name = c_name(name)?;
    // SAFETY: the struct has only integers.
    let mut found = unsafe { std::mem::zeroed() };
    // SAFETY: as in open_at, and `found` lives across the call.
    retry(|| unsafe { libc::fstatat64(dir.as_raw_fd(), name.as_ptr(), &mut found, libc::AT_SYMLINK_NOFOLLOW) })?;
    Ok(found)
}

/// mkdirat with this mode, less the umask.
pub(crate) fn mkdir_at(dir: &File, name: &str, mode: u32) -> io::Result<()> {
    let name = c_name(name)?;
    // SAFETY: as in open_at.
    retry(|| unsafe { libc::mkdirat(dir.as_raw_fd(), name.as_ptr(), mode) }).map(drop)
}

/// fchmodat of a name just made by this process.
pub(crate) fn chmod_at(dir: &File, name: &str, mode: u32) -> io::Result<()> {
    let name = c_name(name)?;
    // SAFETY: as in open_at.
    retry(|| unsafe { libc::fchmodat(dir.as_raw_fd(), name.as_ptr(), mode, 0) }).map(drop)
}

/// unlinkat; `flags` is 0 or AT_REMOVEDIR.
pub(crate) fn unlink_at(dir: &File, name: &str, flags: libc::c_int) -> io::Result<()> {
    let name = c_name(name)?;
    // SAFETY: as in open_at.
    retry(|| unsafe { libc::unlinkat(dir.as_raw_fd(), name.as_ptr(), flags) }).map(drop)
}

/// Renames a file or directory, unless the new name is taken (EEXIST).
pub(crate) fn rename_new(dir: &File, from: &str, to: &str) -> io::Result<()> {
    rename(dir, from, to, libc::RENAME_NOREPLACE)
}

pub(crate) fn rename(dir: &File, from: &str, to: &str, flags: libc::c_uint) -> io::Result<()> {
    let (from, to) = (c_name(from)?, c_name(to)?);
    let fd = dir.as_raw_fd();
    // SAFETY: as in open_at, for both names.
    retry(|| unsafe { libc::renameat2(fd, from.as_ptr(), fd, to.as_ptr(), flags) }).map(drop)
}

/// Reserves the pages under a byte range, so that writing there cannot fail. Makes the file as long as that needs.
pub(crate) fn allocate(file: &File, offset: u64, len: u64) -> io::Result<()> {
    if len > FALLOCATE_STEP && space(file).is_some_and(|space| space.free < len) {
        // Fail at once. Otherwise the steps before the failing one would briefly fill the file system, and other
        // processes would find no space.
        return Err(io::Error::from_raw_os_error(libc::ENOSPC));
    }
    in_steps(len, |done, step| fallocate(file, 0, offset + done, step))
}

/// Reserves `len` bytes in steps. `reserve` gets the start and the length of each.
///
/// After an interrupted step, the following steps are half as long. Otherwise a timer that sends signals could
/// interrupt every step forever.
pub(super) fn in_steps(len: u64, mut reserve: impl FnMut(u64, u64) -> io::Result<()>) -> io::Result<()> {
    let (mut done, mut max_step) = (0, FALLOCATE_STEP);
    while done < len {
        let step = max_step.min(len - done);
        match reserve(done, step) {
            Ok(()) => done += step,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => max_step = (step / 2).max(MIN_STEP),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// The size of a file system, and how much of it is free, in bytes.
#[derive(Copy, Clone, Debug)]
pub struct Space {
    /// The free bytes.
    pub free: u64,
    /// The size of the file system.
    pub total: u64,
}

/// The space of the file's file system. `None` if it has no limit.
pub fn space(file: &File) -> Option<Space> {
    // SAFETY: all zeros is a valid value of this plain structure.
    let mut found: libc::statvfs64 = unsafe { std::mem::zeroed() };
    // SAFETY: an open descriptor, and a result that lives through the call.
    retry(|| unsafe { libc::fstatvfs64(file.as_raw_fd(), &mut found) }).ok()?;
    let [free, total] = [found.f_bavail, found.f_blocks].map(|blocks| blocks.saturating_mul(found.f_frsize));
    (total > 0).then_some(Space { free, total })
}

pub(crate) fn file_system(file: &File) -> Option<u32> {
    // SAFETY: all zeros is a valid value of this plain structure.
    let mut found: libc::statfs64 = unsafe { std::mem::zeroed() };
    // SAFETY: an open descriptor, and a result that lives through the call.
    retry(|| unsafe { libc::fstatfs64(file.as_raw_fd(), &mut found) }).ok()?;
    Some(found.f_type as u32)
}

/// Gives the pages that are entirely inside a byte range back to the file system. They read as zeros afterwards.
pub(crate) fn punch(file: &File, offset: u64, len: u64) -> io::Result<()> {
    loop {
        match fallocate(file, libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE, offset, len) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            other => return other,
        }
    }
}

/// The next range of a file that has data, from byte `from` on. Pages that were reserved but never used have none.
pub(crate) fn next_data(file: &File, from: usize) -> Option<Range<usize>> {
    let seek = |from: usize, what| {
        // SAFETY: takes an open descriptor and no pointer.
        usize::try_from(unsafe { libc::lseek64(file.as_raw_fd(), from.try_into().ok()?, what) }).ok()
    };
    let start = seek(from, libc::SEEK_DATA)?;
    // The owner may have given the page back between the two calls.
    Some(start..seek(start, libc::SEEK_HOLE)?.max(start + page_size()))
}

fn fallocate(file: &File, mode: libc::c_int, offset: u64, len: u64) -> io::Result<()> {
    let too_big = |_| io::Error::from_raw_os_error(libc::EFBIG);
    let offset = libc::off64_t::try_from(offset).map_err(too_big)?;
    let len = libc::off64_t::try_from(len).map_err(too_big)?;
    // SAFETY: takes an open descriptor and no pointer.
    match unsafe { libc::fallocate64(file.as_raw_fd(), mode, offset, len) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Calls `visit` with each name in a directory. `visit` may remove what it is called with. Skips "." and "..", and
/// names that are not UTF-8, which this crate never creates.
pub(crate) fn each_name(dir: &File, visit: &mut dyn FnMut(&str)) -> io::Result<()> {
    // Reading moves the position in the directory, so this needs an open file description of its own.
    let fd = open_at(dir, ".", libc::O_RDONLY | libc::O_DIRECTORY, 0)?.into_raw_fd();
    // SAFETY: the descriptor is open and is owned by the stream from here on.
    let stream = unsafe { libc::fdopendir(fd) };
    if stream.is_null() {
        let error = io::Error::last_os_error();
        // SAFETY: fdopendir failed, so the descriptor is still ours to close.
        drop(unsafe { File::from_raw_fd(fd) });
        return Err(error);
    }
    let result = read_names(stream, visit);
    // SAFETY: the stream is open and not used afterwards.
    unsafe { libc::closedir(stream) };
    result
}

fn read_names(stream: *mut libc::DIR, visit: &mut dyn FnMut(&str)) -> io::Result<()> {
    loop {
        // SAFETY: errno is this thread's own.
        unsafe { *libc::__errno_location() = 0 };
        // SAFETY: the stream is open and used by this thread alone.
        let entry = unsafe { libc::readdir64(stream) };
        if entry.is_null() {
            let error = io::Error::last_os_error();
            return if error.raw_os_error() == Some(0) { Ok(()) } else { Err(error) };
        }
        // SAFETY: readdir gave an entry whose name is NUL-terminated and valid until the next call.
        let name = unsafe { CStr::from_ptr(std::ptr::addr_of!((*entry).d_name).cast()) };
        match name.to_str() {
            Ok("." | "..") | Err(_) => {}
            Ok(name) => visit(name),
        }
    }
}

pub(crate) fn effective_uid() -> u32 {
    // SAFETY: geteuid takes nothing and cannot fail.
    unsafe { libc::geteuid() }
}

pub(crate) fn effective_gid() -> u32 {
    // SAFETY: getegid takes nothing and cannot fail.
    unsafe { libc::getegid() }
}

/// The computer's RAM in bytes.
pub(crate) fn ram() -> u64 {
    // SAFETY: sysconf takes no pointer.
    u64::try_from(unsafe { libc::sysconf(libc::_SC_PHYS_PAGES) }).unwrap_or(0) * page_size() as u64
}

/// Makes the descriptor of `file` refer to the open file `to`, in one step.
pub(crate) fn redirect(file: &File, to: &File) -> io::Result<()> {
    // SAFETY: both descriptors are open, and stay open.
    retry(|| unsafe { libc::dup3(to.as_raw_fd(), file.as_raw_fd(), libc::O_CLOEXEC) }).map(drop)
}

pub(crate) fn page_size() -> usize {
    // SAFETY: sysconf takes no pointer.
    usize::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).unwrap_or(4096)
}

/// A temporary name for a file that is not finished. It has a random part, so no other process or thread chooses the
/// same.
pub(crate) fn temporary_name(finished: &str) -> io::Result<String> {
    let mut random = [0_u8; 8];
    // SAFETY: the buffer has the length given.
    let got = unsafe { libc::getrandom(random.as_mut_ptr().cast(), random.len(), 0) };
    if got != 8 {
        return Err(io::Error::last_os_error());
    }
    Ok(format!("{finished}~{:016x}", u64::from_ne_bytes(random)))
}

/// The final name that belongs to a temporary one. `None` if the name is not a temporary one.
pub(crate) fn finished_name(temporary: &str) -> Option<&str> {
    let (name, random) = temporary.rsplit_once('~')?;
    (random.len() == 16 && random.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(name)
}

/// What this process may do with the memory of a mapping.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Protection {
    /// Read only.
    Read,
    /// Read and write. All processes that map the file see the writes.
    ReadWrite,
    /// Read, and write to a private copy. The kernel copies a page at the first write to it. Until then the mapping
    /// costs no more than a read-only one.
    Edit,
    /// Like `Edit`, for a System V segment. The kernel cannot map that privately, so the fault handler makes the copy.
    EditByHandler,
}

impl Protection {
    /// The access of a new mapping, for `mmap`.
    pub(super) fn access(self) -> libc::c_int {
        match self {
            // The first write to an editable mapping is a fault, whose handler records the edit and allows writing.
            Protection::Read | Protection::Edit | Protection::EditByHandler => libc::PROT_READ,
            Protection::ReadWrite => libc::PROT_READ | libc::PROT_WRITE,
        }
    }

    /// Whether writes reach the file, as a flag for `mmap`.
    pub(super) fn sharing(self) -> libc::c_int {
        match self {
            Protection::Read | Protection::ReadWrite | Protection::EditByHandler => libc::MAP_SHARED,
            Protection::Edit => libc::MAP_PRIVATE,
        }
    }
}

/// Gives up every lock that an open file description has.
pub(crate) fn unlock_all(fd: RawFd) {
    if let Ok(mut all) = lock_request(libc::F_UNLCK, 0) {
        // A length of 0 means up to the end of the file, however long it is.
        all.l_len = 0;
        // Unlocking cannot fail, and the caller closes the file afterwards anyway.
        let _ = fcntl(fd, libc::F_OFD_SETLK, &mut all);
    }
}

/// A request for a lock (or an unlock) of one byte.
pub(crate) fn lock_request(kind: libc::c_int, byte: u64) -> io::Result<libc::flock64> {
    let invalid = |_| io::Error::from_raw_os_error(libc::EINVAL);
    Ok(libc::flock64 {
        l_type: kind as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: libc::off64_t::try_from(byte).map_err(invalid)?,
        l_len: 1,
        l_pid: 0,
    })
}

pub(crate) fn fcntl(fd: RawFd, command: libc::c_int, request: &mut libc::flock64) -> io::Result<()> {
    // SAFETY: an open descriptor and a request that lives through the call.
    retry(|| unsafe { libc::fcntl(fd, command, std::ptr::from_mut(request)) }).map(drop)
}
