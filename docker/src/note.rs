//! The records of all processes: lines of JSON on standard output. Containers keep this output, even if a process is
//! killed.

use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use std::io::Write;

/// A record, with the process that wrote it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Record {
    /// A random number that identifies the process.
    pub life: u64,
    pub what: Event,
}

/// What happened. Times are in ns, on a clock that all containers share.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Event {
    /// The node with this number has started.
    Born {
        domain: usize,
        node: usize,
        at: u64,
    },
    /// A reader was created. It gets this many earlier samples from each writer.
    Joined {
        topic: String,
        history: usize,
        during: Span,
    },
    /// The middleware accepted a sample. Each writer numbers its samples from 1.
    Sent {
        topic: String,
        number: u64,
        during: Span,
    },
    /// The middleware refused a sample, so nobody may receive it.
    Refused {
        topic: String,
        at: u64,
        why: String,
    },
    Got {
        topic: String,
        from: u64,
        number: u64,
    },
    /// The "message lost" event of a subscription, or the counter of a service or client, has reached this count.
    Lost {
        topic: String,
        total: u64,
    },
    /// A message arrived whose bytes match no message that was sent.
    Torn {
        topic: String,
        text: String,
    },
    /// The names of all nodes in the domain's graph.
    Graph {
        at: u64,
        nodes: Vec<String>,
        /// Less than a quarter of `/dev/shm` was free. Only the witness checks that.
        is_memory_short: bool,
    },
    /// The node begins its last take. It receives everything that was sent before.
    Leaving {
        at: u64,
    },
    /// The node has finished its last take.
    Left {
        at: u64,
    },
    /// This file was in `/dev/shm` after all nodes of the container had left.
    Remains {
        path: String,
    },
}

/// The time of a call: from just before it until just after it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub begin: u64,
    pub end: u64,
}

impl Span {
    /// Makes a call and measures its time.
    pub fn of<T>(call: impl FnOnce() -> T) -> (Span, T) {
        let begin = now();
        let answer = call();
        (Span { begin, end: now() }, answer)
    }
}

/// SIGKILL can end a write in the middle of a record. The next record of that container then follows in the same line.
pub fn without_cut_record(line: &str) -> &str {
    &line[line.rfind(r#"{"life":"#).unwrap_or(0)..]
}

pub fn now() -> u64 {
    let time = clock_gettime(ClockId::CLOCK_MONOTONIC);
    time.map_or(0, |t| t.tv_sec().unsigned_abs() * 1_000_000_000 + t.tv_nsec().unsigned_abs())
}

/// The kernel writes lines of up to this size as a whole, even if several processes write to the same pipe
/// (`PIPE_BUF`).
const WHOLE: usize = 4096;

/// Writes the records of one process.
pub struct RecordWriter {
    pub life: u64,
    lines: Vec<u8>,
}

impl RecordWriter {
    pub fn new() -> Self {
        use std::hash::{BuildHasher, Hasher};
        Self { life: std::hash::RandomState::new().build_hasher().finish(), lines: Vec::new() }
    }

    /// Adds a record to the buffer. The record survives a kill only after a call of [`keep`](Self::keep).
    pub fn write(&mut self, what: Event) {
        let line = serde_json::to_vec(&Record { life: self.life, what }).expect("plain data");
        if self.lines.len() + line.len() >= WHOLE {
            self.keep();
        }
        self.lines.extend(line);
        self.lines.push(b'\n');
    }

    pub fn keep(&mut self) {
        // This fails if the process that reads the output has ended. Then nobody needs the records.
        let _ = std::io::stdout().lock().write_all(&self.lines).and_then(|()| std::io::stdout().lock().flush());
        self.lines.clear();
    }
}
