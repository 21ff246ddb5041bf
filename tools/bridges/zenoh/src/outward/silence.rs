//! Finds the sites that have stopped answering, long before their links time out, and notices when they answer again.
//!
//! A missing receipt proves nothing, because a long message may be on its way. So the site gets an urgent question over
//! TCP. While that is unanswered, the site is also asked with datagrams. TCP doubles its pauses during a dropout, so
//! datagrams get through first, and the feeds then take that *detour* until TCP has caught up. The questions go from end
//! to end, so the dropout may be on any link of the way.

use crate::format::frame::{Id, Site, TCP_PROBE, UDP_PROBE};
use shoal_bridge_core::time::Time;
use shoal_bridge_feed::sender::UdpFallback;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// How often the feeds are checked, as long as they wait for answers. Questions are repeated at every second check.
const INTERVAL: Duration = Duration::from_millis(50);

/// A site is asked when a receipt takes this much longer than a round trip, and with datagrams when the answer does.
const PROBE_AFTER: Duration = Duration::from_millis(150);

/// A site counts as silent when no frame has come from it for this long while it is asked.
const SILENT_AFTER: Duration = Duration::from_millis(350);

/// An answer that comes after the next question doubles the time between questions, up to this one.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// So many datagrams in a row that get no answer show a dropout, and not merely a packet that TCP has to repeat.
const DROPOUT_PROBES: u32 = 3;

/// The question over TCP is lost only if its link ends, so it is repeated with one datagram in so many.
const DATAGRAMS_PER_REPETITION: u32 = 8;

/// The oldest unanswered frame to a site.
pub(crate) struct Wait {
    pub(crate) since: Time,
    pub(crate) round_trip: Duration,
}

/// The questions to a site that TCP has not answered.
struct Probe {
    /// When the inquiry began, or a frame came.
    last_frame: Time,
    next: Time,
    /// The time between two questions. It is at least a round trip, so that they do not fill a slow link.
    pause: Duration,
    /// The number of the first question by datagram, which differs from those of earlier inquiries.
    first: u32,
    /// How many of those questions were asked, and which one was answered last.
    sent: u32,
    answered: u32,
    fallback: UdpFallback,
}

#[derive(Default)]
pub(crate) struct SilenceDetector {
    probes: HashMap<Site, Probe>,
    /// When each awaited site last answered over TCP.
    answered: HashMap<Site, Time>,
    /// How many questions by datagram all inquiries have asked.
    sent: u32,
    /// The earliest time of the next [`poll`](Self::poll).
    pub(crate) next: Time,
}

impl SilenceDetector {
    /// Records a frame. `answer` has its feed and round if it can answer a question: the site's own questions have the
    /// same numbers. If feeds have waited for this answer, returns their way.
    pub(crate) fn on_frame(&mut self, now: Time, from: Site, answer: Option<(Id, u32)>) -> Option<UdpFallback> {
        let probe = self.probes.get_mut(&from)?;
        probe.last_frame = now;
        let (feed, round) = answer?;
        let number = round.wrapping_sub(probe.first).wrapping_add(1);
        match feed {
            TCP_PROBE => {
                self.answered.insert(from, now);
                self.probes.remove(&from).filter(|probe| probe.sent > 0).map(|_| UdpFallback::None)
            }
            UDP_PROBE if (probe.answered + 1..=probe.sent).contains(&number) => {
                let had_dropout = number - probe.answered > DROPOUT_PROBES;
                probe.fallback = probe.fallback.max(if had_dropout { UdpFallback::Long } else { UdpFallback::Short });
                probe.answered = number;
                if number < probe.sent {
                    probe.pause = LONGEST_PAUSE.min(2 * probe.pause);
                }
                Some(probe.fallback)
            }
            _ => None,
        }
    }

    /// Ends the detour to a site whose bridge has appeared or disappeared.
    pub(crate) fn end_fallback(&mut self, site: Site) {
        self.probes.entry(site).and_modify(|probe| probe.fallback = UdpFallback::None);
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.probes.is_empty() || !self.answered.is_empty()
    }

    /// Asks the questions that are due, each with its feed and round. Returns the silent sites.
    pub(crate) fn poll(
        &mut self,
        now: Time,
        awaited: &HashMap<Site, Wait>,
        mut send_probe: impl FnMut(Site, Id, u32),
    ) -> BTreeSet<Site> {
        self.next = now + INTERVAL;
        self.answered.retain(|site, _| awaited.contains_key(site));
        self.probes.retain(|site, probe| awaited.contains_key(site) || probe.fallback != UdpFallback::None);
        for (&site, &Wait { since, round_trip }) in awaited {
            let since = since.max(*self.answered.entry(site).or_default());
            if now - since >= PROBE_AFTER + round_trip && !self.probes.contains_key(&site) {
                send_probe(site, TCP_PROBE, 0);
                let probe = Probe {
                    last_frame: now,
                    next: now + PROBE_AFTER + round_trip,
                    pause: round_trip.max(2 * INTERVAL),
                    first: self.sent,
                    sent: 0,
                    answered: 0,
                    fallback: UdpFallback::None,
                };
                self.probes.insert(site, probe);
            }
        }
        for (&site, probe) in self.probes.iter_mut().filter(|(_, probe)| probe.next <= now) {
            send_probe(site, UDP_PROBE, probe.first.wrapping_add(probe.sent));
            probe.next = now + probe.pause;
            probe.sent += 1;
            self.sent = self.sent.wrapping_add(1);
            if probe.sent % DATAGRAMS_PER_REPETITION == 0 {
                send_probe(site, TCP_PROBE, 0);
            }
        }
        self.probes.iter().filter(|(_, probe)| now - probe.last_frame >= SILENT_AFTER).map(|(site, _)| *site).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::default() + Duration::from_millis(millis)
    }

    /// Returns the questions to a site that has been awaited from the start, and whether it is silent.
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
