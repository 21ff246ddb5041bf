//! Segments in System V shared memory, which does not count against the size of `/dev/shm`.
//!
//! Such a segment has a *marker* in the domain's directory: a file of the segment's name and length that has the sticky
//! bit and no pages. The segment's key is a hash of that name. So processes find, list and remove both kinds of segment
//! by their files.
//!
//! # Why no kill leaks a segment
//! 1. The marker is created before the segment, and unlinked after it. So the reaper finds each segment of a dead
//!    context by its files. A marker without a segment is like a missing file.
//! 2. A user or systemd may remove a marker, and only the creator's user may remove a segment. So a segment can also be
//!    recognized by itself, from its key and its length. If it has no marker and no process has attached it, it is an
//!    [orphan](super::orphans).
//!
//! # Why no stranger's segment is used
//! Any user can create a segment with any key. A segment counts only if its creator owns the marker, and if it has the
//! marker's length. The kernel records the creator, and only members of the domain can write to its directory.

use super::sys::Protection;
use std::io;

/// The top byte of each key.
const KEY_SIGNATURE: u32 = 0xd5;

/// A segment is this many bytes longer than its marker, whose length is a multiple of [`LENGTH_UNIT`].
const LENGTH_SIGNATURE: u64 = 0x5a1;
const LENGTH_UNIT: u64 = 4096;

/// The command of `shmctl` that reports the use of the whole IPC namespace.
const SHM_INFO: libc::c_int = 14;

/// The mode bit of a marker.
pub(super) const MARKER_BIT: u32 = libc::S_ISVTX;

/// What a marker says about its segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Marker {
    pub(super) key: libc::key_t,
    owner: u32,
    pub(super) len: u64,
}

impl Marker {
    /// `None` if the file with this name, mode, owner and length is an ordinary one.
    pub(super) fn of(name: &str, mode: u32, owner: u32, len: u64) -> Option<Marker> {
        let is_marker = mode & libc::S_IFMT == libc::S_IFREG && mode & MARKER_BIT != 0;
        is_marker.then(|| Marker { key: key_of(name), owner, len })
    }

    /// Like [`of`](Self::of), for the result of `stat`.
    pub(super) fn of_stat(name: &str, found: &libc::stat64) -> Option<Marker> {
        Marker::of(name, found.st_mode, found.st_uid, found.st_size as u64)
    }

    /// The marker's segment.
    ///
    /// # Errors
    /// `NotFound` if this IPC namespace does not have it.
    pub(super) fn find(self) -> io::Result<Id> {
        // SAFETY: takes no pointer.
        let id = checked(unsafe { libc::shmget(self.key, 0, 0) })?;
        // SAFETY: the struct has only integers.
        let mut found: libc::shmid_ds = unsafe { std::mem::zeroed() };
        // SAFETY: `found` lives across the call.
        checked(unsafe { libc::shmctl(id, libc::IPC_STAT, &mut found) })?;
        if found.shm_perm.cuid != self.owner || found.shm_segsz as u64 != self.len + LENGTH_SIGNATURE {
            return Err(io::ErrorKind::NotFound.into());
        }
        Ok(Id { id, len: found.shm_segsz })
    }
}

/// The 32-bit FNV-1a hash of the name, folded to 24 bits, below the signature.
pub(super) fn key_of(name: &str) -> libc::key_t {
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    (KEY_SIGNATURE << 24 | (hash ^ hash >> 24) & 0x00ff_ffff).cast_signed()
}

/// A segment that the kernel has, or had.
#[derive(Clone, Copy, Debug)]
pub(super) struct Id {
    id: libc::c_int,
    /// The length in bytes, with the signature.
    pub(super) len: usize,
}

impl Id {
    /// Creates the segment for a marker of `len` bytes. It has no pages yet.
    ///
    /// # Errors
    /// `AlreadyExists` if the key is taken. Or the kernel or a sandbox refuses.
    pub(super) fn create(name: &str, len: usize, mode: u32) -> io::Result<Id> {
        debug_assert!((len as u64).is_multiple_of(LENGTH_UNIT));
        let len = len + LENGTH_SIGNATURE as usize;
        let flags = libc::IPC_CREAT | libc::IPC_EXCL | libc::SHM_NORESERVE | mode.cast_signed();
        // SAFETY: takes no pointer.
        Ok(Id { id: checked(unsafe { libc::shmget(key_of(name), len, flags) })?, len })
    }

    /// Maps the whole segment, and returns its address. `munmap` undoes that.
    pub(super) fn attach(self, protection: Protection) -> io::Result<*mut libc::c_void> {
        let flags = if protection == Protection::ReadWrite { 0 } else { libc::SHM_RDONLY };
        // SAFETY: the kernel chooses addresses that are not in use.
        match unsafe { libc::shmat(self.id, std::ptr::null(), flags) } {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            start => Ok(start),
        }
    }

    /// Frees the key at once, and the pages when no process has the segment attached any more.
    pub(super) fn remove(self) -> io::Result<()> {
        // SAFETY: this command takes no buffer.
        checked(unsafe { libc::shmctl(self.id, libc::IPC_RMID, std::ptr::null_mut()) }).map(drop)
    }
}

/// Checks that the kernel has what these segments need, and that no sandbox forbids it.
pub(super) fn check_support() -> io::Result<()> {
    // SAFETY: an empty range. The call only checks that the kernel knows the advice, as Linux does from 5.14 on.
    checked(unsafe { libc::madvise(std::ptr::null_mut(), 0, libc::MADV_POPULATE_WRITE) })?;
    used_bytes().map(drop)
}

/// The bytes of memory and swap space that all segments of this IPC namespace take, also those of other programs.
pub(super) fn used_bytes() -> io::Result<u64> {
    /// The kernel's `struct shm_info`.
    #[repr(C)]
    #[derive(Default)]
    struct Info {
        _segments: libc::c_int,
        _pages: u64,
        resident_pages: u64,
        swapped_pages: u64,
        _unused: [u64; 2],
    }
    let mut info = Info::default();
    // SAFETY: for this command the buffer is a `shm_info`, which lives across the call.
    checked(unsafe { libc::shmctl(0, SHM_INFO, std::ptr::from_mut(&mut info).cast()) })?;
    Ok((info.resident_pages + info.swapped_pages) * super::sys::page_size() as u64)
}

/// A line of `/proc/sysvipc/shm`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Listed {
    pub(super) id: Id,
    pub(super) key: libc::key_t,
    pub(super) creator: u32,
    pub(super) is_attached: bool,
    /// When the segment was created or last detached, in seconds since 1970.
    pub(super) changed_at: u64,
    /// The bytes of memory and swap space that the segment takes.
    pub(super) bytes: u64,
}

/// The segments of this IPC namespace that have our signatures. The crate `procfs` refuses user IDs above 65,535.
pub(super) fn list() -> Vec<Listed> {
    let parse = |line: &str| {
        let numbers: Vec<i64> = line.split_whitespace().map_while(|word| word.parse().ok()).collect();
        let &[key, id, _, len, _, _, attached, _, _, creator, _, _, detached_at, created_at, resident, swapped] =
            numbers.first_chunk()?;
        let is_ours = key as u32 >> 24 == KEY_SIGNATURE && len as u64 % LENGTH_UNIT == LENGTH_SIGNATURE;
        is_ours.then_some(Listed {
            id: Id { id: id as libc::c_int, len: len as usize },
            key: key as libc::key_t,
            creator: creator as u32,
            is_attached: attached != 0,
            changed_at: detached_at.max(created_at) as u64,
            bytes: (resident + swapped) as u64,
        })
    };
    std::fs::read_to_string("/proc/sysvipc/shm").unwrap_or_default().lines().filter_map(parse).collect()
}

fn checked(result: libc::c_int) -> io::Result<libc::c_int> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}
