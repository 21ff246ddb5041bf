//! What the benchmark asks of the kernel: the clock, scheduling and locked memory.

use std::time::Duration;

use shoal_shm::futex::Deadline;

/// Every failure ends the run, so an error only needs a message.
pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// A real-time thread that runs for this long without sleeping is killed, in µs.
const RUNAWAY: libc::rlim_t = 500_000;

/// Turns the result of a system call into an error that says what was tried.
pub fn check(what: &str, result: impl Into<i64>) -> Result<()> {
    match result.into() {
        0.. => Ok(()),
        _ => Err(format!("cannot {what}: {}", std::io::Error::last_os_error()).into()),
    }
}

/// The time of CLOCK_MONOTONIC in ns.
pub fn now() -> u64 {
    Deadline::now().nanos()
}

/// Sleeps until a time of CLOCK_MONOTONIC.
pub fn sleep_until(ns: u64) {
    let end = libc::timespec { tv_sec: (ns / 1_000_000_000) as _, tv_nsec: (ns % 1_000_000_000) as _ };
    // SAFETY: the time lives through the call.
    unsafe { libc::clock_nanosleep(libc::CLOCK_MONOTONIC, libc::TIMER_ABSTIME, &end, std::ptr::null_mut()) };
}

/// Makes the kernel kill this process after the time `most`, when its parent exits, or when a real-time thread never
/// sleeps.
pub fn limit_life(most: Duration) -> Result<()> {
    let runaway = libc::rlimit { rlim_cur: RUNAWAY, rlim_max: RUNAWAY };
    // SAFETY: the limit lives through its call, and the other calls take no pointer.
    unsafe {
        libc::alarm(most.as_secs().try_into()?);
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

/// How many page faults the calling thread has had.
pub fn page_faults() -> u64 {
    // SAFETY: `rusage` holds only integers, and it outlives the call.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_THREAD, &mut usage);
        usage
    };
    (usage.ru_minflt + usage.ru_majflt) as u64
}
