//! The main loop of the DDS bridge.

use crate::environment::Environment;
use crate::error::Result;
use crate::fast_dds::{addresses, Participant, Plugin};
use crate::imports::DDS_NODE;
use crate::session::Session;
use nix::fcntl::{Flock, FlockArg};
use shoal_bridge_core::member::{Member, Stop};
use shoal_bridge_core::options::Options;
use shoal_bridge_core::program::{Exit, Failure, Program};
use shoal_bridge_core::settings::Settings;
use shoal_bridge_core::status::{DdsStatus, Status, StatusWriter};
use shoal_bridge_core::time::least;
use shoal_bridge_core::traffic::Counters;
use shoal_rmw::{wait, Waitable};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

/// How often the bridge writes its status, and a bridge on standby tries to take over.
const TICK: Duration = Duration::from_secs(1);

/// While a large system starts, the graphs change constantly. After an update the bridge pauses for as long as the
/// update took, but at most for this time.
const LONGEST_PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Bridge {
    /// `None`: the bridge is on standby. The lock is released after the session has left DDS.
    active: Option<(Session, Flock<File>)>,
    options: Options,
    participant: Participant,
    member: Member,
    status: StatusWriter,
    /// The addresses that the participant uses, and those that the bridge has warned about.
    known_addresses: BTreeSet<Ipv4Addr>,
}

impl Program for Bridge {
    const ABOUT: &'static str =
        "Connect this domain with the DDS domain of the same number, through the installed Fast DDS";
    const HIDDEN: &'static [&'static str] = &Settings::ZENOH_ONLY;

    fn options(settings: Settings, domain_id: usize) -> std::result::Result<Options, Failure> {
        Ok(settings.dds_options(domain_id)?)
    }

    fn start(options: Options) -> std::result::Result<Self, Failure> {
        let environment = Environment::read(|name| std::env::var(name).unwrap_or_default())?;
        let participant = Participant::new(Plugin::load(options.dds.humble)?, options.view.domain_id, &environment)?;
        let member = Member::join(options.domain_id, DDS_NODE)?;
        let mut bridge = Self {
            active: None,
            options,
            participant,
            member,
            status: StatusWriter::default(),
            known_addresses: BTreeSet::new(),
        };
        if !bridge.try_to_take_over()? {
            log::info!("another bridge connects these two domains; this one takes over when that one ends");
        }
        Ok(bridge)
    }

    fn stopper(&self) -> Stop {
        self.member.stop.clone()
    }

    fn run(mut self, heartbeat: fn()) -> std::result::Result<Exit, Failure> {
        let exit = self.work(heartbeat);
        self.active = None;
        // This fails only in a forked child.
        let _ = self.member.context.shutdown();
        Ok(exit?)
    }
}

impl Bridge {
    /// Joins DDS, unless another bridge connects the same two domains: DDS readers would get each message from both.
    /// The kernel releases the lock when its holder dies. The file is removed with the domain.
    fn try_to_take_over(&mut self) -> Result<bool> {
        let (dir, name) = (self.member.context.dir(), format!("dds-bridge.{}", self.options.view.domain_id));
        let file = match dir.create_new(&name) {
            Err(reason) if reason.kind() == ErrorKind::AlreadyExists => File::open(dir.path_of(&name)),
            created => created,
        };
        let Ok(lock) = Flock::lock(file?, FlockArg::LockExclusiveNonblock) else { return Ok(false) };
        self.known_addresses = addresses();
        self.active = Some((Session::open(self.participant.clone(), &self.options, &self.member)?, lock));
        log::info!(
            "domain {} is connected with the DDS domain {}",
            self.options.domain_id,
            self.options.view.domain_id
        );
        Ok(true)
    }

    fn work(&mut self, heartbeat: fn()) -> Result<Exit> {
        let (mut next_tick, mut sync_due, mut earliest_sync) = (Instant::now(), Some(Instant::now()), Instant::now());
        while !self.member.stop.is_requested() {
            if next_tick <= Instant::now() {
                if self.member.context.dir().is_removed() {
                    return Ok(Exit::Restart("the files of the domain were removed"));
                }
                if self.needs_new_participant() {
                    return Ok(Exit::Restart("this computer has a new network address"));
                }
                if self.active.is_none() && self.try_to_take_over()? {
                    sync_due = Some(Instant::now());
                }
                self.write_status();
                heartbeat();
                next_tick = Instant::now() + TICK;
            }
            let mut due = None;
            if let Some((session, _)) = &mut self.active {
                let begun = Instant::now();
                if sync_due.is_some_and(|due| due.max(earliest_sync) <= begun) {
                    sync_due = session.sync(&self.options, &self.member)?;
                    earliest_sync = Instant::now() + LONGEST_PAUSE.min(begun.elapsed());
                }
                let (has_new_graph, events_due) = session.handle_events();
                sync_due = least([sync_due, has_new_graph.then_some(begun)]);
                due = least([events_due, sync_due.map(|due| due.max(earliest_sync))]);
            }
            if self.sleep(due.map_or(next_tick, |due| due.min(next_tick)))? {
                sync_due = Some(Instant::now());
            }
        }
        Ok(Exit::Stopped)
    }

    /// Whether to restart, because Fast DDS ignores an address that has appeared since it started. A restart would
    /// interrupt the traffic with peers on other addresses, so in that case the bridge only warns.
    fn needs_new_participant(&mut self) -> bool {
        let Some((session, _)) = &self.active else { return false };
        for address in addresses().into_iter().filter(|address| self.known_addresses.insert(*address)) {
            if session.participants() == 0 {
                return true;
            }
            log::warn!("Fast DDS does not use the new address {address}: restart the bridge if DDS nodes are there");
        }
        false
    }

    /// Waits until there is something to do. Returns whether the graph of the domain has changed.
    fn sleep(&self, until: Instant) -> Result<bool> {
        let items = [Waitable::Guard(self.member.node.graph_guard()), Waitable::Guard(&self.member.wake_up)];
        let mut ready = [false; 2];
        wait(&self.member.context, &items, &mut ready, Some(until.saturating_duration_since(Instant::now())))?;
        Ok(ready[0])
    }

    fn write_status(&mut self) {
        let status = match &mut self.active {
            Some((session, _)) => {
                self.status.write_refused(&self.member.context, session.refusals());
                session.status(&self.options)
            }
            None => Status {
                dds: Some(DdsStatus { standby: true, ..DdsStatus::new(&self.options) }),
                ..Status::new(&self.options, &mut Counters::default(), &mut Counters::default())
            },
        };
        self.status.write(&self.member.context, status);
    }
}
