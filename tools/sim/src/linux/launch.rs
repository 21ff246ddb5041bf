//! Starts the command under the seccomp filter, and creates the two in-memory files that its processes need: the shared
//! page and the preloaded library.

use super::listener::Listener;
use super::{children, filter, interrupts};
use crate::error::{Context, Error};
use crate::protocol::{Page, request};
use crate::terminal;
use nix::errno::Errno;
use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::mman::{MapFlags, ProtFlags, mmap};
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};
use nix::unistd::{Pid, setpgid};
use std::fs::File;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Write};
use std::num::NonZeroUsize;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;

/// Creates the page, which stays mapped until the process ends.
pub fn create_page(now: u64) -> io::Result<(File, &'static Page)> {
    const SIZE: NonZeroUsize = NonZeroUsize::new(size_of::<Page>()).unwrap();
    let file = File::from(memfd_create(c"shoal-sim-clock", MFdFlags::MFD_CLOEXEC)?);
    file.set_len(SIZE.get() as u64)?;
    let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
    // SAFETY: the kernel chooses the address. A `Page` consists of atomics, for which zero is valid.
    let page = unsafe { mmap(None, SIZE, access, MapFlags::MAP_SHARED, &file, 0)?.cast::<Page>().as_ref() };
    page.now.store(now, Relaxed);
    Ok((file, page))
}

/// The preloaded library. It needs no installation, and no folder that allows programs to run.
pub struct Library(File);

impl Library {
    /// The name under which `/proc` lists its mappings.
    pub const NAME: &str = "libshoal_sim.so";

    pub fn create() -> io::Result<Self> {
        let mut file = File::from(memfd_create(Self::NAME, MFdFlags::MFD_CLOEXEC)?);
        file.write_all(include_bytes!(concat!(env!("OUT_DIR"), "/libshoal_sim.so")))?;
        Ok(Self(file))
    }

    /// The path for `LD_PRELOAD`. Slashes give it the same length in each run.
    pub fn path(&self) -> String {
        format!("/proc{:/>8}/fd{:/>8}", std::process::id(), self.0.as_raw_fd())
    }
}

pub struct Launched {
    pub pid: Pid,
    pub listener: Listener,
    pub has_random_addresses: bool,
}

/// Starts the command. It runs until its first supervised call.
pub fn launch(mut command: Command) -> Result<Launched, Error> {
    let (ours, theirs) = UnixStream::pair().context("create a socket")?;
    let pid = children::fork(|| exec_command(&mut command, &theirs)).context("start the command")?;
    drop(theirs);
    // The child sends an error number, and whether its addresses are random.
    let mut report = [Errno::EPIPE as u8, 0];
    let mut room = nix::cmsg_space!(RawFd);
    let mut parts = [IoSliceMut::new(&mut report)];
    let message = recvmsg::<()>(ours.as_raw_fd(), &mut parts, Some(&mut room), MsgFlags::MSG_CMSG_CLOEXEC);
    let message = message.context("receive the listener")?;
    let Some(ControlMessageOwned::ScmRights(descriptors)) = message.cmsgs().context("receive the listener")?.next()
    else {
        return Err(Error::Filter(Errno::from_raw(report[0].into()).desc().into()));
    };
    // SAFETY: the kernel has just created this descriptor.
    let listener = Listener(unsafe { OwnedFd::from_raw_fd(descriptors[0]) });
    if !listener.enable_sync_wake_up() {
        let _ = share_one_cpu(pid);
    }
    Ok(Launched { pid, listener, has_random_addresses: report[1] != 0 })
}

/// Pins the supervisor and the command to one CPU, because waking a thread on another CPU takes several times as long.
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
fn exec_command(command: &mut Command, supervisor: &UnixStream) -> i32 {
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
    terminal::print(format_args!("cannot run {}: {error}", command.get_program().to_string_lossy()));
    // SAFETY: this request takes no pointers.
    unsafe { libc::syscall(libc::SYS_sched_getparam, request::EXEC_FAILED) };
    if error.kind() == ErrorKind::NotFound { 127 } else { 126 }
}
