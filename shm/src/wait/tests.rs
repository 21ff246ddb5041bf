use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::{DoorbellTable, Interrupt, register_doorbells};
use crate::doorbell::{DOORBELLS, DoorbellId, Doorbells, Parking};
use crate::futex::{Deadline, WaitEnd};
use shoal_test_support::{Right, may, watchdog};

/// The tests of this file share the interrupt flag and the signal handlers of the process, so they take turns.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

fn handler_of(signal: i32) -> usize {
    // SAFETY: this changes nothing. The structure is plain data that lives through the call.
    unsafe {
        let mut now: libc::sigaction = std::mem::zeroed();
        assert_eq!(libc::sigaction(signal, std::ptr::null(), &mut now), 0);
        now.sa_sigaction
    }
}

extern "C" fn of_the_user(_: i32) {}

fn set_handler(signal: i32, handler: usize) {
    // SAFETY: a handler that does nothing, or the default.
    unsafe { libc::signal(signal, handler) };
}

#[test]
fn two_objects_see_one_flag() {
    let _one = ONE_AT_A_TIME.lock();
    let (a, b) = (Interrupt::new(&[]).unwrap(), Interrupt::new(&[]).unwrap());
    assert!(!b.interrupted());
    a.interrupt();
    assert!(b.interrupted());
    drop(a);
    b.resume();
    assert!(!Interrupt::new(&[]).unwrap().interrupted());
}

#[test]
fn the_last_object_restores_what_the_first_displaced() {
    let _one = ONE_AT_A_TIME.lock();
    let ours = of_the_user as extern "C" fn(i32) as usize;
    set_handler(libc::SIGUSR1, ours);
    let first = Interrupt::new(&[libc::SIGUSR1, libc::SIGUSR2]).unwrap();
    let second = Interrupt::new(&[libc::SIGUSR1]).unwrap();
    drop(first);
    assert_ne!(handler_of(libc::SIGUSR1), ours, "the second still has it armed");
    assert_eq!(handler_of(libc::SIGUSR2), libc::SIG_DFL);
    drop(second);
    assert_eq!(handler_of(libc::SIGUSR1), ours);
    set_handler(libc::SIGUSR1, libc::SIG_DFL);
}

static PASSED_ON: AtomicU32 = AtomicU32::new(0);

extern "C" fn counting(_: i32) {
    PASSED_ON.fetch_add(1, Ordering::Relaxed);
}

/// The handler that `chaining` replaced. rclpy keeps such a handler too.
static CHAINED: AtomicUsize = AtomicUsize::new(0);

extern "C" fn chaining(signal: i32, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    // SAFETY: the address of a handler of three arguments, as its flags said.
    let next: extern "C" fn(i32, *mut libc::siginfo_t, *mut libc::c_void) =
        unsafe { std::mem::transmute(CHAINED.load(Ordering::Relaxed)) };
    next(signal, info, context);
}

fn raise(signal: i32) {
    // SAFETY: a handler for the signal is installed.
    assert_eq!(unsafe { libc::raise(signal) }, 0);
}

#[test]
fn a_handler_that_was_installed_since_stays_and_reaches_what_ours_displaced() {
    let _one = ONE_AT_A_TIME.lock();
    let (beneath, over) = (counting as extern "C" fn(i32) as usize, chaining as *const () as usize);
    set_handler(libc::SIGUSR1, beneath);
    let guard = Interrupt::new(&[libc::SIGUSR1]).unwrap();
    CHAINED.store(handler_of(libc::SIGUSR1), Ordering::Relaxed);
    set_handler(libc::SIGUSR1, over);
    raise(libc::SIGUSR1);
    assert!(guard.interrupted(), "the other handler calls ours");
    guard.resume();
    drop(guard);
    assert_eq!(handler_of(libc::SIGUSR1), over, "it is not ours to remove");
    raise(libc::SIGUSR1);
    assert_eq!(PASSED_ON.load(Ordering::Relaxed), 1, "through ours, which interrupts no more");
    // The other code puts our handler back, as rclpy does when it shuts down.
    set_handler(libc::SIGUSR1, CHAINED.load(Ordering::Relaxed));
    raise(libc::SIGUSR1);
    assert_eq!(PASSED_ON.load(Ordering::Relaxed), 2);
    let guard = Interrupt::new(&[libc::SIGUSR1]).unwrap();
    assert!(!guard.interrupted());
    drop(guard);
    assert_eq!(handler_of(libc::SIGUSR1), beneath);
    set_handler(libc::SIGUSR1, libc::SIG_DFL);
}

#[test]
fn a_signal_that_cannot_be_armed_gives_the_others_back() {
    let _one = ONE_AT_A_TIME.lock();
    let before = handler_of(libc::SIGUSR1);
    for impossible in [libc::SIGKILL, libc::SIGSEGV, 0, 4711] {
        let error = Interrupt::new(&[libc::SIGUSR1, impossible]).expect_err("it cannot be caught");
        assert!(error.to_string().contains(&format!("signal {impossible} ")), "{error}");
        assert_eq!(handler_of(libc::SIGUSR1), before);
    }
}

#[test]
fn a_signal_wakes_every_parked_thread_of_the_process() {
    let _one = ONE_AT_A_TIME.lock();
    watchdog(30);
    let interrupt = Interrupt::new(&[libc::SIGUSR2]).unwrap();
    let words: [[AtomicU32; DOORBELLS]; 2] = Default::default();
    let parkings = [Parking::new(), Parking::new()];
    // SAFETY: `words` outlives `registered`, which is dropped at the end of this block.
    let registered = [0, 1].map(|i| unsafe { register_doorbells(Doorbells(&words[i]), Default::default()) });
    std::thread::scope(|scope| {
        let sleepers = [0, 1].map(|i| {
            let (doorbells, parking, interrupt) = (Doorbells(&words[i]), &parkings[i], &interrupt);
            scope.spawn(move || {
                let parked = parking.park(doorbells.at(DoorbellId::CALLBACKS));
                if interrupt.interrupted() {
                    WaitEnd::Woken
                } else {
                    parked.sleep(Some(Deadline::after(Duration::from_secs(30))))
                }
            })
        });
        while words.iter().any(|words| !Doorbells(words).is_parked()) {
            std::thread::yield_now();
        }
        // SAFETY: a handler for SIGUSR2 is installed.
        unsafe { libc::kill(libc::getpid(), libc::SIGUSR2) };
        for sleeper in sleepers {
            assert_ne!(sleeper.join().unwrap(), WaitEnd::TimedOut);
        }
    });
    assert!(interrupt.interrupted());
    interrupt.resume();
    drop(registered);
}

#[test]
fn a_forked_child_starts_uninterrupted_and_wakes_nobody_of_its_parent() {
    let _one = ONE_AT_A_TIME.lock();
    let interrupt = Interrupt::new(&[]).unwrap();
    let words: [AtomicU32; DOORBELLS] = Default::default();
    let word = &words[DOORBELLS - 1];
    word.store(crate::doorbell::PARKED, Ordering::Relaxed);
    // SAFETY: `words` outlives `registered`.
    let registered = unsafe { register_doorbells(Doorbells(&words), Default::default()) };
    interrupt.interrupt();
    assert_ne!(word.swap(crate::doorbell::PARKED, Ordering::Relaxed), crate::doorbell::PARKED, "rung");
    // SAFETY: the child only uses atomics and leaves without any handler.
    let child = unsafe { libc::fork() };
    if child == 0 {
        let lowered = !interrupt.interrupted();
        interrupt.interrupt();
        let silent = word.load(Ordering::Relaxed) == crate::doorbell::PARKED;
        // SAFETY: ends the child.
        unsafe { libc::_exit(i32::from(!lowered) + 2 * i32::from(!silent)) };
    }
    let mut status = 0;
    // SAFETY: this waits for the child that was forked above, and `status` lives through the call.
    unsafe { libc::waitpid(child, &mut status, 0) };
    assert_eq!(status, 0, "1: still interrupted, 2: the parent's doorbell was rung (times 256)");
    interrupt.resume();
    drop(registered);
}

/// Binds the calling thread to the first CPU, together with all others that call this.
fn share_a_cpu() {
    // SAFETY: a plain set of bits that lives through the calls. Zeros are an empty set. 0 means the calling thread.
    unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        assert_eq!(libc::sched_getaffinity(0, size_of_val(&set), &mut set), 0);
        let first = (0..libc::CPU_SETSIZE as usize).find(|&cpu| libc::CPU_ISSET(cpu, &set)).unwrap();
        libc::CPU_ZERO(&mut set);
        libc::CPU_SET(first, &mut set);
        assert_eq!(libc::sched_setaffinity(0, size_of_val(&set), &set), 0);
    }
}

/// Gives the calling thread a real-time priority. False if this user may not do that.
fn become_real_time() -> bool {
    let priority = libc::sched_param { sched_priority: 1 };
    // SAFETY: a plain structure that lives through the call. 0 is the calling thread.
    unsafe { libc::sched_setscheduler(0, libc::SCHED_FIFO, &priority) == 0 }
}

/// How often the calling thread went to sleep.
fn sleeps() -> i64 {
    // SAFETY: a plain structure, for which zeros are valid, and which lives through the call.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        assert_eq!(libc::getrusage(libc::RUSAGE_THREAD, &mut usage), 0);
        usage.ru_nvcsw
    }
}

#[test]
fn a_real_time_thread_that_takes_its_doorbell_out_lets_a_visitor_of_lower_priority_end() {
    if !may(Right::RealTime) {
        return;
    }
    watchdog(30);
    let (doorbells, inside, leaving) = (DoorbellTable::new(1), AtomicBool::new(false), AtomicBool::new(false));
    let slot = doorbells.enter(1).unwrap();
    let until = |flag: &AtomicBool| {
        while !flag.load(Ordering::Relaxed) {
            std::thread::yield_now();
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| {
            share_a_cpu();
            doorbells.call(slot, |_| {
                inside.store(true, Ordering::Relaxed);
                until(&leaving);
            });
        });
        share_a_cpu();
        until(&inside);
        assert!(become_real_time());
        leaving.store(true, Ordering::Relaxed);
        let before = sleeps();
        doorbells.leave(slot);
        assert!(sleeps() > before, "only the kernel's emergency brake let the visitor run");
    });
}
