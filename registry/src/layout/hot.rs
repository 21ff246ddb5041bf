//! The hot cell of an endpoint: what its peers touch for every sample. One cache line for each slot.
//!
//! Words 0 to 3 mean one thing for data writers and another for data readers. Each meaning has an accessor of its own.
//! Use the one that fits the slot's kind.
//!
//! | word | publisher | subscription | service | client |
//! | --- | --- | --- | --- | --- |
//! | 0 | [`asserted`] | [`pending`] | [`pending`] | [`pending`] |
//! | 1 | [`wake_at`] | [`draining`] | [`draining`] | [`draining`] |
//! | 2 | [`head`] | [`ack_table`] | [`ack_table`] | [`head`] |
//! | 3 | [`ring`] | [`take_counts`] | [`response_table`] | [`ring`] |
//! | 4 to 7 | match key, QoS and flags, owner and doorbells, context id | the same | the same | the same |
//!
//! [`asserted`]: HotCell::asserted
//! [`pending`]: HotCell::pending
//! [`wake_at`]: HotCell::wake_at
//! [`draining`]: HotCell::draining
//! [`head`]: HotCell::head
//! [`take_counts`]: HotCell::take_counts
//! [`ring`]: HotCell::ring
//! [`ack_table`]: HotCell::ack_table
//! [`response_table`]: HotCell::response_table

use super::sizes::HOT_LEN;
use crate::diagnostics::reader_stats::TakeCounts;
use crate::matching::hot_qos::{FINISHED, HotQos};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::ending;
use shoal_shm::sync::{AtomicU64, Ordering};

/// The bit of [`HotCell::asserted`] which says that the publisher's process was found dead. No timestamp is large
/// enough to set this bit.
const DIED: u64 = 1 << 63;

const WORDS: usize = HOT_LEN / 8;
const MATCH_KEY: usize = 4;
const QOS: usize = 5;
/// `{endpoint:32 | mask of doorbells:16 | context index:16}`.
const OWNER: usize = 6;
const CTX_ID: usize = 7;

/// The position of the mask of doorbells in [`OWNER`].
const DOORBELLS_AT: u32 = 16;

/// An endpoint's hot cell: the cache line of shared words that its peers access for every sample. Another entity may
/// reuse the slot at any time. So a value that was read from the cell is valid only if the slot's directory word, or
/// [`ctx_id`](HotCell::ctx_id), is unchanged afterwards.
#[repr(transparent)]
pub struct HotCell([AtomicU64; WORDS]);

impl HotCell {
    #[inline]
    pub(crate) fn of(words: &[AtomicU64]) -> Option<&HotCell> {
        let array: &[AtomicU64; WORDS] = words.get(..WORDS)?.try_into().ok()?;
        // SAFETY: HotCell is repr(transparent) over this array, so both have the same layout and valid values. The new
        // reference has the lifetime of the old one, and is shared as well.
        Some(unsafe { &*(std::ptr::from_ref(array).cast::<HotCell>()) })
    }
}

/// Accessors for words 0 to 3, whose meaning depends on the kind of endpoint.
impl HotCell {
    /// For a reader: the classes (`slot index % 64`) of data writers that have committed a sample since the reader last
    /// took the bits. Peers set bits, and the reader clears them.
    pub fn pending(&self) -> &AtomicU64 {
        &self.0[0]
    }

    /// For a publisher: when it last asserted its liveliness, in ns of CLOCK_MONOTONIC, or 0. Its reaper adds [`DIED`].
    /// No other process writes this word.
    pub(crate) fn asserted(&self) -> &AtomicU64 {
        &self.0[0]
    }

    /// For a reader: the classes that it has taken from [`pending`](Self::pending) and has not read to the end. Only
    /// the reader writes this word.
    pub fn draining(&self) -> &AtomicU64 {
        &self.0[1]
    }

    /// For a publisher: the sequence number whose acknowledgement it waits for, or 0 if it is not waiting. Only the
    /// publisher writes this word.
    pub fn wake_at(&self) -> &AtomicU64 {
        &self.0[1]
    }

    /// For a publisher or client: the last committed sequence number, or 0. Only the owner writes this word.
    pub fn head(&self) -> &AtomicU64 {
        &self.0[2]
    }

    /// For a subscription: how many samples it has taken and missed, as a packed [`TakeCounts`]. Only the
    /// subscription writes this word.
    pub fn take_counts(&self) -> &AtomicU64 {
        &self.0[3]
    }

    /// Stores [`take_counts`](Self::take_counts). An unchanged value is not stored, so that an empty poll does not take
    /// the cache line away from the publishers.
    #[inline]
    pub fn store_take_counts(&self, now: TakeCounts) {
        if self.take_counts().load(Ordering::Relaxed) != now.word() {
            self.take_counts().store(now.word(), Ordering::Relaxed);
        }
    }

    /// For a publisher or client: the descriptor of its ring, or 0. Only the owner writes this word.
    pub fn ring(&self) -> &AtomicU64 {
        &self.0[3]
    }

    /// For a subscription or service: the descriptor of the table in which it records how far it has read each data
    /// writer, or 0. Only the owner writes this word.
    pub fn ack_table(&self) -> &AtomicU64 {
        &self.0[2]
    }

    /// For a service: the descriptor of the table that has a ring of responses for each client, or 0. Only the service
    /// writes this word.
    pub fn response_table(&self) -> &AtomicU64 {
        &self.0[3]
    }

    /// Whether a publisher or service may have committed anything. A service has no head, but creates its response
    /// table when it first answers a client. A publisher with a journal may have messages from an earlier publisher.
    pub(crate) fn has_samples(&self) -> bool {
        self.qos().is_journaled()
            || self.head().load(Ordering::Acquire) != 0
            || self.response_table().load(Ordering::Acquire) != 0
    }
}

/// Accessors for words 4 to 7, which have the same meaning for every endpoint.
impl HotCell {
    /// The hash of topic and type that [`match_key`](crate::match_key) made.
    pub fn match_key(&self) -> u64 {
        self.0[MATCH_KEY].load(Ordering::Relaxed)
    }

    /// The part of the QoS profile that every peer needs. A data reader's depth may be more than its QoS profile says:
    /// see [`OwnSlot::set_kept_depth`](crate::OwnSlot::set_kept_depth).
    #[inline]
    pub fn qos(&self) -> HotQos {
        HotQos(self.0[QOS].load(Ordering::Relaxed))
    }

    /// The QoS word, in which the owner sets flags for its peers. Only the owner writes it.
    pub(crate) fn flags(&self) -> &AtomicU64 {
        &self.0[QOS]
    }

    /// Changes the depth that peers see. Only the owner does this.
    pub(crate) fn set_depth(&self, depth: u32) {
        let mut qos = self.qos();
        // Another thread of the owner may set a flag meanwhile.
        while let Err(now) =
            self.0[QOS].compare_exchange_weak(qos.0, qos.with_depth(depth).0, Ordering::Relaxed, Ordering::Relaxed)
        {
            qos = HotQos(now);
        }
    }

    /// The index of the owning context, and the endpoint's number in it.
    #[inline]
    pub fn owner(&self) -> (u16, u32) {
        let w = self.0[OWNER].load(Ordering::Relaxed);
        (w as u16, (w >> 32) as u32)
    }

    /// The doorbells at which threads of the owner wait for what peers send to this endpoint: one bit for each. Read
    /// them after marking the endpoint and then executing a `fence(SeqCst)`.
    #[inline]
    pub fn doorbells(&self) -> u16 {
        (self.0[OWNER].load(Ordering::Relaxed) >> DOORBELLS_AT) as u16
    }

    /// Adds a doorbell to those that peers ring for this endpoint. Only the owner calls this.
    pub(crate) fn add_doorbell(&self, doorbell: DoorbellId) {
        self.0[OWNER].fetch_or(u64::from(doorbell.name()) << DOORBELLS_AT, Ordering::Relaxed);
    }

    /// Removes a doorbell from those that peers ring for this endpoint. Only the owner calls this.
    pub(crate) fn remove_doorbell(&self, doorbell: DoorbellId) {
        self.0[OWNER].fetch_and(!(u64::from(doorbell.name()) << DOORBELLS_AT), Ordering::Relaxed);
    }

    /// The random id of the owning context.
    pub fn ctx_id(&self) -> u64 {
        self.0[CTX_ID].load(Ordering::Relaxed)
    }

    /// Prepares the cell for the context that has just claimed the slot: no samples, no ring, the given identity.
    pub(crate) fn reset(&self, match_key: u64, qos: HotQos, owner: (u16, u32), ctx_id: u64) {
        let owner = u64::from(owner.0) | u64::from(owner.1) << 32;
        for (word, value) in self.0.iter().zip([0, 0, 0, 0, match_key, qos.0, owner, ctx_id]) {
            word.store(value, Ordering::Relaxed);
        }
    }
}

/// Liveliness that a publisher asserts itself.
impl HotCell {
    /// Records that the publisher is alive at `now`, in ns of CLOCK_MONOTONIC. Only the owner calls this, and it then
    /// wakes the peers that wait for liveliness changes.
    pub fn assert_alive(&self, now: u64) {
        // ORDERING(liveliness.assert): before the fence of the thread that then rings the doorbells. Pairs with
        // `last_assertion`, after the waiting thread's fence.
        self.asserted().store(now, Ordering::Release);
    }

    /// When the publisher last asserted its liveliness, in ns of CLOCK_MONOTONIC. 0: never.
    pub fn last_assertion(&self) -> u64 {
        // ORDERING(liveliness.assert): Acquire; pairs with `assert_alive`.
        self.asserted().load(Ordering::Acquire) & !DIED
    }
}

/// How a publisher's stream ends.
impl HotCell {
    /// The last sequence number of a publisher that has finished its stream. `None` while the stream continues.
    pub fn last_of_finished(&self) -> Option<u64> {
        ending::last(&self.0[QOS], FINISHED, self.head())
    }

    /// Finishes the stream. Only the owner does this, after its last commit.
    pub(crate) fn finish(&self) {
        ending::finish(&self.0[QOS], FINISHED);
    }

    /// Like [`last_of_finished`](Self::last_of_finished), for a publisher whose process was found dead.
    pub(crate) fn last_of_dead(&self) -> Option<u64> {
        ending::last(self.asserted(), DIED, self.head())
    }

    /// Marks the publisher's process as dead. Usually the reaper calls this: it has learnt of the death from the
    /// kernel, so it also sees everything that the process stored before. A proxy publisher calls this itself when its
    /// original on another computer has died.
    pub(crate) fn mark_broken(&self) {
        ending::finish(self.asserted(), DIED);
    }
}

#[cfg(test)]
mod models {
    use super::*;
    use shoal_shm::doorbell::Doorbell;
    use shoal_shm::model;
    use shoal_shm::sync::{Arc, AtomicU32, thread};

    /// A publisher asserts its liveliness, and rings a subscription that waits for this.
    fn first_assertion(ring: fn(&Doorbell<'_>) -> bool) {
        let cell: [AtomicU64; WORDS] = std::array::from_fn(|_| AtomicU64::new(0));
        let scene = Arc::new((cell, AtomicU32::new(0)));
        let theirs = scene.clone();
        let publisher = thread::spawn(move || {
            HotCell::of(&theirs.0).expect("a whole cell").assert_alive(5);
            ring(&Doorbell(&theirs.1))
        });
        let armed = Doorbell(&scene.1).arm();
        let asserted = HotCell::of(&scene.0).expect("a whole cell").last_assertion();
        let sleeps = asserted == 0 && scene.1.fetch_or(0, Ordering::Relaxed) == armed;
        let rang = publisher.join().expect("the publisher");
        assert!(!sleeps || rang, "{MISSED}");
    }

    const MISSED: &str = "the subscription sleeps and misses its publisher's assertion";

    model! {
        an_assertion_is_not_missed {
            edges: ["liveliness.assert", "park.ring"],
            claim: "a subscription that waits sees its publisher's assertion in its check, or is woken for it",
            scenes: [|| first_assertion(|doorbell| doorbell.wake())],
            twins: ["the fence before the ring": || first_assertion(|doorbell| doorbell.wake_after_fence()) => MISSED],
        }
    }
}
