//! Responses: the service has a table in its memory, with one small ring for each client. That way a response wakes
//! only the client that called, and can overwrite only that client's earlier responses.
//!
//! If both ends are reliable and KEEP_ALL, no unread response is overwritten. The client stores the last response that
//! it has read in the registry, and the service waits for room, or fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use shoal_registry::{Gid, HotCell, KEEP_ALL_DEPTH, Rank, Registry, SERVICE_DEPTH, SlotId};
use shoal_shm::arena::{AllocError, Cache, MAX_IDLE_BYTES};
use shoal_shm::offer::{LARGE, Route};
use shoal_shm::responses::ResponseTable;
use shoal_shm::ring::Writer;
use shoal_shm::sync::AtomicU64;
use shoal_shm::timeline::Step;
use shoal_shm::unread;

use crate::domain::callbacks::on_send::doorbells_to_ring;
use crate::domain::context::Context;
use crate::domain::matching::kept;
use crate::domain::memory::closed_writers::WriterMemory;
use crate::domain::memory::shares::MIN_QUEUE_BYTES;
use crate::domain::wakeup::adaptive_spin;
use crate::domain::wakeup::unread_marks::{class_bit, hot_cell, is_drained, wants_unread};
use crate::values::clock::mono_ns;
use crate::values::error::{Error, Result};
use crate::values::messages::{Outgoing, Related};
use crate::writing::back_pressure::{in_flight, poll_for_room};
use crate::writing::budget::{ceiling, share_rule};
use crate::writing::kept_samples::count_drop_of_oldest;
use crate::writing::quota::{Growth, Quota};
use crate::writing::sample::{Sample, Scratch, no_memory, stride_for};

/// The response rings of one service.
pub(crate) struct Responses {
    service: SlotId,
    /// The service is reliable and KEEP_ALL.
    is_lossless: bool,
    clients: BTreeMap<ClientKey, ClientRing>,
    table: Option<ResponseTable>,
    /// The unused indices of `table`.
    free: Vec<usize>,
    scratch: Scratch,
    cache: Cache,
    /// The rings of clients that have gone. `remember` frees each once no reader uses the memory of its responses.
    closing: Vec<Writer>,
    /// The clients whose rings have [`LARGE`] responses, which are freed once they are read. Smaller responses stay
    /// until the client's next one.
    with_large: Vec<ClientKey>,
}

/// A client's GID as a number, which compares faster than bytes.
type ClientKey = u128;

struct ClientRing {
    client: SlotId,
    /// The ring's index in the table, and its writer. `None` until the first response.
    ring: Option<(usize, Writer)>,
    quota: Quota,
}

impl Responses {
    pub(crate) fn new(context: &Context, service: SlotId, is_lossless: bool) -> Self {
        Self {
            service,
            is_lossless,
            clients: BTreeMap::new(),
            table: None,
            free: Vec::new(),
            scratch: Scratch::new(),
            cache: context.new_cache(),
            closing: Vec::new(),
            with_large: Vec::new(),
        }
    }

    /// Records the registry slot of a client whose request was taken, and forgets clients that are gone.
    pub(crate) fn remember(&mut self, context: &Context, client: Gid, slot: SlotId) {
        let client = ClientKey::from_ne_bytes(client.0);
        if self.clients.contains_key(&client) {
            return;
        }
        let registry = context.registry();
        if registry.shortage().check_ipc_namespaces() {
            self.cache.leave_system_v();
            // Without memory for the table, such a client counts its responses as lost.
            if self.table.as_ref().is_some_and(|table| self.cache.is_system_v(table.block())) {
                let _ = self.grow_table(registry);
            }
        }
        let is_gone = |ring: &ClientRing| registry.graph().slot_state(ring.client).is_none();
        let gone: Vec<_> = self.clients.iter().filter(|(_, ring)| is_gone(ring)).map(|(client, _)| *client).collect();
        for client in gone {
            self.forget(client);
        }
        // The rings in `closing` are no longer in the table, so `close` gets a dummy instead of the table's word that
        // locates the ring.
        let descriptor = AtomicU64::new(0);
        let is_held = &mut |chunk| registry.hazard_scan().hazard_held_by_any(chunk);
        self.closing.retain_mut(|writer| !writer.close(&mut self.cache, &descriptor, is_held));
        self.clients.insert(client, ClientRing { client: slot, ring: None, quota: Quota::default() });
    }

    fn forget(&mut self, client: ClientKey) {
        let Some((index, writer)) = self.clients.remove(&client).and_then(|client| client.ring) else { return };
        if let Some(table) = &self.table {
            table.release(&self.cache, index);
        }
        self.free.push(index);
        self.closing.push(writer);
    }

    /// Writes a response into the client's ring, and wakes the client. Drops the response if the client is gone or has
    /// shut down.
    pub(crate) fn send(
        &mut self,
        context: &Arc<Context>,
        client: Gid,
        sequence: i64,
        message: &dyn Outgoing,
    ) -> Result<()> {
        let registry = context.registry();
        let size = message.size()?;
        let client = ClientKey::from_ne_bytes(client.0);
        let Some(known) = self.clients.get(&client).filter(|known| registry.graph().slot_state(known.client).is_some())
        else {
            return Ok(());
        };
        let slot = known.client;
        let cell = hot_cell(registry, slot)?;
        if registry.graph().has_shut_down(cell) {
            return Ok(());
        }
        if self.is_lossless && cell.qos().is_lossless() {
            self.wait_for_room(context, client, size)?;
        }
        let sample = Sample::with(message, size, Related::Request(sequence));
        let mut written = self.write(context, client, slot, &sample);
        if is_full(&written) {
            let mut reclaimer = context.reclaimer_for(size as u64 + self.growth_for(client));
            while is_full(&written) && reclaimer.make_room() {
                written = self.write(context, client, slot, &sample);
            }
        }
        written?;
        adaptive_spin::record_copy(size);
        unread::mark_after_commit(cell.pending(), class_bit(self.service));
        if let Some(ClientRing { ring: Some((_, writer)), .. }) = self.clients.get_mut(&client) {
            // Let other processes evict large responses. No chunk is exempt, because a service keeps no loans.
            writer.offer(&self.cache, Route { sender: self.service.word(), addressee: slot.word() }, |_| false);
        }
        let waker = registry.waker();
        waker.wake_mask(cell.owner().0, doorbells_to_ring(registry, waker, slot, cell));
        // Only a cache above `MAX_IDLE_BYTES` bytes is worth the search for unused blocks.
        if self.cache.bytes() > MAX_IDLE_BYTES {
            self.cache.tidy(mono_ns());
        }
        Ok(())
    }

    /// Waits until a lossless client has room for a response of `size` bytes, or has gone.
    #[cold]
    fn wait_for_room(&mut self, context: &Context, client: ClientKey, size: usize) -> Result<()> {
        let own = hot_cell(context.registry(), self.service)?;
        poll_for_room(context, own, || self.has_room(context, client, size)).ok_or_else(|| {
            Error::Timeout(
                "a reliable KEEP_ALL client has no room for this response, because it has not taken the earlier ones; \
                 spin that client"
                    .into(),
            )
        })
    }

    /// Frees the responses that a lossless client has read. Returns whether the others leave room for one more.
    fn has_room(&mut self, context: &Context, client: ClientKey, size: usize) -> bool {
        let registry = context.registry();
        let Some(ClientRing { client: slot, ring: Some((_, writer)), quota }) = self.clients.get_mut(&client) else {
            return true;
        };
        let is_behind = |cell: &&HotCell| wants_unread(registry, cell, class_bit(self.service));
        let cell = registry.graph().hot(slot.index).filter(is_behind);
        let Some(cell) = cell.filter(|_| registry.graph().slot_state(*slot).is_some()) else { return true };
        let read = registry.graph().last_response(*slot, self.service);
        let unread = read.map_or(u64::MAX, |read| read.samples_before(writer.head()));
        while writer.kept() as u64 > unread {
            writer
                .retire_oldest(&mut self.cache, &mut |chunk| registry.hazard_scan().hazard_held(cell.owner().0, chunk));
        }
        let needed = needed_for(writer, size);
        writer.kept() < in_flight(KEEP_ALL_DEPTH, size) as usize
            && (writer.kept() == 0 || needed <= MIN_QUEUE_BYTES || needed <= share_of(context, quota, writer, size))
    }

    /// Frees the large responses that their clients have read, and those of clients that have gone. The next response
    /// can then reuse that memory, whichever client it is for.
    fn free_read_responses(&mut self, registry: &Registry) {
        let bit = class_bit(self.service);
        self.with_large.retain(|client| {
            let Some(ClientRing { client: slot, ring: Some((_, writer)), .. }) = self.clients.get_mut(client) else {
                return false;
            };
            let has_read = registry.graph().hot(slot.index).is_none_or(|cell| !wants_unread(registry, cell, bit));
            let is_done = has_read || registry.graph().slot_state(*slot).is_none();
            if is_done {
                writer.retire_all(&mut self.cache, &mut |chunk| registry.hazard_scan().hazard_held_by_any(chunk));
            }
            !is_done
        });
    }

    fn write(&mut self, context: &Context, client: ClientKey, slot: SlotId, sample: &Sample<'_>) -> Result<()> {
        let registry = context.registry();
        self.make_ring(context, client).map_err(|source| no_memory(sample.size, source))?;
        self.free_read_responses(registry);
        let cell = hot_cell(registry, slot)?;
        let (Some(table), Some(known)) = (&self.table, self.clients.get_mut(&client)) else { return Ok(()) };
        let Some((index, writer)) = known.ring.as_mut() else { return Ok(()) };
        // If the client has read everything, keep only the new response. Otherwise queue responses up to the depth, and
        // drop the oldest ones that exceed the client's share of memory.
        let has_read_all = is_drained(cell, class_bit(self.service));
        let depth = || kept(cell.qos().history(), cell.qos().depth()).clamp(SERVICE_DEPTH, KEEP_ALL_DEPTH);
        writer.set_window(if has_read_all { 1 } else { depth() });
        let reader = cell.owner().0;
        let is_held = &mut |chunk| registry.hazard_scan().hazard_held(reader, chunk);
        let may_drop = !has_read_all && !(self.is_lossless && cell.qos().is_lossless());
        if may_drop && needed_for(writer, sample.size) > MIN_QUEUE_BYTES {
            let share = share_of(context, &mut known.quota, writer, sample.size);
            while needed_for(writer, sample.size) > share && writer.kept() > 1 {
                count_drop_of_oldest(registry, self.service, writer, &self.cache);
                writer.retire_oldest(&mut self.cache, is_held);
            }
        }
        let reserved = writer.reserve(&mut self.cache, sample.size).map_err(|source| no_memory(sample.size, source))?;
        let prepared = sample.prepare(reserved, &mut self.cache, writer, &mut self.scratch)?;
        let sent = table.commit(&mut self.cache, *index, |cache, head, ring| {
            prepared.commit(cache, writer, &self.scratch, head, ring, is_held)
        });
        registry.timeline().record(Step::Send, self.service.index as u16, writer.last_meta().sent_at);
        if writer.kept_bytes() >= LARGE && !self.with_large.contains(&client) {
            self.with_large.push(client);
        }
        sent.map(|_| ())
    }

    /// How many bytes the client's ring needs for the slot of the next response.
    fn growth_for(&self, client: ClientKey) -> u64 {
        self.clients.get(&client).and_then(|known| known.ring.as_ref()).map_or(0, |(_, writer)| writer.growth())
    }

    /// Gives the client a ring and an entry in the table, unless the client has them already.
    fn make_ring(&mut self, context: &Context, client: ClientKey) -> std::result::Result<(), AllocError> {
        if self.clients.get(&client).is_none_or(|known| known.ring.is_some()) {
            return Ok(());
        }
        let index = match self.free.pop() {
            Some(index) => index,
            None => self.next_index(context.registry())?,
        };
        let Some(table) = &self.table else { return Ok(()) };
        table.assign(&self.cache, index, client.to_ne_bytes());
        if let Some(known) = self.clients.get_mut(&client) {
            known.ring = Some((index, Writer::new(context.registry().context_index(), stride_for(None), 1)));
        }
        Ok(())
    }

    fn next_index(&mut self, registry: &Registry) -> std::result::Result<usize, AllocError> {
        if let Some(index) = self.table.as_mut().and_then(ResponseTable::next_index) {
            return Ok(index);
        }
        self.grow_table(registry)?;
        Ok(self.table.as_mut().and_then(ResponseTable::next_index).unwrap_or(0))
    }

    fn grow_table(&mut self, registry: &Registry) -> std::result::Result<(), AllocError> {
        let Some(hot) = registry.graph().hot(self.service.index) else { return Ok(()) };
        let larger = ResponseTable::create_or_grow(&mut self.cache, hot.ring(), self.table.as_ref())?;
        if let Some(old) = self.table.replace(larger) {
            self.cache.free_later(old.block());
        }
        Ok(())
    }

    /// The memory of all rings, which outlives the service: responses stay until they are read.
    pub(crate) fn take_memory(&mut self, context: &Context) -> WriterMemory {
        let rings =
            std::mem::take(&mut self.clients).into_values().filter_map(|client| client.ring).map(|(_, writer)| writer);
        let writers = rings.chain(self.closing.drain(..)).collect();
        let cache = std::mem::replace(&mut self.cache, context.new_cache());
        WriterMemory { cache, writers, table: self.table.take().map(|table| table.block()), queue: None, journal: None }
    }
}

fn is_full(written: &Result<()>) -> bool {
    matches!(written, Err(Error::Alloc { source, .. }) if matches!(**source, AllocError::NoSpace { .. }))
}

/// How many bytes a ring uses with one more response of `size` bytes.
fn needed_for(writer: &Writer, size: usize) -> u64 {
    writer.kept_bytes() + writer.region_bytes() + writer.growth() + size as u64
}

/// How many bytes the unread responses to one client may use: the share by `rule`, capped by `ceiling`.
fn share_of(context: &Context, quota: &mut Quota, writer: &Writer, size: usize) -> u64 {
    let owned = writer.kept_bytes() + writer.region_bytes();
    let needed = needed_for(writer, size);
    let ceiling = &|space| ceiling(context, space, writer, size, needed - owned, needed);
    let is_awaited = true; // A caller waits for each response.
    let rule = share_rule(writer, size, is_awaited);
    quota.share_for(context, &Growth { owned, needed, rule, ceiling, at_risk: Some(Rank::Queued), ring_of: None })
}
