//! What all processes of a run know.

use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use shoal_bench::rmw_api::{Context, Rmw};

use crate::system::{now, Result};

/// A millisecond in ns.
pub const MS: u64 = 1_000_000;

/// One run. Its times are ns of CLOCK_MONOTONIC, so each process ends by itself.
#[derive(Serialize, Deserialize)]
pub struct Plan {
    /// The RMW of the load, and of the loop unless that is bare.
    pub rmw: PathBuf,
    /// The loop uses futexes and no RMW.
    pub is_bare: bool,
    /// The CPU of all real-time threads. `None`: the kernel chooses.
    pub cpu: Option<usize>,
    /// See [`tracepoint`](crate::system_calls::tracepoint).
    pub tracepoint: u64,
    /// When the warm-up ends and the measurement begins.
    pub from: u64,
    /// When the measurement ends.
    pub until: u64,
}

impl Plan {
    /// Joins the run's domain. The namespaces of the run keep it apart from all others.
    pub fn context(&self) -> Result<Arc<Context>> {
        Ok(Context::new(Rmw::load(&self.rmw)?, 0)?)
    }

    /// Whether the other threads still have to work. They outlast the loop, so that its last cycle is like all others.
    pub fn goes_on(&self) -> bool {
        now() < self.until + 200 * MS
    }
}
