//! Counts the system calls of one thread with the kernel's tracepoint `raw_syscalls:sys_enter`. Unlike a tracer, that
//! does not stop the thread, so one run gives both the counts and the times.

use std::ffi::{CStr, CString};
use std::fs::File;
use std::io::Read;
use std::os::fd::{AsRawFd, FromRawFd};

use anyhow::{Context as _, Result};
use shoal_bench::peer::namespace::{self, check};

const TRACING: &CStr = c"/sys/kernel/tracing";

const PERF_TYPE_TRACEPOINT: u32 = 2;
const PERF_FLAG_FD_CLOEXEC: libc::c_ulong = 8;
const PERF_EVENT_IOC_SET_FILTER: libc::Ioctl = 0x4008_2406;

/// The first version of the kernel's `perf_event_attr`.
#[repr(C)]
struct Attributes {
    kind: u32,
    size: u32,
    tracepoint: u64,
    zeros: [u64; 6],
}

/// The number of the tracepoint. Call it in [`namespace::isolated`], because it may mount tracefs.
pub fn tracepoint() -> Result<u64> {
    let path = format!("{}/events/raw_syscalls/sys_enter/id", TRACING.to_string_lossy());
    if !std::fs::exists(&path)? {
        namespace::mount(c"tracefs", TRACING, 0)?;
    }
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot count system calls: {path}"))?;
    Ok(text.trim().parse()?)
}

/// Counts some system calls of the thread that has created it.
pub struct Counter(File);

impl Counter {
    /// Counts the calls whose number `id` passes a filter, such as `id == 202`.
    pub fn new(tracepoint: u64, filter: &str) -> Result<Counter> {
        let size = size_of::<Attributes>() as u32;
        let attributes = Attributes { kind: PERF_TYPE_TRACEPOINT, size, tracepoint, zeros: [0; 6] };
        let (this_thread, any_cpu, no_group, filter) = (0, -1, -1, CString::new(filter)?);
        // SAFETY: the attributes and the filter live through their calls. The descriptor is new.
        unsafe {
            let flags = PERF_FLAG_FD_CLOEXEC;
            let fd = libc::syscall(libc::SYS_perf_event_open, &attributes, this_thread, any_cpu, no_group, flags);
            check("count system calls (perf_event_open)", fd)?;
            let file = File::from_raw_fd(fd as i32);
            check("filter system calls", libc::ioctl(file.as_raw_fd(), PERF_EVENT_IOC_SET_FILTER, filter.as_ptr()))?;
            Ok(Counter(file))
        }
    }

    /// The count so far. Reading it is a system call, which counts if it passes the filter.
    pub fn read(&self) -> Result<u64> {
        let mut count = [0; 8];
        (&self.0).read_exact(&mut count)?;
        Ok(u64::from_ne_bytes(count))
    }
}
