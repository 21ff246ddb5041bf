//! Records the waits, takes and sends of a context's threads in its timeline, a file with one *lane* (a ring of events)
//! for each thread.
//!
//! A thread finds its lane by looking up its handle (its `pthread_t`) in a table, which costs less than a thread-local
//! variable of a shared library. The table has std's atomics and needs no memory ordering: only the thread that has
//! claimed an entry uses the entry's lane.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicPtr, AtomicUsize, Ordering, compiler_fence};

use super::event::{Event, Step};
use super::lane::{Lane, WORDS};
use crate::futex::Deadline;
use crate::segment::sys::page_size;
use crate::segment::{ContextFile, CreateError, DomainDir, Segment};
use crate::sync::AtomicU64;

/// Further threads of a context record nothing.
pub(super) const MAX_LANES: usize = 128;
pub(super) const LANE_BYTES: usize = WORDS * 8;
/// A flag in [`Entry::owner`]. No handle has this bit. It stays set if there was no memory for the lane.
const NO_LANE: usize = 1;

/// The timeline of a context. It records nothing until it has a [file](Self::create_file).
#[derive(Debug)]
pub struct Timeline {
    /// The claimed entries come first.
    entries: [Entry; MAX_LANES],
    file: OnceLock<Segment>,
}

#[derive(Debug, Default)]
struct Entry {
    /// The handle of the thread, with [`NO_LANE`] until it has a lane. 0: the entry is free.
    owner: AtomicUsize,
    /// The lane in the file.
    lane: AtomicPtr<[AtomicU64; WORDS]>,
}

impl Default for Timeline {
    fn default() -> Self {
        Self { entries: std::array::from_fn(|_| Entry::default()), file: OnceLock::new() }
    }
}

impl Timeline {
    /// Creates the file for the context with this id. The file is empty until a thread claims a lane.
    ///
    /// # Errors
    /// The same as for [`Segment::create`].
    pub fn create_file(&self, dir: &DomainDir, context: u64) -> Result<(), CreateError> {
        let len = (MAX_LANES * LANE_BYTES).next_multiple_of(page_size());
        let file = Segment::create_growing_to_read(dir, &ContextFile::Timeline.name(context), len)?;
        self.file.get_or_init(|| file);
        Ok(())
    }

    /// Records an event of the calling thread. The first event makes a system call to reserve the lane's memory.
    #[inline(always)]
    pub fn record(&self, step: Step, subject: u16, time: u64) {
        let word = Event { step, subject, time }.word();
        let thread = this_thread();
        let Some(lane) = self.entries[0].lane_of(thread).or_else(|| self.find_or_claim_lane(thread)) else { return };
        if step.has_time() {
            lane.detect_stall(word);
        }
        lane.push(word);
    }

    #[inline(never)]
    fn find_or_claim_lane(&self, thread: usize) -> Option<Lane<'_>> {
        self.find(thread).or_else(|| self.claim(thread))?.lane_of(thread)
    }

    /// Records an `Inherit` event if the calling thread has reused the handle, and so the lane, of an exited thread.
    #[cold]
    pub fn check_thread(&self) {
        // Cache the ID even if there is no lane yet, so that only a thread's first call makes a system call.
        let id = thread_id();
        if let Some(lane) = self.own_lane().filter(|lane| lane.thread() != id) {
            lane.set_thread(id);
            lane.push(Event { step: Step::Inherit, subject: 0, time: 0 }.word());
        }
    }

    /// Records that the calling thread fires a trigger, if the thread has a lane. Async-signal-safe: a handler that
    /// interrupts the recording of another event only loses an event.
    pub(crate) fn record_trigger(&self, subject: u16) {
        if let Some(lane) = self.own_lane() {
            let word = Event { step: Step::Trigger, subject, time: Deadline::now().nanos() }.word();
            lane.detect_stall(word);
            lane.push(word);
        }
    }

    fn own_lane(&self) -> Option<Lane<'_>> {
        self.find(this_thread())?.lane_of(this_thread())
    }

    #[inline(always)]
    fn find(&self, thread: usize) -> Option<&Entry> {
        for entry in &self.entries {
            match entry.owner.load(Ordering::Relaxed) {
                0 => return None,
                owner if owner & !NO_LANE == thread => return Some(entry),
                _ => {}
            }
        }
        None
    }

    #[cold]
    fn claim(&self, thread: usize) -> Option<&Entry> {
        let file = self.file.get()?;
        let claim = |entry: &Entry| {
            entry.owner.load(Ordering::Relaxed) == 0
                && entry.owner.compare_exchange(0, thread | NO_LANE, Ordering::Relaxed, Ordering::Relaxed).is_ok()
        };
        let index = self.entries.iter().position(claim)?;
        file.reserve_pages(0, ((index + 1) * LANE_BYTES).next_multiple_of(page_size())).ok()?;
        let words: &[AtomicU64; WORDS] = file.words(index * LANE_BYTES, WORDS)?.try_into().ok()?;
        Lane(words).set_thread(gettid());
        self.entries[index].lane.store(std::ptr::from_ref(words).cast_mut(), Ordering::Relaxed);
        // A signal handler of this thread must not see the owner before the lane.
        compiler_fence(Ordering::Release);
        self.entries[index].owner.store(thread, Ordering::Relaxed);
        Some(&self.entries[index])
    }
}

impl Entry {
    /// The lane, if it belongs to the calling thread, which has this handle.
    #[inline(always)]
    fn lane_of(&self, thread: usize) -> Option<Lane<'_>> {
        if self.owner.load(Ordering::Relaxed) != thread {
            return None;
        }
        // SAFETY: this thread, or an exited one with its handle, has stored the lane before the owner. A lane points
        // into the file of the timeline that has this entry. The file stays mapped as long as that timeline lives, and
        // all processes access it atomically.
        Some(Lane(unsafe { &*self.lane.load(Ordering::Relaxed) }))
    }
}

fn thread_id() -> u32 {
    thread_local! {
        static ID: u32 = gettid();
    }
    ID.with(|id| *id)
}

fn gettid() -> u32 {
    // SAFETY: `gettid` takes no argument, and cannot fail.
    unsafe { libc::syscall(libc::SYS_gettid) as u32 }
}

/// The handle of the calling thread. A call of `pthread_self` would make the caller save its registers.
#[cfg(target_arch = "x86_64")]
#[inline(always)]
fn this_thread() -> usize {
    let handle;
    // SAFETY: by the x86-64 ABI, the first word of a thread's control block holds the address of that block.
    unsafe { std::arch::asm!("mov {}, fs:[0]", out(reg) handle, options(nostack, pure, readonly, preserves_flags)) };
    handle
}

#[cfg(not(target_arch = "x86_64"))]
#[inline]
fn this_thread() -> usize {
    // SAFETY: `pthread_self` takes no argument, cannot fail, and is async-signal-safe.
    unsafe { libc::pthread_self() as usize }
}
