//! Replaces the C library's clocks and sleeps with ones that use virtual time.

use crate::idle::sleep_until;
use crate::operations::report;
use crate::preemption;
use crate::protocol::{Operation, SECOND, Timespec, WALL_OFFSET, from_clock, offset_of_clock, request};
use crate::supervisor::{ask, now, page, scheduling_point};
use crate::system::{EINTR, EINVAL};
use core::ffi::c_int;
use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The virtual time that a clock reading takes, so that no two readings are equal.
const READING_TIME: u64 = 100;

/// A `timeval`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Timeval {
    seconds: i64,
    microseconds: i64,
}

impl Timeval {
    pub fn new(nanoseconds: u64) -> Self {
        let time = Timespec::new(nanoseconds);
        Self { seconds: time.seconds, microseconds: time.nanoseconds / 1000 }
    }

    pub fn to_timespec(self) -> Timespec {
        let seconds = self.seconds.saturating_add(self.microseconds / 1_000_000);
        Timespec { seconds, nanoseconds: self.microseconds % 1_000_000 * 1000 }
    }
}

pub fn tick() -> u64 {
    scheduling_point();
    page().now.fetch_add(READING_TIME, Relaxed) + READING_TIME
}

fn read_clock() -> u64 {
    preemption::point();
    tick()
}

#[unsafe(no_mangle)]
pub extern "C" fn clock_gettime(clock: c_int, result: &mut Timespec) -> c_int {
    const PROCESS_CPU_TIME: c_int = 2;
    const THREAD_CPU_TIME: c_int = 3;
    static IS_REPORTED: AtomicBool = AtomicBool::new(false);
    *result = Timespec::new(read_clock() + offset_of_clock(clock));
    // The CPU clock of another process or thread has a negative number.
    if matches!(clock, ..0 | PROCESS_CPU_TIME | THREAD_CPU_TIME) && !IS_REPORTED.swap(true, Relaxed) {
        ask(request::CPU_CLOCK, []);
    }
    0
}

#[unsafe(no_mangle)]
extern "C" fn gettimeofday(result: Option<&mut Timeval>, zone: Option<&mut [c_int; 2]>) -> c_int {
    if let Some(result) = result {
        *result = Timeval::new(read_clock() + WALL_OFFSET);
    }
    if let Some(zone) = zone {
        *zone = [0; 2];
    }
    0
}

#[unsafe(no_mangle)]
extern "C" fn time(result: Option<&mut i64>) -> i64 {
    let seconds = ((read_clock() + WALL_OFFSET) / SECOND) as i64;
    if let Some(result) = result {
        *result = seconds;
    }
    seconds
}

/// `sleep`, `usleep` and `nanosleep` of the C library end here, too. `time` and `left` may be the same.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn clock_nanosleep(
    clock: c_int,
    flags: c_int,
    time: *const Timespec,
    left: *mut Timespec,
) -> c_int {
    const TIMER_ABSTIME: c_int = 1;
    // SAFETY: the caller passes a `timespec`.
    let Some(time) = unsafe { time.as_ref() }.and_then(|time| time.total()) else { return -EINVAL as c_int };
    let is_absolute = flags & TIMER_ABSTIME != 0;
    let until = if is_absolute { from_clock(clock, time) } else { now().saturating_add(time) };
    if sleep_until(until) {
        report(Operation::Wake, [0; 3]);
        return 0;
    }
    if !is_absolute && !left.is_null() {
        // SAFETY: the caller passes room for a `timespec`.
        unsafe { left.write(Timespec::new(until.saturating_sub(now()))) };
    }
    -EINTR as c_int
}
