//! System calls without the C library, whose functions this library replaces.

use core::arch::asm;
use core::ffi::{c_int, c_short};

pub const EINTR: isize = -4;
pub const EAGAIN: isize = -11;
pub const EINVAL: isize = -22;
pub const ENOSYS: isize = -38;
pub const EINPROGRESS: isize = -115;

/// The size of the kernel's signal sets.
pub const SIGSET_SIZE: usize = 8;

pub const POLLIN: c_short = 1;
pub const POLLOUT: c_short = 4;

/// A `pollfd`.
#[repr(C)]
pub struct PollFd {
    pub descriptor: c_int,
    pub events: c_short,
    pub found: c_short,
}

macro_rules! numbers {
    ($($name:ident = $x86_64:literal, $arm64:literal;)*) => {
        $(pub const $name: usize = if cfg!(target_arch = "x86_64") { $x86_64 } else { $arm64 };)*
    };
}

/// The numbers of the system calls, on x86-64 and on arm64.
#[allow(dead_code, reason = "some are used only on x86-64")]
pub mod number {
    numbers! {
        READ = 0, 63; WRITE = 1, 64; CLOSE = 3, 57; MMAP = 9, 222; MPROTECT = 10, 226; READV = 19, 65;
        WRITEV = 20, 66; GETPID = 39, 172; CONNECT = 42, 203; SENDTO = 44, 206; RECVFROM = 45, 207;
        SENDMSG = 46, 211; RECVMSG = 47, 212; SHUTDOWN = 48, 210; BIND = 49, 200; LISTEN = 50, 201;
        GETSOCKNAME = 51, 204; GETPEERNAME = 52, 205; GETSOCKOPT = 55, 209; WAIT4 = 61, 260;
        FCNTL = 72, 25; FLOCK = 73, 32; FTRUNCATE = 77, 46; RT_SIGTIMEDWAIT = 128, 137; SCHED_GETPARAM = 143, 121;
        PRCTL = 157, 167; TKILL = 200, 130; WAITID = 247, 95; PSELECT6 = 270, 72; PPOLL = 271, 73;
        EPOLL_PWAIT = 281, 22; ACCEPT4 = 288, 242; GETRANDOM = 318, 278; MEMFD_CREATE = 319, 279; STATX = 332, 291;
        IOCTL = 16, 29; SETSOCKOPT = 54, 208; RT_SIGPROCMASK = 14, 135; GETTID = 186, 178;
        EPOLL_CTL = 233, 21; SPLICE = 275, 76; TEE = 276, 77; VMSPLICE = 278, 75; SENDFILE = 40, 71;
        EXECVE = 59, 221; EXECVEAT = 322, 281; RT_SIGACTION = 13, 134; OPENAT = 257, 56;
        FUTEX = 202, 98; FUTEX_WAITV = 449, 449; NEWFSTATAT = 262, 79; PWRITE = 18, 68; SCHED_YIELD = 24, 124;
    }
}

/// Makes a system call. A negative result is an error number.
///
/// # Safety
/// The arguments must be valid for that call.
pub unsafe fn call<const N: usize>(number: usize, arguments: [usize; N]) -> isize {
    let [a, b, c, d, e, f] = core::array::from_fn(|index| arguments.get(index).copied().unwrap_or(0));
    let result;
    // SAFETY: this is the kernel's calling convention, and the caller vouches for the arguments.
    #[cfg(target_arch = "x86_64")]
    unsafe {
        asm!("syscall", inlateout("rax") number => result, in("rdi") a, in("rsi") b, in("rdx") c, in("r10") d,
            in("r8") e, in("r9") f, lateout("rcx") _, lateout("r11") _, options(nostack));
    }
    // SAFETY: as above.
    #[cfg(target_arch = "aarch64")]
    unsafe {
        asm!("svc 0", in("x8") number, inlateout("x0") a => result, in("x1") b, in("x2") c, in("x3") d, in("x4") e,
            in("x5") f, options(nostack));
    }
    result
}

/// The address of a value that a system call reads.
pub fn input<T>(value: &T) -> usize {
    core::ptr::from_ref(value) as usize
}

/// The address of a value that a system call writes.
pub fn output<T>(value: &mut T) -> usize {
    core::ptr::from_mut(value) as usize
}

#[link(name = "c")]
unsafe extern "C" {
    fn __errno_location() -> *mut c_int;
    pub fn malloc(size: usize) -> usize;
}

/// Converts the result of a system call to that of a C function: -1 with `errno` for an error.
pub fn to_c(result: isize) -> isize {
    if result >= 0 {
        return result;
    }
    // SAFETY: the C library returns the address of this thread's `errno`.
    unsafe { *__errno_location() = -result as c_int };
    -1
}

/// Ends this process. Without a supervisor, `exit_group` and `kill` fail, but `tkill` works.
pub fn kill_self() -> ! {
    const SIGKILL: usize = 9;
    loop {
        // SAFETY: these calls take no pointers.
        unsafe { call(number::TKILL, [call(number::GETPID, []) as usize, SIGKILL]) };
    }
}
