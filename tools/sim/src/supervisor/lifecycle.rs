//! Serves the calls with which threads, processes and programs start and end: `clone`, `execve` and `exit`.
//!
//! `Proceed` lets the kernel execute a call. The functions of `quiescence` then wait until the affected threads block
//! in a call again, or are dead.
//!
//! A process that dies of a signal is not reported as a crash if its parent ignores SIGCHLD, or is a static program.

use super::members::{Control, ThreadState};
use super::nodes::ProcessInfo;
use super::quiescence::{self, Restarts};
use super::world::{NewChild, PROCEED, Served, Step, World};
use super::{futex, signals};
use crate::error::Error;
use crate::linux::launch::Library;
use crate::linux::listener::{Answer, Call};
use crate::linux::procfs::{self, Activity, ProcessMemory};
use crate::protocol::request;
use crate::scheduler::{ThreadId, Wake};
use nix::errno::Errno;
use std::fs::File;
use std::os::fd::AsFd;
use std::time::Duration;

/// How long an exit is postponed while its SIGCHLD would interrupt a call of the parent that must not fail.
const EXIT_PAUSE: u64 = 100_000;

pub fn serve_clone(world: &mut World, id: ThreadId, flags: i32) -> Served {
    if flags & libc::CLONE_NEWPID != 0 {
        return refuse_namespace(world, id);
    }
    if flags & libc::CLONE_UNTRACED != 0 {
        return await_leak_check(world, id);
    }
    world.new_child = if flags & libc::CLONE_VFORK != 0 { NewChild::Spawn } else { NewChild::Clone };
    PROCEED
}

/// LeakSanitizer creates a helper that stops all threads with `ptrace` and reads their memory, while its creator polls.
/// The two run outside of the schedule, and virtual time stands still.
fn await_leak_check(world: &mut World, id: ThreadId) -> Served {
    let thread = world.members.thread(id);
    let (tid, pid) = (thread.tid, thread.pid);
    world.answer(id, Answer::Proceed);
    let mut is_helper_done = false;
    while !world.members.thread(id).is_in_call() && !world.is_aborted() {
        let Some(notification) = world.listener.receive(Duration::from_millis(10)) else {
            if procfs::activity(tid, tid == pid) == Activity::Dead {
                quiescence::await_process(world, pid, Restarts::ByHandlers);
                return Ok(Step::NoAnswer);
            }
            continue;
        };
        let number = notification.call.number;
        let is_from_helper = world.members.find(notification.tid).is_none();
        is_helper_done |= is_from_helper && matches!(number, libc::SYS_exit | libc::SYS_exit_group);
        let is_polling = number == libc::SYS_sched_yield || (number == libc::SYS_futex && !is_helper_done);
        if is_from_helper || (notification.tid == tid && is_polling) {
            world.listener.answer(notification.id, Answer::Proceed);
        } else {
            world.dispatch(notification);
        }
    }
    quiescence::await_process(world, pid, Restarts::Harmless);
    Ok(Step::NoAnswer)
}

/// Refuses a new PID namespace, because the supervisor could not map its PIDs to processes.
pub fn refuse_namespace(world: &mut World, id: ThreadId) -> Served {
    world.run_log.print(format_args!("{} may not create a PID namespace inside a run", world.members.program(id)));
    Err(Errno::EPERM)
}

/// Resets what is known of a process after a possible `execve`, which leaves new memory and only this thread.
pub fn reload(world: &mut World, id: ThreadId) {
    let pid = world.members.thread(id).pid;
    let others: Vec<_> = world.members.threads_of(pid).filter(|other| *other != id).collect();
    for other in others {
        world.remove(other);
    }
    let process = world.members.process_of(id);
    process.info = ProcessInfo::default();
    process.program = procfs::program(pid);
    process.mappings = None;
    match ProcessMemory::open(pid) {
        Ok(memory) => process.memory = memory,
        Err(source) => world.failure = Some(Error::Memory { program: process.program.clone(), source }),
    }
    // The descriptors with `O_CLOEXEC` are closed now.
    world.retry_all();
}

/// Serves [`request::HELLO`]: the preloaded library has started, and gets the shared page.
pub fn serve_hello(world: &mut World, id: ThreadId, page: &File) -> Served {
    reload(world, id);
    world.members.process_of(id).control = Control::Full;
    let notification = world.members.thread(id).notification;
    let given = world.listener.add_fd(notification.id, page.as_fd(), true);
    if given == Err(Errno::EINVAL) {
        world.failure = Some(Error::Filter("the kernel cannot pass descriptors".into()));
    }
    // The answer has the descriptor in its lower half. The salt in its upper half varies the addresses of objects.
    let salt = world.members.process_of(id).inherited.salt >> 33;
    let answer = Answer::Value(given? | (salt << 32) as i64);
    // The command that `shoal sim` has started continues at once. Any other program waits for its next turn.
    if world.members.thread(id).pid == world.command {
        return Ok(Step::Resume(answer));
    }
    world.scheduler.make_ready(id, world.now(), Wake::Turn);
    Ok(Step::Park(answer))
}

/// Stops supervising a program if this call shows that it lacks the preloaded library. Returns whether it was released.
pub fn release_if_not_preloaded(world: &mut World, id: ThreadId, call: &Call) -> bool {
    // A program that has the library makes these calls while it is being loaded, too.
    let is_loader_call = matches!(call.number, libc::SYS_set_robust_list | libc::SYS_getrandom | libc::SYS_mmap)
        || matches!(call.request(), Some(request::HELLO | request::EXEC_FAILED));
    if world.members.process_of(id).control != Control::Loading || is_loader_call {
        return false;
    }
    reload(world, id);
    let is_exit = call.number == libc::SYS_exit_group;
    // Python starts `ldconfig` to find a library. It is a static program, but reads no clock.
    let is_ldconfig = world.members.program(id).starts_with("ldconfig");
    // The dynamic loader ends a program before all constructors if a library or a symbol is missing.
    let maps = procfs::maps(world.members.thread(id).tid);
    let has_library = maps.iter().filter_map(procfs::file_of).any(|path| path.contains(Library::NAME));
    if !(is_exit && (is_ldconfig || has_library)) {
        world.report_uncontrolled(id, "is a static program, or does not use glibc. It runs freely, on the real clock");
    }
    if is_exit {
        world.members.process_of(id).control = Control::Full;
        return false;
    }
    world.members.process_of(id).control = Control::None;
    world.answer(id, Answer::Proceed);
    world.leave_unscheduled(id);
    true
}

/// `exit`, which ends a thread, and `exit_group`.
pub fn serve_exit(world: &mut World, id: ThreadId, ends_process: bool) -> Served {
    let pid = world.members.thread(id).pid;
    let ends_process = ends_process || world.members.threads_of(pid).count() == 1;
    if ends_process && world.members.would_interrupt_parent(pid) {
        // Leave the call unserved, so that it is served again in the thread's next turn.
        world.members.thread(id).state = ThreadState::Arrived;
        world.scheduler.make_ready(id, world.now() + EXIT_PAUSE, Wake::Turn);
        return Ok(Step::NoAnswer);
    }
    let is_node = world.members.is_node(pid);
    if ends_process && pid != world.command && (is_node || world.members.is_child_of_ros2(pid)) {
        let status = world.members.thread(id).notification.call.arguments[0] as u8;
        world.crashes.add_exit(pid, is_node, world.members.name_of(pid), status);
    }
    signals::prepare_for_handlers(world);
    world.answer(id, Answer::Proceed);
    quiescence::await_thread(world, id);
    if ends_process {
        quiescence::await_process(world, pid, Restarts::ByHandlers);
    }
    // The kernel has changed futex words for `pthread_join` and robust mutexes, so wake their waiters.
    futex::recheck(world, pid);
    Ok(Step::NoAnswer)
}
