//! The fates of samples, and their counters. A reader moves past a sample only by naming its [`Fate`], and all counting
//! happens in [`Fates::add`].

use super::setup::ReaderSetup;
pub(super) use crate::domain::losses::LossCause;
use crate::values::error::Error;

/// What has become of a sample.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// The user has received it.
    Delivered,
    /// The depth or the user's bounds have left no room for it.
    Replaced,
    /// Its lifespan has ended.
    Expired,
    /// The content filter does not accept it.
    Rejected,
    /// It came from another computer a second time.
    Duplicate,
    /// The reader does not expect it: it was sent before the reader joined, or the reader was shed.
    NotExpected,
    /// The reader should have received it.
    Lost(LossCause),
    /// It has passed the filter, and gets another fate when it leaves the filter's queue.
    Queued,
    /// It was gone before the filter saw it, and gets another fate when the filter has seen the newer samples.
    Unfiltered,
}

impl Fate {
    /// The fate of a sample for which the user's sink has failed. Only a sample that cannot be deserialized is lost:
    /// the take returns any other error to the user.
    #[cold]
    pub(super) fn of_refused(error: &Error, setup: &ReaderSetup) -> Fate {
        let Error::Decode(reason) = error else { return Fate::Delivered };
        Fate::Lost(setup.losses.cause_of(reason))
    }
}

/// How many samples of a subscription have met each fate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fates {
    /// The user has received them.
    pub delivered: u64,
    /// The depth or the user's bounds have left no room for them.
    pub replaced: u64,
    /// Their lifespan has ended.
    pub expired: u64,
    /// The content filter does not accept them.
    pub rejected: u64,
    /// They came from another computer a second time.
    pub duplicate: u64,
    /// They were sent before the subscription joined, or it was shed.
    pub not_expected: u64,
    /// The subscription should have received them.
    pub lost: u64,
    /// They have passed the filter, and wait to be taken.
    pub queued: u64,
    /// They were gone before the filter saw them, and do not count as replaced or lost yet.
    pub unfiltered: u64,
}

impl Fates {
    /// Counts samples, and reports losses and skips to the user and to observers.
    #[inline(always)]
    pub(super) fn add(&mut self, count: u64, fate: Fate, setup: &ReaderSetup) {
        let total = match fate {
            Fate::Delivered => &mut self.delivered,
            Fate::Replaced => {
                if count > 0 {
                    setup.context.registry().record_skipped(setup.slot);
                }
                if setup.expects_all {
                    setup.losses.log_total(self.replaced.saturating_add(count), LossCause::Depth);
                }
                &mut self.replaced
            }
            Fate::Expired => &mut self.expired,
            Fate::Duplicate => &mut self.duplicate,
            Fate::NotExpected => &mut self.not_expected,
            Fate::Queued => &mut self.queued,
            Fate::Unfiltered => &mut self.unfiltered,
            Fate::Rejected => {
                if let Some(state) = setup.context.registry().graph().reader(setup.slot.index) {
                    state.count_rejected(count);
                }
                &mut self.rejected
            }
            // Data writers keep nothing for a reader that has shut down, but a take may still be running.
            Fate::Lost(LossCause::Shortage) if setup.has_shut_down() => &mut self.not_expected,
            Fate::Lost(cause) => {
                setup.report_loss(count, cause);
                &mut self.lost
            }
        };
        *total = total.saturating_add(count);
    }

    /// How many samples were replaced or lost.
    pub(super) fn missed(&self) -> u64 {
        self.replaced.saturating_add(self.lost)
    }
}
