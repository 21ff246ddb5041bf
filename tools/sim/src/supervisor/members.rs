//! The supervisor's records of the threads and processes of a `shoal sim` run. A *call* is a system call that the
//! supervisor intercepts, or a *request* of the preloaded library. The thread sleeps until the supervisor answers.
//! A [`ThreadId`] is the scheduler's number for a thread, and a `tid` is the kernel's.

use super::nodes::{ProcessInfo, ThreadActivity};
use crate::linux::listener::{Answer, Call, Notification};
use crate::linux::procfs::{self, ProcessMemory};
use crate::protocol::request;
use crate::scheduler::{FutexKey, ThreadId};
use ::procfs::process::MemoryMap;
use nix::unistd::Pid;
use std::collections::{BTreeMap, HashMap};

/// Where a thread is, seen from the supervisor.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum ThreadState {
    /// The thread sleeps in a call that has not been served yet.
    Arrived,
    /// The thread sleeps in a call that has been served, and gets this answer in its turn.
    Parked(Answer),
    /// A debugger or a signal interrupted the call before this answer could be delivered.
    Unanswered(Answer),
    Running,
    /// The thread runs or sleeps outside of the schedule, until its next call.
    Unscheduled,
}

/// A futex word for which a thread waits.
#[derive(Clone, Copy)]
pub struct FutexWait {
    pub address: u64,
    /// The value at the start of the wait. `None` for a priority-inheriting lock.
    pub expected: Option<u32>,
    /// Whether the call has `FUTEX_PRIVATE_FLAG`.
    pub is_private: bool,
}

pub struct Thread {
    pub tid: Pid,
    pub pid: Pid,
    pub state: ThreadState,
    /// The latest call.
    pub notification: Notification,
    /// The request to sleep that a signal has interrupted. If the thread repeats it, the handler had `SA_RESTART`.
    pub interrupted: Option<Call>,
    /// The futexes of the latest call.
    pub futexes: Vec<FutexWait>,
    pub is_stopped: bool,
    /// Whether a signal has taken the thread out of the call before this one.
    pub was_interrupted: bool,
    /// The number of the thread in its process, from 1.
    pub number: u32,
    pub activity: ThreadActivity,
}

impl Thread {
    pub fn is_in_call(&self) -> bool {
        matches!(self.state, ThreadState::Arrived | ThreadState::Parked(_))
    }

    /// Whether the thread sleeps in a call that must not fail with `EINTR`. glibc aborts if `FUTEX_WAKE` does.
    fn must_not_be_interrupted(&self) -> bool {
        let Call { number, arguments } = self.notification.call;
        let is_wait = match number {
            libc::SYS_futex => {
                matches!(arguments[1] as i32 & libc::FUTEX_CMD_MASK, libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET)
            }
            libc::SYS_futex_waitv | libc::SYS_nanosleep | libc::SYS_clock_nanosleep | libc::SYS_sched_yield => true,
            _ => self.notification.call.request().is_some_and(|request| request != request::HELLO),
        };
        self.is_in_call() && !self.is_stopped && !is_wait
    }
}

/// How far the supervisor controls a process.
#[derive(Clone, Copy, PartialEq)]
pub enum Control {
    /// A program is being loaded, and the preloaded library has not reported yet.
    Loading,
    Full,
    /// The program lacks the library. All its calls go to the kernel.
    None,
}

/// What a process inherits from its parent.
pub struct Inherited {
    /// Each process has its own random numbers, so that they do not depend on when the others draw theirs.
    pub random: fastrand::Rng,
    for_children: fastrand::Rng,
    /// Varies the addresses and hashes of objects. See [`request::HELLO`].
    pub salt: u64,
    /// The total start delay that the seed has given to this program and its ancestors.
    pub start_delay: u64,
}

impl Inherited {
    pub fn new(seed: u64, start_delay: u64) -> Self {
        let [random, for_children] = [!seed, seed].map(fastrand::Rng::with_seed);
        Self { random, for_children, salt: seed, start_delay }
    }

    pub fn child(&mut self) -> Self {
        let child = Self::new(self.for_children.u64(..), self.start_delay);
        // Seed 0 changes no address.
        Self { salt: if self.salt == 0 { 0 } else { child.salt }, ..child }
    }
}

pub struct Process {
    /// The ID of its first thread, which numbers the process.
    pub number: ThreadId,
    pub program: String,
    pub info: ProcessInfo,
    pub inherited: Inherited,
    pub control: Control,
    pub memory: ProcessMemory,
    /// `None` if the mappings may have changed.
    pub mappings: Option<Vec<MemoryMap>>,
}

#[derive(Default)]
pub struct Members {
    pub threads: BTreeMap<ThreadId, Thread>,
    pub processes: HashMap<Pid, Process>,
    /// The parent of each process. An entry stays until `take_relatives_of_dead` has seen the death.
    pub parents: HashMap<Pid, Pid>,
    ids: HashMap<Pid, ThreadId>,
    /// The `tid` of each thread so far, in the order of their creation.
    pub history: Vec<i32>,
}

impl Members {
    pub fn add(&mut self, id: ThreadId, pid: Pid, notification: Notification) {
        let tid = notification.tid;
        let state = ThreadState::Arrived;
        let info = &mut self.processes.get_mut(&pid).expect("the process has been added").info;
        info.created_threads += u32::from(tid != pid);
        let thread = Thread {
            tid,
            pid,
            state,
            notification,
            interrupted: None,
            futexes: Vec::new(),
            is_stopped: false,
            was_interrupted: false,
            number: info.created_threads + 1,
            activity: ThreadActivity::default(),
        };
        self.threads.insert(id, thread);
        self.ids.insert(tid, id);
        self.history.push(tid.as_raw());
    }

    /// Removes a thread, and its process if no other thread is left.
    pub fn remove(&mut self, id: ThreadId) {
        let Some(Thread { tid, pid, .. }) = self.threads.remove(&id) else { return };
        self.ids.remove(&tid);
        if self.threads_of(pid).next().is_none() {
            self.processes.remove(&pid);
        }
    }

    pub fn find(&self, tid: Pid) -> Option<ThreadId> {
        self.ids.get(&tid).copied()
    }

    pub fn thread(&mut self, id: ThreadId) -> &mut Thread {
        self.threads.get_mut(&id).expect("the thread is a member")
    }

    pub fn process_of(&mut self, id: ThreadId) -> &mut Process {
        self.processes.get_mut(&self.threads[&id].pid).expect("each thread has a process")
    }

    pub fn memory(&self, id: ThreadId) -> &ProcessMemory {
        &self.processes[&self.threads[&id].pid].memory
    }

    pub fn program(&self, id: ThreadId) -> &str {
        &self.processes[&self.threads[&id].pid].program
    }

    /// The first node of a process, or else its program.
    pub fn name_of(&self, pid: Pid) -> &str {
        let process = &self.processes[&pid];
        process.info.nodes.first().unwrap_or(&process.program)
    }

    /// Whether a process has created a node.
    pub fn is_node(&self, pid: Pid) -> bool {
        !self.processes[&pid].info.nodes.is_empty()
    }

    pub fn is_child_of_ros2(&self, pid: Pid) -> bool {
        let parent = self.parents.get(&pid).and_then(|parent| self.processes.get(parent));
        parent.is_some_and(|parent| parent.program == "ros2")
    }

    pub fn threads_of(&self, pid: Pid) -> impl Iterator<Item = ThreadId> + '_ {
        self.threads.iter().filter(move |(_, thread)| thread.pid == pid).map(|(id, _)| *id)
    }

    /// All processes, the oldest first.
    pub fn pids(&self) -> Vec<Pid> {
        let mut pids = Vec::new();
        for thread in self.threads.values() {
            if !pids.contains(&thread.pid) {
                pids.push(thread.pid);
            }
        }
        pids
    }

    /// Whether a signal would now interrupt a call of this process that must not fail with `EINTR`.
    pub fn would_interrupt_call(&self, pid: Pid, signal: i32) -> bool {
        self.threads.values().any(|thread| thread.pid == pid && thread.must_not_be_interrupted())
            && procfs::catches(pid, signal)
    }

    /// Whether the SIGCHLD from the end of this process would now interrupt such a call of its parent.
    pub fn would_interrupt_parent(&self, pid: Pid) -> bool {
        self.parents.get(&pid).is_some_and(|parent| self.would_interrupt_call(*parent, libc::SIGCHLD))
    }

    /// Returns the parents and children of the processes that have died since the last call.
    pub fn take_relatives_of_dead(&mut self) -> Vec<Pid> {
        let dead: Vec<Pid> = self.parents.keys().copied().filter(|pid| !self.processes.contains_key(pid)).collect();
        let mut relatives: Vec<Pid> = dead.iter().filter_map(|pid| self.parents.remove(pid)).collect();
        for (child, parent) in self.parents.iter_mut().filter(|(_, parent)| dead.contains(parent)) {
            *parent = procfs::parent(*child).unwrap_or(*parent);
            relatives.push(*child);
        }
        relatives
    }

    /// Identifies a futex word: by file and offset if it is in a shared mapping, and otherwise by process and address.
    pub fn futex_key(&mut self, id: ThreadId, address: u64, is_private: bool) -> FutexKey {
        let &Thread { tid, pid, .. } = &self.threads[&id];
        let private = FutexKey::Private { process: pid.as_raw(), address };
        if is_private {
            return private;
        }
        let mappings = self.process_of(id).mappings.get_or_insert_with(|| procfs::shared_mappings(tid));
        procfs::mapping_at(mappings, address).map_or(private, |mapping| {
            let offset = address - mapping.address.0 + mapping.offset;
            FutexKey::Shared { device: mapping.dev, inode: mapping.inode, offset }
        })
    }
}
