//! Times that outlive the machine's start in which they were taken. CLOCK_MONOTONIC begins anew with each start.

use std::sync::OnceLock;

use crate::values::clock::{mono_ns, wall_at};

/// One moment by both clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moment {
    /// Identifies the machine's start (`boot_id`); zeros: unknown.
    pub(crate) boot: [u8; 16],
    /// Nanoseconds of CLOCK_MONOTONIC.
    pub(crate) mono: u64,
    /// Nanoseconds since 1970.
    pub(crate) wall: i64,
}

impl Moment {
    pub(crate) fn now() -> Moment {
        let mono = mono_ns();
        Moment { boot: boot(), mono, wall: wall_at(mono) }
    }

    /// Nanoseconds since then: by the wall clock if the machine was started again.
    pub(crate) fn age(self) -> u64 {
        let now = Moment::now();
        if self.is_of_this_boot() {
            return now.mono.saturating_sub(self.mono);
        }
        u64::try_from(now.wall.saturating_sub(self.wall)).unwrap_or(0)
    }

    /// A time of CLOCK_MONOTONIC by which this moment can be compared with those of this start. Earlier starts have the
    /// seconds since 1970 as nanoseconds: they are in order, and no program runs so soon after a start.
    pub(crate) fn sent_at(self) -> u64 {
        match self.is_of_this_boot() {
            true => self.mono,
            false => u64::try_from(self.wall / 1_000_000_000).unwrap_or(0).max(1),
        }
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
    // A failure is not kept: the process may have a descriptor for the file next time.
    let Ok(text) = std::fs::read_to_string("/proc/sys/kernel/random/boot_id") else { return [0; 16] };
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
        let now = Moment::now();
        let before =
            |seconds: i64| Moment { boot: [9; 16], mono: u64::MAX / 2, wall: now.wall - seconds * 1_000_000_000 };
        assert!(before(100).sent_at() < before(50).sent_at() && before(50).sent_at() < now.sent_at());
        assert!((50_000_000_000..60_000_000_000).contains(&before(50).age()));
        assert_eq!(before(-50).age(), 0, "the wall clock was set back");
        assert!(now.age() < 10_000_000_000);
    }
}
