//! Records the stacks of threads, in the run that explains a failure. `--shrink` reads them to show where a thread was
//! *held* (switched out or delayed on purpose), and what the other threads ran meanwhile.
//!
//! Each thread sends its own stack with `request::STACK`, when the supervisor's answer to its previous request (a
//! *directive*) asks for that. In a run that hangs, `STACK_SIGNAL` asks for it.

use super::world::World;
use crate::folders::LogFile;
use crate::linux::children;
use crate::linux::listener::{Answer, Notification};
use crate::linux::procfs::{self, ProcessMemory};
use crate::point::Event;
use crate::protocol::{STACK_SIGNAL, directive, request};
use crate::scheduler::ThreadId;
use ::procfs::process::MemoryMap;
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// During one hold, the stacks of other threads are recorded at most this many times.
const MAX_HITS: u32 = 5000;
/// A thread that blocks the signal, or cannot get the lock of its interpreter, sends no stack within this time.
const STACK_TIMEOUT: Duration = Duration::from_millis(500);
const MAX_TEXT_LENGTH: u64 = 1 << 16;

#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Frame {
    Source {
        file: String,
        line: u32,
        function: String,
    },
    /// An address inside a call instruction, as the debug information of the binary has it.
    Compiled {
        binary: String,
        address: u64,
    },
}

#[derive(Serialize, Deserialize)]
pub enum Occasion {
    /// The thread is held before this event.
    Held(Event),
    /// The thread runs while another one is held.
    Meanwhile,
    /// The thread waits at the end of a run that hangs. Without frames, the thread has not answered the signal.
    Hang,
}

#[derive(Serialize, Deserialize)]
pub struct Stack {
    pub occasion: Occasion,
    pub process: u32,
    /// The number of the thread in its process.
    pub thread: u32,
    /// The name of the process.
    pub who: String,
    /// The innermost comes first.
    pub frames: Vec<Frame>,
}

pub struct Stacks {
    pub file: LogFile,
    held: Vec<ThreadId>,
    /// How many stacks of other threads were requested during the latest hold.
    hits: u32,
    /// The occasion of the next stack that a thread sends.
    occasion: Occasion,
    /// The contents of `/proc/PID/maps`, as they were first needed since the latest hold.
    maps: HashMap<Pid, Vec<MemoryMap>>,
}

impl Stacks {
    pub fn new(file: LogFile) -> Self {
        Self { file, held: Vec::new(), hits: 0, occasion: Occasion::Meanwhile, maps: HashMap::new() }
    }

    /// While another thread is held, makes this one report every preemption point. Call this before it runs.
    pub fn prepare(&mut self, world: &World, id: ThreadId) {
        let thread = &world.members.threads[&id];
        // A held thread waits in `request::HOLD`. If it runs now, its hold is over.
        if thread.notification.call.request() == Some(request::HOLD) {
            self.held.retain(|held| *held != id);
        }
        self.held.retain(|held| world.members.threads.contains_key(held));
        let is_watched = self.hits < MAX_HITS && !self.held.is_empty() && !world.scheduler.is_background(id);
        world.page.preemption.are_all_watched.store(is_watched, Relaxed);
    }

    /// The directive for a thread at a preemption point or an operation. `held_before` is set if it is held there.
    pub fn directive(&mut self, world: &World, id: ThreadId, held_before: Option<&Event>) -> u64 {
        self.occasion = held_before.cloned().map_or(Occasion::Meanwhile, Occasion::Held);
        if held_before.is_some() {
            self.held.push(id);
            self.hits = 0;
            self.maps.clear();
        } else if world.page.preemption.are_all_watched.load(Relaxed) {
            self.hits += 1;
        } else {
            return 0;
        }
        directive::SHOW_STACK
    }

    /// Records where each thread waits. The threads run outside of the schedule for that, so the run must end
    /// afterwards.
    pub fn record_hang(&mut self, world: &World) {
        self.maps.clear();
        let threads = world.members.threads.iter().filter(|(id, _)| !world.scheduler.is_background(**id));
        for (id, thread) in threads {
            children::send_signal(thread.pid, Some(thread.tid), STACK_SIGNAL, Pid::this());
            let Some(notification) = run_until(world, thread.tid, request::STACK) else {
                self.write(world, *id, Occasion::Hang, Vec::new());
                continue;
            };
            self.occasion = Occasion::Hang;
            let [_, a, b, c, d, _] = notification.call.arguments;
            self.record(world, *id, [a, b, c, d]);
            world.listener.answer(notification.id, Answer::Proceed);
            // The thread has yet to give back the lock of its interpreter, which the next thread needs.
            run_until(world, thread.tid, request::HOLD);
        }
    }

    /// Serves [`request::STACK`]. The arguments locate the text of the Python frames, and the native return addresses.
    pub fn record(&mut self, world: &World, id: ThreadId, [text, length, addresses, count]: [u64; 4]) {
        let thread = &world.members.threads[&id];
        let process = &world.members.processes[&thread.pid];
        let mut bytes = vec![0; length.min(MAX_TEXT_LENGTH) as usize];
        process.memory.read_into(text, &mut bytes);
        let mut frames: Vec<Frame> = String::from_utf8_lossy(&bytes).lines().filter_map(python_frame).collect();
        let returns = (0..count).map_while(|index| process.memory.read_u64(addresses + 8 * index));
        let maps = self.maps.entry(thread.pid).or_insert_with(|| procfs::maps(thread.tid));
        frames.extend(returns.filter_map(|address| compiled_frame(maps, &process.memory, address.checked_sub(1)?)));
        let occasion = std::mem::replace(&mut self.occasion, Occasion::Meanwhile);
        self.write(world, id, occasion, frames);
    }

    fn write(&mut self, world: &World, id: ThreadId, occasion: Occasion, frames: Vec<Frame>) {
        let thread = &world.members.threads[&id];
        self.file.line(serde_json::json!(Stack {
            occasion,
            process: world.members.processes[&thread.pid].number.0,
            thread: thread.number,
            who: world.members.name_of(thread.pid).into(),
            frames,
        }));
    }
}

/// Lets the calls of one thread pass until it sends `request`, which stays unanswered. `None` after a timeout.
fn run_until(world: &World, tid: Pid, request: i32) -> Option<Notification> {
    let end = Instant::now() + STACK_TIMEOUT;
    loop {
        let left = end.checked_duration_since(Instant::now())?;
        let Some(notification) = world.listener.receive(left).filter(|notification| notification.tid == tid) else {
            continue;
        };
        if notification.call.request() == Some(request) {
            return Some(notification);
        }
        world.listener.answer(notification.id, Answer::Proceed);
    }
}

fn compiled_frame(maps: &[MemoryMap], memory: &ProcessMemory, address: u64) -> Option<Frame> {
    // `e_type` in the ELF header, and `ET_EXEC`. The addresses of any other binary are relative to its start.
    const TYPE_OFFSET: u64 = 16;
    const FIXED_EXECUTABLE: [u8; 2] = 2_u16.to_ne_bytes();
    let (start, binary) = procfs::file_at(maps, address)?;
    let is_fixed = memory.read(start + TYPE_OFFSET)? == FIXED_EXECUTABLE;
    Some(Frame::Compiled { binary: binary.into(), address: if is_fixed { address } else { address - start } })
}

fn python_frame(line: &str) -> Option<Frame> {
    let mut fields = line.splitn(3, '\t');
    let line = fields.next()?.parse().ok()?;
    Some(Frame::Source { line, function: fields.next()?.into(), file: fields.next()?.into() })
}
