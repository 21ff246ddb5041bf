//! The seccomp filter, which hands some system calls to the supervisor. All others go to the kernel.

use libc::{BPF_ABS, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET, BPF_W, c_long, sock_filter};
use nix::errno::Errno;
use std::os::fd::{FromRawFd, OwnedFd};

/// The `AUDIT_ARCH_…` of this program.
pub const ARCHITECTURE: u32 = if cfg!(target_arch = "x86_64") { 0xc000_003e } else { 0xc000_00b7 };

const SUPERVISED: &[c_long] = &[
    libc::SYS_futex,
    libc::SYS_futex_waitv,
    libc::SYS_nanosleep,
    libc::SYS_clock_nanosleep,
    libc::SYS_clock_gettime,
    libc::SYS_sched_yield,
    libc::SYS_getrandom,
    libc::SYS_clone,
    libc::SYS_set_robust_list,
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_kill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_setitimer,
    libc::SYS_getitimer,
    libc::SYS_timer_create,
    libc::SYS_timer_settime,
    libc::SYS_timer_gettime,
    libc::SYS_timer_getoverrun,
    libc::SYS_timer_delete,
    libc::SYS_timerfd_create,
    libc::SYS_timerfd_settime,
    libc::SYS_timerfd_gettime,
    libc::SYS_sched_setscheduler,
    libc::SYS_sched_setparam,
    libc::SYS_sched_getaffinity,
    libc::SYS_sched_setaffinity,
    libc::SYS_shmat,
    libc::SYS_io_uring_setup,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_alarm,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_vfork,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_fork,
];

/// Calls that are supervised if an argument has a bit: requests of the library, shared mappings, new PID namespaces.
const SUPERVISED_WITH_BIT: [(c_long, u32, u32); 3] = [
    (libc::SYS_sched_getparam, 0, 1 << 31),
    (libc::SYS_mmap, 3, libc::MAP_SHARED as u32),
    (libc::SYS_unshare, 0, libc::CLONE_NEWPID as u32),
];

/// Calls that fail as on an older kernel. Programs then use `clone` and `kill`.
const MISSING: [c_long; 2] = [libc::SYS_clone3, libc::SYS_pidfd_send_signal];

fn program() -> Vec<sock_filter> {
    // Offsets in `seccomp_data`.
    const NUMBER: u32 = 0;
    const ARCH: u32 = 4;
    const ARGUMENTS: u32 = 16;
    let step = |code: u32, k, jt, jf| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset| step(BPF_LD | BPF_W | BPF_ABS, offset, 0, 0);
    let skip_unless = |value: c_long, steps| step(BPF_JMP | BPF_JEQ, value as u32, 0, steps);
    let [supervise, allow, refuse] =
        [libc::SECCOMP_RET_USER_NOTIF, libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32]
            .map(|action| step(BPF_RET, action, 0, 0));

    let mut program = vec![load(ARCH), step(BPF_JMP | BPF_JEQ, ARCHITECTURE, 1, 0), supervise, load(NUMBER)];
    program.extend(SUPERVISED.iter().flat_map(|number| [skip_unless(*number, 1), supervise]));
    program.extend(MISSING.iter().flat_map(|number| [skip_unless(*number, 1), refuse]));
    for (number, argument, bit) in SUPERVISED_WITH_BIT {
        let has_bit = step(BPF_JMP | BPF_JSET, bit, 0, 1);
        program.extend([skip_unless(number, 4), load(ARGUMENTS + 8 * argument), has_bit, supervise, allow]);
    }
    program.push(allow);
    program
}

/// Installs the filter for this process and all its descendants, and returns the descriptor for the supervisor.
pub fn install() -> nix::Result<OwnedFd> {
    nix::sys::prctl::set_no_new_privs()?;
    let mut steps = program();
    let program = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    // Without SPEC_ALLOW, kernels before 5.16 would slow the processes down with mitigations meant for sandboxes.
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: `program` describes `steps`. On success the result is a new descriptor.
    unsafe {
        let listener = Errno::result(libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &program))?;
        Ok(OwnedFd::from_raw_fd(listener as i32))
    }
}
