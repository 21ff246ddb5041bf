//! The protocol between the supervisor and the preloaded library: the shared [`Page`], and each [`request`] that a
//! thread can send. Both crates compile this module.

pub mod preemption;

use core::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};

/// Times are nanoseconds of the virtual `CLOCK_MONOTONIC`. This time never comes.
pub const NEVER: u64 = u64::MAX;
pub const SECOND: u64 = 1_000_000_000;
/// The time at which each run starts.
pub const START: u64 = 1000 * SECOND;
/// How far the virtual `CLOCK_REALTIME` is ahead. A run starts on 15 January 2027 at 08:00 UTC.
pub const WALL_OFFSET: u64 = 1_800_000_000 * SECOND - START;
/// How many CPUs the processes see, so that their thread pools are the same on every machine.
pub const CPUS: u32 = 4;

/// The memory that all processes share with the supervisor. One thread runs at a time, and the kernel orders the turns,
/// so `Relaxed` is enough for every access.
#[repr(C)]
pub struct Page {
    pub now: AtomicU64,
    /// A countdown of the scheduling points (such as clock readings and waits) that the running thread may pass. At
    /// zero it sends [`request::OUT_OF_FUEL`], so that the supervisor can preempt it.
    pub fuel: AtomicU32,
    /// Set after a call that may have ended another thread's wait for a descriptor.
    pub has_io: AtomicBool,
    /// Set after a call that polls for input. A busy loop without such calls may be computing rather than waiting.
    pub has_polled: AtomicBool,
    /// Set after a write to a pseudo terminal, until a reader has waited for the kernel to pass the bytes on.
    pub has_terminal_output: AtomicBool,
    /// Set while the running thread waits for the kernel, or for one of the `inherited` files. Virtual time stands
    /// still meanwhile.
    pub is_outside: AtomicBool,
    /// Whether the run depends on something outside. Virtual time is then no faster than real time.
    pub follows_real_time: AtomicBool,
    pub allows_debugger: AtomicBool,
    /// Whether the processes answer [`STACK_SIGNAL`].
    pub shows_stacks: AtomicBool,
    /// The pipes and sockets that the command has inherited.
    pub inherited: [FileId; 16],
    /// The real start of the run, by the clock of file timestamps, in nanoseconds since 1970.
    pub real_start: AtomicU64,
    /// The file system of `SHOAL_DIR`, as a `dev_t`.
    pub memory_device: AtomicU64,
    pub preemption: preemption::PreemptionPoints,
}

#[repr(C)]
pub struct FileId {
    pub major: AtomicU32,
    pub minor: AtomicU32,
    pub inode: AtomicU64,
}

/// A request is a call of `sched_getparam` with one of these numbers instead of a PID. Container runtimes allow that
/// call. Up to four arguments follow, and then a serial number, by which the supervisor recognizes a restarted call.
pub mod request {
    /// A program has started. Returns a descriptor of the [`Page`](super::Page) in the lower 32 bits, and a salt in the
    /// upper ones. A salt other than 0 changes the addresses and hashes of objects.
    pub const HELLO: i32 = -7001;
    /// The thread has nothing to do until a time (first argument) or an [`event`](super::event) (second argument).
    /// Returns 0, [`RESTARTED`](super::RESTARTED) or `EINTR`.
    pub const IDLE: i32 = -7002;
    /// The thread has used up its fuel.
    pub const OUT_OF_FUEL: i32 = -7003;
    /// The thread is about to call `execve`.
    pub const EXEC: i32 = -7004;
    pub const EXEC_FAILED: i32 = -7005;
    /// The thread has reached an [`Operation`](super::Operation) (first argument), on which the other arguments depend.
    /// Returns either a [`directive`](super::directive), after which the thread repeats the request, or the nanoseconds
    /// that the thread has to sleep because of `--cost`.
    pub const OPERATION: i32 = -7006;
    /// The thread uses a descriptor (the argument) whose data may come from outside the run.
    pub const OUTSIDE: i32 = -7007;
    /// The thread uses a socket. The arguments point to its own [`Address`](super::Address) and to that of the peer.
    /// The third argument is the PID of the peer of a Unix socket. The fourth is 1 if the thread has chosen the peer.
    pub const SOCKET: i32 = -7008;
    /// Returns a descriptor of a directory that is like `/proc`, but has only the processes of the run.
    pub const PROCESSES: i32 = -7009;
    /// The thread has created an endpoint (first argument) of a node (second argument), by the
    /// [`Operation`](super::Operation) in the third argument. Without a node, it destroys the endpoint.
    pub const ENDPOINT: i32 = -7010;
    /// The thread is about to connect or send to the [`Address`](super::Address) to which the first argument points.
    /// The second argument is its size. If the third is 1, the thread is about to bind a socket to that address.
    pub const ADDRESS: i32 = -7011;
    /// The thread has filled the buffers of a TCP connection.
    pub const CONGESTED: i32 = -7012;
    /// The thread has read the real clock through the vDSO.
    pub const REAL_CLOCK: i32 = -7013;
    /// The thread has reached a [preemption point](super::preemption). The first argument has its location (upper half)
    /// and hit count (lower half), and the second is the hit's random ticket. For Python, the address of the file's
    /// path and the line follow. Returns a [`directive`](super::directive), or 0.
    pub const PREEMPTION: i32 = -7014;
    /// The thread stays where it is until a time (the argument). With 0, it only lets the other threads run first.
    pub const HOLD: i32 = -7015;
    /// The thread shows its stack: the address and the length of a text with a line `NUMBER\tFUNCTION\tFILE` for each
    /// frame of Python, and the address and the length of a list of return addresses.
    pub const STACK: i32 = -7016;
    /// The thread is about to wait for the clients in the `rmw_clients_t` to which the argument points. Returns 1 if
    /// its process has other calls for whose responses nothing has waited yet.
    pub const CLIENTS: i32 = -7017;
    /// The thread has read the times of a file that has changed during the run.
    pub const FILE_TIME: i32 = -7018;
    /// A wait has returned a child (first argument) that has died of one of the [`FAULTS`](super::FAULTS) (second).
    pub const CRASH: i32 = -7019;
    /// The thread has read the CPU time of a process or a thread.
    pub const CPU_CLOCK: i32 = -7020;
}

/// The bits of an answer that makes a thread send further requests.
pub mod directive {
    /// Send [`STACK`](super::request::STACK).
    pub const SHOW_STACK: u64 = 1 << 62;
    /// Then send [`HOLD`](super::request::HOLD), with the time in the bits below.
    pub const HOLD: u64 = 1 << 61;
}

/// What a thread does, in the terms of its program. `--delay` names these operations, and the schedule records them.
/// The documentation, the messages and the stored files call them "actions".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Operation {
    /// A program starts, without arguments. Or a node is created, with the addresses of its name and its namespace.
    Start,
    /// A publisher is created. This and the next three have the node, and the addresses of the name and the QoS.
    Advertise,
    Subscribe,
    /// A service is created.
    Serve,
    /// A client is created.
    Connect,
    /// This and the next three have the endpoint.
    Publish,
    /// Its third argument is 1 if the caller is known to wait for the response.
    Call,
    /// A request has been sent.
    Called,
    Respond,
    /// A message has been taken. This and the next two have the endpoint, and the source timestamp or 0.
    Take,
    /// A request has been taken.
    Handle,
    /// A response has been taken.
    Receive,
    /// The callback of a timer is due. This has the period.
    Timer,
    /// The thread has created another thread.
    Spawn,
    /// A new thread runs. This has 1 for a thread that only serves logging or tracing.
    Run,
    /// A sleep has ended.
    Wake,
    /// The thread hits a [preemption point](preemption) in its code. It reports that with
    /// [`request::PREEMPTION`].
    At,
}

/// What ends [`request::IDLE`] before its time.
pub mod event {
    #[allow(dead_code, reason = "only the library names it")]
    pub const NONE: usize = 0;
    pub const IO: usize = 1;
    pub const CHILD: usize = 2;
}

/// A signal handler with `SA_RESTART` has run during [`request::IDLE`].
pub const RESTARTED: isize = 1;

/// Marks a signal that the supervisor sends on behalf of another process. Linux forbids the `si_code` of `kill` and
/// `tgkill` for that, so the signal arrives as if from `sigqueue`, with this value and the true code in its lower half.
pub const FORWARDED_SIGNAL: u64 = 0x5348_4f41 << 32;

/// Makes a thread send [`request::STACK`], at the end of a run that hangs. It is a real-time signal.
pub const STACK_SIGNAL: i32 = 61;

/// The signals of a crash: SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE and SIGSEGV.
pub const FAULTS: [i32; 6] = [4, 5, 6, 7, 8, 11];

/// A `sockaddr_storage`. All zero stands for no address.
pub type Address = [u8; 128];

/// What a clock of `clock_gettime` adds to the virtual time.
pub fn offset_of_clock(clock: i32) -> u64 {
    const REALTIME: i32 = 0;
    const REALTIME_COARSE: i32 = 5;
    const REALTIME_ALARM: i32 = 8;
    const TAI: i32 = 11;
    match clock {
        REALTIME | REALTIME_COARSE | REALTIME_ALARM | TAI => WALL_OFFSET,
        _ => 0,
    }
}

/// A `timespec`.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Timespec {
    pub seconds: i64,
    pub nanoseconds: i64,
}

impl Timespec {
    pub fn new(nanoseconds: u64) -> Self {
        Self { seconds: (nanoseconds / SECOND) as i64, nanoseconds: (nanoseconds % SECOND) as i64 }
    }

    /// `None` if the kernel would refuse this value. More than 250 years count as [`NEVER`].
    pub fn total(self) -> Option<u64> {
        if self.seconds < 0 || !(0..SECOND as i64).contains(&self.nanoseconds) {
            return None;
        }
        if self.seconds > 8_000_000_000 {
            return Some(NEVER);
        }
        Some(self.seconds as u64 * SECOND + self.nanoseconds as u64)
    }
}

/// The virtual time at which `clock` shows `time`.
pub fn from_clock(clock: i32, time: u64) -> u64 {
    if time == NEVER {
        return NEVER;
    }
    time.saturating_sub(offset_of_clock(clock))
}
