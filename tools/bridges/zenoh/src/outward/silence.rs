//! Finds the sites that have stopped answering, long before their links time out, and notices when they answer again.
//!
//! A missing receipt proves nothing, because a long message may be on its way. So the site gets an urgent question over
//! TCP. While that is unanswered, the site is also asked with datagrams. TCP doubles its pauses during a dropout, so
//! datagrams get through first, and the feeds then take that *detour* until TCP has caught up. The questions go from end
//! to end, so the dropout may be on any link of the way.

use crate::format::frame::{Id, Site, BY_DATAGRAM, BY_STREAM};
use shoal_bridge_core::time::Time;
use shoal_bridge_feed::sender::Detour;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// How often the feeds are checked, as long as they wait for answers. Questions are repeated at every second check.
const INTERVAL: Duration = Duration::from_millis(50);

/// A site is asked when a receipt takes this much longer than a round trip, and with datagrams when the answer does.
const ASK_AFTER: Duration = Duration::from_millis(150);

/// A site counts as silent when no frame has come from it for this long while it is asked.
const SILENT_AFTER: Duration = Duration::from_millis(350);

/// An answer that comes after the next question doubles the time between questions, up to this one.
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// So many datagrams in a row that get no answer show a dropout, and not merely a packet that TCP has to repeat.
const DROPOUT: u32 = 3;

/// The question over TCP is lost only if its link ends, so it is repeated with one datagram in so many.
const DATAGRAMS_PER_REPETITION: u32 = 8;

/// The oldest unanswered frame to a site.
pub(crate) struct Wait {
    pub(crate) since: Time,
    pub(crate) round_trip: Duration,
}

/// The questions to a site that TCP has not answered.
struct Inquiry {
    /// When the inquiry began, or a frame came.
    heard: Time,
    next: Time,
    /// The time between two questions. It is at least a round trip, so that they do not fill a slow link.
    pause: Duration,
    /// The number of the first question by datagram, which differs from those of earlier inquiries.
    first: u32,
    /// How many of those questions were asked, and which one was answered last.
    asked: u32,
    answered: u32,
    detour: Detour,
}

#[derive(Default)]
pub(crate) struct Silence {
    inquiries: HashMap<Site, Inquiry>,
    /// When each awaited site last answered over TCP.
    answered: HashMap<Site, Time>,
    /// How many questions by datagram all inquiries have asked.
    asked: u32,
    /// The earliest time of the next [`review`](Self::review).
    pub(crate) next: Time,
}

impl Silence {
    /// Records a frame. `answer` has its feed and round if it can answer a question: the site's own questions have the
    /// same numbers. If feeds have waited for this answer, returns their way.
    pub(crate) fn note_frame(&mut self, now: Time, from: Site, answer: Option<(Id, u32)>) -> Option<Detour> {
        let inquiry = self.inquiries.get_mut(&from)?;
        inquiry.heard = now;
        let (feed, round) = answer?;
        let number = round.wrapping_sub(inquiry.first).wrapping_add(1);
        match feed {
            BY_STREAM => {
                self.answered.insert(from, now);
                self.inquiries.remove(&from).filter(|inquiry| inquiry.asked > 0).map(|_| Detour::None)
            }
            BY_DATAGRAM if (inquiry.answered + 1..=inquiry.asked).contains(&number) => {
                let had_dropout = number - inquiry.answered > DROPOUT;
                inquiry.detour = inquiry.detour.max(if had_dropout { Detour::Long } else { Detour::Short });
                inquiry.answered = number;
                if number < inquiry.asked {
                    inquiry.pause = LONGEST_PAUSE.min(2 * inquiry.pause);
                }
                Some(inquiry.detour)
            }
            _ => None,
        }
    }

    /// Ends the detour to a site whose bridge has appeared or disappeared.
    pub(crate) fn end_detour(&mut self, site: Site) {
        self.inquiries.entry(site).and_modify(|inquiry| inquiry.detour = Detour::None);
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.inquiries.is_empty() || !self.answered.is_empty()
    }

    /// Asks the questions that are due, each with its feed and round. Returns the silent sites.
    pub(crate) fn review(
        &mut self,
        now: Time,
        awaited: &HashMap<Site, Wait>,
        mut ask: impl FnMut(Site, Id, u32),
    ) -> BTreeSet<Site> {
        self.next = now + INTERVAL;
        self.answered.retain(|site, _| awaited.contains_key(site));
        self.inquiries.retain(|site, inquiry| awaited.contains_key(site) || inquiry.detour != Detour::None);
        for (&site, &Wait { since, round_trip }) in awaited {
            let since = since.max(*self.answered.entry(site).or_default());
            if now - since >= ASK_AFTER + round_trip && !self.inquiries.contains_key(&site) {
                ask(site, BY_STREAM, 0);
                let inquiry = Inquiry {
                    heard: now,
                    next: now + ASK_AFTER + round_trip,
                    pause: round_trip.max(2 * INTERVAL),
                    first: self.asked,
                    asked: 0,
                    answered: 0,
                    detour: Detour::None,
                };
                self.inquiries.insert(site, inquiry);
            }
        }
        for (&site, inquiry) in self.inquiries.iter_mut().filter(|(_, inquiry)| inquiry.next <= now) {
            ask(site, BY_DATAGRAM, inquiry.first.wrapping_add(inquiry.asked));
            inquiry.next = now + inquiry.pause;
            inquiry.asked += 1;
            self.asked = self.asked.wrapping_add(1);
            if inquiry.asked % DATAGRAMS_PER_REPETITION == 0 {
                ask(site, BY_STREAM, 0);
            }
        }
        self.inquiries
            .iter()
            .filter(|(_, inquiry)| now - inquiry.heard >= SILENT_AFTER)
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

    /// Returns the questions to a site that has been awaited from the start, and whether it is silent.
    fn review(silence: &mut Silence, millis: u64) -> (Vec<(Id, u32)>, bool) {
        let (awaited, mut asked) = ([(7, Wait { since: at(0), round_trip: Duration::ZERO })].into(), Vec::new());
        let silent = silence.review(at(millis), &awaited, |_, feed, round| asked.push((feed, round)));
        (asked, silent.contains(&7))
    }

    #[test]
    fn a_site_is_silent_only_while_it_leaves_an_urgent_question_unanswered() {
        let silence = &mut Silence::default();
        assert_eq!(review(silence, 0), (vec![], false));
        assert_eq!(review(silence, 2000), (vec![(BY_STREAM, 0)], false));
        assert_eq!(review(silence, 2350), (vec![(BY_DATAGRAM, 0)], true));
        assert_eq!(silence.note_frame(at(2360), 7, None), None);
        assert_eq!(review(silence, 2400), (vec![], false));
    }

    #[test]
    fn feeds_take_the_detour_while_only_datagrams_are_answered_and_long_ones_only_after_a_dropout() {
        let silence = &mut Silence::default();
        for millis in (1000..2000).step_by(50) {
            review(silence, millis);
        }
        let answers = [(BY_DATAGRAM, 0), (BY_DATAGRAM, 2), (BY_DATAGRAM, 6), (BY_DATAGRAM, 7), (BY_STREAM, 0)];
        let ways = answers.map(|answer| silence.note_frame(at(2000), 7, Some(answer)));
        assert_eq!(ways, [Detour::Short, Detour::Short, Detour::Long, Detour::Long, Detour::None].map(Some));
        assert_eq!(silence.note_frame(at(2000), 7, Some((BY_DATAGRAM, 9))), None);
        assert_eq!(review(silence, 2100), (vec![], false));
    }

    #[test]
    fn questions_do_not_fill_a_link_whose_answers_are_slow() {
        let (silence, mut answers) = (&mut Silence::default(), HashMap::new());
        for millis in (0..20_000).step_by(50) {
            let datagrams = review(silence, millis).0.into_iter().filter(|(feed, _)| *feed == BY_DATAGRAM);
            answers.extend(datagrams.map(|(_, round)| (millis + 1000, round)));
            if let Some(round) = answers.get(&millis) {
                assert_eq!(silence.note_frame(at(millis), 7, Some((BY_DATAGRAM, *round))), Some(Detour::Short));
            }
        }
        assert!(answers.len() < 25, "{}", answers.len());
    }
}
