//! Finds the sites that have stopped answering, long before their links time out. A DDS bridge then sends to them.
//!
//! A missing receipt proves nothing, because a long message may be on its way. So the site gets an urgent question.

use crate::format::frame::Site;
use shoal_bridge_core::time::Time;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// How often the feeds are checked, as long as the bridge has work.
const INTERVAL: Duration = Duration::from_millis(50);

/// After a feed has waited this long without any frame from its site, the site is asked, and then counts as silent.
const ASK_AFTER: Duration = Duration::from_millis(150);
const SILENT_AFTER: Duration = Duration::from_millis(500);

struct Wait {
    since: Time,
    was_asked: bool,
}

#[derive(Default)]
pub(crate) struct Silence {
    waits: HashMap<Site, Wait>,
    /// The earliest time of the next [`review`](Self::review).
    pub(crate) next: Time,
}

impl Silence {
    pub(crate) fn note_frame(&mut self, from: Site) {
        self.waits.remove(&from);
    }

    pub(crate) fn is_waiting(&self) -> bool {
        !self.waits.is_empty()
    }

    /// `awaited` are the sites for whose answers a feed waits. Returns the silent ones.
    pub(crate) fn review(&mut self, now: Time, awaited: BTreeSet<Site>, mut ask: impl FnMut(Site)) -> BTreeSet<Site> {
        self.next = now + INTERVAL;
        self.waits.retain(|site, _| awaited.contains(site));
        let mut silent = BTreeSet::new();
        for site in awaited {
            let wait = self.waits.entry(site).or_insert(Wait { since: now, was_asked: false });
            if wait.was_asked && now - wait.since >= SILENT_AFTER {
                silent.insert(site);
            } else if !wait.was_asked && now - wait.since >= ASK_AFTER {
                // A bridge that was held up gives the site the whole time to answer.
                *wait = Wait { since: now - ASK_AFTER, was_asked: true };
                ask(site);
            }
        }
        silent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_is_silent_only_while_it_leaves_an_urgent_question_unanswered() {
        let mut silence = Silence::default();
        let mut asked = Vec::new();
        let mut silent_at = |silence: &mut Silence, millis| {
            let now = Time::default() + Duration::from_millis(millis);
            Vec::from_iter(silence.review(now, [1, 2].into(), |site| asked.push(site)))
        };
        assert!(silent_at(&mut silence, 0).is_empty());
        assert!(silent_at(&mut silence, 2000).is_empty());
        silence.note_frame(1);
        assert_eq!(silent_at(&mut silence, 2350), [2]);
        silence.note_frame(2);
        assert!(silent_at(&mut silence, 2400).is_empty());
        assert_eq!(asked, [1, 2]);
    }
}
