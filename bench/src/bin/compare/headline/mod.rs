//! The headline rows: one-way messages at a robot's rates, on one topic or on many, and polling round trips. The RMWs,
//! iceoryx2 and the baseline all run the loops of [`harness`] and [`tail`].
//!
//! Each publisher and subscriber is a process. The publisher writes the time into the first eight bytes of a reused
//! message. A subscriber takes into a new message each time, as executors do, unless the type has a fixed size. In a
//! loaned message, only those eight bytes are written and read. A one-way latency is the median time until the last
//! subscriber has taken the message, among the messages that all subscribers got. The CPU time covers the publisher,
//! the subscribers and any daemon.
//!
//! - An RMW sends a C++ `UInt8MultiArray`, or `uint8[N]` for loans and fixed sizes, reliably and with a depth of 10.
//! - iceoryx2 (bench/iceoryx2) uses its own API for one thread, and sleeps on an event. To poll,
//!   it calls `receive` in a loop.
//! - The baseline copies into one shared buffer and out of it, and has a bare futex for each subscriber.
//!
//! When iceoryx2 and the baseline poll, each side is pinned to its own CPU. rmw_shoal is not pinned, because a pinned
//! thread of rmw_shoal does not poll.

mod driver;
mod futex;
pub mod harness;
mod rmw;
mod tail;

use std::path::PathBuf;

use shoal_bench::rmw_api::{Context, Rmw, Session};

pub use driver::{measure, verify_network};
use harness::Task;
pub use harness::Traffic;

/// Messages of this size to one subscriber, at this rate in Hz.
pub const fn one_way(size: usize, rate: u64) -> Traffic {
    Traffic { size, loaned: false, rate: Some(rate), subscribers: 1, topics: 1 }
}

const fn polling(size: usize) -> Traffic {
    Traffic { size, loaned: false, rate: None, subscribers: 1, topics: 1 }
}

const fn many(topics: usize) -> Traffic {
    assert!(topics.is_multiple_of(tail::TOPICS_PER_PROCESS));
    Traffic { subscribers: 2, topics, ..one_way(64, 100) }
}

/// The rows with their names.
pub const ROWS: [(&str, Traffic); 13] = [
    ("robot-64-100hz", one_way(64, 100)),
    ("robot-64-100hz-to-8", Traffic { subscribers: 8, ..one_way(64, 100) }),
    ("robot-64-1khz", one_way(64, 1000)),
    ("robot-1m-30hz", one_way(1 << 20, 30)),
    ("robot-6m-30hz", one_way(6 << 20, 30)),
    ("robot-6m-30hz-to-8", Traffic { subscribers: 8, ..one_way(6 << 20, 30) }),
    ("robot-6m-loaned", Traffic { loaned: true, ..one_way(6 << 20, 30) }),
    ("tail-20", many(20)),
    ("tail-100", many(100)),
    ("tail-200", many(200)),
    ("poll-64", polling(64)),
    ("poll-loaned-64", Traffic { loaned: true, ..polling(64) }),
    ("poll-loaned-8m", Traffic { loaned: true, ..polling(8 << 20) }),
];

/// The arguments of one process.
#[derive(clap::Args)]
pub struct Arguments {
    /// The library of the RMW (default: the baseline)
    #[arg(long)]
    rmw: Option<PathBuf>,
    /// The domain ID
    #[arg(long, default_value_t = 0)]
    domain: usize,
    /// Use a type of fixed size
    #[arg(long)]
    fixed: bool,
    /// The task, as JSON
    task: String,
}

/// Runs one process of a row.
pub fn run_role(arguments: &Arguments) -> harness::Result<()> {
    let task: Task = serde_json::from_str(&arguments.task)?;
    let Some(library) = &arguments.rmw else { return tail::run(&task, |_| Ok(futex::FutexTransport(&task))) };
    let role = task.subscriber.map_or("publisher".into(), |number| format!("subscriber_{number}"));
    let context = Context::new(Rmw::load(library)?, arguments.domain)?;
    tail::run(&task, |topic| {
        let session = Session::in_context(&context, &format!("{role}_of_{topic}"))?;
        Ok(rmw::RmwTransport { session, traffic: task.traffic, fixed: arguments.fixed })
    })
}
