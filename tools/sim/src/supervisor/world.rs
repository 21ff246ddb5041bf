//! The state that all parts of the supervisor share, and the intake of calls. A *call* is a system call that the
//! seccomp listener has intercepted, and its thread sleeps until the supervisor answers. Each call is assigned to a
//! known thread, or adds a new thread or process to the run. Only one thread runs at a time: it has the *turn*.

use super::members::{Control, Inherited, Members, Process, ThreadState};
use super::nodes::ProcessInfo;
use super::run_log::{Crashes, RunLog};
use crate::error::Error;
use crate::linux::interrupts;
use crate::linux::listener::{Answer, Listener, Notification};
use crate::linux::procfs::{self, ProcessMemory};
use crate::outcome::Elapsed;
use crate::protocol::{Page, SECOND, START, request};
use crate::scheduler::{Awaited, Scheduler, ThreadId, Wake};
use crate::terminal::Progress;
use nix::errno::Errno;
use nix::unistd::Pid;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The result of serving a call.
pub enum Step {
    /// The thread gets this answer at once, and keeps its turn.
    Resume(Answer),
    /// The thread's turn ends. It gets this answer in its turn, unless a futex wakes it.
    Park(Answer),
    /// The thread needs no answer any more, or its call is served again later.
    NoAnswer,
}

/// An error is the answer to the call.
pub type Served = Result<Step, Errno>;

pub fn value(value: i64) -> Served {
    Ok(Step::Resume(Answer::Value(value)))
}

pub const PROCEED: Served = Ok(Step::Resume(Answer::Proceed));

/// The thread or process that is being created, and has not made its first call yet.
#[derive(Clone, Copy, PartialEq)]
pub enum NewChild {
    None,
    /// A thread, or a forked process.
    Clone,
    /// The child of `posix_spawn`. It runs freely until `execve`, because its parent sleeps until then.
    Spawn,
    /// That child is in `execve`.
    Exec,
    /// The command itself.
    Program,
}

pub struct World {
    pub listener: Listener,
    /// The memory that the supervisor shares with the preloaded library in each process. It has the virtual clock.
    pub page: &'static Page,
    pub scheduler: Scheduler,
    pub members: Members,
    pub run_log: RunLog,
    pub new_child: NewChild,
    /// Whether the running thread has to yield at its next scheduling point.
    pub is_turn_ending: bool,
    /// Threads that have made a call outside of their turn, and that are not yet marked ready in the scheduler.
    pub arrivals: Vec<ThreadId>,
    /// Parked threads whose call has been restarted, by a debugger or by a handler with `SA_RESTART`.
    pub restarted: Vec<ThreadId>,
    /// Counts the calls and the deaths of threads. While the count stays the same, nothing has happened.
    pub changes: u64,
    /// What the command inherits, and so do processes whose parent is unknown.
    pub inherited: Inherited,
    pub spin_limit: Duration,
    pub command: Pid,
    pub command_status: Option<u8>,
    pub crashes: Crashes,
    /// An error after which the run cannot go on.
    pub failure: Option<Error>,
    pub progress: Progress,
    pub started: Instant,
}

impl World {
    pub fn now(&self) -> u64 {
        self.page.now.load(Relaxed)
    }

    pub fn follows_real_time(&self) -> bool {
        self.page.follows_real_time.load(Relaxed)
    }

    /// Reports that the run depends on something outside. Virtual time is then no faster than real time.
    pub fn report_external_io(&mut self, id: ThreadId, what: impl std::fmt::Display) {
        self.page.follows_real_time.store(true, Relaxed);
        self.report_uncontrolled(id, format_args!("{what}. From now on, virtual time passes like real time"));
    }

    /// Whether all processes have to be killed at once.
    pub fn is_aborted(&self) -> bool {
        self.failure.is_some() || interrupts::count() > 1 || interrupts::is_orphan()
    }

    /// Shows the virtual time and the speed.
    pub fn show_progress(&mut self) {
        let now = self.now();
        self.progress.update(|| {
            let speed = (now - START) as f64 / SECOND as f64 / self.started.elapsed().as_secs_f64();
            format!("{:.1} of virtual time, {speed:.2} times real time", Elapsed(now))
        });
    }

    /// Reports that a thread does something that the supervisor cannot control. The run is then not repeatable.
    pub fn report_uncontrolled(&mut self, id: ThreadId, what: impl std::fmt::Display) {
        self.run_log.mark_uncontrolled(format!("{} {what}", self.members.program(id)));
    }

    pub fn report_unmodelled(&mut self, id: ThreadId, what: impl std::fmt::Display) {
        self.report_uncontrolled(id, format_args!("{what}, which shoal sim does not model"));
    }

    /// Records that something behaves differently in a run than in real life. This is printed only after a failure.
    pub fn hint(&mut self, id: ThreadId, what: &str) {
        self.run_log.hints.insert(format!("{} {what}", self.members.program(id)));
    }

    /// Lets the other threads go on while this one is outside of the schedule.
    pub fn leave_unscheduled(&mut self, id: ThreadId) {
        self.members.thread(id).state = ThreadState::Unscheduled;
        self.scheduler.release(id);
    }

    pub fn remove(&mut self, id: ThreadId) {
        if let Some(thread) = self.members.threads.get(&id) {
            self.crashes.names.insert(thread.pid, self.members.name_of(thread.pid).into());
        }
        self.members.remove(id);
        self.scheduler.remove(id);
        self.changes += 1;
    }

    /// Lets all threads try again that wait for a descriptor, a signal or a child.
    pub fn retry_all(&mut self) {
        self.page.has_io.store(true, Relaxed);
        self.scheduler.retry(&Awaited::Child, self.now());
    }

    /// Lets the threads that wait for descriptors try again, if anything has happened to a descriptor.
    pub fn report_io(&mut self) {
        if self.page.has_io.swap(false, Relaxed) {
            self.scheduler.retry(&Awaited::Io, self.now());
        }
    }

    /// Answers the call in which a thread sleeps.
    pub fn answer(&mut self, id: ThreadId, answer: Answer) {
        let thread = self.members.thread(id);
        let has_arrived = self.listener.answer(thread.notification.id, answer);
        thread.state = if has_arrived { ThreadState::Running } else { ThreadState::Unanswered(answer) };
    }

    /// Hands the `arrivals` to the scheduler, in an order that does not depend on when their calls came.
    pub fn schedule_arrivals(&mut self) {
        self.arrivals.sort_unstable();
        self.arrivals.dedup();
        for id in std::mem::take(&mut self.arrivals) {
            if self.members.threads.get(&id).is_some_and(|thread| thread.state == ThreadState::Arrived) {
                self.scheduler.make_ready(id, self.now(), Wake::Turn);
            }
        }
    }

    /// Records that a signal handler has ended the call in which a thread was parked.
    pub fn interrupt(&mut self, id: ThreadId) {
        let thread = self.members.thread(id);
        if thread.notification.call.request() == Some(request::IDLE) {
            thread.interrupted = Some(thread.notification.call);
        }
        thread.state = ThreadState::Arrived;
        thread.was_interrupted = true;
        self.arrivals.push(id);
    }

    /// Receives and dispatches the next call. Returns whether one came in time.
    pub fn receive(&mut self, timeout: Duration) -> bool {
        let Some(notification) = self.listener.receive(timeout) else { return false };
        self.dispatch(notification);
        true
    }

    pub fn dispatch(&mut self, notification: Notification) {
        match self.members.find(notification.tid) {
            Some(id) => self.on_call(id, notification),
            None => self.on_first_call(notification),
        }
    }

    fn on_call(&mut self, id: ThreadId, notification: Notification) {
        let process = self.members.process_of(id);
        // A program without the preloaded library is not supervised. The library sends `HELLO` when it has loaded.
        if process.control == Control::None && notification.call.request() != Some(request::HELLO) {
            self.listener.answer(notification.id, Answer::Proceed);
            return;
        }
        self.changes += 1;
        let thread = self.members.thread(id);
        // A thread that seems to sleep in a call can call again only if a signal or a debugger has interrupted it. The
        // same call is then a restart, and another call means that a signal handler has ended the first one.
        let is_repeated = thread.notification.call == notification.call;
        match thread.state {
            ThreadState::Unanswered(answer) if is_repeated => {
                thread.notification = notification;
                return self.answer(id, answer);
            }
            ThreadState::Arrived | ThreadState::Parked(_) if is_repeated => self.restarted.push(id),
            ThreadState::Arrived | ThreadState::Parked(_) => self.interrupt(id),
            ThreadState::Running | ThreadState::Unanswered(_) | ThreadState::Unscheduled => {
                thread.state = ThreadState::Arrived;
                thread.was_interrupted = false;
                self.arrivals.push(id);
            }
        }
        self.members.thread(id).notification = notification;
    }

    /// Adds a thread to the run, and its process if that is new.
    fn on_first_call(&mut self, notification: Notification) {
        let Some(status) = procfs::status(notification.tid) else { return };
        let Some(pid) = procfs::known_pid(status.tgid) else { return };
        let parent = procfs::known_pid(status.ppid);
        let control_of = |pid: Pid| self.members.processes.get(&pid).map(|process| process.control);
        let [own_control, parent_control] = [control_of(pid), parent.and_then(control_of)];
        // The child of an unsupervised process is not the `new_child` that the supervisor is waiting for.
        let is_expected = parent_control != Some(Control::None) || own_control == Some(Control::Full);
        if own_control == Some(Control::None)
            || (is_expected && own_control.is_none() && self.is_spawning(notification))
        {
            self.listener.answer(notification.id, Answer::Proceed);
            return;
        }
        // The thread belongs to a known process, or to a new one. A fork of a supervised process has the library.
        let id = if own_control.is_some() {
            self.scheduler.add()
        } else {
            let is_fork = self.new_child == NewChild::Clone && parent_control == Some(Control::Full);
            let control = if is_fork { Control::Full } else { Control::Loading };
            let program = procfs::program(pid);
            let memory = match ProcessMemory::open(notification.tid) {
                Ok(memory) => memory,
                Err(_) if !self.listener.is_pending(notification.id) => return,
                Err(source) => {
                    self.failure = Some(Error::Memory { program, source });
                    return;
                }
            };
            let known_parent = parent.and_then(|parent| self.members.processes.get_mut(&parent));
            let inherited = known_parent.map_or(&mut self.inherited, |parent| &mut parent.inherited).child();
            let number = self.scheduler.add();
            let process =
                Process { number, program, info: ProcessInfo::default(), inherited, control, memory, mappings: None };
            self.members.processes.insert(pid, process);
            self.members.parents.extend(parent.map(|parent| (pid, parent)));
            number
        };
        if is_expected {
            self.new_child = NewChild::None;
        }
        self.members.add(id, pid, notification);
        self.arrivals.push(id);
        self.changes += 1;
    }

    /// Follows the child of `posix_spawn`. Returns whether it has made this call before its program was loaded.
    fn is_spawning(&mut self, Notification { call, .. }: Notification) -> bool {
        self.new_child = match (self.new_child, call.request(), call.number) {
            (NewChild::Spawn, Some(request::EXEC), _) => NewChild::Exec,
            (NewChild::Exec, Some(request::EXEC_FAILED), _) => NewChild::Spawn,
            (NewChild::Spawn, _, libc::SYS_sched_setscheduler | libc::SYS_sched_setparam) => NewChild::Spawn,
            (NewChild::Spawn, _, libc::SYS_exit_group) => NewChild::None,
            _ => return false,
        };
        true
    }
}
