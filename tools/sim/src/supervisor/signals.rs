//! Signals between the processes of a simulated run. They are queued, and sent while no thread runs.
//!
//! The `serve_` methods answer an intercepted system call: `PROCEED` lets the kernel make the call, and `value(0)`
//! returns success without it.

use super::futex;
use super::quiescence::{self, Restarts};
use super::world::{PROCEED, Served, World, value};
use crate::linux::children;
use crate::linux::procfs::{self, Activity};
use crate::scheduler::ThreadId;
use nix::errno::Errno;
use nix::unistd::{Pid, getpgid};
use std::collections::HashSet;
use std::sync::atomic::Ordering::Relaxed;

#[derive(Clone, Copy, PartialEq)]
pub struct Signal {
    pub pid: Pid,
    pub tid: Option<Pid>,
    pub number: i32,
    /// The `sigev_value`, if a POSIX timer sends the signal.
    pub timer_value: Option<u64>,
    /// The process of the run that has sent it.
    pub sender: Option<Pid>,
}

impl Signal {
    pub fn new(pid: Pid, number: i32) -> Self {
        Self { pid, tid: None, number, timer_value: None, sender: None }
    }
}

#[derive(Default)]
pub struct Signals {
    queue: Vec<Signal>,
    /// The processes to which the shutdown has sent SIGINT. Without a terminal, `ros2 launch` forwards its own SIGINT
    /// to the nodes. That one is dropped, because a second SIGINT would cut their shutdown short.
    pub interrupted: HashSet<Pid>,
}

impl Signals {
    /// Like the kernel, this merges a signal with an equal one that is pending, unless they are real-time signals.
    pub fn queue(&mut self, signal: Signal) {
        let is_pending = self.queue.iter().any(|pending| Signal { sender: signal.sender, ..*pending } == signal);
        if signal.number > libc::SIGSYS || !is_pending {
            self.queue.push(signal);
        }
    }

    /// Sends the oldest signal that would not interrupt a call that must not fail. Returns whether there was one.
    pub fn deliver(&mut self, world: &mut World) -> bool {
        if self.queue.is_empty() {
            return false;
        }
        let members = &world.members;
        self.queue.retain(|signal| members.processes.contains_key(&signal.pid));
        let can_send = |index: &usize| {
            let Signal { pid, number, .. } = self.queue[*index];
            let is_first = self.queue[..*index].iter().all(|earlier| earlier.pid != pid);
            (number == libc::SIGKILL || (is_first && !members.would_interrupt_call(pid, number)))
                && !members.would_interrupt_parent(pid)
        };
        let Some(index) = (0..self.queue.len()).find(can_send) else { return false };
        let Signal { pid, tid, number, timer_value, sender } = self.queue.remove(index);
        if matches!(number, libc::SIGINT | libc::SIGTERM) {
            world.crashes.stopping.insert(pid);
        }
        prepare_for_handlers(world);
        match timer_value {
            Some(value) => children::send_timer_signal(pid, number, value),
            None => children::send_signal(pid, tid, number, sender.unwrap_or(Pid::this())),
        }
        let restarts = if number == libc::SIGCONT { Restarts::Harmless } else { Restarts::ByHandlers };
        quiescence::await_process(world, pid, restarts);
        futex::recheck(world, pid);
        true
    }

    /// `kill`. It reaches only processes of the run.
    pub fn serve_kill(&mut self, world: &mut World, id: ThreadId, target: i32, number: i32) -> Served {
        if !(1..=libc::SIGRTMAX()).contains(&number) {
            return PROCEED;
        }
        let sender = world.members.thread(id);
        let own = sender.pid;
        // A process that signals itself expects the handler to run before `kill` returns. Linux prefers the main
        // thread.
        let is_handled_here = sender.tid == own && !procfs::blocks(own, number);
        let is_target = |pid: &Pid| match target {
            -1 => *pid != own,
            0 => getpgid(Some(*pid)) == getpgid(Some(own)),
            ..-1 => getpgid(Some(*pid)).is_ok_and(|group| group.as_raw() == target.wrapping_neg()),
            _ => pid.as_raw() == target,
        };
        let targets: Vec<Pid> = world.members.pids().into_iter().filter(is_target).collect();
        if targets == [own] && target > 0 && (is_handled_here || number == libc::SIGKILL) {
            return PROCEED;
        }
        // It also expects a signal that all its threads block to be pending by then.
        let is_blocking = |id| procfs::blocks(world.members.threads[&id].tid, number);
        if targets == [own] && target > 0 && world.members.threads_of(own).all(is_blocking) {
            world.page.has_io.store(true, Relaxed);
            return PROCEED;
        }
        if targets.is_empty() {
            return signal_outside_run(world, id, target);
        }
        for pid in targets {
            if number == libc::SIGINT && pid != own && self.interrupted.contains(&pid) {
                continue;
            }
            self.queue(Signal { sender: Some(own), ..Signal::new(pid, number) });
        }
        end_turn_soon(world)
    }

    /// `tgkill`.
    pub fn serve_thread_kill(&mut self, world: &mut World, id: ThreadId, [pid, tid, number]: [i32; 3]) -> Served {
        let [pid, tid] = [pid, tid].map(Pid::from_raw);
        if !(1..=libc::SIGRTMAX()).contains(&number) || tid == world.members.thread(id).tid {
            return PROCEED;
        }
        if !world.members.processes.contains_key(&pid) {
            return signal_outside_run(world, id, pid.as_raw());
        }
        self.queue(Signal { tid: Some(tid), sender: Some(world.members.thread(id).pid), ..Signal::new(pid, number) });
        end_turn_soon(world)
    }
}

/// Ends the sender's turn at its next scheduling point, so that it cannot get far ahead of its signal.
fn end_turn_soon(world: &mut World) -> Served {
    world.is_turn_ending = true;
    value(0)
}

/// Makes each signal handler stop at its first scheduling point, where it calls the supervisor because `fuel` is zero.
pub fn prepare_for_handlers(world: &mut World) {
    world.restarted.clear();
    world.page.fuel.store(0, Relaxed);
}

/// Answers a signal to something that is not a running process of the run.
fn signal_outside_run(world: &mut World, id: ThreadId, target: i32) -> Served {
    if target > 0 && procfs::activity(Pid::from_raw(target), true) != Activity::Dead {
        world.report_uncontrolled(id, "has tried to signal a process outside the run, which was refused");
        return Err(Errno::EPERM);
    }
    // A child that has not been reaped yet still exists.
    if target > 0 && procfs::parent(Pid::from_raw(target)).is_some() {
        return value(0);
    }
    Err(Errno::ESRCH)
}
