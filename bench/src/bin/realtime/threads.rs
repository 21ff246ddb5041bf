//! Scheduling, locked memory and limits for the threads of a run. The threads that a middleware has started, which are
//! all but the benchmark's own, get real-time priority too.

use std::sync::{Mutex, PoisonError};
use std::thread::{Scope, ScopedJoinHandle};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use nix::unistd::{getpid, gettid};
use shoal_bench::peer::namespace::check;
use shoal_bench_harness::clock::{now, sleep_until};

use crate::plan::{MS, Plan};

/// The threads that the benchmark has started.
static OWN: Mutex<Vec<libc::pid_t>> = Mutex::new(Vec::new());

/// Starts a thread of the benchmark, at ordinary priority.
pub fn spawn<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    run: impl FnOnce() -> Result<T> + Send + 'scope,
) -> ScopedJoinHandle<'scope, Result<T>> {
    scope.spawn(|| {
        let thread = gettid().as_raw();
        OWN.lock().unwrap_or_else(PoisonError::into_inner).push(thread);
        // `raise` may have found this thread before it was listed.
        set_policy(thread, libc::SCHED_OTHER, 0)?;
        run()
    })
}

/// Calls `run`, and raises the middleware's threads until the warm-up ends. Also returns how many there were.
pub fn with_raised_middleware<T>(plan: &Plan, run: impl FnOnce() -> Result<T>) -> Result<(T, usize)> {
    if plan.middleware_priority == 0 {
        return Ok((run()?, 0));
    }
    std::thread::scope(|scope| {
        let raiser = spawn(scope, || {
            let mut count = 0;
            while now() < plan.from {
                count = raise(plan.middleware_priority)?;
                sleep_until(now() + 100 * MS);
            }
            Ok(count)
        });
        Ok((run()?, raiser.join().map_err(|_| anyhow!("a thread has panicked"))??))
    })
}

fn raise(priority: i32) -> Result<usize> {
    let own = OWN.lock().unwrap_or_else(PoisonError::into_inner);
    let mut count = 0;
    for task in std::fs::read_dir("/proc/self/task")? {
        let thread = task?.file_name().to_string_lossy().parse()?;
        if thread == getpid().as_raw() || own.contains(&thread) {
            continue;
        }
        match set_policy(thread, libc::SCHED_FIFO, priority) {
            Ok(()) => count += 1,
            Err(error) if error.raw_os_error() == Some(libc::ESRCH) => {}
            Err(error) => bail!("cannot use SCHED_FIFO for a thread of the RMW: {error}"),
        }
    }
    Ok(count)
}

fn set_policy(thread: libc::pid_t, policy: libc::c_int, priority: i32) -> std::io::Result<()> {
    // SAFETY: the parameter lives through the call.
    match unsafe { libc::sched_setscheduler(thread, policy, &libc::sched_param { sched_priority: priority }) } {
        0 => Ok(()),
        _ => Err(std::io::Error::last_os_error()),
    }
}

/// A real-time thread that runs for this long without sleeping is killed, in µs.
const RUNAWAY: libc::rlim_t = 500_000;

/// Makes the kernel kill this process after the time `most`, when its parent exits, or when a real-time thread never
/// sleeps.
pub fn limit_lifetime(lifetime: Duration) -> Result<()> {
    let runaway = libc::rlimit { rlim_cur: RUNAWAY, rlim_max: RUNAWAY };
    // SAFETY: the limit lives through its call, and the other calls take no pointer.
    unsafe {
        libc::alarm(lifetime.as_secs().try_into()?);
        check("end with the parent", libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL))?;
        check("limit real-time threads", libc::setrlimit(libc::RLIMIT_RTTIME, &runaway))
    }
}

/// Locks all present and future memory of the process.
pub fn lock_memory() -> Result<()> {
    // SAFETY: takes no pointer.
    check("lock memory", unsafe { libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE) })
}

/// Puts the calling thread under SCHED_FIFO, and binds it to a CPU if one is given.
pub fn become_real_time(priority: i32, cpu: Option<usize>) -> Result<()> {
    let priority = libc::sched_param { sched_priority: priority };
    // SAFETY: plain structures that live through the calls. Zeros are an empty set. 0 is the calling thread.
    unsafe {
        if let Some(cpu) = cpu {
            let mut cpus: libc::cpu_set_t = std::mem::zeroed();
            libc::CPU_SET(cpu.min(libc::CPU_SETSIZE as usize - 1), &mut cpus);
            check("bind a thread to its CPU", libc::sched_setaffinity(0, size_of_val(&cpus), &cpus))?;
        }
        // With SCHED_RESET_ON_FORK, threads that the RMW starts from this thread get the ordinary policy.
        check("use SCHED_FIFO", libc::sched_setscheduler(0, libc::SCHED_FIFO | libc::SCHED_RESET_ON_FORK, &priority))
    }
}
