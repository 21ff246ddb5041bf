//! Keeps a run away from the computer's network and from its `/dev/shm`.

use std::ffi::CStr;
use std::io;
use std::net::UdpSocket;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context as _, Result};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::gettid;
use procfs::process::Process;

/// Turns the result of a system call into an error that says what was tried.
///
/// # Errors
/// The result is negative.
pub fn check(what: &str, result: impl Into<i64>) -> Result<()> {
    if result.into() < 0 {
        return Err(io::Error::last_os_error()).context(format!("cannot {what}"));
    }
    Ok(())
}

/// Lets an ordinary user call [`isolated`], if the system allows user namespaces. The process keeps its user and group.
/// It must not have a second thread yet.
///
/// # Errors
/// The system allows user namespaces, but this process could not enter one.
pub fn acquire_permission() -> Result<()> {
    // SAFETY: these calls take no argument and cannot fail.
    let (user, group) = unsafe { (libc::geteuid(), libc::getegid()) };
    // Try in another process first: a system may grant the namespace but no rights in it, and there is no way back.
    let mut trial = Command::new("unshare");
    trial.args(["--map-root-user", "--net", "--mount", "true"]);
    if user == 0 || !trial.output().is_ok_and(|output| output.status.success()) {
        return Ok(());
    }
    // SAFETY: takes no pointer.
    check("create a user namespace", unsafe { libc::unshare(libc::CLONE_NEWUSER) })?;
    std::fs::write("/proc/self/setgroups", "deny")?;
    std::fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    Ok(std::fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?)
}

/// Calls `run` in a thread whose network has only a loopback device, and whose `/dev/shm` is empty. The processes that
/// it starts inherit both. So DDS multicast stays in the namespace, and killed processes leave no files.
///
/// # Errors
/// The namespaces cannot be created. Then `run` is not called.
pub fn isolated<T: Send>(run: impl FnOnce() -> T + Send) -> Result<T> {
    let outcome = std::thread::scope(|scope| scope.spawn(|| isolate().map(|()| run())).join());
    outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn isolate() -> Result<()> {
    // SAFETY: takes no pointer.
    check("make namespaces (run this as root)", unsafe { libc::unshare(libc::CLONE_NEWNET | libc::CLONE_NEWNS) })?;
    mount(c"none", c"/", libc::MS_REC | libc::MS_PRIVATE)?;
    mount(c"tmpfs", c"/dev/shm", 0)?;
    start_loopback()
}

/// Mounts a file system of the type `kind`. The calling thread must be [`isolated`].
///
/// # Errors
/// The error of the system.
pub fn mount(kind: &CStr, at: &CStr, flags: libc::c_ulong) -> Result<()> {
    let what = format!("mount {}", at.to_string_lossy());
    // SAFETY: all strings end with NUL and outlive the call.
    check(&what, unsafe { libc::mount(kind.as_ptr(), at.as_ptr(), kind.as_ptr(), flags, std::ptr::null()) })
}

fn start_loopback() -> Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    // SAFETY: a plain structure, for which zeros are valid. It lives through the call, as the socket does.
    unsafe {
        let mut request: libc::ifreq = std::mem::zeroed();
        request.ifr_name[..2].copy_from_slice(&b"lo".map(|byte| byte as libc::c_char));
        request.ifr_ifru.ifru_flags = (libc::IFF_UP | libc::IFF_MULTICAST) as libc::c_short;
        check("start the loopback device", libc::ioctl(socket.as_raw_fd(), libc::SIOCSIFFLAGS, &request))
    }
}

/// How many bytes have crossed the loopback device of the calling thread's network.
///
/// # Errors
/// The kernel does not report the number.
pub fn loopback_bytes() -> Result<u64> {
    Ok(this_thread()?.dev_status()?.get("lo").context("the loopback device has no counters")?.recv_bytes)
}

/// The calling thread in /proc. It shows the thread's network, which can differ from that of its process.
pub(super) fn this_thread() -> Result<Process> {
    Ok(Process::new(gettid().as_raw())?)
}

/// Makes the kernel kill the command's process when the thread that starts it ends, also if the benchmark is killed.
pub fn end_with_this_thread(command: &mut Command) {
    // SAFETY: the closure makes one system call, and neither allocates nor locks.
    unsafe { command.pre_exec(|| Ok(set_pdeathsig(Signal::SIGKILL)?)) };
}
