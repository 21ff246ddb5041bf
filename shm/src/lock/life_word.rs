//! Life words, which show without a system call that a process is alive.
//!
//! A [`LifeThread`] stores its thread ID in a word of shared memory, registers that word with the kernel as a robust
//! futex, and sleeps. When the thread ends, the kernel sets `FUTEX_OWNER_DIED` in the word. It does that before it
//! releases the locks of the thread's process, also after a kill or an `execve`, and in any PID namespace.
//!
//! The word needs a thread of its own, because a thread has only one list of robust futexes, and the C library uses the
//! lists of the program's threads. The list is private, so no peer can damage it.
//!
//! The [lock](super::LockFile) stays the authority. A word only spares the question whether a live process is alive.
//! Nothing else is read on the strength of it, so it needs no memory order.

use std::io;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, mpsc};
use std::thread::{Builder, JoinHandle};

use super::fork::{fork_generation, has_forked_since};
use crate::background;
use crate::sync::{AtomicU32, Ordering, address};

/// The thread only sleeps, and a process that locks its memory pays for the whole stack.
const STACK_BYTES: usize = 32 << 10;

/// What a life word shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// No thread has taken the word.
    Unknown,
    /// The word's thread runs.
    Alive,
    /// The word's thread has ended. Other threads of a killed process may still run for a moment.
    Ended,
}

impl Life {
    /// Reads a life word.
    #[inline]
    pub fn of(word: &AtomicU32) -> Life {
        match word.load(Ordering::Relaxed) {
            0 => Life::Unknown,
            1..=libc::FUTEX_TID_MASK => Life::Alive,
            _ => Life::Ended,
        }
    }
}

/// The kernel's `robust_list_head`, followed by the only entry of its circular list.
#[derive(Default)]
#[repr(C)]
struct RobustList {
    first: AtomicUsize,
    /// The distance from an entry to its word.
    word_offset: AtomicUsize,
    pending: AtomicUsize,
    entry: AtomicUsize,
}

impl RobustList {
    fn of_word(word: usize) -> Arc<RobustList> {
        let list = Arc::new(RobustList::default());
        let entry = list.entry.as_ptr().expose_provenance();
        list.first.store(entry, Ordering::Relaxed);
        list.word_offset.store(word.wrapping_sub(entry), Ordering::Relaxed);
        list.entry.store(list.first.as_ptr().expose_provenance(), Ordering::Relaxed);
        list
    }

    /// Makes this the list of the calling thread, and returns the thread's ID.
    ///
    /// # Safety
    /// The list and its word must outlive the thread, and the thread must lock no robust mutex.
    unsafe fn register(&self) -> io::Result<u32> {
        let head_len = std::mem::offset_of!(RobustList, entry);
        // SAFETY: the list has the kernel's layout, and the caller keeps it alive. `gettid` takes no argument.
        unsafe {
            if libc::syscall(libc::SYS_set_robust_list, std::ptr::from_ref(self), head_len) != 0 {
                return Err(io::Error::last_os_error());
            }
            Ok(libc::syscall(libc::SYS_gettid) as u32)
        }
    }
}

/// Keeps a life word [`Life::Alive`] until it is dropped, or until the process ends. After the drop, neither the thread
/// nor the kernel accesses the word.
pub struct LifeThread {
    /// The thread ends when the sender is dropped.
    running: Option<(JoinHandle<()>, mpsc::SyncSender<()>)>,
    /// The kernel reads the list after the thread's last instruction.
    _list: Arc<RobustList>,
    fork: u32,
}

impl LifeThread {
    /// Starts the thread, and waits until it has taken the word.
    ///
    /// # Errors
    /// No thread can be started, or the kernel has no robust futexes. The word is then unchanged.
    pub fn start(word: &'static AtomicU32) -> io::Result<LifeThread> {
        let list = RobustList::of_word(address(word).ok_or(io::ErrorKind::Unsupported)?.expose_provenance());
        let (report, reported) = mpsc::sync_channel(1);
        let (stop, stopped) = mpsc::sync_channel(0);
        let its_list = list.clone();
        let thread = background::spawn(Builder::new().name("shoal-life".into()).stack_size(STACK_BYTES), move || {
            // SAFETY: `drop` joins this thread before the list is freed. The thread uses no mutex of the C library.
            let thread_id = unsafe { its_list.register() };
            // Only this thread may store its ID. Another thread could do so after a kill has ended this one.
            let _ = report.send(thread_id.map(|id| word.store(id, Ordering::Relaxed)));
            let _ = stopped.recv();
        })?;
        let started = LifeThread { running: Some((thread, stop)), _list: list, fork: fork_generation() };
        reported.recv().map_err(io::Error::other)??;
        Ok(started)
    }
}

impl Drop for LifeThread {
    fn drop(&mut self) {
        let Some((thread, stop)) = self.running.take() else { return };
        if has_forked_since(self.fork) {
            // The thread exists only in the parent.
            std::mem::forget((thread, stop));
        } else {
            drop(stop);
            let _ = thread.join();
        }
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_marks_the_word_of_a_thread_that_has_ended() {
        static WORD: AtomicU32 = AtomicU32::new(0);
        assert_eq!(Life::of(&WORD), Life::Unknown);
        let thread = LifeThread::start(&WORD).expect("a thread");
        assert_eq!(Life::of(&WORD), Life::Alive);
        drop(thread);
        assert_eq!(Life::of(&WORD), Life::Ended);
    }
}
