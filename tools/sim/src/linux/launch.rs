//! Starts the command under the filter.

use super::listener::Listener;
use super::{family, filter, interrupts};
use crate::error::{Context, Error};
use crate::protocol::request;
use crate::terminal;
use nix::errno::Errno;
use nix::sched::{sched_getcpu, sched_setaffinity, CpuSet};
use nix::sys::socket::{recvmsg, sendmsg, ControlMessage, ControlMessageOwned, MsgFlags};
use nix::unistd::{setpgid, Pid};
use std::io::{ErrorKind, IoSlice, IoSliceMut};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;

pub struct Launched {
    pub pid: Pid,
    pub listener: Listener,
    pub has_random_addresses: bool,
}

/// Starts the command. It runs until its first supervised call.
pub fn launch(mut command: Command) -> Result<Launched, Error> {
    let (ours, theirs) = UnixStream::pair().to("create a socket")?;
    let pid = family::fork(|| become_command(&mut command, &theirs)).to("start the command")?;
    drop(theirs);
    // The child sends an error number, and whether its addresses are random.
    let mut report = [Errno::EPIPE as u8, 0];
    let mut room = nix::cmsg_space!(RawFd);
    let mut parts = [IoSliceMut::new(&mut report)];
    let message = recvmsg::<()>(ours.as_raw_fd(), &mut parts, Some(&mut room), MsgFlags::MSG_CMSG_CLOEXEC);
    let message = message.to("receive the listener")?;
    let Some(ControlMessageOwned::ScmRights(descriptors)) = message.cmsgs().to("receive the listener")?.next() else {
        return Err(Error::Filter(Errno::from_raw(report[0].into()).desc().into()));
    };
    // SAFETY: the kernel has just created this descriptor.
    let listener = Listener(unsafe { OwnedFd::from_raw_fd(descriptors[0]) });
    if !listener.switch_directly() {
        let _ = share_one_cpu(pid);
    }
    Ok(Launched { pid, listener, has_random_addresses: report[1] != 0 })
}

/// Waking a thread on another CPU takes several times as long.
fn share_one_cpu(command: Pid) -> nix::Result<()> {
    let mut cpu = CpuSet::new();
    cpu.set(sched_getcpu()?)?;
    [Pid::this(), command].into_iter().try_for_each(|pid| sched_setaffinity(pid, &cpu))
}

/// Switches address randomization off. Returns false if that is not allowed, as in Docker.
fn fix_addresses() -> bool {
    const QUERY: libc::c_ulong = 0xffff_ffff;
    // SAFETY: this call takes no pointers.
    let result = unsafe { libc::personality((libc::personality(QUERY) | libc::ADDR_NO_RANDOMIZE) as libc::c_ulong) };
    result >= 0 || super::procfs::kernel_setting("kernel.randomize_va_space").is_some_and(|value| value.trim() == "0")
}

/// Returns only on failure, with the status that a shell would have.
fn become_command(command: &mut Command, supervisor: &UnixStream) -> i32 {
    let has_random_addresses = !fix_addresses();
    let listener =
        setpgid(Pid::this(), Pid::this()).and_then(|()| interrupts::reset()).and_then(|()| filter::install());
    let report = [listener.as_ref().err().map_or(0, |error| *error as u8), has_random_addresses.into()];
    let descriptors: Vec<RawFd> = listener.iter().map(AsRawFd::as_raw_fd).collect();
    let rights: Vec<_> = listener.iter().map(|_| ControlMessage::ScmRights(&descriptors)).collect();
    let sent = sendmsg::<()>(supervisor.as_raw_fd(), &[IoSlice::new(&report)], &rights, MsgFlags::empty(), None);
    if sent.and(listener).is_err() {
        return 1;
    }
    let error = command.exec();
    terminal::say(format_args!("cannot run {}: {error}", command.get_program().to_string_lossy()));
    // SAFETY: this request takes no pointers.
    unsafe { libc::syscall(libc::SYS_sched_getparam, request::EXEC_FAILED) };
    if error.kind() == ErrorKind::NotFound {
        127
    } else {
        126
    }
}
