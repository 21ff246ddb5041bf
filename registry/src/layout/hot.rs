//! The hot cell of an endpoint: what its peers touch for every sample. One cache line for each slot.

use super::words::words;
use crate::matching::hot_qos::{FINISHED, HotQos};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::ending;
use shoal_shm::sync::{AtomicU64, Ordering};

/// The position of the mask of doorbells in the word `owner`.
const DOORBELLS_AT: u32 = 16;

words! {
    /// An endpoint's hot cell: the cache line of shared words that its peers access for every sample. Another entity
    /// may reuse the slot at any time. So a value that was read from the cell is valid only if the slot's directory
    /// word, or [`ctx_id`](HotCell::ctx_id), is unchanged afterwards. The accessors explain the fields.
    pub struct HotCell {
        pending: AtomicU64,
        draining: AtomicU64,
        head: AtomicU64,
        ring: AtomicU64,
        match_key: AtomicU64,
        qos: AtomicU64,
        /// `{endpoint:32 | mask of doorbells:16 | context index:16}`.
        owner: AtomicU64,
        ctx_id: AtomicU64,
    }
}

impl HotCell {
    /// For a reader: the classes (`slot index % 64`) of data writers that have committed a sample since the reader last
    /// took the bits. Peers set bits, and the reader clears them.
    pub fn pending(&self) -> &AtomicU64 {
        &self.pending
    }

    /// For a reader: the classes that it has taken from [`pending`](Self::pending) and has not read to the end. Only
    /// the reader writes this word.
    pub fn draining(&self) -> &AtomicU64 {
        &self.draining
    }

    /// For a publisher or client: the last committed sequence number, or 0. Only the owner writes this word.
    pub fn head(&self) -> &AtomicU64 {
        &self.head
    }

    /// The descriptor of what the endpoint sends, or 0: the ring of a publisher or client, or a service's table with a
    /// ring for each client. Only the owner writes this word.
    pub fn ring(&self) -> &AtomicU64 {
        &self.ring
    }

    /// Whether a publisher or service may have committed anything. A service has no head, but creates its table when it
    /// first answers a client. A publisher with a journal may have messages from an earlier publisher.
    pub(crate) fn has_samples(&self) -> bool {
        self.qos().is_journaled() || self.head.load(Ordering::Acquire) != 0 || self.ring.load(Ordering::Acquire) != 0
    }

    /// The hash of topic and type that [`match_key`](crate::match_key) made.
    pub fn match_key(&self) -> u64 {
        self.match_key.load(Ordering::Relaxed)
    }

    /// The part of the QoS profile that every peer needs. A data reader's depth may be more than its QoS profile says:
    /// see [`OwnSlot::set_kept_depth`](crate::OwnSlot::set_kept_depth).
    #[inline]
    pub fn qos(&self) -> HotQos {
        HotQos(self.qos.load(Ordering::Relaxed))
    }

    /// The QoS word, in which the owner sets flags for its peers. Only the owner writes it.
    pub(crate) fn flags(&self) -> &AtomicU64 {
        &self.qos
    }

    /// Changes the depth that peers see. Only the owner does this.
    pub(crate) fn set_depth(&self, depth: u32) {
        let mut qos = self.qos();
        // Another thread of the owner may set a flag meanwhile.
        while let Err(now) =
            self.qos.compare_exchange_weak(qos.0, qos.with_depth(depth).0, Ordering::Relaxed, Ordering::Relaxed)
        {
            qos = HotQos(now);
        }
    }

    /// The index of the owning context, and the endpoint's number in it.
    #[inline]
    pub fn owner(&self) -> (u16, u32) {
        let w = self.owner.load(Ordering::Relaxed);
        (w as u16, (w >> 32) as u32)
    }

    /// The doorbells at which threads of the owner wait for what peers send to this endpoint: one bit for each. Read
    /// them after marking the endpoint and then executing a `fence(SeqCst)`.
    #[inline]
    pub fn doorbells(&self) -> u16 {
        (self.owner.load(Ordering::Relaxed) >> DOORBELLS_AT) as u16
    }

    /// Adds a doorbell to those that peers ring for this endpoint. Only the owner calls this.
    pub(crate) fn add_doorbell(&self, doorbell: DoorbellId) {
        self.owner.fetch_or(u64::from(doorbell.name()) << DOORBELLS_AT, Ordering::Relaxed);
    }

    /// Removes a doorbell from those that peers ring for this endpoint. Only the owner calls this.
    pub(crate) fn remove_doorbell(&self, doorbell: DoorbellId) {
        self.owner.fetch_and(!(u64::from(doorbell.name()) << DOORBELLS_AT), Ordering::Relaxed);
    }

    /// The random id of the owning context.
    pub fn ctx_id(&self) -> u64 {
        self.ctx_id.load(Ordering::Relaxed)
    }

    /// Prepares the cell for the context that has just claimed the slot: no samples, no ring, the given identity.
    pub(crate) fn reset(&self, match_key: u64, qos: HotQos, owner: (u16, u32), ctx_id: u64) {
        for word in [&self.pending, &self.draining, &self.head, &self.ring] {
            word.store(0, Ordering::Relaxed);
        }
        self.match_key.store(match_key, Ordering::Relaxed);
        self.qos.store(qos.0, Ordering::Relaxed);
        self.owner.store(u64::from(owner.0) | u64::from(owner.1) << 32, Ordering::Relaxed);
        self.ctx_id.store(ctx_id, Ordering::Relaxed);
    }

    /// The last sequence number of a publisher that has finished its stream. `None` while the stream continues.
    pub fn last_of_finished(&self) -> Option<u64> {
        ending::last(&self.qos, FINISHED, &self.head)
    }

    /// Finishes the stream. Only the owner does this, after its last commit.
    pub(crate) fn finish(&self) {
        ending::finish(&self.qos, FINISHED);
    }
}
