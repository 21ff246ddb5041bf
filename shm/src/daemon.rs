//! Makes a process independent of the program that has started it.

use std::io;
use std::mem::MaybeUninit;

/// Continues in a child with a session of its own, while this process exits with status 0. The caller has to execute a
/// program next. That program gets only the three standard files, default signal handling, and the CPUs of process 1:
/// the parent may be pinned to a core that is meant for a control loop.
///
/// # Errors
/// There is no `/proc`, or no process can be created.
pub fn detach() -> io::Result<()> {
    let names = std::fs::read_dir("/proc/self/fd")?.flatten().map(|entry| entry.file_name());
    let files: Vec<libc::c_int> = names.filter_map(|name| name.to_str()?.parse().ok()).collect();
    let (mut signals, mut cpus) = (MaybeUninit::uninit(), MaybeUninit::<libc::cpu_set_t>::zeroed());
    // SAFETY: each set is initialized before it is read, and lives through the calls. The flag closes no file of this
    // program. Only the calling thread continues after `daemon`, which is enough to execute a program.
    unsafe {
        for file in files.into_iter().filter(|file| *file > libc::STDERR_FILENO) {
            libc::fcntl(file, libc::F_SETFD, libc::FD_CLOEXEC);
        }
        for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGTERM, libc::SIGCHLD] {
            libc::signal(signal, libc::SIG_DFL);
        }
        libc::sigemptyset(signals.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_SETMASK, signals.as_ptr(), std::ptr::null_mut());
        if libc::sched_getaffinity(1, size_of_val(&cpus), cpus.as_mut_ptr()) == 0 {
            libc::sched_setaffinity(0, size_of_val(&cpus), cpus.as_ptr());
        }
        // The working directory stays, because Fast DDS reads profiles from it.
        if libc::daemon(1, 1) != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}
