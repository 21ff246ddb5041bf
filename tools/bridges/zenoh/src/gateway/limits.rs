//! Finds out what holds large messages back on a TCP link, so that the status can name it.

use super::tcp::Info;
use std::time::{Duration, Instant};

const STALLED: &str = "the link has had a dropout. Large messages and calls wait for TCP's next retransmission, which \
                       before Linux 6.15 can take as long again as the dropout";

const FOREIGN_QUEUE: &str = "another transfer fills the link's queue, and large messages get only a part of the link. \
                             Limit the rate of that transfer";

const WITHOUT_BBR: &str =
    "the link loses packets, and without BBR, TCP then uses only a part of it. Run `sudo modprobe \
                           tcp_bbr` on the host, and start the bridge again";

const LONG_CALL: &str = "a long request or response delays the other calls. Send bulk data on a topic";

/// The bridge's own messages fill the queues for much less than this.
const LONG_QUEUE: Duration = Duration::from_millis(100);

const LONG_WAIT_OF_CALL: Duration = Duration::from_secs(1);

/// A link loses packets if it has sent so many segments again, with no long pause in between.
const MANY_RETRANSMISSIONS: u32 = 10;

/// A limit is named for this long after it has last shown.
const RECENT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Limits {
    least_round_trip: Option<Duration>,
    retransmitted: u32,
    /// How many segments were sent again since the last long pause, and when the last one was.
    recent_retransmissions: Option<(u32, Instant)>,
    last: Option<(&'static str, Instant)>,
}

impl Limits {
    /// Call this several times a second. `wait_of_calls` is for how long the oldest call has been queued.
    pub(super) fn review(
        &mut self,
        now: Instant,
        tcp: &Info,
        has_bbr: bool,
        wait_of_calls: Duration,
    ) -> Option<&'static str> {
        let least_round_trip = self.least_round_trip.map_or(tcp.round_trip, |least| least.min(tcp.round_trip));
        self.least_round_trip = Some(least_round_trip);
        let loses_packets = self.count_retransmissions(now, tcp) >= MANY_RETRANSMISSIONS;
        let limits = [
            (tcp.is_stalled, STALLED),
            (tcp.round_trip > least_round_trip + LONG_QUEUE, FOREIGN_QUEUE),
            (loses_packets && !has_bbr, WITHOUT_BBR),
            (wait_of_calls > LONG_WAIT_OF_CALL, LONG_CALL),
        ];
        if let Some((_, limit)) = limits.into_iter().find(|(holds, _)| *holds) {
            self.last = Some((limit, now));
        }
        self.last.filter(|(_, shown)| now - *shown < RECENT).map(|(limit, _)| limit)
    }

    /// The recent retransmissions, without those of a dropout.
    fn count_retransmissions(&mut self, now: Instant, tcp: &Info) -> u32 {
        let new = tcp.retransmitted.wrapping_sub(self.retransmitted);
        self.retransmitted = tcp.retransmitted;
        let recent = self.recent_retransmissions.filter(|(_, last)| now - *last < RECENT);
        let count = recent.map_or(0, |(count, _)| count);
        let is_dropout =
            tcp.is_stalled || self.last.is_some_and(|(limit, at)| limit == STALLED && now - at < RECENT / 10);
        if new == 0 || is_dropout {
            return 0;
        }
        self.recent_retransmissions = Some((count.saturating_add(new), now));
        count.saturating_add(new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_limit_is_named_while_it_holds_and_for_ten_seconds() {
        let (mut limits, begun) = (Limits::default(), Instant::now());
        let mut review = |second, round_trip, retransmitted, is_stalled, has_bbr| {
            let tcp = Info { round_trip: Duration::from_millis(round_trip), retransmitted, is_stalled };
            limits.review(begun + Duration::from_secs(second), &tcp, has_bbr, Duration::ZERO)
        };
        assert_eq!(review(0, 60, 0, false, false), None);
        assert_eq!(review(1, 100, 50, false, true), None);
        assert_eq!(review(20, 60, 55, false, false), None);
        assert_eq!(review(22, 60, 60, false, false), Some(WITHOUT_BBR));
        assert_eq!(review(23, 400, 60, false, false), Some(FOREIGN_QUEUE));
        assert_eq!(review(40, 60, 90, true, false), Some(STALLED));
        assert_eq!(review(49, 60, 90, false, false), Some(STALLED));
        assert_eq!(review(50, 60, 90, false, false), None);
    }
}
