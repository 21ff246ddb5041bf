//! Finds the remote computers (sites) that have stopped answering, long before their links time out, and notices when
//! they answer again. A *receipt* is a site's acknowledgement of a feed's frames.
//!
//! A missing receipt proves nothing, because a long message may be on its way. So the site first gets an urgent probe
//! over TCP, and then probes over UDP while that is unanswered. TCP backs off exponentially during a dropout, so
//! datagrams get through first, and the feeds then use UDP until TCP has caught up. The probes go from end to end, so
//! they detect a dropout on any link of the path. A probe is a frame for the dummy feed `TCP_PROBE` or `UDP_PROBE`. The
//! field `round` carries a UDP probe's ID, which the answer repeats.

use crate::format::frame::{Id, Site, TCP_PROBE, UDP_PROBE};
use shoal_bridge_core::time::Time;
use shoal_bridge_feed::sender::UdpFallback;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// How often the feeds are checked, as long as they wait for answers. Probes are repeated at every second check.
const INTERVAL: Duration = Duration::from_millis(50);

/// The TCP probe is sent when a receipt is this much later than a round trip, and UDP probes when its answer is too.
const PROBE_AFTER: Duration = Duration::from_millis(150);

/// A site counts as silent when no frame has arrived from it for this long while it is probed.
const SILENT_AFTER: Duration = Duration::from_millis(350);

/// The time between probes doubles, up to this limit, whenever an answer arrives only after the next probe was sent.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// This many unanswered UDP probes in a row mean a dropout, and not merely a packet that TCP has to retransmit.
const DROPOUT_PROBES: u32 = 3;

/// The TCP probe is lost only if its link ends, so it is repeated only once per this many UDP probes.
const DATAGRAMS_PER_REPETITION: u32 = 8;

/// The oldest unanswered frame to a site.
pub(crate) struct Wait {
    pub(crate) since: Time,
    pub(crate) round_trip: Duration,
}

/// The state of a site whose TCP probe is unanswered.
struct Probing {
    /// When the probing began, or a frame came.
    last_frame: Time,
    next: Time,
    /// The time between two probes. It is at least a round trip, so that they do not fill a slow link.
    pause: Duration,
    /// The ID of this probing's first UDP probe, which differs from the IDs used before. The IDs count up from there.
    first: u32,
    /// How many UDP probes were sent, and which of them was answered last, counted from 1.
    sent: u32,
    answered: u32,
    fallback: UdpFallback,
}

#[derive(Default)]
pub(crate) struct SilenceDetector {
    probed: HashMap<Site, Probing>,
    /// When each awaited site last answered over TCP.
    answered: HashMap<Site, Time>,
    /// How many UDP probes were sent to all sites.
    sent: u32,
    /// The earliest time of the next [`poll`](Self::poll).
    pub(crate) next: Time,
}

impl SilenceDetector {
    /// Records a frame from a site. `answer` is the frame's feed and round, but only if the frame has the type of an
    /// answer: the site's own probes use the same IDs. Returns which feeds must use UDP from now on. `None`: the feeds
    /// have not waited for this frame.
    pub(crate) fn on_frame(&mut self, now: Time, from: Site, answer: Option<(Id, u32)>) -> Option<UdpFallback> {
        let probing = self.probed.get_mut(&from)?;
        probing.last_frame = now;
        let (feed, round) = answer?;
        let number = round.wrapping_sub(probing.first).wrapping_add(1);
        match feed {
            TCP_PROBE => {
                self.answered.insert(from, now);
                self.probed.remove(&from).filter(|probing| probing.sent > 0).map(|_| UdpFallback::None)
            }
            UDP_PROBE if (probing.answered + 1..=probing.sent).contains(&number) => {
                let had_dropout = number - probing.answered > DROPOUT_PROBES;
                probing.fallback =
                    probing.fallback.max(if had_dropout { UdpFallback::Long } else { UdpFallback::Short });
                probing.answered = number;
                if number < probing.sent {
                    probing.pause = LONGEST_PAUSE.min(2 * probing.pause);
                }
                Some(probing.fallback)
            }
            _ => None,
        }
    }

    /// Ends the UDP fallback to a site whose bridge has appeared or disappeared.
    pub(crate) fn end_fallback(&mut self, site: Site) {
        self.probed.entry(site).and_modify(|probing| probing.fallback = UdpFallback::None);
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.probed.is_empty() || !self.answered.is_empty()
    }

    /// Sends the probes that are due. `awaited` has the sites that owe an answer. Returns the silent sites.
    pub(crate) fn poll(
        &mut self,
        now: Time,
        awaited: &HashMap<Site, Wait>,
        mut send_probe: impl FnMut(Site, Id, u32),
    ) -> BTreeSet<Site> {
        self.next = now + INTERVAL;
        self.answered.retain(|site, _| awaited.contains_key(site));
        self.probed.retain(|site, probing| awaited.contains_key(site) || probing.fallback != UdpFallback::None);
        for (&site, &Wait { since, round_trip }) in awaited {
            let since = since.max(*self.answered.entry(site).or_default());
            if now - since >= PROBE_AFTER + round_trip && !self.probed.contains_key(&site) {
                send_probe(site, TCP_PROBE, 0);
                let probing = Probing {
                    last_frame: now,
                    next: now + PROBE_AFTER + round_trip,
                    pause: round_trip.max(2 * INTERVAL),
                    first: self.sent,
                    sent: 0,
                    answered: 0,
                    fallback: UdpFallback::None,
                };
                self.probed.insert(site, probing);
            }
        }
        for (&site, probing) in self.probed.iter_mut().filter(|(_, probing)| probing.next <= now) {
            send_probe(site, UDP_PROBE, probing.first.wrapping_add(probing.sent));
            probing.next = now + probing.pause;
            probing.sent += 1;
            self.sent = self.sent.wrapping_add(1);
            if probing.sent % DATAGRAMS_PER_REPETITION == 0 {
                send_probe(site, TCP_PROBE, 0);
            }
        }
        self.probed
            .iter()
            .filter(|(_, probing)| now - probing.last_frame >= SILENT_AFTER)
            .map(|(site, _)| *site)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::default() + Duration::from_millis(millis)
    }

    /// Returns the probes to a site that has been awaited from the start, and whether it is silent.
    fn poll(silence: &mut SilenceDetector, millis: u64) -> (Vec<(Id, u32)>, bool) {
        let (awaited, mut sent) = ([(7, Wait { since: at(0), round_trip: Duration::ZERO })].into(), Vec::new());
        let silent = silence.poll(at(millis), &awaited, |_, feed, round| sent.push((feed, round)));
        (sent, silent.contains(&7))
    }

    #[test]
    fn a_site_is_silent_only_while_it_leaves_an_urgent_probe_unanswered() {
        let silence = &mut SilenceDetector::default();
        assert_eq!(poll(silence, 0), (vec![], false));
        assert_eq!(poll(silence, 2000), (vec![(TCP_PROBE, 0)], false));
        assert_eq!(poll(silence, 2350), (vec![(UDP_PROBE, 0)], true));
        assert_eq!(silence.on_frame(at(2360), 7, None), None);
        assert_eq!(poll(silence, 2400), (vec![], false));
    }

    #[test]
    fn feeds_take_the_udp_fallback_while_only_datagrams_are_answered_and_long_ones_only_after_a_dropout() {
        let silence = &mut SilenceDetector::default();
        for millis in (1000..2000).step_by(50) {
            poll(silence, millis);
        }
        let answers = [(UDP_PROBE, 0), (UDP_PROBE, 2), (UDP_PROBE, 6), (UDP_PROBE, 7), (TCP_PROBE, 0)];
        let ways = answers.map(|answer| silence.on_frame(at(2000), 7, Some(answer)));
        assert_eq!(
            ways,
            [UdpFallback::Short, UdpFallback::Short, UdpFallback::Long, UdpFallback::Long, UdpFallback::None].map(Some)
        );
        assert_eq!(silence.on_frame(at(2000), 7, Some((UDP_PROBE, 9))), None);
        assert_eq!(poll(silence, 2100), (vec![], false));
    }

    #[test]
    fn probes_do_not_fill_a_link_whose_answers_are_slow() {
        let (silence, mut answers) = (&mut SilenceDetector::default(), HashMap::new());
        for millis in (0..20_000).step_by(50) {
            let datagrams = poll(silence, millis).0.into_iter().filter(|(feed, _)| *feed == UDP_PROBE);
            answers.extend(datagrams.map(|(_, round)| (millis + 1000, round)));
            if let Some(round) = answers.get(&millis) {
                assert_eq!(silence.on_frame(at(millis), 7, Some((UDP_PROBE, *round))), Some(UdpFallback::Short));
            }
        }
        assert!(answers.len() < 25, "{}", answers.len());
    }
}
