//! Gives all processes of a domain the same monotonic clock, even if they are in different time namespaces.
//!
//! A time namespace adds an offset to CLOCK_MONOTONIC. Without a correction, the samples of other processes would seem
//! to be days old, or from the future.

use shoal_shm::futex::Deadline;
use std::fs::{read_link, read_to_string};

/// Makes [`Deadline`] use the host's clock. A process calls this each time that it enters a domain, because it may be a
/// forked child in a new time namespace. Where `/proc` does not show the offset, the last known offset stays in use.
pub(crate) fn use_host_clock() {
    let Some(offset) = read_to_string("/proc/self/timens_offsets").ok().as_deref().and_then(monotonic_offset) else {
        return;
    };
    // The file describes the namespace of the process's future children. After `unshare`, that differs from the
    // process's own namespace.
    let is_own = || read_link("/proc/self/ns/time").ok() == read_link("/proc/self/ns/time_for_children").ok();
    if offset != Deadline::offset() && is_own() {
        Deadline::set_offset(offset);
    }
}

/// Parses the offset of CLOCK_MONOTONIC from `timens_offsets`, in nanoseconds. Each line has a clock, seconds and
/// nanoseconds. Linux 5.6 gives the clock by number instead of by name.
fn monotonic_offset(offsets: &str) -> Option<i64> {
    offsets.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        words.next().filter(|clock| matches!(*clock, "monotonic" | "1"))?;
        let (seconds, nanos): (i64, i64) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        seconds.checked_mul(1_000_000_000)?.checked_add(nanos)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offset_is_that_of_the_monotonic_clock_and_may_be_negative() {
        assert_eq!(monotonic_offset("boottime 7 0\nmonotonic       86400         5\n"), Some(86_400_000_000_005));
        assert_eq!(monotonic_offset("1 -2 500000000\n7 9 0\n"), Some(-1_500_000_000));
        assert_eq!(monotonic_offset("boottime 7 0\n"), None);
    }
}
