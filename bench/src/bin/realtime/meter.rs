//! What a real-time thread costs between the end of the warm-up and the end of the run.

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};
use shoal_bench_harness::clock::now;
use shoal_bench_harness::usage::thread_faults;

use crate::allocations;
use crate::plan::Plan;
use crate::system_calls::Counter;

/// Counts of one thread, or the sum of several.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct Costs {
    pub futex_calls: u64,
    pub other_calls: u64,
    pub page_faults: u64,
    pub allocations: u64,
}

impl Costs {
    fn combine(self, other: Costs, with: fn(u64, u64) -> u64) -> Costs {
        Costs {
            futex_calls: with(self.futex_calls, other.futex_calls),
            other_calls: with(self.other_calls, other.other_calls),
            page_faults: with(self.page_faults, other.page_faults),
            allocations: with(self.allocations, other.allocations),
        }
    }

    pub fn plus(self, other: Costs) -> Costs {
        self.combine(other, u64::saturating_add)
    }

    fn minus(self, other: Costs) -> Costs {
        self.combine(other, u64::saturating_sub)
    }
}

/// Counts the costs of the thread that created the meter.
pub struct Meter<'a> {
    plan: &'a Plan,
    futex_calls: Counter,
    other_calls: Counter,
    /// How many system calls the meter itself makes to read the counters once.
    own_calls: u64,
    start: Option<Costs>,
}

impl<'a> Meter<'a> {
    pub fn new(plan: &'a Plan) -> Result<Meter<'a>> {
        allocations::check_counting()?;
        let (futex, futex_waitv) = (libc::SYS_futex, libc::SYS_futex_waitv);
        let futex_calls = Counter::new(plan.tracepoint, &format!("id == {futex} || id == {futex_waitv}"))?;
        let other_calls = Counter::new(plan.tracepoint, &format!("id != {futex} && id != {futex_waitv}"))?;
        let mut meter = Meter { plan, futex_calls, other_calls, own_calls: 0, start: None };
        let (first, second) = (meter.read()?, meter.read()?);
        meter.own_calls = second.minus(first).other_calls;
        ensure!(meter.own_calls > 0, "the kernel does not count system calls");
        Ok(meter)
    }

    fn read(&self) -> Result<Costs> {
        Ok(Costs {
            futex_calls: self.futex_calls.read()?,
            other_calls: self.other_calls.read()?,
            page_faults: thread_faults(),
            allocations: allocations::count(),
        })
    }

    /// Whether the warm-up is over. Counting starts with the first call that returns true.
    pub fn is_counting(&mut self) -> Result<bool> {
        if self.start.is_none() && now() >= self.plan.from {
            self.start = Some(self.read()?);
        }
        Ok(self.start.is_some())
    }

    /// The costs since counting started, minus `own_calls` system calls that the benchmark itself has made.
    pub fn finish(self, own_calls: u64) -> Result<Costs> {
        let own = Costs { other_calls: self.own_calls + own_calls, ..Costs::default() };
        Ok(self.read()?.minus(self.start.context("the run ended during its warm-up")?).minus(own))
    }
}
