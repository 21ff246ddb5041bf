//! What a run records for the user: the hash of its schedule, the trace, the timeline, warnings and crashes.

use super::members::Members;
use super::timeline::Timeline;
use crate::error::Error;
use crate::folders::LogFile;
use crate::linux::listener::{Call, name_of};
use crate::outcome::Elapsed;
use crate::point::{Event, Point};
use crate::protocol::{FAULTS, event, request};
use crate::scheduler::ThreadId;
use crate::terminal;
use crate::times::format_exact;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;

/// At most this many causes of an unrepeatable run are reported, so that a loop cannot fill the terminal.
const MAX_CAUSES: usize = 20;

#[derive(Default)]
pub struct RunLog {
    hash: DefaultHasher,
    pub trace: Option<LogFile>,
    pub timeline: Option<Timeline>,
    /// Gets each event as a line of JSON, when a thread reaches it.
    pub events: Option<LogFile>,
    /// Gets each operation when it happens. If the thread is held, that is later than when it reaches the operation.
    pub operations: Option<LogFile>,
    /// Where messages go instead of the terminal. The command may have left its last line there unfinished.
    pub log: Option<File>,
    /// What the supervisor could not control. Any entry makes the run unrepeatable.
    pub uncontrolled: Vec<String>,
    /// What may explain a failure.
    pub hints: BTreeSet<String>,
}

impl RunLog {
    fn trace(&mut self, members: &Members, id: ThreadId, time: u64, what: impl FnOnce() -> String) {
        if let Some(trace) = &mut self.trace {
            let name = members.name_of(members.threads[&id].pid);
            trace.line(format_args!("{:.7}: thread {} ({name}): {}", Elapsed(time), id.0, what()));
        }
    }

    /// Adds a call to the hash of the schedule, without its addresses and PIDs.
    pub fn record_call(&mut self, members: &Members, id: ThreadId, now: u64, call: &Call) {
        let what = describe(call);
        (now, id, what).hash(&mut self.hash);
        self.trace(members, id, now, || what.into());
    }

    /// Adds an operation to the schedule. The time at which a message was sent identifies the message.
    pub fn record_event(&mut self, members: &Members, id: ThreadId, event: &Event) {
        let Point { who, operation, what, .. } = &event.point;
        (event.time, id, operation, event.sent_at).hash(&mut self.hash);
        // Hash only the names of nodes, as a program's name may differ between machines. Long numbers may be PIDs.
        if event.point.is_node() {
            hash_without_long_numbers(who, &mut self.hash);
            hash_without_long_numbers(what, &mut self.hash);
        }
        self.trace(members, id, event.time, || match event.sent_at {
            Some(sent_at) => format!("{}, sent at {:.7}", event.point.describe(), Elapsed(sent_at)),
            None => event.point.describe(),
        });
        if let Some(timeline) = &mut self.timeline {
            timeline.add_event(event);
        }
        if let Some(operations) = &mut self.operations {
            operations.line(serde_json::json!(event));
        }
    }

    /// Records an event as soon as it is reached, because the run may end before its delay does.
    pub fn record_reached(&mut self, event: &Event) {
        if let Some(events) = &mut self.events {
            events.line(serde_json::json!(event));
        }
    }

    /// Records that the seed or an option holds a thread before an event.
    pub fn record_hold(&mut self, members: &Members, id: ThreadId, event: &Event, kind: &str) {
        let Event { point, time, delay, .. } = event;
        if *delay == 0 {
            return self.trace(members, id, *time, || format!("injected switch at {point}"));
        }
        self.trace(members, id, time - delay, || format!("injected {kind} of {} at {point}", format_exact(*delay)));
        if let Some(timeline) = &mut self.timeline {
            timeline.add_delay(members, id, time - delay, *delay, kind);
        }
    }

    pub fn begin_turn(&mut self, members: &Members, id: ThreadId, now: u64) {
        if let Some(timeline) = &mut self.timeline {
            timeline.begin_turn(members, id, now);
        }
    }

    pub fn end_turn(&mut self, now: u64) {
        if let Some(timeline) = &mut self.timeline {
            timeline.end_turn(now);
        }
    }

    /// Returns the hash of the schedule.
    pub fn close(&mut self) -> Result<u64, Error> {
        let files =
            [self.trace.take(), self.events.take(), self.operations.take(), self.timeline.take().map(Timeline::finish)];
        files.into_iter().flatten().try_for_each(LogFile::close)?;
        Ok(self.hash.finish())
    }

    pub fn print(&mut self, text: impl std::fmt::Display) {
        match &mut self.log {
            Some(log) => {
                let _ = log.write_all(format!("\nshoal sim: {text}\n").as_bytes());
            }
            None => terminal::print(text),
        }
    }

    /// Reports something that the supervisor cannot control. Each cause is printed once.
    pub fn mark_uncontrolled(&mut self, cause: String) {
        if self.uncontrolled.len() < MAX_CAUSES && !self.uncontrolled.contains(&cause) {
            self.print(format_args!("not repeatable: {cause}"));
            self.uncontrolled.push(cause);
        }
    }
}

fn hash_without_long_numbers(name: &str, hash: &mut DefaultHasher) {
    const MAX_DIGITS: usize = 2;
    for piece in name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()) {
        if !piece[0].is_ascii_digit() || piece.len() <= MAX_DIGITS {
            piece.hash(hash);
        }
    }
}

fn describe(call: &Call) -> &'static str {
    match call.request() {
        Some(request::HELLO) => "starts its program",
        Some(request::IDLE) => match call.arguments[2] as usize {
            event::IO => "waits for a descriptor or a signal",
            event::CHILD => "waits for a child",
            _ => "sleeps",
        },
        Some(request::OUT_OF_FUEL) => "passes a scheduling point",
        Some(_) => "reports to the supervisor",
        None if call.number == libc::SYS_set_robust_list => "starts",
        None if call.number == libc::SYS_futex => match call.arguments[1] as i32 & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => "waits for a futex",
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => "wakes a futex",
            _ => "futex",
        },
        None => name_of(call.number),
    }
}

/// The processes other than the command that have crashed. The command's status may not show them.
#[derive(Default)]
pub struct Crashes {
    /// The last name of each process. The parent learns of a crash only after the process has left the run.
    pub names: HashMap<Pid, String>,
    /// The processes that have received SIGINT or SIGTERM. Many correct nodes then exit with an error.
    pub stopping: HashSet<Pid>,
    faults: Vec<String>,
    /// The processes that `ros2 launch` has started as actions.
    pub actions: HashSet<Pid>,
    errors: Vec<ErrorExit>,
}

struct ErrorExit {
    pid: Pid,
    is_node: bool,
    report: String,
}

impl Crashes {
    /// Records that a signal has ended a process.
    pub fn add_signal(&mut self, pid: Pid, signal: i32) {
        let Ok(signal) = Signal::try_from(signal) else { return };
        if FAULTS.contains(&(signal as i32)) {
            let name = self.names.get(&pid).map_or("a process", String::as_str);
            self.faults.push(format!("crash: {name} has died of {signal}"));
        }
    }

    /// Records the exit of a node or of a child of `ros2`. An uncaught exception of Python ends in this way.
    pub fn add_exit(&mut self, pid: Pid, is_node: bool, name: &str, status: u8) {
        if status != 0 && !self.stopping.contains(&pid) {
            self.errors.push(ErrorExit {
                pid,
                is_node,
                report: format!("crash: {name} has exited with status {status}"),
            });
        }
    }

    /// A line for each distinct crash. Error exits are omitted if the command has failed: they may be its failed tests.
    pub fn reports(mut self, has_command_failed: bool) -> Vec<String> {
        if !has_command_failed {
            let errors = self.errors.into_iter().filter(|exit| exit.is_node || self.actions.contains(&exit.pid));
            self.faults.extend(errors.map(|exit| exit.report));
        }
        let mut known = HashSet::new();
        self.faults.retain(|report| known.insert(report.clone()));
        self.faults
    }
}
