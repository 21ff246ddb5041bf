//! `--timeline`: the run in Chrome's trace event format, which Perfetto opens.
//!
//! Each thread has a track with its turns (the times in which it runs), its operations and its delays. An arrow leads
//! from each message, request and response to where it is taken. The key `ph` is an entry's type: `X` is a slice, `b`
//! and `e` begin and end an asynchronous slice, `s` and `f` start and finish an arrow, and `M` names a track.

use super::members::Members;
use crate::folders::LogFile;
use crate::point::{Event, Point};
use crate::protocol::{Operation, START};
use crate::scheduler::ThreadId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashMap, VecDeque};

/// A message that is taken after this many later ones gets no arrow.
const MAX_REMEMBERED: usize = 1000;

/// A time on the track of a thread.
#[derive(Clone, Copy)]
struct Position {
    process: u32,
    thread: u32,
    time: u64,
}

pub struct Timeline {
    file: LogFile,
    turn: Option<Position>,
    /// The latest name of each process.
    processes: BTreeMap<u32, String>,
    /// By process and `ThreadId`: the thread's own number, which its track shows as its name.
    threads: BTreeMap<(u32, u32), u32>,
    /// The latest sends, by the operation and the name of the topic or service.
    sent: HashMap<(Operation, String), VecDeque<Position>>,
    arrows: u64,
}

fn microseconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1000.0
}

impl Timeline {
    pub fn new(mut file: LogFile) -> Self {
        file.line("[");
        let (processes, threads) = Default::default();
        Self { file, turn: None, processes, threads, sent: HashMap::new(), arrows: 0 }
    }

    fn write(&mut self, Position { process, thread, time }: Position, mut entry: Value) {
        // Perfetto reserves 0 for the kernel, and treats a thread whose ID equals the PID as the main thread.
        entry["pid"] = json!(process + 1);
        entry["tid"] = json!(thread + 1);
        entry["ts"] = json!(microseconds(time.saturating_sub(START)));
        self.file.line(format_args!("{entry},"));
    }

    fn position(&mut self, members: &Members, id: ThreadId, time: u64) -> Position {
        let thread = &members.threads[&id];
        let process = members.processes[&thread.pid].number.0;
        self.processes.insert(process, members.name_of(thread.pid).into());
        self.threads.insert((process, id.0), thread.number);
        Position { process, thread: id.0, time }
    }

    pub fn begin_turn(&mut self, members: &Members, id: ThreadId, now: u64) {
        self.turn = Some(self.position(members, id, now));
    }

    pub fn end_turn(&mut self, now: u64) {
        if let Some(start) = self.turn.take().filter(|start| start.time < now) {
            self.write(start, json!({"ph": "X", "cat": "turn", "name": "runs", "dur": microseconds(now - start.time)}));
        }
    }

    pub fn add_delay(&mut self, members: &Members, id: ThreadId, start: u64, length: u64, kind: &str) {
        // A stall may begin before its thread's last call has ended, so delays have their own tracks.
        let position = self.position(members, id, start);
        let name = format!("injected {kind} of thread {}", members.threads[&id].number);
        for (phase, time) in [("b", start), ("e", start + length)] {
            let entry = json!({"ph": phase, "cat": "delay", "name": name, "id2": {"local": id.0}});
            self.write(Position { time, ..position }, entry);
        }
    }

    pub fn add_event(&mut self, event: &Event) {
        let Point { who, operation, what, .. } = &event.point;
        let position = Position { process: event.process, thread: event.thread, time: event.time };
        // Name the process after its first node. Node names begin with a slash.
        if *operation == Operation::Start && event.point.is_node() && !self.processes[&event.process].starts_with('/') {
            self.processes.insert(event.process, who.clone());
        }
        let name = format!("{} {}", operation.name(), if what.is_empty() { who } else { what });
        let details = json!({"node": who, "point": event.point.to_string()});
        self.write(position, json!({"ph": "X", "cat": "action", "name": name, "dur": 0, "args": details}));
        if matches!(operation, Operation::Publish | Operation::Call | Operation::Respond) {
            let sent = self.sent.entry((*operation, what.clone())).or_default();
            sent.push_front(position);
            sent.truncate(MAX_REMEMBERED);
        }
        if let Some(sending) = operation.sender() {
            self.add_arrow(sending, event, position);
        }
    }

    /// Draws an arrow to the take at `end`. It starts at the latest send up to the message's source timestamp.
    fn add_arrow(&mut self, sending: Operation, event: &Event, end: Position) {
        let mut sent = self.sent.get(&(sending, event.point.what.clone())).into_iter().flatten();
        let Some(&start) = sent.find(|start| Some(start.time) <= event.sent_at) else { return };
        self.arrows += 1;
        for (phase, position) in [("s", start), ("f", end)] {
            self.write(
                position,
                json!({"ph": phase, "bp": "e", "cat": "message", "name": event.point.what, "id": self.arrows}),
            );
        }
    }

    pub fn finish(mut self) -> LogFile {
        for ((process, thread), number) in std::mem::take(&mut self.threads) {
            let entry = json!({"ph": "M", "name": "thread_name", "args": {"name": format!("thread {number}")}});
            self.write(Position { process, thread, time: START }, entry);
        }
        let name = |(process, name): (&u32, &String)| {
            json!({"ph": "M", "name": "process_name", "pid": process + 1, "args": {"name": name}}).to_string()
        };
        self.file.line(format_args!("{}\n]", Vec::from_iter(self.processes.iter().map(name)).join(",\n")));
        self.file
    }
}
