//! Replaces the calls that wait for several descriptors, for signals, for children and for file locks. Each is retried
//! without blocking, while the thread waits in virtual time.

use crate::clock::Timeval;
use crate::handlers::SigInfo;
use crate::idle::Wait;
use crate::kinds::kind_of;
use crate::protocol::{FAULTS, Timespec, event, request};
use crate::supervisor::{ask, now, report_io};
use crate::system::{EAGAIN, EINVAL, POLLIN, PollFd, SIGSET_SIZE, call, input, number, output, to_c};
use crate::{preemption, terminals};
use core::ffi::{c_int, c_uint};

const WNOHANG: c_int = 1;

fn from_milliseconds(timeout: c_int) -> Option<Timespec> {
    u64::try_from(timeout).ok().map(|milliseconds| Timespec::new(milliseconds * 1_000_000))
}

/// Repeats `attempt`, which gets the address of a timeout of zero, until it returns something other than `nothing`.
fn with_timeout(timeout: Option<&Timespec>, nothing: isize, mut attempt: impl FnMut(usize) -> isize) -> c_int {
    let retry = |wait: Wait| wait.retry(nothing, || attempt(output(&mut Timespec::default())));
    let result = Wait::for_io(timeout).map_or(EINVAL, retry);
    preemption::point();
    to_c(result) as c_int
}

/// Reports the awaited descriptors before anything is read from them, because a wait for a device must take real time.
fn report_awaited(descriptors: impl Iterator<Item = c_int>) {
    for descriptor in descriptors.filter(|descriptor| *descriptor >= 0) {
        kind_of(descriptor).report_use(descriptor);
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn ppoll(descriptors: usize, count: usize, timeout: Option<&Timespec>, mask: usize) -> c_int {
    let mut is_reported = false;
    // SAFETY: these are the caller's arguments, with another timeout. After a success, the descriptors are valid.
    with_timeout(timeout, 0, |zero| unsafe {
        let result = call(number::PPOLL, [descriptors, count, zero, mask, SIGSET_SIZE]);
        if result == 0 && !is_reported {
            is_reported = true;
            let all = (0..count).map(|index| &*(descriptors as *const PollFd).add(index));
            report_awaited(all.filter(|polled| polled.events & POLLIN != 0).map(|polled| polled.descriptor));
        }
        result
    })
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn poll(descriptors: usize, count: usize, timeout: c_int) -> c_int {
    // SAFETY: these are the caller's arguments.
    unsafe { ppoll(descriptors, count, from_milliseconds(timeout).as_ref(), 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sigsuspend(mask: usize) -> c_int {
    // SAFETY: this is the caller's mask.
    unsafe { ppoll(0, 0, None, mask) }
}

#[unsafe(no_mangle)]
extern "C" fn pause() -> c_int {
    // SAFETY: there are no pointers.
    unsafe { ppoll(0, 0, None, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_ctl(epoll: c_int, operation: c_int, descriptor: c_int, event: *const u32) -> c_int {
    const EPOLL_CTL_DEL: c_int = 2;
    // SAFETY: these are the caller's arguments. An event begins with its bits.
    unsafe {
        let result = call(number::EPOLL_CTL, [epoll as usize, operation as usize, descriptor as usize, event as usize]);
        if result == 0 && operation != EPOLL_CTL_DEL {
            // Another thread may already wait in this epoll.
            report_io();
            let kind = kind_of(descriptor);
            if event.read_unaligned() & POLLIN as u32 != 0 {
                kind.report_use(descriptor);
            }
            if kind.is_terminal() {
                terminals::IN_EPOLL.insert(descriptor);
            }
        }
        to_c(result) as c_int
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_pwait2(
    epoll: c_int,
    events: usize,
    count: c_int,
    timeout: Option<&Timespec>,
    mask: usize,
) -> c_int {
    // With a timeout of zero, `epoll_pwait` does not deliver the signals that the mask unblocks. `ppoll` does.
    // SAFETY: these are the caller's arguments, with another timeout.
    with_timeout(timeout, 0, |zero| unsafe {
        terminals::before_epoll();
        match call(number::EPOLL_PWAIT, [epoll as usize, events, count as usize, 0, 0, SIGSET_SIZE]) {
            0 if mask != 0 => call(number::PPOLL, [0, 0, zero, mask, SIGSET_SIZE]),
            result => result,
        }
    })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_pwait(epoll: c_int, events: usize, count: c_int, timeout: c_int, mask: usize) -> c_int {
    // SAFETY: these are the caller's arguments.
    unsafe { epoll_pwait2(epoll, events, count, from_milliseconds(timeout).as_ref(), mask) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(epoll: c_int, events: usize, count: c_int, timeout: c_int) -> c_int {
    // SAFETY: these are the caller's arguments.
    unsafe { epoll_pwait(epoll, events, count, timeout, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pselect(
    count: c_int,
    read: *mut u64,
    write: *mut u64,
    except: *mut u64,
    timeout: Option<&Timespec>,
    mask: usize,
) -> c_int {
    const MAX_WORDS: usize = 64;
    let words = (count.max(0) as usize).div_ceil(64).min(MAX_WORDS);
    let count = (count as usize).min(MAX_WORDS * 64);
    // Each attempt clears the sets.
    let mut sets = [read, write, except].map(|set| (set, [0_u64; MAX_WORDS]));
    for (set, saved) in sets.iter_mut().filter(|(set, _)| !set.is_null()) {
        // SAFETY: the caller's set has a bit for each of `count` descriptors.
        unsafe { set.copy_to(saved.as_mut_ptr(), words) };
    }
    let readable = &sets[0].1;
    report_awaited((0..count).filter(|bit| readable[bit / 64] >> (bit % 64) & 1 != 0).map(|bit| bit as c_int));
    let mask = [mask, SIGSET_SIZE];
    let restore = || {
        for (set, saved) in sets.iter().filter(|(set, _)| !set.is_null()) {
            // SAFETY: as above.
            unsafe { set.copy_from(saved.as_ptr(), words) };
        }
    };
    let result = with_timeout(timeout, 0, |zero| {
        restore();
        // SAFETY: these are the caller's arguments, with another timeout.
        unsafe { call(number::PSELECT6, [count, read as usize, write as usize, except as usize, zero, input(&mask)]) }
    });
    // After a signal, a program calls again with the same sets.
    if result < 0 {
        restore();
    }
    result
}

#[unsafe(no_mangle)]
unsafe extern "C" fn select(
    count: c_int,
    read: *mut u64,
    write: *mut u64,
    except: *mut u64,
    timeout: Option<&mut Timeval>,
) -> c_int {
    let start = now();
    let length = timeout.as_ref().map(|timeout| timeout.to_timespec());
    // SAFETY: these are the caller's arguments.
    let result = unsafe { pselect(count, read, write, except, length.as_ref(), 0) };
    if let (Some(timeout), Some(length)) = (timeout, length.and_then(Timespec::total)) {
        *timeout = Timeval::new(length.saturating_sub(now() - start));
    }
    result
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn sigtimedwait(set: usize, info: *mut SigInfo, timeout: Option<&Timespec>) -> c_int {
    // SAFETY: these are the caller's arguments, with another timeout.
    with_timeout(timeout, EAGAIN, |zero| unsafe {
        let signal = call(number::RT_SIGTIMEDWAIT, [set, info as usize, zero, SIGSET_SIZE]);
        if signal > 0 && !info.is_null() {
            (*info).restore_code();
        }
        signal
    })
}

/// Only the parent of a process reliably learns which signal has ended it.
fn report_crash(child: isize, signal: c_int) {
    if child > 0 && FAULTS.contains(&signal) {
        ask(request::CRASH, [child as usize, signal as usize]);
    }
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn wait4(pid: c_int, status: Option<&mut c_int>, options: c_int, usage: usize) -> c_int {
    const SIGNAL_BITS: c_int = 0x7f;
    let mut own_status = 0;
    let status = status.unwrap_or(&mut own_status);
    // SAFETY: these are the caller's arguments, with WNOHANG.
    let attempt =
        || unsafe { call(number::WAIT4, [pid as usize, output(status), (options | WNOHANG) as usize, usage]) };
    let child = Wait::blocking(options & WNOHANG == 0, event::CHILD).retry(0, attempt);
    report_crash(child, *status & SIGNAL_BITS);
    to_c(child) as c_int
}

/// A `siginfo_t`.
type SignalInfo = [c_int; 32];

#[unsafe(no_mangle)]
extern "C" fn waitid(kind: c_uint, id: c_uint, info: Option<&mut SignalInfo>, options: c_int) -> c_int {
    const CODE_FIELD: usize = 2;
    const PID_FIELD: usize = 4;
    const STATUS_FIELD: usize = 6;
    const KILLED_OR_DUMPED: [c_int; 2] = [2, 3];
    let mut own_info = [0; 32];
    let info = info.unwrap_or(&mut own_info);
    let attempt = || {
        // SAFETY: `info` is a `siginfo_t`.
        match unsafe { call(number::WAITID, [kind as usize, id as usize, output(info), (options | WNOHANG) as usize]) }
        {
            0 => info[PID_FIELD] as isize,
            error => error,
        }
    };
    let child = Wait::blocking(options & WNOHANG == 0, event::CHILD).retry(0, attempt);
    if KILLED_OR_DUMPED.contains(&info[CODE_FIELD]) {
        report_crash(child, info[STATUS_FIELD]);
    }
    to_c(child.min(0)) as c_int
}

#[unsafe(no_mangle)]
extern "C" fn flock(descriptor: c_int, operation: c_int) -> c_int {
    const LOCK_NB: c_int = 4;
    // SAFETY: there are no pointers.
    let attempt = || unsafe { call(number::FLOCK, [descriptor as usize, (operation | LOCK_NB) as usize]) };
    let result = Wait::blocking(operation & LOCK_NB == 0, event::IO).retry(EAGAIN, attempt);
    report_io();
    to_c(result) as c_int
}
