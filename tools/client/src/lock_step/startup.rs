//! The wait for the nodes that the user has named, before the first step. All nodes run freely during it.
//!
//! Some nodes spin only once their clock has started. From outside they look like a node whose constructor is still
//! running, because rclcpp waits for `/clock` in a separate thread from the start. A node that is still being
//! constructed must not get the clock: the phase of its timers would depend on whether it has created them by then. The
//! player therefore starts the clock early only when the start-up has stalled.

use std::time::{Duration, Instant};

use shoal_registry::Registry;

use super::error::StepError;
use super::members::{CLOCK, Member, has_published};

/// The start-up has stalled if the missing nodes have created no endpoint for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Startup {
    /// The names of the nodes that do not spin yet.
    missing: Vec<String>,
    /// How many endpoints the contexts of these nodes have.
    endpoints: usize,
    /// When `missing` or `endpoints` last changed.
    changed: Instant,
    stall_timeout: Duration,
}

impl Startup {
    pub(super) fn new(names: &[String], timeout: Option<Duration>) -> Startup {
        let stall_timeout = timeout.map_or(STALL_TIMEOUT, |timeout| STALL_TIMEOUT.min(timeout / 2));
        Startup { missing: names.to_vec(), endpoints: 0, changed: Instant::now(), stall_timeout }
    }

    /// Checks the nodes with these names. True: all of them spin.
    pub(super) fn is_over(&mut self, registry: &Registry, members: &[Member], names: &[String]) -> bool {
        let spins = |name: &str| members.iter().any(|member| member.spins(registry, name));
        let missing: Vec<String> = names.iter().filter(|name| !spins(name)).cloned().collect();
        let starting = members.iter().filter(|member| member.has_node_of(&missing));
        let endpoints = starting.map(|member| member.inputs.len() + member.outputs.len()).sum();
        if missing != self.missing || endpoints != self.endpoints {
            self.missing = missing;
            self.endpoints = endpoints;
            self.changed = Instant::now();
        }
        self.missing.is_empty()
    }

    /// A missing node that will not spin without `/clock`, as far as the player can see.
    pub(super) fn waiter_for_clock(&self, registry: &Registry, members: &[Member]) -> Option<String> {
        if self.changed.elapsed() < self.stall_timeout {
            return None;
        }
        let mut starting = members.iter().filter(|member| member.has_node_of(&self.missing));
        starting.find(|member| member.awaited_names(registry).contains(CLOCK)).map(Member::name)
    }

    /// Why the start-up has not ended within `timeout`.
    pub(super) fn failure(&self, registry: &Registry, members: &[Member], timeout: Duration) -> StepError {
        let has_clock = has_published(registry, CLOCK);
        for member in members.iter().filter(|member| member.has_node_of(&self.missing)) {
            let awaited = member.awaited_names(registry);
            let awaited: Vec<_> = awaited.into_iter().filter(|name| *name != CLOCK || !has_clock).collect();
            if !awaited.is_empty() {
                return StepError::WaitsFor(member.name(), awaited.join(", "), timeout);
            }
        }
        StepError::Missing(self.missing.join(", "), timeout)
    }
}
