//! Makes locks safe for forked children.
//!
//! A child made by `fork` must not keep its parent's file locks, and must not inherit a mutex that a thread of the
//! parent holds: that thread does not exist in the child, so nobody would unlock it.
//!
//! # Rules
//! 1. [`SLOTS`] lists the descriptors of all lock files that this process has open. An entry is the descriptor plus
//!    one; 0 is an empty slot.
//! 2. A thread holds [`FORK_LOCK`] while it opens or closes a lock file, or locks a [`ForkSafe`] value.
//! 3. `fork` runs three handlers. `prepare` takes `FORK_LOCK` before the fork. So at the moment of the fork the list is
//!    exact, and no `ForkSafe` value is locked. `parent` and `child` give `FORK_LOCK` back after it.
//! 4. `child` also closes the listed descriptors. It uses only system calls and atomic operations, because nothing else
//!    is safe in the child of a process with several threads.
//!
//! These are std's atomics and not those of [`crate::sync`], because statics cannot hold loom's.

use crate::segment::sys::unlock_all;
use crate::sync::mutex::{Mutex, MutexGuard};
use parking_lot::lock_api::GuardNoSend;
use std::fs::File;
use std::io;
use std::ops::{Deref, DerefMut};
use std::os::fd::{AsRawFd, FromRawFd, IntoRawFd, RawFd};
use std::sync::Once;
use std::sync::atomic::{AtomicI32, AtomicU32, Ordering};

/// How many lock files one process may have open. A context has up to six lock files open.
const MAX_LOCK_FILES: usize = 2560;

static SLOTS: [AtomicI32; MAX_LOCK_FILES] = [const { AtomicI32::new(0) }; MAX_LOCK_FILES];
static FORK_LOCK: Mutex<()> = Mutex::new(());
static GENERATION: AtomicU32 = AtomicU32::new(0);
static INSTALL: Once = Once::new();

/// A number that differs between a forked child and its parent. An object stores the number when it is created. If the
/// number has changed since, an ancestor of this process created the object, and this process does not hold the
/// object's locks.
pub fn fork_generation() -> u32 {
    INSTALL.call_once(|| {
        // SAFETY: three handlers of the right type, which live as long as the code does.
        let failed = unsafe { libc::pthread_atfork(Some(prepare), Some(parent), Some(child)) };
        // `pthread_atfork` fails only for lack of memory. Without the handlers, other processes would mistake a forked
        // child for its parent.
        assert!(failed == 0, "pthread_atfork failed with {failed}");
    });
    GENERATION.load(Ordering::Relaxed)
}

/// Whether this process was forked after [`fork_generation`] returned `generation`.
#[inline]
pub fn has_forked_since(generation: u32) -> bool {
    GENERATION.load(Ordering::Relaxed) != generation
}

/// An open lock file, which `fork` closes in the child.
#[derive(Debug)]
pub(super) struct Guarded {
    fd: RawFd,
    slot: usize,
    generation: u32,
}

impl Guarded {
    /// Opens a file with `open` and adds its descriptor to [`SLOTS`]. No fork can happen between the two steps.
    pub(super) fn open(open: impl FnOnce() -> io::Result<File>) -> io::Result<Guarded> {
        let generation = fork_generation();
        let _fork_lock = FORK_LOCK.lock();
        let full =
            || io::Error::other(format!("this process has {MAX_LOCK_FILES} lock files open, the most it may have"));
        let slot = SLOTS.iter().position(|slot| slot.load(Ordering::Relaxed) == 0).ok_or_else(full)?;
        let fd = open()?.into_raw_fd();
        SLOTS[slot].store(fd + 1, Ordering::Relaxed);
        Ok(Guarded { fd, slot, generation })
    }

    /// The file descriptor of the lock file.
    ///
    /// # Errors
    /// This process is a forked child. There the descriptor is closed, and its number may belong to another file.
    pub(super) fn fd(&self) -> io::Result<RawFd> {
        if self.generation != fork_generation() {
            return Err(io::Error::other(
                "this process was forked from the owner of the lock file and cannot use its locks",
            ));
        }
        Ok(self.fd)
    }
}

impl Drop for Guarded {
    fn drop(&mut self) {
        let _fork_lock = FORK_LOCK.lock();
        if self.generation == fork_generation() {
            // Closing alone might leave the locks held for a moment: a child that another thread is starting with
            // posix_spawn, which runs no fork handler, has a copy of the descriptor until it executes its program.
            unlock_all(self.fd);
            SLOTS[self.slot].store(0, Ordering::Relaxed);
            // SAFETY: `open` opened the descriptor, it was in `SLOTS` until the line above, and nothing else in this
            // process closes it.
            drop(unsafe { File::from_raw_fd(self.fd) });
        }
    }
}

/// Lends a descriptor as a `File`, without closing it.
pub(super) fn borrowed<R>(fd: RawFd, f: impl FnOnce(&File) -> R) -> R {
    // SAFETY: the descriptor is open for the length of this call; ManuallyDrop keeps this File from closing it.
    let file = std::mem::ManuallyDrop::new(unsafe { File::from_raw_fd(fd) });
    debug_assert_eq!(file.as_raw_fd(), fd);
    f(&file)
}

/// A mutex for a static, which is never locked at the moment of a fork. So forked children can lock it too.
pub struct ForkSafe<T>(Mutex<T>);

impl<T> ForkSafe<T> {
    /// Wraps `value` in an unlocked mutex.
    pub const fn new(value: T) -> ForkSafe<T> {
        ForkSafe(Mutex::new(value))
    }

    /// Locks the value.
    ///
    /// All `ForkSafe` values, lock files and forks of a process share one lock. So hold the guard only briefly, and do
    /// not open a lock file or lock a second value meanwhile: that would deadlock. A fork takes milliseconds, so code
    /// that runs in a real-time thread must not lock a `ForkSafe`.
    pub fn lock(&self) -> impl DerefMut<Target = T> + '_ {
        // The first call installs the fork handlers.
        fork_generation();
        let fork_lock = FORK_LOCK.lock();
        ForkSafeGuard { value: self.0.lock(), _fork_lock: fork_lock }
    }
}

struct ForkSafeGuard<'a, T> {
    // Declared first, so that the value is unlocked before `FORK_LOCK` is.
    value: MutexGuard<'a, T>,
    _fork_lock: MutexGuard<'static, ()>,
}

impl<T> Deref for ForkSafeGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for ForkSafeGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}

extern "C" fn prepare() {
    std::mem::forget(FORK_LOCK.lock());
}

extern "C" fn parent() {
    // SAFETY: `prepare` has locked `FORK_LOCK` in this thread, and has forgotten the guard.
    unsafe { FORK_LOCK.force_unlock(GuardNoSend::new()) };
}

extern "C" fn child() {
    for slot in &SLOTS {
        let entry = slot.swap(0, Ordering::Relaxed);
        if entry > 0 {
            // SAFETY: the list names open descriptors of the parent, and this process is a copy of it. Nothing uses
            // them here, because every use compares the generation first.
            unsafe { libc::close(entry - 1) };
        }
    }
    GENERATION.fetch_add(1, Ordering::Relaxed);
    // SAFETY: this thread is the copy of the one in which `prepare` has locked `FORK_LOCK`.
    unsafe { FORK_LOCK.force_unlock(GuardNoSend::new()) };
}
