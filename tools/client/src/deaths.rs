//! Finds the nodes whose processes have failed.
//!
//! A process that calls `exit` reports its status itself: see [`Context::record_successful_exit`] and
//! [`FailureReport`](shoal_rmw::FailureReport). A signal or `_exit` leaves no time for that. Such a process counts as
//! failed if its context was not shut down, unless the kernel reports its exit status. A status that the kernel reports
//! counts also after a shutdown, unless the process was asked to stop.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Instant;

use shoal_registry::{Detail, EntityState, Process, Registry, SlotId};
use shoal_rmw::{Context, Result, graph};

/// How many processes are watched for their exit status. Each costs a file descriptor.
const MAX_PROCESSES: usize = 256;

/// Caps the new deaths of one check, because a broken peer may write any count into shared memory.
const MAX_NEW_DEATHS: u64 = 1 << 16;

/// Collects the deaths of the local nodes that are not hidden.
#[derive(Default)]
pub struct Deaths {
    /// The contexts in the graph, by their IDs.
    known: BTreeMap<u64, Member>,
    /// The contexts that have left the graph with a clean shutdown. Their processes may still crash.
    departed: Vec<Member>,
    /// The dead nodes that were found, until their slots are reused.
    found: HashSet<SlotId>,
    /// The domain's count of dead nodes at the last check.
    counted: Option<u64>,
    deaths: Vec<Death>,
    /// The times at which deaths were counted whose nodes have not been identified.
    unnamed: Vec<Instant>,
    /// The first node whose process could not be watched.
    unwatched: Option<String>,
}

#[derive(Default)]
struct Member {
    /// The context's nodes, or the last ones that it had.
    nodes: Vec<Detail>,
    /// The slots of all its entities. Each shows the death until another entity reuses the slot.
    slots: Vec<SlotId>,
    process: Option<Arc<Process>>,
    /// An exit status other than 0 would be a failure that is not known yet.
    counts_status: bool,
}

impl Member {
    fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(|process| process.id())
    }

    fn has_failed(&self, status: ExitStatus) -> bool {
        is_crash(status) || (self.counts_status && status.code().is_some_and(|code| code != 0))
    }
}

struct Death {
    node: String,
    noticed: Instant,
    process: Option<Arc<Process>>,
}

impl Death {
    fn of(node: &Detail, process: Option<&Arc<Process>>) -> Death {
        let node = node.full_name();
        Death { node, noticed: Instant::now(), process: process.cloned() }
    }

    /// Whether this is the helper node of `ros2 launch` (launch_ros 0.26), which SIGTERM ends without a shutdown.
    fn is_of_launch(&self) -> bool {
        self.node.strip_prefix("/launch_ros_").is_some_and(|pid| pid.parse::<u32>().is_ok())
    }

    fn has_exited_successfully(&self) -> bool {
        self.process.as_ref().is_some_and(|process| matches!(process.status(), Ok(Some(status)) if status.success()))
    }
}

impl Deaths {
    /// Finds the nodes that have died since the first call. Call this after each change of the graph.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn check_graph(&mut self, context: &Context) -> Result<()> {
        if self.counted.is_none() {
            // Reap earlier deaths, such as that of the caller's predecessor, so that they do not count as new.
            Self::sweep(context)?;
        }
        let entries = graph::entries(context)?;
        context.check()?;
        let registry = context.registry();
        let mut dead = self.update_members(registry, entries);
        for node in registry.endings().dead_nodes().into_iter().filter(Detail::is_local_visible_node) {
            let process = self.known.get(&node.ctx_id).and_then(|member| member.process.as_ref());
            dead.push((node.slot, Death::of(&node, process)));
        }
        dead.retain(|(slot, _)| self.found.insert(*slot));
        self.found.retain(|slot| registry.endings().entity_state(*slot) != EntityState::Left);
        // A process that has reported its failure must not count again when the kernel reports its status.
        for member in &mut self.departed {
            let is_dead = |node: &Detail| dead.iter().any(|(_, death)| death.node == node.full_name());
            member.counts_status &= !member.nodes.iter().any(is_dead);
        }
        // A reaper counts a node before it marks the node's slot, so only a later check might find its name.
        let count = registry.graph().deaths();
        let Some(before) = self.counted.replace(count) else { return Ok(()) };
        let new = count.wrapping_sub(before).min(MAX_NEW_DEATHS);
        self.unnamed.extend((0..new).map(|_| Instant::now()));
        self.unnamed.truncate(self.unnamed.len().saturating_sub(dead.len()));
        self.deaths.extend(dead.into_iter().map(|(_, death)| death).filter(|death| !death.is_of_launch()));
        Ok(())
    }

    /// Makes the next [`check_graph`](Self::check_graph) find the deaths that no process has noticed yet.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn sweep(context: &Context) -> Result<()> {
        context.check()?;
        context.registry().sweep_now();
        Ok(())
    }

    /// Returns the nodes of the known contexts that have died.
    fn update_members(&mut self, registry: &Registry, entries: Vec<Detail>) -> Vec<(SlotId, Death)> {
        let mut living = BTreeMap::<u64, Member>::new();
        for entry in entries {
            let member = living.entry(entry.ctx_id).or_default();
            member.slots.push(entry.slot);
            if entry.is_local_visible_node() {
                member.nodes.push(entry);
            }
        }
        let mut dead = Vec::new();
        for (id, member) in std::mem::replace(&mut self.known, living) {
            if let Some(current) = self.known.get_mut(&id) {
                current.process = member.process;
                current.counts_status = member.counts_status;
                if current.nodes.is_empty() {
                    current.nodes = member.nodes;
                }
                continue;
            }
            let states: Vec<EntityState> =
                member.slots.iter().map(|slot| registry.endings().entity_state(*slot)).collect();
            if states.contains(&EntityState::Died) {
                dead.extend(member.nodes.iter().map(|node| (node.slot, Death::of(node, member.process.as_ref()))));
            } else if states.contains(&EntityState::Present) {
                // Another process may be about to record the death, and then changes the graph again.
                self.known.insert(id, member);
            } else if member.process.is_some() {
                self.departed.push(member);
            }
        }
        self.open_processes(registry);
        dead
    }

    /// Starts to watch the processes of new members. At the limit, the oldest departed contexts are forgotten first,
    /// because one process may join and leave many times.
    fn open_processes(&mut self, registry: &Registry) {
        let mut count = self.known.values().filter(|member| member.process.is_some()).count();
        for member in self.known.values_mut().filter(|member| member.process.is_none()) {
            let Some(node) = member.nodes.first() else { continue };
            if count < MAX_PROCESSES {
                member.counts_status = registry.counts_exit_status(node.ctx, node.ctx_id);
                member.process = registry.process_of(node.ctx, node.ctx_id).map(Arc::new);
            }
            if member.process.is_some() {
                count += 1;
            } else if self.unwatched.is_none() && registry.context_alive(node.ctx, node.ctx_id) {
                self.unwatched = Some(node.full_name());
            }
        }
        self.departed.drain(..(self.departed.len() + count).saturating_sub(MAX_PROCESSES));
    }

    /// Asks the kernel about the processes that are no longer in the graph. Adds those that have failed after their
    /// shutdown, and withdraws the deaths of those that have ended with `_exit(0)`. The graph shows neither.
    pub fn check_processes(&mut self, context: &Context) {
        self.deaths.retain(|death| !death.has_exited_successfully());
        let status_of = |member: &Member| member.process.as_ref().map(|process| process.status());
        let statuses: Vec<_> = self.departed.iter().map(status_of).collect();
        // Only now, because a process records the request before it ends.
        self.excuse_stopped_processes(context.registry());
        for (member, status) in std::mem::take(&mut self.departed).into_iter().zip(statuses) {
            match status {
                Some(Ok(None)) => self.departed.push(member),
                Some(Ok(Some(status))) if member.has_failed(status) => {
                    self.deaths.extend(member.nodes.iter().map(|node| Death::of(node, None)));
                }
                _ => {}
            }
        }
    }

    /// A request to stop one context explains the exit status for all contexts of the process.
    fn excuse_stopped_processes(&mut self, registry: &Registry) {
        let was_stopped = |member: &&Member| {
            member.nodes.first().is_some_and(|node| registry.was_asked_to_stop(node.ctx, node.ctx_id))
        };
        let stopped: Vec<_> = self.known.values().chain(&self.departed).filter(was_stopped).map(Member::pid).collect();
        for member in self.known.values_mut().chain(&mut self.departed) {
            member.counts_status &= !stopped.contains(&member.pid());
        }
    }

    /// Whether the kernel is known not to report how a process has ended.
    pub fn is_kernel_too_old() -> bool {
        Process::kernel_reports_status() == Some(false)
    }

    /// The first node whose exit status the kernel cannot report. Only its shutdown and exit handler show how it ends.
    pub fn first_unwatched(&self) -> Option<&str> {
        self.unwatched.as_deref()
    }

    /// When the oldest death was noticed. `None`: there is none.
    pub fn since(&self) -> Option<Instant> {
        self.deaths.iter().map(|death| death.noticed).chain(self.unnamed.first().copied()).min()
    }

    /// Forgets the deaths so far, and returns the full names of their nodes. A name is missing if the node's slot was
    /// reused before the first check that could find it.
    pub fn take(&mut self) -> Vec<String> {
        self.unnamed.clear();
        let names: BTreeSet<String> = self.deaths.drain(..).map(|death| death.node).collect();
        names.into_iter().collect()
    }
}

/// Whether a signal other than a request to stop has ended a process. Python ends by SIGINT after a Ctrl-C.
fn is_crash(status: ExitStatus) -> bool {
    status.signal().is_some_and(|signal| ![libc::SIGINT, libc::SIGTERM, libc::SIGHUP].contains(&signal))
}
