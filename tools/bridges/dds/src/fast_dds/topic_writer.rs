//! A DDS writer of serialized messages, as a safe wrapper of `rmw_fastrtps_cpp` (the plugin).
//!
//! A writer also combines the readers' acknowledgements ([`Deliveries`]) with the state of the send queues, to decide
//! how each message is sent and when to pause. The send queues are the bridge's own, between Fast DDS and the network,
//! and skip messages for a host that is behind. A name that does not begin with `/` is used on DDS unchanged.

use super::interposition::sockets::{self, ACKNOWLEDGEMENTS, with_queues};
use super::interposition::type_support;
use super::native::use_short_fragments;
use super::participant::DdsNode;
use super::plugin::{Handle, c_string};
use super::{qos, sys};
use crate::deliveries::{Deliveries, Review};
use crate::entity::Guid;
use crate::error::Result;
use crate::keys;
use crate::payload::Payload;
use crate::send_queue::{Depth, GoodLinks, Pace, Recipients, SHORT_DATAGRAM, Transmission};
use crate::writer::{Congestion, Route, Writer};
use parking_lot::Mutex;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::{Time, now};
use shoal_rmw::{Durability, History, KeyFields};
use std::collections::{BTreeMap, HashSet};
use std::ffi::c_void;
use std::net::IpAddr;
use std::ptr::{from_ref, null_mut};
use std::sync::Arc;

type Callback = Box<dyn Fn() + Send + Sync>;

unsafe extern "C" fn call_back(callback: *const c_void, _count: usize) {
    // SAFETY: `on_matches` has registered this address, and the callback outlives its writer.
    unsafe { (*callback.cast::<Callback>())() };
}

unsafe extern "C" {
    fn shoal_dds_set_timestamp(nanoseconds: i64);
}

/// Sets the source timestamp of the messages that `write` writes. interposition/timestamps.cc explains how.
/// `timestamp` is in ns since 1970. With zero, a message gets the current time.
fn with_timestamp<T>(timestamp: i64, write: impl FnOnce() -> T) -> T {
    // SAFETY: timestamps.cc defines the function, which only sets a variable of this thread.
    let set = |nanoseconds| unsafe { shoal_dds_set_timestamp(nanoseconds) };
    set(timestamp);
    let result = write();
    set(0);
    result
}

/// The addresses from which datagrams of these readers have arrived.
fn hosts_of<'a>(readers: impl IntoIterator<Item = &'a Guid>) -> HashSet<IpAddr> {
    let peers = ACKNOWLEDGEMENTS.lock();
    readers.into_iter().filter_map(|reader| peers.addresses(reader.participant())).flatten().copied().collect()
}

pub(crate) struct DdsWriter {
    node: Arc<DdsNode>,
    handle: Handle<sys::rmw_publisher_t>,
    keys: Option<Arc<KeyFields>>,
    is_latched: bool,
    /// Where the datagrams of the last message went, and whether that message was longer than `SHORT_DATAGRAM`.
    last_message: Transmission,
    was_large: bool,
    last_write: Time,
    /// The readers passed to the last `write`, and those passed to the last `review_deliveries`.
    readers: Vec<Guid>,
    reliable_readers: Vec<Guid>,
    skipped: BTreeMap<IpAddr, u64>,
    pub(crate) guid: Guid,
    deliveries: Deliveries,
    on_matches: Option<Box<Callback>>,
    last_match: Arc<Mutex<Option<Time>>>,
}

impl DdsWriter {
    pub(crate) fn new(node: &Arc<DdsNode>, endpoint: &Endpoint) -> Result<Self> {
        let (rmw, name, qos) = (&node.plugin.0, c_string(&endpoint.name)?, qos::to_rmw(endpoint));
        if endpoint.qos.durability == Durability::TransientLocal
            && !node.setup.has_writer_profile
            && let Err(reason) = use_short_fragments(&endpoint.name)
        {
            log::warn!("a large message of {:?} may flood a slow link: {reason}", endpoint.name);
        }
        let keys = keys::of(&endpoint.type_name);
        let ty = type_support::message(&endpoint.type_name, endpoint.type_hash, keys.is_some());
        // SAFETY: the node is valid, the type support is never freed, and the plugin copies the other arguments.
        let handle = node.plugin.created(type_support::with_keys(&keys, || unsafe {
            let options = rmw.rmw_get_default_publisher_options();
            rmw.rmw_create_publisher(node.handle.get(), ty, name.as_ptr(), &qos, &options)
        }))?;
        let mut gid = sys::rmw_gid_t::default();
        // SAFETY: the publisher is valid.
        node.plugin.check(unsafe { rmw.rmw_get_gid_for_publisher(handle.get(), &mut gid) })?;
        with_queues(|queues| queues.type_filter.add_writer(Guid(gid.data), endpoint));
        // With keys, the number of a message does not show whether it was replaced.
        let keeps_all = endpoint.qos.history == History::KeepAll || keys.is_some();
        let depth = if keeps_all { u64::MAX } else { endpoint.qos.depth.max(1).into() };
        Ok(Self {
            node: node.clone(),
            handle,
            keys,
            is_latched: endpoint.qos.durability == Durability::TransientLocal,
            last_message: Transmission::default(),
            was_large: false,
            last_write: Time::default(),
            readers: Vec::new(),
            reliable_readers: Vec::new(),
            skipped: BTreeMap::new(),
            guid: Guid(gid.data),
            deliveries: Deliveries::new(depth),
            on_matches: None,
            last_match: Arc::default(),
        })
    }

    /// From now on, records the time and calls `callback` when a reader has matched or left. It must not call into DDS.
    pub(crate) fn on_matches(&mut self, callback: impl Fn() + Send + Sync + 'static) -> Result<()> {
        let (plugin, mut event) = (self.node.plugin, sys::rmw_event_t::default());
        let (last_match, creator) = (self.last_match.clone(), std::thread::current().id());
        let callback = move || {
            // Matches on the creating thread are readers that DDS knew before the writer existed. They are not new.
            if std::thread::current().id() != creator {
                *last_match.lock() = Some(now());
            }
            callback();
        };
        let callback: &Callback = self.on_matches.get_or_insert(Box::new(Box::new(callback)));
        // SAFETY: the publisher is valid, and is destroyed before the callback is dropped. The event owns no resources.
        unsafe {
            let kind = sys::RMW_EVENT_PUBLICATION_MATCHED;
            plugin.check(plugin.0.rmw_publisher_event_init(&mut event, self.handle.get(), kind))?;
            plugin.check(plugin.0.rmw_event_set_callback(&mut event, Some(call_back), from_ref(callback).cast()))
        }
    }

    /// Which hosts get long datagrams, and which readers get a heartbeat at once. A remote host gets long datagrams
    /// only if the links of all its readers have low latency and count as free of losses.
    fn good_links(&self, now: Time, length: usize, readers: &[Guid]) -> GoodLinks {
        let mut good = GoodLinks::default();
        if length > SHORT_DATAGRAM {
            let (lossless, others): (Vec<_>, Vec<_>) =
                readers.iter().partition(|it| self.deliveries.is_lossless(now, it));
            good.lossless_hosts = &hosts_of(&lossless) - &hosts_of(&others);
        }
        good.heartbeat_readers.extend(readers.iter().filter(|it| self.deliveries.needs_heartbeat(now, it, length)));
        good
    }

    /// Paces a message for the readers that retransmissions do not help. For others, that would only add latency.
    fn pace(&self, now: Time, length: usize, readers: &[Guid]) -> Pace {
        let (mut pace, peers) = (Pace::default(), ACKNOWLEDGEMENTS.lock());
        let needs_pace = |it: &&Guid| !self.reliable_readers.contains(it) || self.deliveries.has_lost_lately(now, it);
        for addresses in readers.iter().filter(needs_pace).filter_map(|reader| peers.addresses(reader.participant())) {
            pace.add(addresses, length, now - self.last_write);
        }
        pace
    }

    /// How many messages a send queue keeps. In an overload that is only the newest large one, unless the topic is
    /// latched. `None`: the writer replaces no message, or encryption hides the sequence numbers.
    fn depth(&self, is_large: bool) -> Option<Depth> {
        let of_writer = self.deliveries.depth;
        let in_overload = if is_large && !self.is_latched { 1 } else { of_writer };
        (of_writer != u64::MAX && !self.node.setup.is_secured).then_some(Depth { of_writer, in_overload })
    }

    /// Counts the messages that the send queues skipped during the last write. Unless `is_final`, the reliable readers
    /// are left out, because they still get those messages on request.
    fn record_skipped(&mut self, is_final: bool) {
        self.skipped.clear();
        for reader in self.readers.iter().filter(|reader| is_final || !self.reliable_readers.contains(reader)) {
            let peers = ACKNOWLEDGEMENTS.lock();
            let addresses = peers.addresses(reader.participant());
            self.deliveries.record_given_up(reader, self.last_message.given_up(addresses));
            if let Some((host, count)) = self.last_message.skipped(addresses) {
                self.deliveries.record_skipped(reader, count);
                self.skipped.insert(host, count);
            }
        }
    }
}

impl Writer for DdsWriter {
    fn write(&mut self, message: &Payload, timestamp: i64, readers: &[Guid]) -> Result<()> {
        let plugin = self.node.plugin;
        let is_large = message.0.len() > SHORT_DATAGRAM;
        let begun = now();
        let good_links = self.good_links(begun, message.0.len(), readers);
        let depth = self.depth(is_large);
        let mut transmission = Transmission::for_topic(self.deliveries.written + 1, depth, good_links);
        if is_large {
            transmission.pace = self.pace(begun, message.0.len(), readers);
        }
        self.last_write = begun;
        // SAFETY: the publisher is valid, and the messages of its type support are `Payload`s.
        let publish = || unsafe { plugin.0.rmw_publish(self.handle.get(), from_ref(message).cast(), null_mut()) };
        let publish = || with_timestamp(timestamp, publish);
        let (code, transmission) =
            sockets::with_transmission(transmission, || type_support::with_keys(&self.keys, publish));
        plugin.check(code)?;
        self.last_message = transmission;
        self.was_large = is_large;
        self.deliveries.written += 1;
        readers.clone_into(&mut self.readers);
        self.record_skipped(depth.is_some());
        if is_large {
            self.deliveries.time_last_message(begun, now(), message.0.len());
        }
        Ok(())
    }

    fn route(&self, reader: &Guid) -> Route {
        let (setup, participant) = (&self.node.setup, reader.participant());
        if setup.has_shared_memory && participant.shares_host_with(self.guid.participant()) {
            Route::SharedMemory
        } else if setup.is_secured || setup.has_tcp || ACKNOWLEDGEMENTS.lock().addresses(participant).is_none() {
            Route::Opaque
        } else {
            Route::Visible
        }
    }

    fn host(&self, reader: &Guid) -> Option<IpAddr> {
        ACKNOWLEDGEMENTS.lock().addresses(reader.participant())?.iter().min().copied()
    }

    fn skipped(&self) -> BTreeMap<IpAddr, u64> {
        self.skipped.clone()
    }

    fn review_deliveries(&mut self, now: Time, reliable_readers: &[Guid]) -> Review {
        reliable_readers.clone_into(&mut self.reliable_readers);
        let visible = reliable_readers.iter().filter(|reader| self.route(reader) == Route::Visible);
        let reports = visible.map(|reader| (*reader, ACKNOWLEDGEMENTS.lock().take_report(self.guid, *reader)));
        self.deliveries.review(now, reports.collect(), self.is_sending())
    }

    fn unacknowledged(&self, reader: &Guid) -> Option<u64> {
        // A reader that matches in the domain but not on DDS never answers, and must not make a publisher wait.
        let is_unmatched = self.deliveries.is_silent(now(), reader) && self.is_acknowledged();
        self.deliveries.unacknowledged(reader).filter(|_| !is_unmatched)
    }

    fn withhold_next(&mut self, readers: Vec<Guid>) {
        with_queues(|queues| queues.history_filter.add(self.guid, self.deliveries.written + 1, readers));
    }

    fn withhold_from_others(&self, readers: Vec<Guid>) {
        with_queues(|queues| queues.history_filter.close(self.guid, readers));
    }

    fn restrict_next(&mut self, recipients: Recipients) {
        with_queues(|queues| queues.backlog_filter.add(self.guid, self.deliveries.written + 1, recipients, now()));
    }

    fn add_to_restrictions(&self, reader: Guid, is_included: bool) {
        with_queues(|queues| queues.backlog_filter.add_reader(&self.guid, reader, is_included));
    }

    fn last_match(&self) -> Option<Time> {
        *self.last_match.lock()
    }

    fn congestion(&mut self, now: Time) -> Option<Congestion> {
        // A busy reader has recently lost several messages in a row, and has not acknowledged the last message yet.
        let is_throttled = self.was_large && !self.is_latched && self.deliveries.busy_readers(now).next().is_some();
        if !is_throttled {
            return with_queues(|queues| queues.congestion(&self.last_message, |_| true, now));
        }
        // List the free hosts, not the busy ones: Fast DDS also sends to a reader's dead addresses, such as Docker's.
        let free_hosts = &hosts_of(&self.readers) - &hosts_of(self.deliveries.busy_readers(now));
        with_queues(|queues| queues.congestion(&self.last_message, |host| free_hosts.contains(&host), now))?;
        // Give up all messages but the last one, because their retransmissions would displace each other.
        self.deliveries.given_up = self.deliveries.written - 1;
        with_queues(|queues| queues.heartbeats.give_up_before(&self.guid, self.deliveries.written));
        Some(Congestion::Throttle)
    }

    fn is_sending(&self) -> bool {
        with_queues(|queues| queues.is_queued(&self.last_message, now()))
    }

    fn assert_liveliness(&self) -> Result<()> {
        // SAFETY: the publisher is valid.
        self.node.plugin.check(unsafe { self.node.plugin.0.rmw_publisher_assert_liveliness(self.handle.get()) })
    }

    fn is_acknowledged(&self) -> bool {
        let no_wait = sys::rmw_time_t { sec: 0, nsec: 1 };
        // SAFETY: the publisher is valid.
        unsafe { self.node.plugin.0.rmw_publisher_wait_for_all_acked(self.handle.get(), no_wait) == 0 }
    }
}

impl Drop for DdsWriter {
    fn drop(&mut self) {
        let plugin = self.node.plugin;
        // SAFETY: the publisher is valid, and belongs to this node.
        plugin.destroyed(unsafe { plugin.0.rmw_destroy_publisher(self.node.handle.get(), self.handle.get()) });
        with_queues(|queues| queues.remove_writer(&self.guid));
    }
}
