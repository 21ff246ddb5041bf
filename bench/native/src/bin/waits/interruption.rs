//! Measures the time from a signal until all waits of the process have returned.
//!
//! The time starts right before the signal is sent. By then, the kernel lists the process's signal handler (`SigCgt` in
//! its status), and all threads have reported that they are about to wait. A thread whose wait has returned sleeps
//! until the others have returned, too.

use super::common::{Child, Summary, TOPIC, profile, publisher};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::Pid;
use shoal_bench_harness::clock::now;
use shoal_bench_harness::usage;
use shoal_rmw::{
    ArmError, Interrupt, InterruptMode, Outcome, Result, Subscription, SubscriptionOptions, Waitable, wait_in,
};
use shoal_shm::futex;
use shoal_test_fixtures::bytes_type;
use shoal_tests::own::{Number, join};
use shoal_tests::process::{shared, signal};
use std::sync::Barrier;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::time::{Duration, Instant};

const SIGNAL: Signal = Signal::SIGUSR1;
const MAX_WAITERS: usize = 8;

/// How long a wait may take to return.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Counters that the processes share.
struct Counters {
    /// How often a thread has reported that it is about to wait.
    waiting: AtomicU64,
    /// How often all waits have returned.
    rounds: AtomicU64,
    /// When each thread's wait returned last.
    returned_at: [AtomicU64; MAX_WAITERS],
    over: AtomicU64,
    /// The flag of [`InterruptMethod::Flag`].
    flag: AtomicU64,
}

/// How the threads are interrupted.
#[derive(Clone, Copy, PartialEq)]
enum InterruptMethod {
    /// The signal interrupts their waits.
    Signal,
    /// The signal is blocked in all threads except one. That thread sleeps until the signal arrives, and then
    /// interrupts the others. Otherwise the kernel delivers the signal to the first thread, which may have to wait for
    /// a CPU.
    Listener,
    /// Without the middleware: the threads wait on a futex, and the signal handler wakes it.
    Futex,
    /// Without the middleware and without a signal: each thread spins on a flag, which another process sets. With more
    /// threads than CPUs, this measures how long a thread waits for a CPU.
    Flag,
}

struct Case {
    name: &'static str,
    by: InterruptMethod,
    /// Whether a publisher sends messages as fast as it can. Otherwise the subscriptions receive nothing.
    flood: bool,
}

const CASES: [Case; 5] = [
    Case { name: "waiting at rest", by: InterruptMethod::Signal, flood: false },
    Case { name: "  baseline: a bare futex", by: InterruptMethod::Futex, flood: false },
    Case { name: "reading at full rate", by: InterruptMethod::Signal, flood: true },
    Case { name: "  and a thread for signals", by: InterruptMethod::Listener, flood: true },
    Case { name: "  baseline: polling a flag", by: InterruptMethod::Flag, flood: true },
];

/// Measures and prints the times. Returns false if a wait did not return.
pub fn run(signals: usize) -> bool {
    let mut good = true;
    for waiters in [1, MAX_WAITERS] {
        for case in &CASES {
            let times = measure(case, waiters, signals);
            good &= times.is_some();
            let times = times.map_or("FAILED: a wait did not return".into(), |times| times.to_string());
            println!("  {waiters} {:26} {times}", case.name);
        }
    }
    good
}

fn measure(case: &Case, waiters: usize, signals: usize) -> Option<Summary> {
    let counters: &'static Counters = shared();
    let reads = matches!(case.by, InterruptMethod::Signal | InterruptMethod::Listener);
    let child = Child::start(|| match case.by {
        InterruptMethod::Signal | InterruptMethod::Listener => {
            wait(counters, waiters, case.by == InterruptMethod::Listener)
        }
        InterruptMethod::Futex => sleep(counters, waiters),
        InterruptMethod::Flag => poll_flag(counters, waiters),
    });
    let _flood = case.flood.then(|| Child::start(|| flood(if reads { waiters } else { 0 })));
    let mut times = Vec::with_capacity(signals * waiters);
    for round in 1..=signals as u64 {
        until(|| counters.waiting.load(Acquire) == round * waiters as u64)?;
        assert!(
            case.by == InterruptMethod::Flag || handles_signal(child.pid()),
            "the handler is set before a thread reports that it waits"
        );
        // Pause for a varying time, so that the signal finds the threads asleep, or at any point of their work if
        // messages arrive.
        std::thread::sleep(Duration::from_micros(100 + round * 37 % 900));
        if round == signals as u64 {
            counters.over.store(1, Relaxed);
        }
        let sent = now();
        match case.by {
            InterruptMethod::Flag => counters.flag.store(1, Relaxed),
            _ => signal(child.pid(), SIGNAL),
        }
        until(|| counters.rounds.load(Acquire) == round)?;
        times.extend(
            counters.returned_at[..waiters].iter().map(|returned_at| returned_at.load(Relaxed).saturating_sub(sent)),
        );
    }
    child.end().then(|| Summary::of(times))
}

/// Waits for a condition. Sleeps between the checks, to leave the CPUs to the measured threads.
fn until(done: impl Fn() -> bool) -> Option<()> {
    let end = Instant::now() + TIMEOUT;
    while !done() {
        if Instant::now() > end {
            return None;
        }
        std::thread::sleep(Duration::from_micros(50));
    }
    Some(())
}

/// Whether the process has a handler for the signal, or blocks it for a thread that waits for it. The kernel reports
/// both.
fn handles_signal(pid: Pid) -> bool {
    let bit = 1 << (SIGNAL as u32 - 1);
    usage::status(pid.as_raw() as u32).is_some_and(|status| (status.sigcgt | status.sigblk) & bit != 0)
}

/// Each thread waits until it is interrupted, again and again. After an interruption, `resume` allows the next wait.
/// The process's first thread is one of them, as in most programs: the kernel delivers signals to it.
fn in_rounds(counters: &Counters, waiters: usize, wait_once: impl Fn(usize) + Sync, resume: impl Fn() + Sync) {
    let all = Barrier::new(waiters);
    let rounds = |index: usize| loop {
        counters.waiting.fetch_add(1, Release);
        wait_once(index);
        counters.returned_at[index].store(now(), Relaxed);
        let over = counters.over.load(Relaxed) != 0;
        if all.wait().is_leader() {
            resume();
            counters.rounds.fetch_add(1, Release);
        }
        all.wait();
        if over {
            return;
        }
    };
    std::thread::scope(|scope| {
        let rounds = &rounds;
        for index in 1..waiters {
            scope.spawn(move || rounds(index));
        }
        rounds(0);
    });
}

fn wait(counters: &Counters, waiters: usize, has_listener: bool) -> Result<()> {
    let (context, node) = join("waiting")?;
    let interrupt = if has_listener { listen() } else { Interrupt::new(&[SIGNAL as i32]) }.expect("it can be caught");
    let subscribe = |_| Subscription::new(&node, TOPIC, bytes_type(), profile(), SubscriptionOptions::default());
    let subscriptions = (0..waiters).map(subscribe).collect::<Result<Vec<_>>>()?;
    let wait_once = |index: usize| loop {
        let items = [Waitable::Subscription(&subscriptions[index])];
        match wait_in(InterruptMode::UntilResumed, &context, &items, &mut [false], None).expect("waiting works") {
            Outcome::Interrupted => return,
            _ => {
                subscriptions[index].take(&mut |_| Ok(())).expect("taking works");
            }
        }
    };
    in_rounds(counters, waiters, wait_once, || interrupt.resume());
    Ok(())
}

/// Starts a thread that sleeps until the signal arrives, and then interrupts all waits.
fn listen() -> std::result::Result<Interrupt, ArmError> {
    let mut signal = SigSet::empty();
    signal.add(SIGNAL);
    // Threads that are started later inherit this signal mask.
    signal.thread_block().expect("it can be blocked");
    let interrupt = Interrupt::new(&[])?;
    std::thread::spawn(move || {
        while signal.wait().is_ok() {
            interrupt.interrupt();
        }
    });
    Interrupt::new(&[])
}

fn flood(readers: usize) -> Result<()> {
    let (_context, node) = join("flood")?;
    let publisher = publisher(&node, readers)?;
    loop {
        publisher.publish(&Number(0))?;
    }
}

static BARE: AtomicU32 = AtomicU32::new(0);

extern "C" fn wake(_: i32) {
    BARE.store(1, Relaxed);
    futex::wake_all(&BARE);
}

fn sleep(counters: &Counters, waiters: usize) -> Result<()> {
    let action = SigAction::new(SigHandler::Handler(wake), SaFlags::SA_RESTART, SigSet::empty());
    // SAFETY: the handler only uses an atomic and a futex call, which are safe in signal handlers.
    unsafe { sigaction(SIGNAL, &action) }.expect("it can be caught");
    let wait_once = |_| {
        while BARE.load(Relaxed) == 0 {
            let _ = futex::wait(&BARE, 0, None);
        }
    };
    in_rounds(counters, waiters, wait_once, || BARE.store(0, Relaxed));
    Ok(())
}

fn poll_flag(counters: &Counters, waiters: usize) -> Result<()> {
    let wait_once = |_| {
        while counters.flag.load(Relaxed) == 0 {
            std::hint::spin_loop();
        }
    };
    in_rounds(counters, waiters, wait_once, || counters.flag.store(0, Relaxed));
    Ok(())
}
