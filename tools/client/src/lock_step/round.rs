//! How long the contexts wait for their turns. In one *round* the player gives a turn to each context that has unread
//! messages. So a heartbeat that a wall timer sends may stay unread for as long as a round takes.

use std::time::Duration;

/// The turns since the end of the last round.
#[derive(Default)]
pub(super) struct Round {
    total: Duration,
    longest: Duration,
    /// The ID of the context that had the longest turn.
    slowest: u64,
}

impl Round {
    pub(super) fn add_turn(&mut self, context: u64, duration: Duration) {
        self.total += duration;
        if duration > self.longest {
            self.longest = duration;
            self.slowest = context;
        }
    }

    /// Ends the round. If it took a second or more, returns the context with the longest turn, and the seconds. These
    /// are rounded down to a power of two, so that a node that is always slow causes few different warnings.
    pub(super) fn end(&mut self) -> Option<(u64, u64)> {
        let Round { total, slowest, .. } = std::mem::take(self);
        Some((slowest, 1 << total.as_secs().checked_ilog2()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_turns_of_a_round_add_up_and_the_longest_one_is_blamed() {
        let mut round = Round::default();
        let mut end_after = |milliseconds: &[u64]| {
            for (context, time) in (0..).zip(milliseconds) {
                round.add_turn(context, Duration::from_millis(*time));
            }
            round.end()
        };
        assert_eq!(end_after(&[6000, 1]), Some((0, 4)));
        assert_eq!(end_after(&[400, 500]), None);
        assert_eq!(end_after(&[400, 500, 300]), Some((1, 1)));
        assert_eq!(end_after(&[]), None);
    }
}
