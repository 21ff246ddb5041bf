//! Serves the calls of the thread whose turn it is: system calls, and requests of the preloaded library.
//!
//! Only one thread runs at a time. It blocks in each call until the supervisor answers. `Step::Resume` answers at once,
//! and `Step::Park` ends the turn and keeps the answer for the thread's next turn.
//!
//! An ordinary call takes virtual time, enters the schedule's hash, and refills the thread's *fuel*: the number of
//! scheduling points, such as clock readings, that it may pass before it calls again. *Instant* calls (`is_instant`)
//! and *unrecorded* calls (`is_unrecorded`) do none of that.

use super::config::RunConfig;
use super::external_io::ExternalIo;
use super::members::{Control, ThreadState};
use super::operations::{self, Operations};
use super::signals::Signals;
use super::timers::Timers;
use super::world::{NewChild, PROCEED, Served, Step, World, value};
use super::{deadlocks, futex, lifecycle, quiescence};
use crate::error::Error;
use crate::linux::listener::{Answer, Call, name_of};
use crate::protocol::{CPUS, RESTARTED, SECOND, Timespec, event, offset_of_clock, request};
use crate::scheduler::{Awaited, ThreadId, Wake};
use nix::errno::Errno;
use nix::unistd::Pid;
use std::collections::HashSet;
use std::fs::File;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

/// The virtual time that a supervised call takes. So time passes even if no thread ever sleeps.
const CALL_TIME: u64 = 1000;

/// After this many instant calls in a row, a call counts as usual, so that a loop of them yields too.
const MAX_INSTANT_CALLS: u32 = 1000;
/// The run reports a loop that only reads a clock, once the loop has taken this much virtual time.
const BUSY_WAIT_THRESHOLD: u64 = SECOND / 2;

pub struct Server<'a> {
    pub signals: Signals,
    pub timers: Timers,
    pub operations: Operations<'a>,
    pub external_io: ExternalIo<'a>,
    page: File,
    process_list: PathBuf,
    /// How many instant calls were made in a row.
    instant_calls: u32,
    /// The programs that have been reported for a loop that only reads a clock.
    busy_waiters: HashSet<String>,
}

impl<'a> Server<'a> {
    pub fn new(config: RunConfig<'a>, page: File, world: &World) -> Result<Self, Error> {
        Ok(Self {
            signals: Signals::default(),
            timers: Timers::default(),
            operations: Operations::new(config, world.page)?,
            external_io: ExternalIo::new(config.network),
            page,
            process_list: config.folders.process_list(),
            instant_calls: 0,
            busy_waiters: HashSet::new(),
        })
    }

    /// Lets a thread run until its turn ends.
    pub fn run_turn(&mut self, world: &mut World, id: ThreadId, wake: Wake) {
        let pid = world.members.thread(id).pid;
        world.is_turn_ending = false;
        world.run_log.begin_turn(&world.members, id, world.now());
        let mut answer = match (world.members.thread(id).state, wake) {
            (ThreadState::Parked(_), Wake::Futex(index)) => Some(Answer::Value(index as i64)),
            (ThreadState::Parked(answer), _) => Some(answer),
            _ => self.serve(world, id),
        };
        self.instant_calls = 0;
        // Each pass answers one call, lets the thread run until its next call, and serves that call.
        while let Some(given) = answer {
            if self.instant_calls == 0 && !is_unrecorded(&world.members.thread(id).notification.call) {
                // With a fuel of 1, the thread calls again at its next scheduling point.
                let is_urgent = world.is_turn_ending || world.new_child != NewChild::None;
                let fuel = if is_urgent { 1 } else { world.scheduler.fuel(id) };
                world.page.fuel.store(fuel, Relaxed);
            }
            let fuel = world.page.fuel.load(Relaxed);
            self.operations.prepare(world, id);
            world.restarted.clear();
            world.answer(id, given);
            if !quiescence::await_call(world, id) {
                // The thread has died, stopped or left the schedule. Its death may have changed futex words.
                futex::recheck(world, pid);
                break;
            }
            // The scheduler detects busy loops from the fuel that a thread has used.
            let readings = fuel.saturating_sub(world.page.fuel.load(Relaxed));
            world.scheduler.load(id).count_readings(readings, world.page.has_polled.swap(false, Relaxed));
            // The kernel may execute these calls, and then the turn cannot end after them. So yield before the call.
            let number = world.members.thread(id).notification.call.number;
            if matches!(number, libc::SYS_kill | libc::SYS_tgkill)
                && world.scheduler.interrupt_busy_loop(id, world.now())
            {
                break;
            }
            answer = self.serve(world, id);
        }
        world.run_log.end_turn(world.now());
    }

    /// Serves the call at which a thread has arrived. Returns the answer if the thread goes on at once.
    fn serve(&mut self, world: &mut World, id: ThreadId) -> Option<Answer> {
        let call = world.members.thread(id).notification.call;
        if lifecycle::release_if_not_preloaded(world, id, &call) {
            return None;
        }
        if is_unrecorded(&call) {
            return Some(Answer::Value(self.serve_unrecorded(world, id, &call)));
        }
        if self.instant_calls < MAX_INSTANT_CALLS && is_instant(world, id, &call) {
            self.instant_calls += 1;
            // An instant futex call is a wake that finds no waiter.
            if call.number == libc::SYS_futex {
                return Some(Answer::Value(0));
            }
        } else {
            self.instant_calls = 0;
            let now = world.page.now.fetch_add(CALL_TIME, Relaxed);
            world.run_log.record_call(&world.members, id, now, &call);
            if call.request() != Some(request::OUT_OF_FUEL) {
                world.scheduler.load(id).count_call();
            }
        }
        let served = match call.request() {
            Some(request) => self.serve_request(world, id, request, &call),
            None => self.serve_call(world, id, &call),
        };
        let answer = match served.unwrap_or_else(|error| Step::Resume(Answer::Error(error))) {
            // A call that the kernel executes must proceed at once, because the supervisor has prepared for its
            // effects.
            Step::Resume(Answer::Proceed) => return Some(Answer::Proceed),
            // Instant calls and operations keep the turn. Any other call ends the turn of a thread in a busy loop.
            Step::Resume(answer) if self.instant_calls > 0 => return Some(answer),
            Step::Resume(answer) if call.request() == Some(request::OPERATION) => return Some(answer),
            Step::Resume(answer) if !world.scheduler.interrupt_busy_loop(id, world.now()) => return Some(answer),
            Step::Resume(answer) | Step::Park(answer) => answer,
            Step::NoAnswer => return None,
        };
        world.members.thread(id).state = ThreadState::Parked(answer);
        None
    }

    fn serve_unrecorded(&mut self, world: &mut World, id: ThreadId, call: &Call) -> i64 {
        let [_, a, b, c, d, _] = call.arguments;
        match (call.request(), &mut self.operations.stacks) {
            (Some(request::PREEMPTION), _) => return self.operations.serve_hit(world, id, [a, b, c, d]),
            (Some(request::CLIENTS), _) => return deadlocks::serve_clients(world, id, a).into(),
            (Some(request::STACK), Some(stacks)) => stacks.record(world, id, [a, b, c, d]),
            (Some(request::FILE_TIME), _) => {
                world.hint(id, "has asked for the times of a new file. File times are real, and the clock is virtual");
            }
            (Some(request::CRASH), _) => world.crashes.add_signal(Pid::from_raw(a as i32), b as i32),
            (Some(request::CPU_CLOCK), _) => {
                world.hint(id, "has read a CPU clock, which follows the virtual time. Waiting counts as CPU time");
            }
            _ => {}
        }
        0
    }

    fn report_busy_wait(&mut self, world: &mut World, id: ThreadId) {
        let load = world.scheduler.load(id);
        if load.total_clock_pause < BUSY_WAIT_THRESHOLD {
            return;
        }
        let readings = load.readings;
        let name = world.members.name_of(world.members.threads[&id].pid);
        if self.busy_waiters.insert(name.to_owned()) {
            world.run_log.print(format_args!(
                "{name} has read a clock {readings} times without sleeping. That looks like a busy wait, so each further \
                 reading takes more virtual time. If it computes against a deadline, let it read the clock less often"
            ));
        }
    }

    fn serve_request(&mut self, world: &mut World, id: ThreadId, request: i32, call: &Call) -> Served {
        let [_, a, b, c, d, _] = call.arguments;
        match request {
            request::HELLO => return lifecycle::serve_hello(world, id, &self.page),
            request::IDLE => return idle(world, id, call),
            request::OUT_OF_FUEL if world.is_turn_ending => {
                world.scheduler.make_ready(id, world.now(), Wake::Turn);
                return Ok(Step::Park(Answer::Value(0)));
            }
            request::OUT_OF_FUEL if world.scheduler.interrupt_busy_loop(id, world.now()) => {
                self.report_busy_wait(world, id);
                return Ok(Step::Park(Answer::Value(0)));
            }
            request::OUT_OF_FUEL => {}
            request::HOLD => return hold(world, id, a),
            request::EXEC => world.members.process_of(id).control = Control::Loading,
            request::EXEC_FAILED => world.members.process_of(id).control = Control::Full,
            request::OPERATION => return self.operations.serve(world, id, [a, b, c, d]),
            request::ENDPOINT => drop(operations::record_endpoint(world, id, [a, b, c])),
            request::CONGESTED => {
                world.report_external_io(id, "has filled a TCP connection, whose capacity the kernel decides")
            }
            request::REAL_CLOCK => world.report_external_io(id, "reads the real clock, without the C library"),
            request::OUTSIDE => self.external_io.check_descriptor(world, id, a as i32),
            request::ADDRESS => self.external_io.prepare(world, id, [a, b, c]),
            request::SOCKET => self.external_io.check_socket(world, id, [a, b, c, d]),
            request::PROCESSES => return self.list_processes(world, id),
            _ => return PROCEED,
        }
        value(0)
    }

    fn serve_call(&mut self, world: &mut World, id: ThreadId, call: &Call) -> Served {
        let [a, b, c, ..] = call.arguments;
        let memory = world.members.memory(id);
        match call.number {
            libc::SYS_futex => futex::serve(world, id, call.arguments),
            libc::SYS_futex_waitv => futex::serve_vector(world, id, call.arguments),
            libc::SYS_nanosleep => sleep(world, id, a, None),
            libc::SYS_clock_nanosleep => sleep(world, id, c, (b as i32 & libc::TIMER_ABSTIME != 0).then_some(a as i32)),
            libc::SYS_clock_gettime => {
                let time = Timespec::new(world.now() + offset_of_clock(a as i32));
                memory.write_timespec(b, time).map_or(Err(Errno::EFAULT), |()| value(0))
            }
            libc::SYS_sched_yield => {
                world.scheduler.pause_busy_loop(id, world.now());
                Ok(Step::Park(Answer::Value(0)))
            }
            libc::SYS_getrandom => {
                let mut bytes = vec![0; b.min(1 << 25) as usize];
                world.members.process_of(id).inherited.random.fill(&mut bytes);
                world.members.memory(id).write(a, &bytes).map_or(Err(Errno::EFAULT), |()| value(bytes.len() as i64))
            }
            libc::SYS_sched_getaffinity if (b as u32) < 8 => Err(Errno::EINVAL),
            libc::SYS_sched_getaffinity => {
                memory.write(c, &((1_u64 << CPUS) - 1).to_ne_bytes()).map_or(Err(Errno::EFAULT), |()| value(8))
            }
            // Only the scheduler of the run decides who runs.
            libc::SYS_sched_setaffinity | libc::SYS_sched_setscheduler | libc::SYS_sched_setparam => {
                world.hint(id, "has set a priority or an affinity, which has no effect in a run");
                value(0)
            }
            libc::SYS_mmap | libc::SYS_shmat => {
                world.members.process_of(id).mappings = None;
                PROCEED
            }
            // This is the first call of each thread, of a forked process, and of a program.
            libc::SYS_set_robust_list => PROCEED,
            libc::SYS_clone => lifecycle::serve_clone(world, id, a as i32),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_fork => lifecycle::serve_clone(world, id, 0),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_vfork => lifecycle::serve_clone(world, id, libc::CLONE_VFORK),
            libc::SYS_unshare => lifecycle::refuse_namespace(world, id),
            libc::SYS_exit => lifecycle::serve_exit(world, id, false),
            libc::SYS_exit_group => lifecycle::serve_exit(world, id, true),
            libc::SYS_kill => self.signals.serve_kill(world, id, a as i32, b as i32),
            libc::SYS_tgkill => self.signals.serve_thread_kill(world, id, [a, b, c].map(|argument| argument as i32)),
            // Programs fall back to `epoll`, as on an older kernel.
            libc::SYS_io_uring_setup => Err(Errno::ENOSYS),
            number => self.timers.serve(world, id, call).unwrap_or_else(|| {
                world.report_unmodelled(id, format_args!("calls {}", name_of(number)));
                PROCEED
            }),
        }
    }

    fn list_processes(&self, world: &mut World, id: ThreadId) -> Served {
        let _ = std::fs::remove_dir_all(&self.process_list);
        let link = |pid| std::os::unix::fs::symlink(format!("/proc/{pid}"), self.process_list.join(format!("{pid}")));
        let filled =
            std::fs::create_dir(&self.process_list).and_then(|()| world.members.pids().into_iter().try_for_each(link));
        let list = filled.and_then(|()| File::open(&self.process_list)).map_err(|_| Errno::EIO)?;
        let notification = world.members.thread(id).notification;
        value(world.listener.add_fd(notification.id, list.as_fd(), true)?)
    }
}

/// Whether a call must have no effect on the run, not even on its fuel. A seed and its replay differ in such calls.
fn is_unrecorded(call: &Call) -> bool {
    use request::{CLIENTS, CPU_CLOCK, CRASH, FILE_TIME, PREEMPTION, STACK};
    matches!(call.request(), Some(PREEMPTION | STACK | CLIENTS | FILE_TIME | CRASH | CPU_CLOCK))
}

/// Whether a call leaves the schedule as it is: it takes no time, and is no scheduling point. How many of these a
/// program makes depends on its locale, its `PATH` and its user.
fn is_instant(world: &mut World, id: ThreadId, call: &Call) -> bool {
    match call.request() {
        Some(request) => !matches!(request, request::HELLO | request::IDLE | request::OUT_OF_FUEL),
        None if call.number == libc::SYS_futex => futex::wakes_nobody(world, id, call.arguments),
        None => matches!(call.number, libc::SYS_mmap | libc::SYS_getrandom | libc::SYS_sched_getaffinity),
    }
}

/// Pauses a thread until the virtual time `until`. With 0, the other threads only run first.
fn hold(world: &mut World, id: ThreadId, until: u64) -> Served {
    if until == 0 {
        world.scheduler.switch(id, world.now());
    } else {
        world.scheduler.make_ready(id, until, Wake::Turn);
    }
    Ok(Step::Park(Answer::Value(0)))
}

/// Lets a thread wait until a time (argument 1) or an event (argument 2).
fn idle(world: &mut World, id: ThreadId, call: &Call) -> Served {
    if world.members.thread(id).interrupted.take_if(|interrupted| interrupted == call).is_some() {
        return value(RESTARTED as i64);
    }
    let cause = match call.arguments[2] as usize {
        event::IO => Awaited::Io,
        event::CHILD => Awaited::Child,
        _ => Awaited::Time,
    };
    // The thread has seen all that has happened so far, so only the others have to try again.
    world.report_io();
    world.scheduler.wait(id, cause, call.arguments[1], world.now());
    Ok(Step::Park(Answer::Value(0)))
}

/// A sleep that has bypassed the preloaded library.
fn sleep(world: &mut World, id: ThreadId, time: u64, clock: Option<i32>) -> Served {
    let until = futex::deadline(world, id, time, clock)?;
    world.scheduler.wait(id, Awaited::Time, until, world.now());
    Ok(Step::Park(Answer::Value(0)))
}
