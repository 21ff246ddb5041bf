//! The timers of the kernel, on the virtual clock: `alarm`, `setitimer`, `timer_create` and `timerfd_create`.

use super::signals::{Signal, Signals};
use super::world::{PROCEED, Served, World, value};
use crate::linux::listener::Call;
use crate::linux::procfs::ProcessMemory;
use crate::protocol::{NEVER, SECOND, Timespec, from_clock};
use crate::scheduler::ThreadId;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::unistd::Pid;
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::sync::atomic::Ordering::Relaxed;

#[derive(Clone, Copy, PartialEq)]
enum TimerId {
    /// The timer that `alarm` and `setitimer` share.
    Interval(Pid),
    Posix(Pid, u32),
    /// A timerfd is a pipe with this inode.
    Descriptor(u64),
}

enum OnExpiry {
    Signal(Signal),
    /// Adds to the count that is waiting in this pipe.
    Count(File),
}

/// When a timer expires, and its period. A period of zero means once.
#[derive(Clone, Copy)]
struct TimerSetting {
    at: u64,
    period: u64,
}

const DISARMED: TimerSetting = TimerSetting { at: NEVER, period: 0 };

struct Timer {
    name: TimerId,
    clock: i32,
    setting: TimerSetting,
    on_expiry: OnExpiry,
}

/// The unit of the sub-second field of the times that a call passes, in nanoseconds.
const TIMEVAL: i64 = 1000;
const TIMESPEC: i64 = 1;

#[derive(Default)]
pub struct Timers {
    timers: Vec<Timer>,
    last_id: u32,
}

impl Timers {
    pub fn next_expiry(&self) -> u64 {
        self.timers.iter().map(|timer| timer.setting.at).min().unwrap_or(NEVER)
    }

    /// Fires the timers that are due, and forgets those whose owners are gone.
    pub fn fire(&mut self, world: &World, signals: &mut Signals) {
        let now = world.now();
        self.timers.retain_mut(|Timer { setting, on_expiry, .. }| {
            let Some(late) = now.checked_sub(setting.at) else { return true };
            let count = 1 + late.checked_div(setting.period).unwrap_or(0);
            setting.at = if setting.period == 0 { NEVER } else { setting.at.saturating_add(count * setting.period) };
            match on_expiry {
                OnExpiry::Signal(signal) => {
                    signals.queue(*signal);
                    world.members.processes.contains_key(&signal.pid)
                }
                OnExpiry::Count(pipe) => {
                    world.page.has_io.store(true, Relaxed);
                    let total = take_count(pipe) + count;
                    pipe.write_all(&total.to_ne_bytes()).is_ok()
                }
            }
        });
    }

    /// Returns `None` if the call has nothing to do with timers.
    pub fn serve(&mut self, world: &mut World, id: ThreadId, call: &Call) -> Option<Served> {
        let [a, b, c, d, ..] = call.arguments;
        let pid = world.members.thread(id).pid;
        let posix = TimerId::Posix(pid, a as u32);
        let descriptor = || {
            TimerId::Descriptor(std::fs::metadata(format!("/proc/{pid}/fd/{}", a as i32)).map_or(0, |file| file.ino()))
        };
        Some(match call.number {
            #[cfg(target_arch = "x86_64")]
            libc::SYS_alarm => self.alarm(pid, u64::from(a as u32), world.now()),
            libc::SYS_setitimer | libc::SYS_getitimer if a as i32 != libc::ITIMER_REAL => {
                world.report_unmodelled(id, "uses a timer on CPU time");
                PROCEED
            }
            libc::SYS_setitimer => self.interval_timer(pid).get_and_set(world, id, TIMEVAL, [0, b, c]),
            libc::SYS_getitimer => self.interval_timer(pid).get_and_set(world, id, TIMEVAL, [0, 0, b]),
            libc::SYS_timer_create => self.create_posix(world, id, a as i32, b, c),
            libc::SYS_timer_settime => {
                self.find(posix).and_then(|timer| timer.get_and_set(world, id, TIMESPEC, [b, c, d]))
            }
            libc::SYS_timer_gettime => {
                self.find(posix).and_then(|timer| timer.get_and_set(world, id, TIMESPEC, [0, 0, b]))
            }
            libc::SYS_timer_getoverrun => self.find(posix).and(value(0)),
            libc::SYS_timer_delete => {
                let result = self.find(posix).and(value(0));
                self.timers.retain(|timer| timer.name != posix);
                result
            }
            libc::SYS_timerfd_create => self.create_descriptor(world, id, a as i32, b as i32),
            libc::SYS_timerfd_settime => {
                self.find(descriptor()).and_then(|timer| timer.get_and_set(world, id, TIMESPEC, [b, c, d]))
            }
            libc::SYS_timerfd_gettime => {
                self.find(descriptor()).and_then(|timer| timer.get_and_set(world, id, TIMESPEC, [0, 0, b]))
            }
            _ => return None,
        })
    }

    fn find(&mut self, name: TimerId) -> Result<&mut Timer, Errno> {
        self.timers.iter_mut().find(|timer| timer.name == name).ok_or(Errno::EINVAL)
    }

    fn add(&mut self, name: TimerId, clock: i32, on_expiry: OnExpiry) {
        self.timers.push(Timer { name, clock, setting: DISARMED, on_expiry });
    }

    fn interval_timer(&mut self, pid: Pid) -> &mut Timer {
        let name = TimerId::Interval(pid);
        if self.find(name).is_err() {
            self.add(name, libc::CLOCK_MONOTONIC, OnExpiry::Signal(Signal::new(pid, libc::SIGALRM)));
        }
        self.find(name).expect("the timer has been added")
    }

    #[cfg_attr(not(target_arch = "x86_64"), allow(dead_code))]
    fn alarm(&mut self, pid: Pid, seconds: u64, now: u64) -> Served {
        let timer = self.interval_timer(pid);
        let left = timer.time_left(now).div_ceil(SECOND);
        timer.setting = if seconds == 0 { DISARMED } else { TimerSetting { at: now + seconds * SECOND, period: 0 } };
        value(left as i64)
    }

    fn create_posix(&mut self, world: &mut World, id: ThreadId, clock: i32, event: u64, result: u64) -> Served {
        let pid = world.members.thread(id).pid;
        let memory = world.members.memory(id);
        let field = |offset| memory.read_u32(event + offset).map(|field| field as i32).ok_or(Errno::EFAULT);
        let [number, kind] = if event == 0 { [libc::SIGALRM, libc::SIGEV_SIGNAL] } else { [field(8)?, field(12)?] };
        if kind != libc::SIGEV_SIGNAL {
            world.report_uncontrolled(
                id,
                "asks for a POSIX timer without SIGEV_SIGNAL, which shoal sim does not model and has refused",
            );
            return Err(Errno::ENOTSUP);
        }
        self.last_id += 1;
        let timer_value = if event == 0 { Some(self.last_id.into()) } else { memory.read_u64(event) };
        let signal = Signal { timer_value, ..Signal::new(pid, number) };
        memory.write(result, &self.last_id.to_ne_bytes()).ok_or(Errno::EFAULT)?;
        self.add(TimerId::Posix(pid, self.last_id), clock, OnExpiry::Signal(signal));
        value(0)
    }

    fn create_descriptor(&mut self, world: &mut World, id: ThreadId, clock: i32, flags: i32) -> Served {
        self.timers.retain(|timer| !matches!(&timer.on_expiry, OnExpiry::Count(pipe) if has_no_reader(pipe)));
        let (reader, writer) = nix::unistd::pipe2(OFlag::from_bits_truncate(flags) & OFlag::O_NONBLOCK)?;
        let inode = nix::sys::stat::fstat(&writer)?.st_ino;
        let notification = world.members.thread(id).notification;
        let descriptor = world.listener.add_fd(notification.id, reader.as_fd(), flags & libc::O_CLOEXEC != 0)?;
        self.add(TimerId::Descriptor(inode), clock, OnExpiry::Count(writer.into()));
        value(descriptor)
    }
}

impl Timer {
    fn time_left(&self, now: u64) -> u64 {
        match self.setting.at {
            NEVER => 0,
            at => at.saturating_sub(now).max(1),
        }
    }

    /// Reads a new setting from the address `new`, and stores the previous one at `old`. Either address may be null.
    fn get_and_set(&mut self, world: &World, id: ThreadId, unit: i64, [flags, new, old]: [u64; 3]) -> Served {
        const VALUE_OFFSET: u64 = 16;
        let memory = world.members.memory(id);
        let before = [self.setting.period, self.time_left(world.now())];
        if new != 0 {
            let period = read_time(memory, new, unit)?;
            let at = match read_time(memory, new + VALUE_OFFSET, unit)? {
                0 => NEVER,
                time if flags as i32 & libc::TIMER_ABSTIME != 0 => from_clock(self.clock, time),
                time => world.now().saturating_add(time),
            };
            self.setting = TimerSetting { at, period };
            if let OnExpiry::Count(pipe) = &self.on_expiry {
                take_count(pipe);
            }
        }
        if old != 0 {
            for (address, time) in [old, old + VALUE_OFFSET].into_iter().zip(before.map(Timespec::new)) {
                let time = Timespec { nanoseconds: time.nanoseconds / unit, ..time };
                memory.write_timespec(address, time).ok_or(Errno::EFAULT)?;
            }
        }
        value(0)
    }
}

fn read_time(memory: &ProcessMemory, address: u64, unit: i64) -> Result<u64, Errno> {
    let time = memory.timespec(address).ok_or(Errno::EFAULT)?;
    Timespec { nanoseconds: time.nanoseconds.saturating_mul(unit), ..time }.total().ok_or(Errno::EINVAL)
}

/// Takes the count that the process has not read yet. The supervisor keeps no reading end, so that it notices when the
/// process closes the timer.
fn take_count(pipe: &File) -> u64 {
    let mut count = [0; 8];
    let reader =
        File::options().read(true).custom_flags(libc::O_NONBLOCK).open(format!("/proc/self/fd/{}", pipe.as_raw_fd()));
    reader.and_then(|mut reader| reader.read_exact(&mut count)).map_or(0, |()| u64::from_ne_bytes(count))
}

fn has_no_reader(pipe: &File) -> bool {
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
    poll(&mut [PollFd::new(pipe.as_fd(), PollFlags::empty())], PollTimeout::ZERO) == Ok(1)
}
