//! Measures all domains of this computer, once or repeatedly. A rate needs two measurements.

use super::domain::{Collector, Domain};
use super::domains::Domains;
use super::snapshot::Snapshot;
use crate::machine::process::{self, FileId, Process};
use shoal_registry::ObserveError;
use shoal_rmw::tools::DomainLocation;
use shoal_rmw::tools::neighbours::{Neighbour, other_shm};
use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

/// For how long `why` and `doctor` measure the traffic.
pub const WINDOW: Duration = Duration::from_secs(1);

/// The time between two calls of [`Monitor::poll`]. A thread's event log holds only about 50 messages.
pub const POLL_PERIOD: Duration = Duration::from_millis(10);

/// The domains and ROS processes of this computer, with the traffic since the previous measurement.
pub struct Host {
    pub domains: Vec<Domain>,
    /// Domains of this user or group that cannot be read.
    pub unreadable: Vec<(String, ObserveError)>,
    /// Domains of other users or groups, of which only the domain IDs are visible.
    pub hidden: Vec<Neighbour>,
    /// The IDs of the domains in which nodes on this network have another `/dev/shm`.
    pub other_shm: Vec<u64>,
    pub processes: Vec<Process>,
}

impl Host {
    /// Measures twice, with `interval` in between. Measures once if that is zero, or if there is no domain.
    pub fn measure(location: &DomainLocation, interval: Duration) -> Host {
        let mut monitor = Monitor::new(location);
        let first = monitor.measure();
        if first.domains.is_empty() || interval.is_zero() {
            return first;
        }
        monitor.poll_for(interval);
        monitor.measure()
    }

    /// The ROS programs on this network that have this domain ID but use another middleware.
    pub fn foreign<'a>(&'a self, domain_id: &'a str) -> impl Iterator<Item = &'a Process> {
        let is_candidate = move |process: &&Process| process.is_foreign() && process.has_domain_id(domain_id);
        self.processes
            .iter()
            .filter(is_candidate)
            .filter(|process| process.is_on_our_network() && !process::is_ros2_daemon(process))
    }

    /// The domain to show for this name: our own, unless only another user's domain of that name is in use.
    pub fn preferred_domain(&self, name: &str) -> Option<&Domain> {
        let in_use = self.domains.iter().filter(|domain| domain.name == name && domain.is_in_use());
        in_use.min_by_key(|domain| !domain.is_ours).or_else(|| self.own(name))
    }

    /// The domain of this user or group with this name, if it exists.
    pub fn own(&self, name: &str) -> Option<&Domain> {
        self.domains.iter().find(|domain| domain.is_ours && domain.name == name)
    }
}

/// Keeps what the next measurement needs from the previous one.
pub struct Monitor {
    location: DomainLocation,
    /// By the registry file of each domain.
    collectors: HashMap<FileId, Collector>,
    processes: Vec<Process>,
    /// The contexts that existed when `processes` was read. `None` before the first measurement.
    contexts: Option<BTreeSet<u64>>,
}

impl Monitor {
    pub fn new(location: &DomainLocation) -> Monitor {
        Monitor { location: location.clone(), collectors: HashMap::new(), processes: Vec::new(), contexts: None }
    }

    /// Opens all domains again each time, because nodes may have removed a domain and created a new one.
    pub fn measure(&mut self) -> Host {
        let Domains { readable, unreadable, hidden } = Domains::find(&self.location);
        let snapshots: Vec<_> = readable.iter().map(|open| Snapshot::take(&open.observer, &open.name)).collect();
        self.update_processes(&snapshots);
        let mut previous = std::mem::take(&mut self.collectors);
        let mut domains = Vec::new();
        for (open, snapshot) in readable.into_iter().zip(snapshots) {
            let registry = snapshot.registry;
            let (domain, collector) = Domain::measure(open, snapshot, &self.processes, previous.remove(&registry));
            self.collectors.insert(registry, collector);
            domains.push(domain);
        }
        let other_shm = other_shm::domains(&self.location.root);
        Host { domains, unreadable, hidden, other_shm, processes: self.processes.clone() }
    }

    /// Reads thread events and transforms before the nodes overwrite them. Call this often between measurements.
    pub fn poll(&mut self) {
        self.collectors.values_mut().for_each(Collector::poll);
    }

    pub fn poll_for(&mut self, time: Duration) {
        let start = Instant::now();
        while let Some(rest) = time.checked_sub(start.elapsed()) {
            std::thread::sleep(rest.min(POLL_PERIOD));
            self.poll();
        }
    }

    /// Reading the memory maps of all processes is slow, so that is repeated only when contexts have joined or left.
    fn update_processes(&mut self, snapshots: &[Snapshot]) {
        let contexts = snapshots.iter().flat_map(|snapshot| &snapshot.contexts).map(|context| context.view.id);
        let contexts = Some(contexts.collect());
        if self.contexts == contexts {
            self.processes.retain_mut(Process::update);
        } else {
            self.processes = process::all();
            self.contexts = contexts;
        }
    }
}
