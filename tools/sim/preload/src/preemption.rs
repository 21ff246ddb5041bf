//! Counts the passes (*hits*) through [preemption points](crate::protocol::preemption): code locations at which the
//! supervisor can *hold* a thread, that is, delay it or run another thread first. The supervisor is asked only about
//! hits that the seed has drawn at random, or that are *watched* for an option, a replay or the recording of stacks.

use crate::protocol::{directive, preemption, request};
use crate::supervisor::{ask, page};
use crate::system::{call, number};
use crate::{callers, python, stack};
use core::ffi::c_int;
use core::sync::atomic::Ordering::Relaxed;

/// The factor by which a hold is more likely before a wait for a condition variable, or before creating a file. Many
/// races lie between a check and such a call that relies on it.
pub const WEIGHT_AFTER_CHECK: u32 = 4;

/// A thread yields once per this many hits. A loop that only takes a lock may wait for a held thread, so time must
/// pass.
const HITS_PER_YIELD: u32 = 1 << 13;

/// What the supervisor wants from a thread before it goes on.
#[derive(Clone, Copy)]
pub struct Directive {
    bits: u64,
    /// The current frame of a Python thread, for showing its stack.
    frame: Option<python::Frame>,
}

impl Directive {
    /// `None` if the answer has no directive.
    pub fn of(answer: isize) -> Option<Self> {
        let bits = u64::try_from(answer).ok().filter(|bits| bits & (directive::SHOW_STACK | directive::HOLD) != 0)?;
        Some(Self { bits, frame: None })
    }

    /// Does what the supervisor wants. The thread calls `release` before it is held, and `resume` afterwards.
    pub fn execute_with<T>(self, release: impl FnOnce() -> T, resume: impl FnOnce(T)) {
        if self.bits & directive::SHOW_STACK != 0 {
            stack::show(self.frame);
        }
        if self.bits & directive::HOLD != 0 {
            let released = release();
            // The bits below `HOLD` are the time at which the hold ends. With 0, the thread only lets others run first.
            ask(request::HOLD, [(self.bits % directive::HOLD) as usize]);
            resume(released);
        }
    }

    pub fn execute(self) {
        self.execute_with(|| (), drop);
    }
}

/// Whether hits are counted now. `fuel` counts down until the supervisor may preempt the running thread. At 0 no hit
/// counts, because the thread may be in a signal handler, out of its turn.
pub fn are_counted() -> bool {
    page().preemption.is_active.load(Relaxed) && page().fuel.load(Relaxed) != 0 && !stack::IS_SHOWING.load(Relaxed)
}

/// Counts a hit, and returns the supervisor's directive for it. `weight` multiplies the chance that the hit is drawn.
/// In Python, `source` is the address of the file's path, and the line.
fn reach(location: u32, weight: u32, source: [usize; 2]) -> Option<Directive> {
    let preemption = &page().preemption;
    let hit = preemption.count(location)?;
    if hit % HITS_PER_YIELD == 0 {
        // SAFETY: there are no pointers.
        unsafe { call(number::SCHED_YIELD, []) };
    }
    let ticket = preemption.ticket(location, hit, weight);
    if !preemption.is_drawn(ticket, page().has_io.load(Relaxed)) && !preemption.is_watched(location, hit) {
        return None;
    }
    let location_and_hit = (location as usize) << 32 | hit as usize;
    Directive::of(ask(request::PREEMPTION, [location_and_hit, ticket as usize, source[0], source[1]]))
}

/// Counts a hit at the location from which the program has called this library.
pub fn reach_caller(weight: u32) -> Option<Directive> {
    if !are_counted() || python::has_line_preemption() {
        return None;
    }
    reach(callers::location(), weight, [0; 2])
}

/// A preemption point: the thread may be held here.
pub fn point() {
    if let Some(directive) = reach_caller(1) {
        directive.execute();
    }
}

/// Like `point`, for use before the thread creates or removes a file or a folder, or opens a port.
pub fn point_before_change() {
    if let Some(directive) = reach_caller(WEIGHT_AFTER_CHECK) {
        directive.execute();
    }
}

/// Call this before a thread is created with the function `main`. If Python creates it, the lines of Python become the
/// preemption points, and a thread that is held at one releases the interpreter's lock.
pub fn prepare_for_thread(main: usize) {
    if page().preemption.is_active.load(Relaxed) {
        python::profile_if_python_starts_thread(main, on_python_event);
    }
}

unsafe extern "C" fn on_python_event(_: usize, frame: python::Frame, event: c_int) -> c_int {
    let Some(frame) = frame.at_switch(event).filter(|_| are_counted()) else { return 0 };
    let path = frame.path();
    let name = path.rsplit('/').next().unwrap_or(path);
    let line = frame.line();
    let location = preemption::of_line(name.as_bytes(), line);
    if let Some(directive) = reach(location, 1, [path.as_ptr() as usize, line as usize]) {
        let directive = Directive { frame: Some(frame), ..directive };
        // SAFETY: this is the profiler.
        directive.execute_with(|| unsafe { python::unlock() }, |state| unsafe { python::lock(state) });
    }
    0
}
