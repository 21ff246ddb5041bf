//! How the publishers of a computer share the shared memory. This crate calls its whole
//! [capacity](shoal_shm::segment::Capacity) the *file system*, also if a part is in System V memory.
//!
//! The rule is that of a network switch whose ports share one buffer: a queue may be only as long as the free space
//! allows. So no publisher needs to know what the others have, and programs that are not ROS nodes count, too.
//!
//! A queue is the samples that one endpoint keeps. Its share is [`share_of_small`] if its samples are too small to be
//! evicted, [`share_of_calls`] if they are requests or responses, and [`share`] otherwise. The `limit_of_*` functions
//! are further caps on pinned memory and on expendable samples. In all formulas, `owned` is the queue's current size.

use shoal_shm::segment::Space;

/// The smallest share, however full the file system is.
const MIN_SHARE_BYTES: u64 = 32 << 10;

/// Every queue may use this many bytes, whatever the others use. They hold 15 short messages.
pub(crate) const MIN_QUEUE_BYTES: u64 = 8 << 10;

/// A domain may always pin this many bytes, so that a few queues keep their shares in a nearly full file system.
const MIN_PINNED_BYTES: u64 = 4 << 20;

/// The most bytes by which a [`grant`] exceeds a queue's size.
pub(crate) const MAX_GRANT_BYTES: u64 = 64 << 10;

/// The bytes that are kept free for new messages: a quarter of the file system.
fn reserve(space: Space) -> u64 {
    space.total / 4
}

/// The share that remains when others have filled even the reserve, so that small topics keep their queues. It is a
/// small fraction, because any number of publishers may each use this much.
fn min_share(space: Space, available: u64) -> u64 {
    (available / 64).min(space.total / 128).max(MIN_SHARE_BYTES)
}

/// How many bytes a publisher may use in total before it drops samples that slow readers have not read, or waits for
/// those readers.
///
/// The share is half of what is available beyond the reserve, so a full queue leaves as much free as it uses.
pub(crate) fn share(space: Space, owned: u64) -> u64 {
    let available = space.free.saturating_add(owned);
    (available.saturating_sub(reserve(space)) / 2).max(min_share(space, available))
}

/// Like [`share`], for a queue of samples that are too small to be evicted. These leave twice the reserve free.
pub(crate) fn share_of_small(space: Space, owned: u64) -> u64 {
    let available = space.free.saturating_add(owned);
    (available.saturating_sub(2 * reserve(space)) / 2).max(min_share(space, available))
}

/// A domain's memory in bytes. Large samples that QoS promises to deliver count as neither evictable nor pinned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Usage {
    /// What any process can free.
    pub(crate) evictable: u64,
    /// What only its owner can free: rings, small samples, and blocks that are not offered.
    pub(crate) pinned: u64,
}

/// How many pinned bytes a queue may have while memory [is tight](is_tight).
///
/// Many idle queues, each with its [`min_share`], would fill any file system. This limit has a different floor, a part
/// of the `headroom`. That reaches zero when others have pinned twice as much as is free or evictable.
pub(crate) fn limit_of_pinned(space: Space, usage: Usage, owned: u64) -> u64 {
    let available = space.free.saturating_add(owned);
    let of_others = usage.pinned.saturating_sub(owned);
    let headroom = available.saturating_add(usage.evictable).saturating_sub(of_others / 2);
    let ordinary_share = available.saturating_sub(2 * reserve(space)) / 2;
    ordinary_share.max(headroom / 32).max(guaranteed(usage, owned))
}

/// Like [`limit_of_pinned`], for a KEEP_LAST history. A history may be idle for ever, so this limit applies even before
/// memory is tight. Memory that can be evicted counts as free, so that no history shrinks for a queue of images. But
/// other programs cannot evict, so half of the reserve has to be really free.
pub(crate) fn limit_of_history(space: Space, usage: Usage, owned: u64) -> u64 {
    let with_evictable = Space { free: space.free.saturating_add(usage.evictable), ..space };
    let limit = limit_of_pinned(with_evictable, Usage { evictable: 0, ..usage }, owned);
    let really_free = space.free.saturating_add(owned).saturating_sub(reserve(space) / 2);
    limit.min(really_free.max(guaranteed(usage, owned)))
}

/// How many bytes a KEEP_ALL history may have: all that is free or can be evicted, except the reserve.
pub(crate) fn limit_of_whole_history(space: Space, usage: Usage, owned: u64) -> u64 {
    space.free.saturating_add(usage.evictable).saturating_add(owned).saturating_sub(reserve(space))
}

/// The pinned bytes that a queue may always have.
fn guaranteed(usage: Usage, owned: u64) -> u64 {
    MIN_PINNED_BYTES.saturating_sub(usage.pinned.saturating_sub(owned)).max(MIN_QUEUE_BYTES)
}

/// How many bytes a queue may use for expendable samples, however large its share is.
pub(crate) fn limit_of_expendable(space: Space) -> u64 {
    (space.total / 16).max(256 << 20)
}

/// Like [`limit_of_pinned`], for small expendable samples. Nobody can free those while their publisher is idle, so the
/// limit shrinks to its minimum as the other queues' pinned memory approaches a quarter of the file system.
pub(crate) fn limit_of_small_expendable(space: Space, usage: Usage, owned: u64) -> u64 {
    let of_others = usage.pinned.saturating_sub(owned);
    (reserve(space).saturating_sub(of_others) / 2).max(space.total / 256)
}

/// The size up to which a queue may grow before it queries the free space again. Thousands of queues may use their
/// grants much later, when less is free, so a grant is only slightly larger than the queue.
pub(crate) fn grant(space: Option<Space>, owned: u64) -> u64 {
    let step = space.map_or(MAX_GRANT_BYTES, |space| (owned / 16).max(space.total / 16_384));
    owned + step.clamp(MIN_QUEUE_BYTES / 2, MAX_GRANT_BYTES)
}

/// How many free bytes a context may keep reserved for its next allocations.
pub(crate) fn idle_limit(space: Space) -> u64 {
    space.total / 256
}

/// Like [`share`], for the requests of a client or the responses to it. The user waits for each call, so they may use
/// all free space except the reserve.
pub(crate) fn share_of_calls(space: Space, owned: u64) -> u64 {
    share(space, owned).max(space.free.saturating_add(owned).saturating_sub(reserve(space)))
}

/// Like [`share`], for large samples that a reliable reader's depth asks for, under the limit of a control group. That
/// limit leaves room for other programs already, and other nodes can evict these samples.
pub(crate) fn share_in_control_group(space: Space, owned: u64) -> u64 {
    share(space, owned).max(space.free.saturating_add(owned).saturating_sub(space.total / 16))
}

/// Whether less than the reserve is free.
pub(crate) fn is_short(space: Space) -> bool {
    space.free < reserve(space)
}

/// Whether less than twice the reserve is free. A publisher that has grown then makes the other publishers compute
/// their shares again.
pub(crate) fn is_tight(space: Space) -> bool {
    space.free < 2 * reserve(space)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn a_share_does_not_depend_on_how_much_of_it_is_taken() {
        let shares = [0, 10, 24].map(|owned| share(Space { free: (64 - owned) * MIB, total: 64 * MIB }, owned * MIB));
        assert_eq!(shares, [24 * MIB; 3]);
    }

    #[test]
    fn three_publishers_that_take_their_shares_leave_the_reserve() {
        let mut space = Space { free: 512 * MIB, total: 512 * MIB };
        for _ in 0..3 {
            space.free -= share(space, 0);
        }
        assert_eq!((space.free, is_short(space)), (176 * MIB, false));
    }

    #[test]
    fn twenty_queues_of_small_samples_leave_more_than_a_third() {
        let mut space = Space { free: 64 * MIB, total: 64 * MIB };
        for _ in 0..20 {
            space.free -= share_of_small(space, 0);
        }
        assert!(space.free > space.total / 3, "{space:?}");
    }

    #[test]
    fn two_hundred_queues_of_small_samples_that_grow_together_leave_room_for_an_image() {
        let mut space = Space { free: 64 * MIB, total: 64 * MIB };
        let mut owned = [0; 200];
        for queue in (0..200).cycle().take(20_000) {
            if owned[queue] + 8_000 <= share_of_small(space, owned[queue]) {
                owned[queue] += 8_000;
                space.free -= 8_000;
            }
        }
        assert!(space.free > 12 * MIB, "{space:?}");
    }

    #[test]
    fn any_number_of_pinned_queues_leave_the_reserve_beyond_their_minimum() {
        let mut space = Space { free: 64 * MIB, total: 64 * MIB };
        for _ in 0..10_000 {
            let usage = Usage { evictable: 0, pinned: space.total - space.free };
            space.free -= limit_of_pinned(space, usage, 0) - MIN_QUEUE_BYTES;
        }
        assert!(!is_short(space), "{space:?}");
    }

    #[test]
    fn small_topics_keep_their_queues_in_a_file_system_that_is_nearly_full() {
        assert_eq!(share(Space { free: 8 * MIB, total: 64 * MIB }, 0), MIB / 8);
        assert_eq!(share(Space { free: 0, total: 64 * MIB }, 0), MIN_SHARE_BYTES);
    }
}
