//! The interrupt flag of the process, and the table of doorbells that an interruption rings.
//!
//! # Rules
//! 1. The state word has the flag in bit 0. The other bits count interruptions, so that a waiter can find out whether
//!    there was a new one. Any thread may raise the flag, also in a signal handler. [`DoorbellTable::resume`] lowers
//!    it.
//! 2. Before a thread parks at the doorbells of a context, the context registers them: it puts a handle, by which their
//!    words can be found, into a free slot of the table.
//! 3. To interrupt, a thread raises the flag, executes a fence, and visits each slot that has a handle: it rings the
//!    doorbells there. A waiter parks, which executes a fence, and then reads the flag. So the waiter sees the flag, or
//!    the visitor sees the handle and rings.
//! 4. A visitor first pins the slot: it counts itself there. Then it executes a fence, and only then it reads the
//!    handle. A context that takes its handle out clears it, executes a fence, and waits until nobody pins the slot.
//!    After that nobody touches its doorbells, so it may unmap them.
//! 5. A visit never waits. So there is no deadlock if a signal handler visits in the very thread that waits in rule 4:
//!    the visit is over before that thread continues.
//!
//! A forked child has none of its parent's waiting threads. So it starts with an empty table and a lowered flag.

use std::sync::{Arc, OnceLock};

use crate::doorbell::{DOORBELLS, Doorbells};
use crate::lock::fork_generation;
use crate::sync::{AtomicU32, AtomicU64, Backoff, Ordering, fence};
use crate::timeline::Timeline;

/// How many contexts of a process can register. A process cannot have more, because each context has several lock
/// files, and their number is limited.
const MAX_CONTEXTS: usize = 1024;

const RAISED: u64 = 1;
const ONE_INTERRUPTION: u64 = 2;

/// The fences and memory orders of the protocol. A loom model overrides one of them with a weaker one, to show that it
/// is needed.
pub(super) trait Strength {
    /// The fence between raising the flag and reading the handles.
    // ORDERING(interrupt.enlist): the flag is raised before the read of handles and of PARKED. Pairs with the fence of
    // the park.
    // ORDERING(park.ring): the interrupt flag is the work that a parked thread checks for.
    fn raised() {
        fence(Ordering::SeqCst);
    }

    /// The fence between pinning a slot and reading its handle.
    // ORDERING(interrupt.visit): pairs with `taken_out`: the visitor sees that the handle is gone, or the context sees
    // the pin.
    // ORDERING(park.ring): a caller of `wake` stores its work before the read of PARKED.
    fn pinned() {
        fence(Ordering::SeqCst);
    }

    /// The fence between clearing a handle and reading the pins.
    // ORDERING(interrupt.visit): pairs with `pinned`.
    fn taken_out() {
        fence(Ordering::SeqCst);
    }

    // ORDERING(interrupt.visit): Release: the visitor is done with the doorbells before it unpins the slot. Pairs with
    // `leave`.
    const VISITED: Ordering = Ordering::Release;
}

pub(super) struct Full;
impl Strength for Full {}

/// The interrupt flag of the process at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Interruption {
    /// Whether the flag is raised.
    pub raised: bool,
    /// How often the process has been interrupted.
    pub count: u64,
}

/// The entry of one context in the table.
#[derive(Debug)]
struct Slot {
    /// The address of the context's [`ContextRecord`]. 0: the slot is free.
    handle: AtomicU64,
    /// How many threads are visiting this slot right now.
    pins: AtomicU32,
}

/// The interrupt flag and the table of doorbells. A process has one such table; models create their own.
#[derive(Debug)]
pub struct DoorbellTable {
    state: AtomicU64,
    slots: Box<[Slot]>,
}

impl DoorbellTable {
    pub(crate) fn new(n: usize) -> DoorbellTable {
        let slot = |_| Slot { handle: AtomicU64::new(0), pins: AtomicU32::new(0) };
        DoorbellTable { state: AtomicU64::new(0), slots: (0..n).map(slot).collect() }
    }

    /// Puts a handle, which is not 0, into a free slot, and returns the slot's index. `None`: all are taken.
    pub(crate) fn enter(&self, handle: u64) -> Option<usize> {
        let enter = |slot: &Slot| slot.handle.compare_exchange(0, handle, Ordering::Release, Ordering::Relaxed).is_ok();
        // ORDERING(interrupt.enlist): the handle is stored before the fence of the park that follows. Pairs with
        // `raised`.
        self.slots.iter().position(enter)
    }

    /// Removes the handle from a slot. When this returns, no thread uses the handle's doorbells any more.
    pub(crate) fn leave(&self, slot: usize) {
        self.leave_with::<Full>(slot);
    }

    pub(super) fn leave_with<S: Strength>(&self, slot: usize) {
        let Some(slot) = self.slots.get(slot) else { return };
        slot.handle.store(0, Ordering::Relaxed);
        S::taken_out();
        // ORDERING(interrupt.visit): Acquire: visitors are done with the doorbells before the caller continues. Pairs
        // with `VISITED`.
        let mut backoff = Backoff::default();
        while slot.pins.load(Ordering::Acquire) != 0 {
            backoff.pause();
        }
    }

    /// Raises the flag, and calls `ring` with every handle. Lock-free, and async-signal-safe if `ring` is.
    pub(crate) fn interrupt(&self, ring: impl FnMut(u64)) {
        self.interrupt_with::<Full>(ring);
    }

    pub(super) fn interrupt_with<S: Strength>(&self, mut ring: impl FnMut(u64)) {
        let mut state = self.state.load(Ordering::Relaxed);
        while let Err(now) = self.state.compare_exchange_weak(
            state,
            state.wrapping_add(ONE_INTERRUPTION) | RAISED,
            Ordering::Release,
            Ordering::Relaxed,
        ) {
            state = now;
        }
        S::raised();
        for slot in self.slots.iter().filter(|slot| slot.handle.load(Ordering::Relaxed) != 0) {
            visit::<S>(slot, &mut ring);
        }
    }

    /// Executes a fence and calls `ring` with the handle in one slot, if there is one. Lock-free, and async-signal-safe
    /// if `ring` is.
    pub(crate) fn call(&self, slot: usize, ring: impl FnMut(u64)) {
        self.call_with::<Full>(slot, ring);
    }

    pub(super) fn call_with<S: Strength>(&self, slot: usize, mut ring: impl FnMut(u64)) {
        if let Some(slot) = self.slots.get(slot) {
            visit::<S>(slot, &mut ring);
        }
    }

    /// Lowers the interrupt flag, so that waits block again.
    pub(crate) fn resume(&self) {
        self.state.fetch_and(!RAISED, Ordering::Relaxed);
    }

    /// The flag at this moment. A thread that has just parked sees each interruption that did not ring its doorbell.
    #[inline]
    pub(crate) fn interruption(&self) -> Interruption {
        let state = self.state.load(Ordering::Acquire);
        Interruption { raised: state & RAISED != 0, count: state / ONE_INTERRUPTION }
    }

    /// Empties the table and lowers the flag, in a forked child.
    fn reset(&self) {
        self.resume();
        for slot in &self.slots {
            slot.handle.store(0, Ordering::Relaxed);
            slot.pins.store(0, Ordering::Relaxed);
        }
    }
}

/// Pins a slot and calls `ring` with its handle, if there is one.
fn visit<S: Strength>(slot: &Slot, ring: &mut impl FnMut(u64)) {
    slot.pins.fetch_add(1, Ordering::Relaxed);
    S::pinned();
    // Acquire: a thread that sees the handle also sees the doorbells that the handle points to.
    let handle = slot.handle.load(Ordering::Acquire);
    if handle != 0 {
        ring(handle);
    }
    slot.pins.fetch_sub(1, S::VISITED);
}

static PROCESS: OnceLock<DoorbellTable> = OnceLock::new();

/// The table of this process. The first context or [`Interrupt`](super::Interrupt) creates the table, so that no signal
/// handler has to.
#[inline]
pub(super) fn process() -> &'static DoorbellTable {
    PROCESS.get_or_init(|| {
        // SAFETY: a handler of the right type that lives as long as the code does.
        let failed = unsafe { libc::pthread_atfork(None, None, Some(start_child)) };
        // `pthread_atfork` fails only for lack of memory. Without the handler a forked child would ring its parent's
        // doorbells.
        assert!(failed == 0, "pthread_atfork failed with {failed}");
        DoorbellTable::new(MAX_CONTEXTS)
    })
}

extern "C" fn start_child() {
    if let Some(doorbells) = PROCESS.get() {
        doorbells.reset();
    }
}

/// The interrupt flag of the process.
#[inline]
pub fn interruption() -> Interruption {
    process().interruption()
}

/// Raises the flag of the process and wakes its parked threads. Async-signal-safe once [`process`] has been called.
pub(super) fn interrupt_process() {
    // SAFETY: the table has pinned the handle's slot.
    process().interrupt(|handle| unsafe { ContextRecord::of(handle) }.wake(u16::MAX));
}

/// Rings the doorbells in the mask `mask` of the context at this [index](RegisteredDoorbells::place). The caller must
/// have stored its work. If that context has left, this rings nothing, or needlessly rings the context that has the
/// index now. Async-signal-safe.
pub fn wake(index: usize, mask: u16) {
    // SAFETY: the table has pinned the handle's slot.
    process().call(index, |handle| unsafe { ContextRecord::of(handle) }.wake(mask));
}

/// Works like [`wake`], and records the trigger in the timeline of that context.
pub(super) fn wake_for_trigger(index: usize, mask: u16, trigger: u16) {
    process().call(index, |handle| {
        // SAFETY: the table has pinned the handle's slot.
        let record = unsafe { ContextRecord::of(handle) };
        record.timeline.record_trigger(trigger);
        record.wake(mask);
    });
}

/// What the handle in a slot points to.
#[derive(Debug)]
struct ContextRecord {
    /// The address of the context's doorbells.
    doorbells: usize,
    timeline: Arc<Timeline>,
}

impl ContextRecord {
    /// # Safety
    /// `handle` is from the table of the process, and its slot stays pinned during `'a`.
    unsafe fn of<'a>(handle: u64) -> &'a ContextRecord {
        // SAFETY: `register_doorbells` has stored the address of a record, which is freed only when its slot is not
        // pinned.
        unsafe { &*std::ptr::with_exposed_provenance(handle as usize) }
    }

    fn wake(&self, mask: u16) {
        let words = std::ptr::with_exposed_provenance::<[AtomicU32; DOORBELLS]>(self.doorbells);
        // SAFETY: the caller of `register_doorbells` keeps the words mapped as long as this record exists.
        Doorbells(unsafe { &*words }).wake_mask(mask);
    }
}

/// A context's entry in the table of the process. Dropping it removes the context's doorbells from the table.
#[derive(Debug)]
#[must_use = "dropping it takes the doorbells out"]
pub struct RegisteredDoorbells {
    slot: Option<usize>,
    fork_generation: u32,
    _record: Arc<ContextRecord>,
}

/// Makes interruptions ring these doorbells, until the returned value is dropped. Call it before the first thread parks
/// there. Triggers that ring them are recorded in `timeline`.
///
/// # Safety
/// The words stay mapped until the returned value has been dropped.
pub unsafe fn register_doorbells(doorbells: Doorbells<'_>, timeline: Arc<Timeline>) -> RegisteredDoorbells {
    let record = Arc::new(ContextRecord { doorbells: std::ptr::from_ref(doorbells.0).expose_provenance(), timeline });
    let handle = Arc::as_ptr(&record).expose_provenance() as u64;
    RegisteredDoorbells { slot: process().enter(handle), fork_generation: fork_generation(), _record: record }
}

impl RegisteredDoorbells {
    /// The index of the context's entry, for [`wake`]. It is safe to pass the index to `wake` even after the context
    /// has left.
    pub fn place(&self) -> usize {
        self.slot.unwrap_or(usize::MAX)
    }
}

impl Drop for RegisteredDoorbells {
    fn drop(&mut self) {
        // A forked child has a new table, in which the slot may belong to another context.
        if self.fork_generation == fork_generation()
            && let Some(slot) = self.slot
        {
            process().leave(slot);
        }
    }
}
