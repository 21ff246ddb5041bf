//! The main loop of the DDS bridge: it waits for events and graph changes, and passes them to its [`Session`]. Only one
//! bridge between two domains has a session. Any other is on standby until it gets the first one's file lock.

use crate::checkpoint::Checkpoint;
use crate::environment::Environment;
use crate::error::Result;
use crate::explanations::{add_connection_hints, add_dropped_datagrams};
use crate::fast_dds::{Interfaces, ParticipantFactory, Plugin, interfaces, set_writer_defaults};
use crate::session::Session;
use nix::fcntl::{Flock, FlockArg};
use shoal_bridge_core::files;
use shoal_bridge_core::member::{DDS_NODE, Member, Stop};
use shoal_bridge_core::options::Options;
use shoal_bridge_core::program::{Exit, Failure, Program};
use shoal_bridge_core::settings::Settings;
use shoal_bridge_core::status::{DdsStatus, Status, StatusWriter};
use shoal_bridge_core::time::{Time, least, now};
use shoal_bridge_core::traffic::Counters;
use shoal_rmw::network::BridgeKind;
use shoal_rmw::{Waitable, wait};
use std::fs::File;
use std::time::Duration;

/// How often the bridge writes its status, and a bridge on standby tries to take over.
const TICK: Duration = Duration::from_secs(1);

/// While a large system starts, the graphs change constantly. After an update the bridge pauses for as long as the
/// update took, but at most for this time.
const MAX_PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Bridge {
    /// `None`: the bridge is on standby. The lock is released after the session has left DDS.
    active: Option<(Session, Flock<File>)>,
    options: Options,
    factory: ParticipantFactory,
    environment: Environment,
    member: Member,
    status: StatusWriter,
    /// The interfaces that this computer had at the last check.
    interfaces: Interfaces,
    /// When the graphs have to be compared again, and the earliest time for that (see [`MAX_PAUSE`]).
    sync_due: Option<Time>,
    earliest_sync: Time,
}

impl Program for Bridge {
    const KIND: BridgeKind = BridgeKind::Dds;
    const ABOUT: &'static str =
        "Connect this domain with the DDS domain of the same number, through the installed Fast DDS";
    const HIDDEN: &'static [&'static str] = &Settings::ZENOH_ONLY;

    fn options(settings: Settings, domain_id: usize) -> std::result::Result<Options, Failure> {
        Ok(settings.dds_options(domain_id)?)
    }

    fn start(options: Options) -> std::result::Result<Self, Failure> {
        let environment = Environment::read(shoal_rmw::ignored::value)?;
        if shoal_rmw::ignored::asks_for_security() {
            log::warn!("{}", environment.security_warning());
        }
        let factory =
            ParticipantFactory::new(Plugin::load()?, options.view.domain_id, options.dds.humble, environment.clone())?;
        if let Err(reason) = set_writer_defaults() {
            log::warn!("commands may be late on slow links, because the writers keep their defaults: {reason}");
        }
        let member = Member::join(options.domain_id, DDS_NODE, environment.discovery.reach())?;
        let mut bridge = Self {
            active: None,
            options,
            factory,
            environment,
            member,
            status: StatusWriter::default(),
            interfaces: Interfaces::default(),
            sync_due: None,
            earliest_sync: Time::default(),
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
        let name = format!("dds-bridge.{}", self.options.view.domain_id);
        let (file, had_predecessor) = files::open_or_create(&self.member.context, &name)?;
        let Ok(lock) = Flock::lock(file, FlockArg::LockExclusiveNonblock) else { return Ok(false) };
        self.interfaces = interfaces();
        self.sync_due = Some(now());
        let checkpoint = Checkpoint::new(lock.try_clone()?);
        let session = Session::open(self.factory.clone(), &self.options, &self.member, checkpoint, had_predecessor)?;
        self.active = Some((session, lock));
        for warning in self.factory.missing_guarantees() {
            log::warn!("{warning}");
        }
        // Scripts wait for the words "is connected".
        log::info!(
            "domain {} is connected with the DDS domain {} as soon as a participant answers there",
            self.options.domain_id,
            self.options.view.domain_id
        );
        if let Some(warning) = self.environment.discovery_warning() {
            log::warn!("{warning}");
        }
        Ok(true)
    }

    fn work(&mut self, heartbeat: fn()) -> Result<Exit> {
        let mut next_tick = now();
        while !self.member.stop.is_requested() {
            if next_tick <= now() {
                if let Some(reason) = self.tick()? {
                    return Ok(Exit::Restart(reason));
                }
                heartbeat();
                next_tick = now() + TICK;
            }
            let due = self.serve()?;
            self.sleep(due.map_or(next_tick, |due| due.min(next_tick)))?;
        }
        Ok(Exit::Stopped)
    }

    /// The work of each second: takeover, new addresses, repairs and the status. Returns why the worker has to restart.
    fn tick(&mut self) -> Result<Option<&'static str>> {
        if self.member.context.dir().is_lost() {
            return Ok(Some("the files of the domain were removed"));
        }
        if self.active.is_none() {
            self.try_to_take_over()?;
        }
        if let Some((session, _)) = &mut self.active {
            let before = std::mem::replace(&mut self.interfaces, interfaces());
            if let Some(address) = self.interfaces.addresses.difference(&before.addresses).next() {
                // Fast DDS derives its host ID from the IP addresses at process start. All computers that started it
                // without an address get the same ID, take each other for one host, and try to use shared memory if
                // that is enabled. Only a restart renews the ID, so restart unless that would disconnect a peer.
                if session.participants() == 0 {
                    return Ok(Some("this computer has a new network address"));
                }
                session.use_new_address(*address)?;
                self.sync_due = Some(now());
            } else if !before.names.is_subset(&self.interfaces.names) {
                session.forget_interface();
            }
            session.tick();
            let has_replaced = session.repair_participants()?;
            if has_replaced || session.has_client_without_mirror() {
                self.sync_due = Some(now());
            }
        }
        self.write_status();
        Ok(None)
    }

    /// Handles events and graph changes, and sends the requests of local clients. Returns when there is more to do.
    fn serve(&mut self) -> Result<Option<Time>> {
        let Some((session, _)) = &mut self.active else { return Ok(None) };
        let (has_new_graph, events_due) = session.handle_events();
        // A node may subscribe, and then ask a service to publish. So mirrors are updated before requests are sent.
        let has_requests = session.has_unsent_requests();
        if has_new_graph || (has_requests && has_graph_changed(&self.member)?) {
            self.sync_due = Some(now());
        }
        let begun = now();
        let may_sync = has_requests || self.earliest_sync <= begun;
        if may_sync && self.sync_due.is_some_and(|due| due <= begun) {
            self.sync_due = session.sync(&self.options, &self.member)?;
            self.earliest_sync = now() + MAX_PAUSE.min(now() - begun);
            let requests_due = session.send_requests();
            // Run again at once: the update may have added leases to renew, or completed the start-up.
            return Ok(least([requests_due, Some(begun)]));
        }
        let requests_due = session.send_requests();
        Ok(least([events_due, requests_due, self.sync_due.map(|due| due.max(self.earliest_sync))]))
    }

    fn sleep(&mut self, until: Time) -> Result<()> {
        let items = [Waitable::Guard(self.member.node.graph_guard()), Waitable::Guard(&self.member.wake_up)];
        let mut ready = [false; 2];
        wait(&self.member.context, &items, &mut ready, Some(until - now()))?;
        if ready[0] {
            self.sync_due = Some(now());
        }
        Ok(())
    }

    fn write_status(&mut self) {
        let mut status = match &mut self.active {
            Some((session, _)) => {
                self.status.write_refused(&self.member.context, session.refused_by_rules());
                session.status(&self.options, self.factory.missing_guarantees())
            }
            None => Status {
                dds: Some(DdsStatus { standby: true, ..DdsStatus::new(&self.options) }),
                ..Status::new(&self.options, &mut Counters::default(), &mut Counters::default())
            },
        };
        add_dropped_datagrams(&mut status);
        status.obstacles.extend(self.environment.discovery_warning());
        if self.active.is_some() && !status.is_connected() {
            add_connection_hints(&mut status, &self.environment, &self.interfaces);
        }
        self.status.write(&self.member.context, status);
    }
}

/// Whether the graph of the domain has changed since the last wait for it.
fn has_graph_changed(member: &Member) -> Result<bool> {
    let mut ready = [false];
    wait(&member.context, &[Waitable::Guard(member.node.graph_guard())], &mut ready, Some(Duration::ZERO))?;
    Ok(ready[0])
}
