//! The warnings for cases in which a topic behaves differently across the bridge than on plain DDS. `inward` and
//! `outward` detect these cases. This file has the texts for the user, and limits how often each is repeated.

use shoal_bridge_core::local::outbound::BACKLOG_WARNING;
use shoal_bridge_core::losses::{self, RECENT};
use shoal_bridge_core::time::Time;
use std::collections::HashMap;

/// This topic never gets [`Warning::LongerLocalLifespan`]. Every node publishes it latched and with a lifespan, so old
/// messages are normal there, and a log line that outlives its lifespan does no harm.
pub(crate) const LOG_TOPIC: &str = "/rosout";

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Warning {
    /// A message from DDS has used up part of its lifespan, but the proxy gives it a whole lifespan again.
    LongerLocalLifespan,
    /// History that is republished for a late joiner may push unread messages out of another subscription's queue.
    HistoryInQueue,
    /// A DDS writer seems to have restarted with the same GUID, so its new messages look like duplicates.
    UnnoticedRestart,
    /// Fast DDS only counts the writers that have lost their liveliness, so the bridge cannot identify them.
    SharedLiveliness,
    /// Fast DDS reports a writer's manual liveliness assertions only to a reader that has a lease duration.
    UnseenAssertions,
    /// All subscriptions share a writer's proxy, so a reliable one can delay a best-effort one.
    DelayedBestEffort,
    /// Messages that were queued in the bridge may have reached a volatile DDS reader that joined after them.
    BacklogForNewReader,
    /// The opposite: queued messages may have been withheld from a DDS reader that joined before them.
    WithheldFromNewReader,
}

impl Warning {
    fn text(self) -> &'static str {
        match self {
            Self::LongerLocalLifespan => {
                "a message has come from DDS late, and its lifespan or max-age begins again here. So a slow \
                 subscription may take it at up to twice that age. Check the stamp in the subscription, and that the \
                 clocks agree"
            }
            Self::HistoryInQueue => {
                "more than 64 MiB or 4,096 messages of history have come for late joiners while another subscription \
                 had unread messages, and may replace them. Let that subscription take its messages sooner"
            }
            Self::UnnoticedRestart => {
                "a latched DDS publisher has sent message numbers that it has used before, and subscriptions skip \
                 them. If it has restarted with the same GUID, let it set its clock before it publishes"
            }
            Self::SharedLiveliness => {
                "one of several DDS publishers has lost its liveliness. Fast DDS does not report which, so each counts \
                 as alive only while it publishes"
            }
            Self::UnseenAssertions => {
                "a DDS publisher with manual liveliness counts as alive only while it publishes. Give a subscription a \
                 lease duration, so that Fast DDS reports the assertions"
            }
            Self::DelayedBestEffort => {
                "a best-effort subscription has got messages late or not at all, because it shares them with a \
                 reliable subscription that has waited for a lost one, or has just joined. Make all subscriptions \
                 volatile or best effort, or set max-age"
            }
            Self::BacklogForNewReader => BACKLOG_WARNING,
            Self::WithheldFromNewReader => {
                "a new volatile DDS reader may miss its first messages. They have waited in the bridge while another \
                 reader came or left, and DDS does not report which reader came when"
            }
        }
    }
}

/// When each warning of one publisher was last reported.
#[derive(Default)]
pub(crate) struct Warnings(HashMap<Warning, Time>);

impl Warnings {
    /// Reports a warning in the log and for `shoal why`, unless it was already reported within the time [`RECENT`].
    pub(crate) fn report(&mut self, now: Time, topic: &str, warning: Warning) {
        if !self.is_recent(now, warning) {
            self.0.insert(warning, now);
            losses::warn(now, topic, warning.text());
        }
    }

    pub(crate) fn is_recent(&self, now: Time, warning: Warning) -> bool {
        self.0.get(&warning).is_some_and(|reported| now - *reported < RECENT)
    }
}
