//! The headline rows: one-way messages at a robot's rates, and polling round trips. The RMWs, iceoryx2 and the baseline
//! all run the loops of [`harness`].

mod driver;
mod futex;
pub mod harness;
mod rmw;

use std::path::PathBuf;

use shoal_bench::rmw_api::{Rmw, Session};

pub use driver::measure;
use harness::Task;
pub use harness::Traffic;

const fn one_way(size: usize, rate: u64) -> Traffic {
    Traffic { size, loaned: false, rate: Some(rate), subscribers: 1 }
}

const fn polling(size: usize) -> Traffic {
    Traffic { size, loaned: false, rate: None, subscribers: 1 }
}

/// The rows with their names.
pub const ROWS: [(&str, Traffic); 9] = [
    ("robot-64-100hz", one_way(64, 100)),
    ("robot-64-100hz-to-8", Traffic { subscribers: 8, ..one_way(64, 100) }),
    ("robot-64-1khz", one_way(64, 1000)),
    ("robot-1m-30hz", one_way(1 << 20, 30)),
    ("robot-6m-30hz", one_way(6 << 20, 30)),
    ("robot-6m-loaned", Traffic { loaned: true, ..one_way(6 << 20, 30) }),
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
pub fn play(arguments: &Arguments) -> harness::Result<()> {
    let task: Task = serde_json::from_str(&arguments.task)?;
    let Some(library) = &arguments.rmw else { return harness::run(&task, &futex::FutexTransport(&task)) };
    let node = task.subscriber.map_or("publisher".into(), |number| format!("subscriber_{number}"));
    let session = Session::new(Rmw::load(library)?, arguments.domain, &node)?;
    harness::run(&task, &rmw::RmwTransport { session, traffic: task.traffic, fixed: arguments.fixed })
}
