//! What the benchmark asks of the kernel: scheduling, locked memory and limits.

use std::time::Duration;

use anyhow::Result;
use shoal_bench::peer::namespace::check;

/// A real-time thread that runs for this long without sleeping is killed, in µs.
const RUNAWAY: libc::rlim_t = 500_000;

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
