//! The main loop of a run: it gives threads their turns, advances the virtual clock, and shuts the processes down.
//!
//! A thread that makes an intercepted call sleeps until the supervisor answers in that thread's turn. *Arrivals* are
//! the threads with a new call. An *unscheduled* thread runs or sleeps outside of the schedule, until its next call.

use super::deadlocks::SEARCH_PERIOD;
use super::members::ThreadState;
use super::quiescence::{self, Restarts};
use super::server::Server;
use super::signals::{Signal, Signals};
use super::timed_options::TimedOptions;
use super::world::World;
use super::{futex, waits};
use crate::deadline::Watchdog;
use crate::linux::interrupts;
use crate::linux::procfs::{self, Activity};
use crate::outcome::{Elapsed, Reason};
use crate::protocol::{NEVER, SECOND, START};
use crate::scheduler::{Next, ThreadId};
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// How often waiting threads try again while the run depends on something outside.
const REAL_TIME_STEP: Duration = Duration::from_millis(5);

/// The virtual time that the processes get after each signal. `ros2 launch` takes up to ten seconds itself.
const GRACE_SECONDS: u64 = 15;

/// After the end of the command, the other processes get this much virtual time to take its last messages.
const DRAIN_TIME: u64 = SECOND / 100;

pub struct MainLoop<'a> {
    pub world: World,
    pub server: Server<'a>,
    pub timed_options: TimedOptions<'a>,
    /// The virtual time at which `--duration` ends the run.
    pub limit: u64,
    pub watchdog: Watchdog,
    pub ending: Option<Ending>,
    /// Whether the processes that outlive the command are killed at once.
    pub skips_shutdown: bool,
    /// Whether a node was deadlocked when the run began to end.
    pub has_deadlocked_node: bool,
}

impl MainLoop<'_> {
    /// Returns when all processes have ended, or when they have to be killed.
    pub fn run(&mut self) {
        quiescence::await_command(&mut self.world);
        while !self.world.is_aborted() && !self.world.members.threads.is_empty() && self.handle_due_events() {
            self.world.show_progress();
            if self.server.signals.deliver(&mut self.world) {
                continue;
            }
            self.world.schedule_arrivals();
            self.world.report_io();
            match self.world.scheduler.next(self.world.now()) {
                Next::Run(id, wake) => self.server.run_turn(&mut self.world, id, wake),
                Next::Idle(until) => self.pass_time(until),
            }
        }
    }

    fn end(&mut self, reason: Reason) {
        if self.ending.is_none() {
            let since = self.server.operations.deadlocks.report(&mut self.world, SEARCH_PERIOD, SEARCH_PERIOD);
            self.has_deadlocked_node |= since.is_some();
            self.ending = Some(Ending::begin(&self.world, reason));
        }
    }

    fn hangs(&self) -> bool {
        let is_deadlocked = self.ending.as_ref().is_some_and(|ending| ending.reason == Reason::Deadlock);
        is_deadlocked || self.server.operations.deadlocks.is_at_a_standstill || self.world.now() >= self.limit
    }

    /// Fires the timers, and checks whether the run has to end. Returns false if all processes have to be killed.
    fn handle_due_events(&mut self) -> bool {
        // A run that records stacks ends at a hang, because recording runs the threads outside of the schedule.
        if self.hangs()
            && let Some(stacks) = &mut self.server.operations.stacks
        {
            stacks.record_hang(&self.world);
            return false;
        }
        self.server.timers.fire(&self.world, &mut self.server.signals);
        // The time for which threads were delayed on purpose. It extends the watchdog's limit, but not `--timeout`.
        let held = self.server.operations.holds.total;
        if self.ending.is_none() {
            if self.world.command_status.is_some() {
                self.end(Reason::CommandEnded);
            } else if interrupts::count() > 0 {
                self.end(Reason::Interrupt);
            } else if let Err(mistake) = self.timed_options.apply_due(&mut self.world, &mut self.server.signals) {
                self.world.run_log.print(mistake);
                self.end(Reason::Mistake);
            } else if self.world.now() >= self.limit {
                self.end(Reason::Duration);
            } else if let Some(reason) =
                self.watchdog.check(self.world.now(), held, || procfs::family_cpu_time(self.world.members.pids()))
            {
                self.end(reason);
                self.world.run_log.print("hang: the command has not ended in time");
                if let Some(stacks) = &mut self.server.operations.stacks {
                    stacks.record_hang(&self.world);
                }
                return false;
            }
        }
        let reason = self.ending.as_ref().map(|ending| ending.reason);
        if self.skips_shutdown && matches!(reason, Some(Reason::CommandEnded | Reason::Interrupt)) {
            return false;
        }
        self.ending.as_mut().is_none_or(|ending| ending.escalate(&mut self.world, &mut self.server.signals))
    }

    /// Advances the clock while no thread can run, at most to `until`.
    fn pass_time(&mut self, until: u64) {
        let end = self.limit.min(self.watchdog.end(self.server.operations.holds.total));
        let next_deadline =
            self.ending.as_ref().map_or(end.min(self.timed_options.next_kill()), |ending| ending.next_time);
        let until = until.min(self.server.timers.next_expiry()).min(next_deadline);
        let threads = self.world.members.threads.iter();
        let unscheduled: Vec<ThreadId> =
            threads.filter(|(_, thread)| thread.state == ThreadState::Unscheduled).map(|(id, _)| *id).collect();
        if self.ending.is_none() && self.server.operations.deadlocks.check(&mut self.world) {
            return self.end(Reason::Deadlock);
        }
        if self.world.follows_real_time() || !unscheduled.is_empty() {
            return self.pass_real_time(until, &unscheduled);
        }
        // Unless this is a new standstill, jump to `until`, or to the next search for deadlocks if that is earlier.
        let is_anything_due = self.server.timers.next_expiry().min(self.timed_options.next_kill()) != NEVER;
        let was_reported = self.server.operations.deadlocks.is_at_a_standstill;
        if self.ending.is_none() && !is_anything_due && !was_reported && self.world.scheduler.is_stuck() {
            return self.handle_standstill();
        }
        let next_search = if self.ending.is_none() { self.server.operations.deadlocks.next_search } else { NEVER };
        self.world.page.now.fetch_max(until.min(next_search), Relaxed);
    }

    /// Handles a standstill, in which every thread waits without a timeout. A script may wait like this for the end of
    /// `--duration`, so the run then continues, unless a node is deadlocked or `--timeout` equals `--duration`.
    fn handle_standstill(&mut self) {
        if self.notice_outside_signals() {
            return;
        }
        self.server.operations.deadlocks.is_at_a_standstill = true;
        let has_deadlocked_node = self.server.operations.deadlocks.report(&mut self.world, 0, 0).is_some();
        let (now, waits) = (Elapsed(self.world.now()), waits::describe_waits(&self.world));
        let problem = format!("every thread waits, and none has a timeout{waits}");
        let may_wait = self.limit != NEVER && self.watchdog.timeout != Some(self.limit - START);
        if has_deadlocked_node || !may_wait {
            self.world.run_log.print(format_args!("deadlock at {now}: {problem}"));
            self.end(Reason::Deadlock);
        } else {
            self.world.run_log.print(format_args!("nothing happens from {now} to the end of --duration: {problem}"));
        }
    }

    /// Returns whether a signal from outside has ended a wait or a process.
    fn notice_outside_signals(&mut self) -> bool {
        let world = &mut self.world;
        let before = world.changes;
        for pid in world.members.pids() {
            let Some(program) = world.members.processes.get(&pid).map(|process| process.program.clone()) else {
                continue;
            };
            quiescence::await_process(world, pid, Restarts::ByHandlers);
            if world.changes != before {
                world.run_log.mark_uncontrolled(format!("{program} has got a signal from outside the run"));
                futex::recheck(world, pid);
                return true;
            }
        }
        false
    }

    /// Lets virtual time follow real time for a moment, so that no timeout ends before an answer from outside can come.
    fn pass_real_time(&mut self, until: u64, unscheduled: &[ThreadId]) {
        let world = &mut self.world;
        let now = world.now();
        let start = Instant::now();
        world.receive(Duration::from_nanos(until.saturating_sub(now)).min(REAL_TIME_STEP));
        world.page.now.fetch_max(until.min(now + start.elapsed().as_nanos() as u64), Relaxed);
        for id in unscheduled {
            let Some(thread) = world.members.threads.get(id) else { continue };
            let pid = thread.pid;
            if procfs::activity(thread.tid, thread.tid == pid) == Activity::Dead {
                quiescence::await_process(world, pid, Restarts::ByHandlers);
                futex::recheck(world, pid);
            }
        }
        quiescence::reap(world);
        world.schedule_arrivals();
        world.retry_all();
    }
}

/// The shutdown of a run: SIGINT to all processes, then SIGTERM, then SIGKILL.
pub struct Ending {
    pub reason: Reason,
    /// When the next signal is due.
    next_time: u64,
    signals_sent: u8,
}

impl Ending {
    fn begin(world: &World, reason: Reason) -> Self {
        let pause = if reason == Reason::CommandEnded { DRAIN_TIME } else { 0 };
        Self { reason, next_time: world.now() + pause, signals_sent: 0 }
    }

    /// Queues the signals that are due. Returns false once the grace period after SIGKILL has passed.
    fn escalate(&mut self, world: &mut World, signals: &mut Signals) -> bool {
        if world.now() < self.next_time {
            return true;
        }
        if self.signals_sent == 3 {
            self.next_time = NEVER;
            return false;
        }
        for pid in world.members.pids() {
            let number = match self.signals_sent {
                // A shell starts its background jobs with SIGINT ignored.
                0 if !procfs::ignores(pid, libc::SIGINT) => libc::SIGINT,
                0 | 1 => libc::SIGTERM,
                _ => libc::SIGKILL,
            };
            if self.signals_sent > 0 {
                let program = world.members.processes[&pid].program.clone();
                let name = if number == libc::SIGKILL { "SIGKILL" } else { "SIGTERM" };
                world.run_log.print(format_args!("{program} has not ended within {GRACE_SECONDS} s, and gets {name}"));
            }
            if number == libc::SIGINT {
                signals.interrupted.insert(pid);
            }
            signals.queue(Signal::new(pid, number));
        }
        self.signals_sent += 1;
        self.next_time = world.now() + GRACE_SECONDS * SECOND;
        true
    }
}
