//! Waits in real time until threads are quiescent: asleep in a supervised call, stopped or dead.
//!
//! The scheduler must not decide anything while a thread runs. A running thread usually just makes its next call. If no
//! call comes, the supervisor polls `/proc` to find out what the thread does.
//!
//! A *supervised* call is a system call that the seccomp filter hands to the supervisor, and `world.receive` waits for
//! the next one. A thread is *parked* while it sleeps in such a call. `world.arrivals` lists the threads that have made
//! a call outside their turn, until `schedule_arrivals` hands them to the scheduler in a repeatable order.

use super::members::{Control, ThreadState};
use super::world::{NewChild, World};
use crate::linux::children::{self, Reaped};
use crate::linux::interrupts;
use crate::linux::listener::name_of;
use crate::linux::procfs::{self, Activity};
use crate::scheduler::ThreadId;
use nix::unistd::Pid;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The limits of the exponential backoff between two checks in `/proc`.
const MIN_PAUSE: Duration = Duration::from_micros(100);
const MAX_PAUSE: Duration = Duration::from_millis(10);
/// A thread that is found asleep in the kernel this many times in a row waits for something that is not modelled.
const MAX_SLEEPING_CHECKS: u32 = 15;
/// A thread may wait this long for a file system. After that, it may be waiting for a thread of the run.
const FILE_SYSTEM_TIMEOUT: Duration = Duration::from_secs(20);
/// After Ctrl-C, a thread that computes is given this much time to reach its next call.
const SPIN_LIMIT_AFTER_INTERRUPT: Duration = Duration::from_secs(1);

/// Why the kernel has restarted the calls of parked threads.
#[derive(Clone, Copy, PartialEq)]
pub enum Restarts {
    /// A signal handler with `SA_RESTART` has interrupted them.
    ByHandlers,
    /// The process was only stopped and continued.
    Harmless,
}

/// Waits for the first call of the command.
pub fn await_command(world: &mut World) {
    await_new_child(world);
    world.schedule_arrivals();
    reap(world);
}

/// Waits for the next call of a thread that has been answered, and for the first call of any child that it has created.
/// Returns false if the thread has died, stopped or left the schedule instead.
pub fn await_call(world: &mut World, id: ThreadId) -> bool {
    let pid = world.members.threads[&id].pid;
    // If the answer has not reached the thread and the thread then dies, something outside has killed it.
    let missed_answer = world.members.threads[&id].state != ThreadState::Running;
    let program = missed_answer.then(|| world.members.program(id).to_owned());
    let has_arrived = |world: &World| world.members.threads.get(&id).is_some_and(|thread| thread.is_in_call());
    while !has_arrived(world) && !world.is_aborted() {
        if !world.receive(MAX_PAUSE) {
            break;
        }
    }
    if !has_arrived(world) {
        await_thread(world, id);
    }
    let made_call = has_arrived(world);
    if made_call {
        world.arrivals.retain(|arrival| *arrival != id);
        report_outside_signals(world);
    }
    if let Some(program) = program.filter(|_| !world.members.threads.contains_key(&id)) {
        world.run_log.mark_uncontrolled(format!("{program} was killed from outside the run"));
    }
    await_new_child(world);
    if made_call {
        world.schedule_arrivals();
    } else {
        await_process(world, pid, Restarts::ByHandlers);
    }
    made_call && has_arrived(world)
}

/// Reports the threads that have left a wait although the supervisor has sent no signal.
fn report_outside_signals(world: &mut World) {
    for id in world.arrivals.clone() {
        let thread = world.members.threads.get(&id);
        if thread.is_some_and(|thread| thread.was_interrupted) {
            world.report_uncontrolled(id, "has got a signal from outside the run");
        }
    }
}

/// Waits for the first call of the thread or process that is being created, if there is one.
fn await_new_child(world: &mut World) {
    if world.new_child == NewChild::None {
        return;
    }
    let start = Instant::now();
    while world.new_child != NewChild::None && !world.is_aborted() {
        let may_sleep = start.elapsed() < FILE_SYSTEM_TIMEOUT;
        // A `clone` can fail. Then no call comes, and `/proc` shows no child that the supervisor does not know.
        if !world.receive(MAX_PAUSE) && !has_unknown_child(world, may_sleep) && !world.receive(Duration::ZERO) {
            if !may_sleep {
                let cause = format!("a new process has not started within {FILE_SYSTEM_TIMEOUT:?}");
                world.run_log.mark_uncontrolled(cause);
            }
            break;
        }
        world.show_progress();
    }
    world.new_child = NewChild::None;
}

/// Whether `/proc` shows a new child that may still make its first call. A sleeping one counts only with `may_sleep`.
fn has_unknown_child(world: &World, may_sleep: bool) -> bool {
    let is_starting = |tid: Pid| {
        world.members.find(tid).is_none()
            && match procfs::activity(tid, true) {
                Activity::Busy => true,
                Activity::Sleeping(_) => may_sleep,
                Activity::Traced => !is_traced_from_inside(world, tid),
                Activity::Stopped | Activity::Dead => false,
            }
    };
    let is_controlled = |pid: Pid| world.members.processes.get(&pid).map(|process| process.control != Control::None);
    let has_starting_thread = |pid: Pid| match is_controlled(pid) {
        Some(is_controlled) => is_controlled && procfs::threads(pid).into_iter().any(is_starting),
        None => {
            let parent = procfs::parent(pid);
            parent.is_some_and(|parent| parent == Pid::this() || is_controlled(parent) == Some(true))
                && is_starting(pid)
        }
    };
    procfs::processes().into_iter().any(has_starting_thread)
}

/// Whether a debugger inside the run traces this thread, which then continues only if the debugger gets a turn.
fn is_traced_from_inside(world: &World, tid: Pid) -> bool {
    procfs::tracer(tid).is_some_and(|tracer| world.members.find(tracer).is_some())
}

/// Waits until a thread sleeps in a supervised call, is stopped, has died, or has left the schedule. A thread leaves
/// the schedule if it spins, or sleeps in a call that is not supervised.
pub fn await_thread(world: &mut World, id: ThreadId) {
    let mut pause = MIN_PAUSE;
    let mut sleeping_checks = 0;
    let mut busy_since = None;
    let mut asleep_since = Instant::now();
    while let Some(thread) = world.members.threads.get(&id).filter(|_| !world.is_aborted()) {
        let tid = thread.tid;
        let activity = procfs::activity(tid, tid == thread.pid);
        let is_parked = thread.is_in_call() && world.listener.is_pending(thread.notification.id);
        match activity {
            Activity::Dead => return world.remove(id),
            _ if thread.state == ThreadState::Unscheduled => return,
            Activity::Stopped => return set_stopped(world, id, true),
            Activity::Sleeping(_) if is_parked => return set_stopped(world, id, false),
            Activity::Traced if is_traced_from_inside(world, tid) => {
                world.report_external_io(id, "runs below a debugger inside the run, unlike with --debug");
                return world.leave_unscheduled(id);
            }
            _ => {}
        }
        if world.receive(pause) {
            sleeping_checks = 0;
            continue;
        }
        pause = (pause * 2).min(MAX_PAUSE);
        match activity {
            // The thread sleeps in a call that is not supervised. `is_outside`: the library expects that sleep.
            Activity::Sleeping(number) if !world.page.is_outside.load(Relaxed) => {
                if sleeping_checks == 0 {
                    asleep_since = Instant::now();
                }
                sleeping_checks += 1;
                if sleeping_checks < MAX_SLEEPING_CHECKS {
                    continue;
                }
                let is_within_timeout = asleep_since.elapsed() < FILE_SYSTEM_TIMEOUT;
                let waits_for_files = is_within_timeout && procfs::waits_for_files(tid, world.members.memory(id));
                // Check this last: a thread that has just woken up no longer shows what it has waited for.
                let is_awake = procfs::activity(tid, false) != activity || world.page.is_outside.load(Relaxed);
                if !waits_for_files && !is_awake {
                    world.report_unmodelled(id, format_args!("waits in {}", name_of(number)));
                    return world.leave_unscheduled(id);
                }
            }
            Activity::Busy if pause == MAX_PAUSE => {
                sleeping_checks = 0;
                let start = busy_since.get_or_insert_with(|| (Instant::now(), procfs::cpu_time(tid)));
                if is_spinning(world, id, *start) {
                    return world.leave_unscheduled(id);
                }
            }
            _ => sleeping_checks = 0,
        }
        world.show_progress();
    }
}

/// Whether a busy thread has exceeded `--spin-limit`, which is then reported. `since` and `cpu_time` are the real time
/// and its CPU time when it was first seen busy.
fn is_spinning(world: &mut World, id: ThreadId, (since, cpu_time): (Instant, Duration)) -> bool {
    if interrupts::count() > 0 && since.elapsed() > SPIN_LIMIT_AFTER_INTERRUPT {
        return true;
    }
    let limit = world.spin_limit;
    let used = procfs::cpu_time(world.members.threads[&id].tid).saturating_sub(cpu_time);
    if used < limit {
        return false;
    }
    let advice = "so the other threads run beside it. If it does not spin, raise --spin-limit";
    world.report_uncontrolled(id, format_args!("has computed for {limit:?} without a system call, {advice}"));
    true
}

fn set_stopped(world: &mut World, id: ThreadId, is_stopped: bool) {
    world.members.thread(id).is_stopped = is_stopped;
    world.scheduler.set_stopped(id, is_stopped);
}

/// Waits until a process is quiescent after a signal or an exit: each of its threads has reached a call, stopped or
/// died. This also waits for its parent and its children, which the kernel may signal in turn.
pub fn await_process(world: &mut World, pid: Pid, restarts: Restarts) {
    let mut affected = vec![pid];
    affected.extend(world.members.parents.get(&pid).copied());
    loop {
        let before = world.changes;
        let threads: Vec<_> = affected.iter().flat_map(|pid| world.members.threads_of(*pid)).collect();
        for id in threads {
            await_thread(world, id);
        }
        reap(world);
        for relative in world.members.take_relatives_of_dead() {
            if !affected.contains(&relative) {
                affected.push(relative);
            }
        }
        if world.changes == before {
            break;
        }
    }
    for id in std::mem::take(&mut world.restarted) {
        if restarts == Restarts::ByHandlers && world.members.threads.contains_key(&id) {
            world.interrupt(id);
        }
    }
    world.schedule_arrivals();
    world.retry_all();
}

/// Reaps the children of the supervisor. Returns whether any are left.
pub fn reap(world: &mut World) -> bool {
    loop {
        match children::reap() {
            Reaped::Exited(pid, status) if pid == world.command => world.command_status = Some(status),
            Reaped::Killed(pid, signal) if pid == world.command => world.command_status = Some(128 + signal as u8),
            Reaped::Exited(..) => {}
            Reaped::Killed(pid, signal) => world.crashes.add_signal(pid, signal),
            Reaped::AllAlive if is_status_held_back(world) => interrupts::sleep(MAX_PAUSE),
            Reaped::AllAlive => return true,
            Reaped::NoChildren => return false,
        }
    }
}

/// Whether the command has ended, and a debugger outside the run has not passed its status on yet.
fn is_status_held_back(world: &World) -> bool {
    let command = world.command;
    world.command_status.is_none()
        && !world.members.processes.contains_key(&command)
        && !world.is_aborted()
        && procfs::activity(command, true) == Activity::Dead
        && procfs::threads(command).len() == 1
        && !is_traced_from_inside(world, command)
}
