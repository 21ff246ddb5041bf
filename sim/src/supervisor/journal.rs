//! What a run leaves for the user: the hash of its schedule, the trace, and warnings.

use crate::error::{Context, Error};
use crate::linux::listener::{name_of, Call};
use crate::outcome::Elapsed;
use crate::protocol::{event, request};
use crate::scheduler::ThreadId;
use crate::terminal;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, BufWriter, Write};
use std::path::Path;

/// A thread that opens sockets in a loop must not fill the terminal.
const MAX_CAUSES: usize = 20;

pub struct Journal {
    hash: DefaultHasher,
    trace: Option<BufWriter<File>>,
    trace_error: Option<io::Error>,
    /// Where messages go instead of the terminal.
    log: Option<File>,
    pub uncontrolled: Vec<String>,
}

impl Journal {
    pub fn new(trace: Option<&Path>, log: Option<File>) -> Result<Self, Error> {
        let trace = trace.map(|path| File::create(path).to(format_args!("create {}", path.display()))).transpose()?;
        let trace = trace.map(BufWriter::new);
        Ok(Self { hash: DefaultHasher::new(), trace, trace_error: None, log, uncontrolled: Vec::new() })
    }

    /// Adds a call to the schedule. Addresses and PIDs stay out of it.
    pub fn record(&mut self, now: u64, thread: ThreadId, program: &str, call: &Call) {
        let what = describe(call);
        (now, thread, what).hash(&mut self.hash);
        if let Some(trace) = &mut self.trace {
            let written = writeln!(trace, "{:.7}: thread {} ({program}): {what}", Elapsed(now), thread.0);
            self.trace_error = written.err().or(self.trace_error.take());
        }
    }

    /// Returns the hash of the schedule.
    pub fn close(&mut self) -> Result<u64, Error> {
        let flushed = self.trace.as_mut().map_or(Ok(()), Write::flush);
        self.trace_error.take().map_or(flushed, Err).to("write the trace")?;
        Ok(self.hash.finish())
    }

    pub fn say(&mut self, text: impl std::fmt::Display) {
        match &mut self.log {
            Some(log) => {
                let _ = log.write_all(format!("shoal sim: {text}\n").as_bytes());
            }
            None => terminal::say(text),
        }
    }

    /// Names something that the supervisor cannot control, once.
    pub fn mark_uncontrolled(&mut self, cause: String) {
        if self.uncontrolled.len() < MAX_CAUSES && !self.uncontrolled.contains(&cause) {
            self.say(format_args!("not repeatable: {cause}"));
            self.uncontrolled.push(cause);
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
        Some(request::POINT) => "passes a scheduling point",
        Some(request::EXEC) => "calls execve",
        Some(request::EXEC_FAILED) => "returns from execve",
        Some(request::TAKEN) => "takes a message",
        Some(request::PROCESSES) => "lists /proc",
        Some(_) => "uses a socket or a device",
        None if call.number == libc::SYS_set_robust_list => "starts",
        None if call.number == libc::SYS_futex => match call.arguments[1] as i32 & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => "waits for a futex",
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => "wakes a futex",
            _ => "futex",
        },
        None => name_of(call.number),
    }
}
