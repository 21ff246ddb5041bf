//! Times that stay meaningful after a reboot, although CLOCK_MONOTONIC restarts at each boot.

use std::sync::OnceLock;

use crate::values::clock::{mono_ns, wall_at};

/// One point in time, on both the monotonic clock and the wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timestamp {
    /// The kernel's `boot_id`, or zeros if it is unknown.
    pub(crate) boot: [u8; 16],
    /// Nanoseconds of CLOCK_MONOTONIC.
    pub(crate) mono: u64,
    /// Nanoseconds since 1970.
    pub(crate) wall: i64,
}

impl Timestamp {
    pub(crate) fn now() -> Timestamp {
        let mono = mono_ns();
        Timestamp { boot: boot(), mono, wall: wall_at(mono) }
    }

    /// The nanoseconds that have passed since this moment. Uses the wall clock if the machine has rebooted since.
    pub(crate) fn age(self) -> u64 {
        let now = Timestamp::now();
        if self.is_of_this_boot() {
            return now.mono.saturating_sub(self.mono);
        }
        u64::try_from(now.wall.saturating_sub(self.wall)).unwrap_or(0)
    }

    /// This moment as a CLOCK_MONOTONIC time of the current boot, for ordering messages. A moment of an earlier boot is
    /// mapped to its seconds since 1970, read as nanoseconds. That keeps such moments in order, and puts them about two
    /// seconds after boot, before any program runs.
    pub(crate) fn sent_at(self) -> u64 {
        if self.is_of_this_boot() { self.mono } else { u64::try_from(self.wall / 1_000_000_000).unwrap_or(0).max(1) }
    }

    fn is_of_this_boot(self) -> bool {
        self.boot == boot() && self.boot != [0; 16]
    }
}

fn boot() -> [u8; 16] {
    static BOOT: OnceLock<[u8; 16]> = OnceLock::new();
    if let Some(known) = BOOT.get() {
        return *known;
    }
    // Do not cache a failure: the process may have a free descriptor for the file next time.
    let Some(text) = crate::values::machine::boot_id() else { return [0; 16] };
    *BOOT.get_or_init(|| {
        let digits: String = text.chars().filter(char::is_ascii_hexdigit).collect();
        u128::from_str_radix(&digits, 16).unwrap_or(0).to_be_bytes()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_sent_before_the_machine_was_started_is_older_than_everything_since_and_in_order() {
        let now = Timestamp::now();
        let before =
            |seconds: i64| Timestamp { boot: [9; 16], mono: u64::MAX / 2, wall: now.wall - seconds * 1_000_000_000 };
        assert!(before(100).sent_at() < before(50).sent_at() && before(50).sent_at() < now.sent_at());
        assert!((50_000_000_000..60_000_000_000).contains(&before(50).age()));
        assert_eq!(before(-50).age(), 0, "the wall clock was set back");
        assert!(now.age() < 10_000_000_000);
    }
}
