//! What [`sync`](crate::sync) exports in a build without loom: std's atomics and threads, and the mutex that inherits
//! priority. The helpers for models (small concurrent tests) are stand-ins here, which run on real threads.

pub use crate::sync::mutex::{Mutex, MutexGuard};
pub use std::sync::Arc;
pub use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering, fence};
pub use std::thread;

/// Whether a model explores every order of events (loom), or only runs many times (std).
pub const EXHAUSTIVE: bool = false;

/// The size of an arena's first segment, in bytes.
pub const FIRST_SEGMENT: usize = 32 * 1024;

/// How many times a model runs.
const RUNS: u64 = 200;

/// Runs a model many times on real threads, and returns the number of runs.
pub fn explore(f: impl Fn() + Send + Sync + 'static) -> u64 {
    for _ in 0..RUNS {
        f();
    }
    RUNS
}

/// Under loom, returns how a weakened model fails. Here always `None`, because real threads do not reliably reveal a
/// missing fence.
pub fn refute(_: impl Fn() + Send + Sync + 'static) -> Option<String> {
    None
}

/// Represents memory that a protocol protects. It has an effect only under loom.
#[derive(Debug, Default)]
pub struct Witness(());

impl Witness {
    /// Part of the message that loom prints when accesses race.
    pub const RACE: &'static str = "Causality violation";

    /// Records a read of the protected memory. Does nothing without loom.
    pub fn read(&self) {}

    /// Records a write to the protected memory. Does nothing without loom.
    pub fn write(&self) {}
}

/// The `n` words at `at`. `None` if `at` is not aligned for them.
///
/// # Safety
/// `at` points to `8 * n` bytes that stay mapped for `'a`. All access to them is atomic, or the caller's protocol makes
/// sure that only their owner touches them. The memory may be read-only if nobody stores to it.
pub unsafe fn words_at<'a>(at: *const u8, n: usize) -> Option<&'a [AtomicU64]> {
    if !(at as usize).is_multiple_of(align_of::<AtomicU64>()) {
        return None;
    }
    // SAFETY: the address is aligned, as was just checked. The caller promises the rest. An AtomicU64 is laid out like
    // a u64, and every bit pattern is a valid one.
    Some(unsafe { std::slice::from_raw_parts(at.cast::<AtomicU64>(), n) })
}

/// Heap memory as words, for segments without a file.
pub(crate) struct HeapWords(Box<[AtomicU64]>);

impl HeapWords {
    pub(crate) fn new(n: usize) -> HeapWords {
        HeapWords((0..n).map(|_| AtomicU64::new(0)).collect())
    }

    pub(crate) fn words(&self) -> &[AtomicU64] {
        &self.0
    }

    /// The same memory as bytes. Writing to them is allowed, because atomics can be changed through a shared reference.
    pub(crate) fn bytes(&self) -> *mut u8 {
        self.0.as_ptr().cast::<u8>().cast_mut()
    }
}

/// The address of a word for a futex call. `None` under loom.
pub fn address(word: &AtomicU32) -> Option<*const u32> {
    Some(word.as_ptr().cast_const())
}

/// 64-bit words as twice as many 32-bit words, in the order of their addresses. A futex needs 32 bits.
pub fn halves(words: &[AtomicU64]) -> Option<&[AtomicU32]> {
    // SAFETY: an AtomicU64 is eight aligned bytes, and so are two AtomicU32. Words that are used through this are
    // 32-bit words everywhere, so accesses of two sizes never meet.
    Some(unsafe { std::slice::from_raw_parts(words.as_ptr().cast::<AtomicU32>(), 2 * words.len()) })
}
