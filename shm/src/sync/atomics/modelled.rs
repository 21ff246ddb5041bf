//! The atomics, locks and threads of loom, with the same names and types as in `native.rs`.

pub use loom::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering, fence};
pub use loom::sync::{Arc, MutexGuard};
pub use loom::thread;

/// Whether a model explores every order of events (loom), or only runs its test scenarios many times (std).
pub const EXHAUSTIVE: bool = true;

/// The maximum number of steps in one run. A run with more steps is treated as an endless loop.
const MAX_BRANCHES: usize = 10_000;

/// The size of an arena's first segment, in bytes. It is small, because loom keeps track of every word.
pub const FIRST_SEGMENT: usize = 1024;

/// Runs `f` in every possible order of events, and returns how many there were. It panics if `f` does.
pub fn explore(f: impl Fn() + Send + Sync + 'static) -> u64 {
    let executions = std::sync::Arc::new(std::sync::atomic::AtomicU64::new(0));
    let counter = executions.clone();
    let mut builder = loom::model::Builder::new();
    builder.max_branches = MAX_BRANCHES;
    builder.check(move || {
        counter.fetch_add(1, Ordering::Relaxed);
        f();
    });
    executions.load(Ordering::Relaxed)
}

/// The message with which `f` panics in some order of events. `None` if it never does.
pub fn refute(f: impl Fn() + Send + Sync + 'static) -> Option<String> {
    let panic = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| explore(f))).err()?;
    let message = panic.downcast_ref::<String>().cloned();
    message.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string)).or_else(|| Some(String::new()))
}

/// Represents memory that a protocol protects. The model fails if one thread reads the witness and another writes it
/// without an ordering between the two.
#[derive(Debug, Default)]
pub struct Witness(loom::cell::UnsafeCell<()>);

// SAFETY: the cell is empty. loom reports each pair of accesses that would be a data race.
unsafe impl Sync for Witness {}

impl Witness {
    /// Part of the message that loom prints for such a race.
    pub const RACE: &'static str = "Causality violation";

    /// Records a read of the protected memory.
    pub fn read(&self) {
        self.0.with(|_| ());
    }

    /// Records a write to the protected memory.
    pub fn write(&self) {
        self.0.with_mut(|_| ());
    }
}

/// loom's mutex, with the same methods as the real mutex.
#[derive(Debug)]
pub struct Mutex<T>(loom::sync::Mutex<T>);

impl<T> Mutex<T> {
    /// An unlocked mutex around `value`.
    pub fn new(value: T) -> Mutex<T> {
        Mutex(loom::sync::Mutex::new(value))
    }

    /// Locks the mutex. Waits while another thread holds it.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

/// Always returns `None`, because loom's atomics cannot be in mapped memory.
///
/// # Safety
/// There are no requirements, because the pointer is not used.
pub unsafe fn words_at<'a>(_: *const u8, _: usize) -> Option<&'a [AtomicU64]> {
    None
}

/// Heap memory as words. The bytes are stored separately from the words, because a loom atomic is larger than eight
/// bytes.
pub(crate) struct HeapWords {
    words: Box<[AtomicU64]>,
    bytes: Box<[std::sync::atomic::AtomicU64]>,
}

impl HeapWords {
    /// `n` zeroed words.
    pub(crate) fn new(n: usize) -> HeapWords {
        HeapWords {
            words: (0..n).map(|_| AtomicU64::new(0)).collect(),
            bytes: (0..n).map(|_| std::sync::atomic::AtomicU64::new(0)).collect(),
        }
    }

    /// All the words.
    pub(crate) fn words(&self) -> &[AtomicU64] {
        &self.words
    }

    /// The bytes, for bodies that a model writes by their address.
    pub(crate) fn bytes(&self) -> *mut u8 {
        self.bytes.as_ptr().cast::<u8>().cast_mut()
    }
}

/// `None`: no futex call can use a loom atomic.
pub fn address(_: &AtomicU32) -> Option<*const u32> {
    None
}

/// `None`: a 64-bit loom atomic cannot be split into two 32-bit atomics.
pub fn halves(_: &[AtomicU64]) -> Option<&[AtomicU32]> {
    None
}
