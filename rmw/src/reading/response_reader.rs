//! How a client reads responses. Each service has a table with one ring for each client, and marks the client after it
//! has responded. The client keeps a watermark for each service, and reads only the services of marked classes.
//!
//! Start at `take_next`: `poll` moves the marks into `active`, `unread` finds the next response, `read` passes it on,
//! and `prune` deactivates the classes that have nothing left. The counting methods serve the user's callback.

use std::sync::Arc;

use shoal_registry::{Gid, Kind, KnownSlot, Registry, SERVICE_DEPTH, SlotId, SlotState};
use shoal_shm::bits::bits;
use shoal_shm::responses::find_head;
use shoal_shm::ring::{self, InlineBuf, ReadError, SlotMeta};
use shoal_shm::sync::Mutex;
use shoal_shm::unread;

use crate::domain::callbacks::interface::{
    ArrivalCount, ArrivalTotal, COUNT_LOCK_TIMEOUT, Countable, ThreadCount, mapping_retry_time,
};
use crate::domain::context::Context;
use crate::domain::losses::{LossCause, Losses};
use crate::domain::matching::Channel;
use crate::domain::memory::peer_mappings::PeerViews;
use crate::domain::wakeup::unread_marks::class_bit;
use crate::reading::hazard::LazyHazard;
use crate::values::clock::wall_at;
use crate::values::error::{Error, Result};
use crate::values::messages::{Incoming, Related, ServiceInfo, Sink};

/// The argument of [`Losses::add`] that makes it log the loss.
const LOGGED: bool = true;

/// A client's reader of responses. The user's threads share it with the thread that calls callbacks.
pub(crate) struct Inbox {
    pub(crate) context: Arc<Context>,
    pub(crate) reader: Mutex<ResponseReader>,
    pub(crate) losses: Arc<Losses>,
    client: SlotId,
    arrived: Arc<ArrivalTotal>,
}

impl Inbox {
    pub(crate) fn new(context: Arc<Context>, reader: ResponseReader) -> Self {
        let (client, arrived, losses) = (reader.client, reader.arrived.clone(), reader.losses.clone());
        Self { context, reader: Mutex::new(reader), losses, client, arrived }
    }

    fn needs_polling(&self, reader: &ResponseReader) -> bool {
        reader.is_count_incomplete || self.arrived.next_repetition().is_some()
    }

    fn count_arrivals_of(&self, reader: &mut ResponseReader) -> ArrivalCount {
        self.arrived.repeat_if_due(reader.last_received);
        if !self.context.is_usable() {
            return ArrivalCount { arrived: self.arrived.get(), available: 0 };
        }
        reader.count_arrivals(&self.context)
    }
}

impl Countable for Inbox {
    fn count_arrivals(&self) -> ArrivalCount {
        self.count_arrivals_of(&mut self.reader.lock())
    }

    fn count_with_send_times(&self, reported: u64, times: &mut Vec<u64>) -> ThreadCount {
        let reader = &mut *self.reader.lock();
        let ArrivalCount { arrived, available } = self.count_arrivals_of(reader);
        reader.add_send_times(&self.context, available.min(arrived.saturating_sub(reported)), times);
        ThreadCount { arrived, needs_polling: self.needs_polling(reader) }
    }

    fn try_count_arrivals(&self) -> Option<ThreadCount> {
        let reader = &mut *self.reader.try_lock_for(COUNT_LOCK_TIMEOUT)?;
        let arrived = self.count_arrivals_of(reader).arrived;
        Some(ThreadCount { arrived, needs_polling: self.needs_polling(reader) })
    }

    fn total_if_idle(&self) -> Option<u64> {
        self.arrived.if_drained(self.context.registry(), self.client)
    }

    fn clear_stale_marks(&self) {
        if self.context.is_usable() {
            self.reader.lock().has_data(&self.context);
        }
    }

    fn next_due_time(&self) -> Option<u64> {
        let recount = self.reader.lock().is_count_incomplete.then(mapping_retry_time);
        recount.into_iter().chain(self.arrived.next_repetition()).min()
    }
}

/// Reads the responses to one client.
pub(crate) struct ResponseReader {
    depth: u64,
    /// The client is reliable and KEEP_ALL, so it tells its services how far it has read.
    is_lossless: bool,
    client: SlotId,
    own_slot: KnownSlot,
    channel: Channel,
    gid: Gid,
    generation: Option<u64>,
    services: Vec<KnownService>,
    /// The marked classes that may still have unread responses, one bit each.
    active: u64,
    /// Holds the copy of a short response. The first read allocates it.
    buffer: Option<Box<InlineBuf>>,
    /// When the newest response that was taken was sent, in ns of CLOCK_MONOTONIC.
    last_received: u64,
    /// A callback wants to know how many responses have arrived.
    counting: bool,
    /// The last count skipped some services, because their memory cannot be mapped now.
    is_count_incomplete: bool,
    arrived: Arc<ArrivalTotal>,
    losses: Arc<Losses>,
    /// How many contexts had left the domain at the last poll.
    departures: u64,
}

struct KnownService {
    slot: KnownSlot,
    context: u16,
    views: PeerViews,
    /// The position at which this client's entry was last found in the service's table of response rings.
    hint: usize,
    watermark: u64,
    /// The last response that was counted as arrived.
    counted: u64,
}

impl ResponseReader {
    /// Creates a reader that keeps at most `depth` unread responses of each service.
    pub(crate) fn new(context: &Context, client: SlotId, channel: Channel, gid: Gid, depth: u32) -> Self {
        Self {
            depth: depth.into(),
            is_lossless: context.registry().graph().hot(client.index).is_some_and(|cell| cell.qos().is_lossless()),
            client,
            own_slot: KnownSlot::new(client),
            channel,
            gid,
            generation: None,
            services: Vec::new(),
            active: 0,
            buffer: None,
            last_received: 0,
            counting: false,
            is_count_incomplete: false,
            arrived: Arc::default(),
            losses: Losses::new(context.registry(), client, context.loss_log()),
            departures: 0,
        }
    }

    /// Whether a take would find a response now.
    pub(crate) fn has_data(&mut self, context: &Context) -> bool {
        self.poll(context);
        self.prune(context);
        self.active != 0
    }

    /// Takes the next response. Responses that `sink` cannot deserialize count as lost.
    pub(crate) fn take(&mut self, context: &Context, sink: Sink<'_>) -> Result<Option<ServiceInfo>> {
        let taken = self.take_next(context, sink);
        if taken.is_err() && self.counting {
            self.arrived.record_failed_take(context.registry(), self.last_received);
        }
        taken
    }

    #[inline(always)]
    fn take_next(&mut self, context: &Context, sink: Sink<'_>) -> Result<Option<ServiceInfo>> {
        self.poll(context);
        let mut misses = 0;
        let outcome = loop {
            let unread =
                (0..self.services.len()).find_map(|index| Some((index, self.unread(context, index).transpose()?)));
            let Some((index, sequence)) = unread else { break Ok(None) };
            match self.read(context, index, sequence?, sink)? {
                Some(Err(Error::Decode(reason))) => {
                    self.losses.add(context.registry(), 1, self.losses.cause_of(&reason), LOGGED);
                }
                Some(taken) => break taken.map(|meta| Some(self.describe(context, &meta))),
                None => {}
            }
            // The loop is bounded, because a broken service may keep raising its newest sequence number for ever. The
            // remaining responses stay unread.
            misses += 1;
            if misses > SERVICE_DEPTH {
                break Ok(None);
            }
        };
        self.prune(context);
        outcome
    }

    fn poll(&mut self, context: &Context) {
        let registry = context.registry();
        let hot = registry.slot_words().cell(self.own_slot.cell);
        let departures = registry.graph().departures();
        let has_context_left = std::mem::replace(&mut self.departures, departures) != departures;
        if has_context_left && self.active == 0 && !self.services.is_empty() {
            // Unmaps the memory of services that have gone.
            self.scan_if_changed(registry);
        }
        if !unread::is_marked(hot.pending()) {
            if self.is_count_incomplete {
                self.count(context);
            }
            return;
        }
        self.active |= unread::take_pending(hot.pending(), hot.draining());
        self.scan_if_changed(registry);
        if self.counting {
            self.count(context);
        }
    }

    fn scan_if_changed(&mut self, registry: &Registry) {
        // The topic's change counter is read first, so that a change during the scan causes another scan.
        let generation = registry.graph().readers_generation(self.channel.topic);
        if self.generation != Some(generation) {
            self.scan(registry);
            self.generation = Some(generation);
        }
    }

    /// How many responses have arrived, and how many of them can still be taken. After the first call, each poll counts
    /// too (see `waiting/notify`).
    fn count_arrivals(&mut self, context: &Context) -> ArrivalCount {
        self.poll(context);
        if !self.counting {
            self.counting = true;
            self.count(context);
        }
        let unread = (0..self.services.len()).map(|index| {
            let head = self.head(context, index).ok().flatten().unwrap_or(0);
            head.saturating_sub(self.services[index].watermark).min(self.depth)
        });
        let available = unread.fold(0, u64::saturating_add);
        if available == 0 {
            // Clear the marks here, because no take follows that would do so.
            self.prune(context);
            self.losses.log_later(context.loss_log());
        }
        ArrivalCount { arrived: self.arrived.get(), available }
    }

    /// Counts the responses that a take can find. A response of an inactive class counts when its mark arrives.
    fn count(&mut self, context: &Context) {
        self.is_count_incomplete = false;
        for index in 0..self.services.len() {
            let KnownService { slot, watermark, counted, .. } = self.services[index];
            let head =
                if self.active & class_bit(slot.id) == 0 { Ok(Some(watermark)) } else { self.head(context, index) };
            self.is_count_incomplete |= head.is_err();
            let Some(head) = head.ok().flatten().filter(|head| *head > counted) else { continue };
            self.services[index].counted = head;
            self.arrived.add(head - counted);
        }
    }

    /// Appends the send times of each service's newest `count` responses, among those counted and still unread.
    fn add_send_times(&mut self, context: &Context, count: u64, times: &mut Vec<u64>) {
        for KnownService { slot, views, hint, watermark, counted, .. } in &mut self.services {
            let unread = counted.saturating_sub(count).max(*watermark) + 1..=*counted;
            let table = context.registry().slot_words().cell(slot.cell).ring();
            let memory = views.memory(context.peers());
            if unread.is_empty() {
                continue;
            }
            let Some((entry, _)) = find_head(&memory, table, self.gid.0, hint) else { continue };
            let metas = unread.rev().map_while(|sequence| ring::read_meta(&memory, entry.ring(), sequence));
            times.extend(metas.map(|meta| meta.sent_at));
        }
    }

    #[cold]
    fn scan(&mut self, registry: &Registry) {
        // The services that were found move to the front, so that a scan allocates nothing.
        let (services, mut count) = (&mut self.services, 0);
        registry.for_each_peer(Kind::Service, self.channel.topic, self.channel.match_key, |found| {
            let at = services.iter().position(|service| service.slot.id == found.slot).unwrap_or_else(|| {
                let slot = KnownSlot::new(found.slot);
                let (context, views) = (found.hot.owner().0, PeerViews::new(found.hot.ctx_id()));
                services.push(KnownService { slot, context, views, hint: 0, watermark: 0, counted: 0 });
                services.len() - 1
            });
            services.swap(count, at);
            count += 1;
        });
        services.truncate(count);
        self.count_dropped(registry);
    }

    /// Counts as lost the unread responses of destroyed services whose memory was freed.
    #[cold]
    fn count_dropped(&self, registry: &Registry) {
        let lost = registry.own(self.client).take_dropped(|notice| notice.samples_after(0));
        self.losses.add(registry, lost, LossCause::Ended, LOGGED);
    }

    /// The number of a service's next unread response. An error: this process cannot map the service's table now.
    fn unread(&mut self, context: &Context, index: usize) -> Result<Option<u64>> {
        if self.active & class_bit(self.services[index].slot.id) == 0 {
            return Ok(None);
        }
        let Some(head) = self.head(context, index)? else { return Ok(None) };
        let service = &mut self.services[index];
        let skipped = head.saturating_sub(self.depth).saturating_sub(service.watermark);
        service.watermark += skipped;
        if skipped > 0 {
            self.losses.add(context.registry(), skipped, LossCause::Overflow, LOGGED);
        }
        Ok((head > service.watermark).then_some(service.watermark + 1))
    }

    /// The number of a service's newest response to this client. `None`: there is no response, or the service has gone.
    #[inline(always)]
    fn head(&mut self, context: &Context, index: usize) -> Result<Option<u64>> {
        let service = &mut self.services[index];
        let words = context.registry().slot_words();
        let table = words.cell(service.slot.cell).ring();
        let memory = service.views.memory(context.peers());
        let Some((_, head)) = find_head(&memory, table, self.gid.0, &mut service.hint) else {
            return memory.check_mapped().map(|()| None);
        };
        Ok(words.is_registered(&service.slot).then_some(head))
    }

    /// Reads the next response of one service. `Ok(None)`: that response is gone, or has to be tried again. After an
    /// outer error the response stays unread. An inner error comes from `sink`, and the response is consumed.
    fn read(
        &mut self,
        context: &Context,
        index: usize,
        sequence: u64,
        sink: Sink<'_>,
    ) -> Result<Option<Result<SlotMeta>>> {
        let hazard = LazyHazard::new(context.registry());
        let service = &mut self.services[index];
        let words = context.registry().slot_words();
        let hot = words.cell(service.slot.cell);
        let memory = service.views.memory(context.peers());
        let Some((entry, _)) = find_head(&memory, hot.ring(), self.gid.0, &mut service.hint) else {
            return memory.check_mapped().map(|()| None);
        };
        let (slot, owner) = (service.slot, service.context);
        let buffer = self.buffer.get_or_insert_default();
        let read = ring::read(&memory, entry.ring(), owner, sequence, &hazard, buffer, |meta, body| {
            // The service's table of response rings may have been replaced since the entry was found, or the slot may
            // have a new owner. Then the bytes are no response to this client.
            if !entry.is_current(hot.ring()) || !words.is_registered(&slot) {
                return None;
            }
            Some(sink(Incoming::of(&meta, body)).map(|()| meta))
        });
        // `Lapped` means that the response was retired. Any other miss in the ring of a live service means damage.
        let is_damaged = read.as_ref().is_err_and(|miss| *miss != ReadError::Lapped)
            && context.registry().graph().slot_state(slot.id) == Some(SlotState::Live);
        let read = match read {
            Ok(read) => memory.check_not_truncated().map(|()| read)?,
            Err(_) => memory.check_mapped().and(hazard.check_acquired()).map(|()| None)?,
        };
        if read.is_none() && !entry.is_current(hot.ring()) {
            // The table was replaced. The caller tries again, and finds the entry in the new table.
            return Ok(None);
        }
        service.watermark = sequence;
        if self.is_lossless {
            context.registry().own(self.client).acknowledge_response(slot.id, sequence);
        }
        if read.is_none() {
            let cause = if is_damaged { LossCause::Damaged } else { LossCause::Shortage };
            self.losses.add(context.registry(), 1, cause, LOGGED);
        }
        Ok(read)
    }

    /// Records the take of a response, and returns the response's metadata.
    fn describe(&mut self, context: &Context, meta: &SlotMeta) -> ServiceInfo {
        context.registry().record_taken(&self.own_slot, meta.sent_at);
        self.last_received = self.last_received.max(meta.sent_at);
        ServiceInfo {
            source_timestamp: meta.source_timestamp,
            received_timestamp: wall_at(self.last_received),
            client: self.gid,
            sequence: Related::request_of(meta),
        }
    }

    /// Clears the unread bits whose services have no unread response. Several services may share one bit.
    fn prune(&mut self, context: &Context) {
        for bit in bits(self.active) {
            let unread = (0..self.services.len()).any(|index| {
                class_bit(self.services[index].slot.id) == bit && !matches!(self.unread(context, index), Ok(None))
            });
            if unread {
                continue;
            }
            self.active &= !bit;
            let words = context.registry().slot_words();
            if !self.services.iter().all(|service| words.is_registered(&service.slot)) {
                self.scan(context.registry());
            }
            unread::finish(words.cell(self.own_slot.cell).draining(), bit);
        }
    }
}
