//! Clocks in ns. The program in bench/iceoryx2 compiles this file too, so it may use only `libc`.

use std::time::Duration;

/// A second in ns.
pub const SECOND: u64 = 1_000_000_000;

/// Converts seconds to ns.
#[inline]
pub fn nanos(seconds: f64) -> u64 {
    Duration::from_secs_f64(seconds).as_nanos() as u64
}

/// The time of any clock; 0 if the clock does not exist.
#[inline]
pub fn read_clock(clock: libc::clockid_t) -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the result lives through the call.
    unsafe { libc::clock_gettime(clock, &mut time) };
    time.tv_sec as u64 * SECOND + time.tv_nsec as u64
}

/// The time of CLOCK_MONOTONIC, which all processes share.
#[inline]
pub fn now() -> u64 {
    read_clock(libc::CLOCK_MONOTONIC)
}

/// The CPU time that this process has used.
#[inline]
pub fn cpu() -> u64 {
    read_clock(libc::CLOCK_PROCESS_CPUTIME_ID)
}

/// Sleeps until a time of [`now`].
#[inline]
pub fn sleep_until(ns: u64) {
    let end = libc::timespec { tv_sec: (ns / SECOND) as _, tv_nsec: (ns % SECOND) as _ };
    // SAFETY: the time lives through the call.
    unsafe { libc::clock_nanosleep(libc::CLOCK_MONOTONIC, libc::TIMER_ABSTIME, &end, std::ptr::null_mut()) };
}
