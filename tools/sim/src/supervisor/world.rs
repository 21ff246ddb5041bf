//! The state of a run, and the calls that come in.

use super::actors::Actor;
use super::journal::{Crashes, Journal};
use super::members::{Control, Lineage, Members, Process, Stage};
use crate::error::Error;
use crate::linux::interrupts;
use crate::linux::listener::{Answer, Listener, Notification};
use crate::linux::procfs::{self, ProcessMemory, Status};
use crate::outcome::Elapsed;
use crate::protocol::{request, Page, SECOND, START};
use crate::scheduler::{Awaited, Scheduler, ThreadId, Wake};
use crate::terminal::Progress;
use nix::errno::Errno;
use nix::unistd::Pid;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The result of serving a call.
pub enum Step {
    /// The thread gets this answer, and goes on.
    Go(Answer),
    /// The scheduler has taken the thread. It gets this answer in its turn, unless a futex wakes it.
    Hold(Answer),
    /// The thread needs no answer any more, or its call is served again later.
    Leave,
}

/// An error is the answer to the call.
pub type Served = Result<Step, Errno>;

pub fn value(value: i64) -> Served {
    Ok(Step::Go(Answer::Value(value)))
}

pub const PROCEED: Served = Ok(Step::Go(Answer::Proceed));

/// The thread or process that the running thread is creating.
#[derive(Clone, Copy, PartialEq)]
pub enum Birth {
    None,
    /// A thread, or a forked process.
    Clone,
    /// The child of `posix_spawn`. Its parent sleeps until the child calls `execve`, so the child is not held before.
    Spawn,
    /// That child is in `execve`.
    Exec,
    /// The command itself.
    Program,
}

pub struct World {
    pub listener: Listener,
    pub page: &'static Page,
    pub scheduler: Scheduler,
    pub members: Members,
    pub journal: Journal,
    pub birth: Birth,
    /// Whether the running thread has to give way at its next scheduling point.
    pub is_turn_ending: bool,
    /// Threads that have made a call outside of their turn, and that the scheduler does not know to be ready.
    pub strays: Vec<ThreadId>,
    /// Held threads whose call has come again. A debugger causes that, and so does a handler with `SA_RESTART`.
    pub restarted: Vec<ThreadId>,
    /// Counts the calls and the deaths.
    pub changes: u64,
    /// For the command, and for processes whose parent is unknown.
    pub lineage: Lineage,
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

    pub fn is_connected(&self) -> bool {
        self.page.is_connected.load(Relaxed)
    }

    /// Names something outside on which the run depends. Virtual time is then no faster than real time.
    pub fn connect(&mut self, id: ThreadId, what: impl std::fmt::Display) {
        self.page.is_connected.store(true, Relaxed);
        self.mark(id, format_args!("{what}. From now on, virtual time passes like real time"));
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

    /// Names something that a thread does, and that the supervisor cannot control.
    pub fn mark(&mut self, id: ThreadId, what: impl std::fmt::Display) {
        self.journal.mark_uncontrolled(format!("{} {what}", self.members.program(id)));
    }

    /// Notes something that a thread does, and that has another effect than outside. Only a failure makes it worth a line.
    pub fn hint(&mut self, id: ThreadId, what: &str) {
        self.journal.hints.insert(format!("{} {what}", self.members.program(id)));
    }

    /// Lets the other threads go on while this one is outside of the schedule.
    pub fn let_loose(&mut self, id: ThreadId) {
        self.members.thread(id).stage = Stage::Loose;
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
        thread.stage = if has_arrived { Stage::Running } else { Stage::Unanswered(answer) };
    }

    /// Hands the strays to the scheduler, in an order that does not depend on when their calls came.
    pub fn admit_strays(&mut self) {
        self.strays.sort_unstable();
        self.strays.dedup();
        for id in std::mem::take(&mut self.strays) {
            if self.members.threads.get(&id).is_some_and(|thread| thread.stage == Stage::Arrived) {
                self.scheduler.make_ready(id, self.now(), Wake::Turn);
            }
        }
    }

    /// Notes that a signal handler has ended the call in which a thread was held.
    pub fn interrupt(&mut self, id: ThreadId) {
        let thread = self.members.thread(id);
        if thread.notification.call.request() == Some(request::IDLE) {
            thread.interrupted = Some(thread.notification.call);
        }
        thread.stage = Stage::Arrived;
        thread.was_held = true;
        self.strays.push(id);
    }

    /// Takes the next call, if one comes in time.
    pub fn receive(&mut self, timeout: Duration) -> bool {
        self.listener.receive(timeout).map(|notification| self.take(notification)).is_some()
    }

    pub fn take(&mut self, notification: Notification) {
        match self.members.find(notification.tid) {
            Some(id) => self.accept(id, notification),
            None => self.welcome(notification),
        }
    }

    fn accept(&mut self, id: ThreadId, notification: Notification) {
        let process = self.members.process_of(id);
        if process.control == Control::None && notification.call.request() != Some(request::HELLO) {
            self.listener.answer(notification.id, Answer::Proceed);
            return;
        }
        self.changes += 1;
        let thread = self.members.thread(id);
        let is_repeated = thread.notification.call == notification.call;
        match thread.stage {
            Stage::Unanswered(answer) if is_repeated => {
                thread.notification = notification;
                return self.answer(id, answer);
            }
            Stage::Arrived | Stage::Held(_) if is_repeated => self.restarted.push(id),
            Stage::Arrived | Stage::Held(_) => self.interrupt(id),
            Stage::Running | Stage::Unanswered(_) | Stage::Loose => {
                thread.stage = Stage::Arrived;
                thread.was_held = false;
                self.strays.push(id);
            }
        }
        self.members.thread(id).notification = notification;
    }

    /// Takes the first call of a thread.
    fn welcome(&mut self, notification: Notification) {
        let status = Status::of(notification.tid);
        let Some(pid) = status.pid("Tgid") else { return };
        let parent = status.pid("PPid");
        let control_of = |pid: Pid| self.members.processes.get(&pid).map(|process| process.control);
        let [own_control, parent_control] = [control_of(pid), parent.and_then(control_of)];
        let is_expected = parent_control != Some(Control::None) || own_control == Some(Control::Full);
        if own_control == Some(Control::None)
            || (is_expected && own_control.is_none() && self.is_spawning(notification))
        {
            self.listener.answer(notification.id, Answer::Proceed);
            return;
        }
        let id = if own_control.is_some() {
            self.scheduler.add()
        } else {
            let is_fork = self.birth == Birth::Clone && parent_control == Some(Control::Full);
            let control = if is_fork { Control::Full } else { Control::Loading };
            let program = procfs::program(pid);
            let memory = match ProcessMemory::open(notification.tid) {
                Ok(memory) => memory,
                Err(_) if !self.listener.holds(notification.id) => return,
                Err(source) => {
                    self.failure = Some(Error::Memory { program, source });
                    return;
                }
            };
            let known_parent = parent.and_then(|parent| self.members.processes.get_mut(&parent));
            let lineage = known_parent.map_or(&mut self.lineage, |parent| &mut parent.lineage).child();
            let number = self.scheduler.add();
            let process =
                Process { number, program, actor: Actor::default(), lineage, control, memory, mappings: None };
            self.members.processes.insert(pid, process);
            self.members.parents.extend(parent.map(|parent| (pid, parent)));
            number
        };
        if is_expected {
            self.birth = Birth::None;
        }
        self.members.add(id, pid, notification);
        self.strays.push(id);
        self.changes += 1;
    }

    /// Follows the child of `posix_spawn`. Returns whether it has made this call before its program was loaded.
    fn is_spawning(&mut self, Notification { call, .. }: Notification) -> bool {
        self.birth = match (self.birth, call.request(), call.number) {
            (Birth::Spawn, Some(request::EXEC), _) => Birth::Exec,
            (Birth::Exec, Some(request::EXEC_FAILED), _) => Birth::Spawn,
            (Birth::Spawn, _, libc::SYS_sched_setscheduler | libc::SYS_sched_setparam) => Birth::Spawn,
            (Birth::Spawn, _, libc::SYS_exit_group) => Birth::None,
            _ => return false,
        };
        true
    }
}
