//! The parameters that all processes of a run share.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use shoal_bench::rmw_api::{Context, Rmw};
use shoal_bench_harness::clock::now;

/// A millisecond in ns.
pub const MS: u64 = 1_000_000;

/// One run. Its times are ns of CLOCK_MONOTONIC, so each process ends by itself.
#[derive(Serialize, Deserialize)]
pub struct Plan {
    /// The RMW library of the load. The control loop uses it too, unless `is_bare` is set.
    pub rmw: PathBuf,
    /// The loop uses futexes and no RMW.
    pub is_bare: bool,
    /// The load creates no endpoints after its start, and no process is killed.
    pub steady_load: bool,
    /// The CPU of all real-time threads. `None`: the kernel chooses.
    pub cpu: Option<usize>,
    /// The SCHED_FIFO priority of the RMW's own threads in the controller and the plant. 0 leaves them as they are.
    pub middleware_priority: i32,
    /// See [`tracepoint`](crate::system_calls::tracepoint).
    pub tracepoint: u64,
    /// When the warm-up ends and the measurement begins.
    pub from: u64,
    /// When the measurement ends.
    pub until: u64,
}

impl Plan {
    /// Joins the run's domain. The run's namespaces isolate the domain from all other nodes.
    pub fn context(&self) -> Result<Arc<Context>> {
        Ok(Context::new(Rmw::load(&self.rmw)?, 0)?)
    }

    /// Whether the threads around the control loop must keep working. They outlast the loop, so that its last cycle has
    /// the same load as all others.
    pub fn is_running(&self) -> bool {
        now() < self.until + 200 * MS
    }
}
