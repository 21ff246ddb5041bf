//! How the publishers of a computer share the file system of shared memory.
//!
//! The rule is that of a network switch whose ports share one buffer: a queue may be only as long as the free space
//! allows. So no publisher needs to know what the others have, and programs that are not ROS nodes count, too.

use shoal_shm::segment::Space;

/// Every publisher may use this many bytes, however full the file system is.
const MIN_SHARE_BYTES: u64 = 32 << 10;

/// The bytes that are kept free for new messages: a quarter of the file system.
fn reserve(space: Space) -> u64 {
    space.total / 4
}

/// The share that is left when others have used up the reserve, so that small topics keep their queues. It is small,
/// because many publishers may take it.
fn least_share(space: Space, available: u64) -> u64 {
    (available / 64).min(space.total / 128).max(MIN_SHARE_BYTES)
}

/// How many bytes a publisher may use in total before it drops samples that slow readers have not read, or waits for
/// those readers. `owned` is how many it uses now.
///
/// A publisher may use as many bytes as would then remain free beyond the reserve.
pub(crate) fn share(space: Space, owned: u64) -> u64 {
    let available = space.free.saturating_add(owned);
    (available.saturating_sub(reserve(space)) / 2).max(least_share(space, available))
}

/// Like [`share`], for a queue of samples that are too small to be evicted. Such queues leave twice the reserve.
pub(crate) fn share_of_small(space: Space, owned: u64) -> u64 {
    let available = space.free.saturating_add(owned);
    (available.saturating_sub(2 * reserve(space)) / 2).max(least_share(space, available))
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
    fn small_topics_keep_their_queues_in_a_file_system_that_is_nearly_full() {
        assert_eq!(share(Space { free: 8 * MIB, total: 64 * MIB }, 0), MIB / 8);
        assert_eq!(share(Space { free: 0, total: 64 * MIB }, 0), MIN_SHARE_BYTES);
    }
}
