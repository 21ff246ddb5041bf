//! What a timeline records of an executor's thread: its events (waits, takes and sends), and its last stall (a long gap
//! between two events). An observer derives from them how long callbacks take.
//!
//! An event is one word, so that an observer never sees half of one: `{time in 1,024 ns:44 | step:4 | subject:16}`. The
//! step is the kind of event, and the subject is the wait set, endpoint or trigger that it concerns.

const STEP_SHIFT: u32 = 16;
const TIME_SHIFT: u32 = 20;
/// How many low bits of a time in ns are dropped.
const DROPPED_BITS: u32 = 10;
/// The times in a word repeat after this many ns, which are 208 days.
const TIME_WRAP: u64 = 1 << (64 - TIME_SHIFT + DROPPED_BITS);

/// What a thread does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// It begins a wait that finds nothing ready. The subject identifies the wait set.
    Wait = 1,
    /// It begins a wait that finds something at once. Its time is 0, because the next event follows at once.
    Find = 2,
    /// It makes a wait with a timeout of zero, as when a timer is due.
    Poll = 3,
    /// It returns from a wait with nothing to take, as for a timer. Any other wait ends with the next event.
    Return = 4,
    /// It takes a message, request or response. The subject is the index of the endpoint's slot.
    Take = 5,
    /// It sends a message, request or response.
    Send = 6,
    /// It fires a trigger. The subject identifies the trigger.
    Trigger = 7,
    /// It returns from a wait with something to take and with other work, such as an intra-process message. No time.
    Both = 8,
    /// It has taken over the event ring of an exited thread, which made the earlier events. No time.
    Inherit = 9,
}

impl Step {
    /// All steps.
    pub const ALL: [Step; 9] = {
        use Step::*;
        [Wait, Find, Poll, Return, Take, Send, Trigger, Both, Inherit]
    };

    /// `None` if the word holds no event.
    fn of_word(word: u64) -> Option<Step> {
        Step::ALL.into_iter().find(|step| *step as u64 == word >> STEP_SHIFT & 0xf)
    }

    /// Whether an event of this step has a time. Otherwise its time is 0.
    #[inline]
    pub fn has_time(self) -> bool {
        !matches!(self, Step::Find | Step::Both | Step::Inherit)
    }
}

/// A step of a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// What the thread has done.
    pub step: Step,
    /// The wait set, endpoint or trigger concerned: see [`Step`].
    pub subject: u16,
    /// In ns of CLOCK_MONOTONIC.
    pub time: u64,
}

impl Event {
    /// Derives a subject from an object's address. Collisions are possible, but rare.
    #[inline]
    pub fn subject_of<T>(object: &T) -> u16 {
        (std::ptr::from_ref(object).addr() >> 4) as u16
    }

    #[inline]
    pub(super) fn word(self) -> u64 {
        self.time >> DROPPED_BITS << TIME_SHIFT | (self.step as u64) << STEP_SHIFT | u64::from(self.subject)
    }

    /// The event in a word that was written before `now`. `None` if the word holds no event.
    pub(super) fn of_word(word: u64, now: u64) -> Option<Event> {
        let step = Step::of_word(word)?;
        let age = now.wrapping_sub(word >> TIME_SHIFT << DROPPED_BITS) % TIME_WRAP;
        let time = if step.has_time() { now.checked_sub(age)? } else { 0 };
        Some(Event { step, subject: word as u16, time })
    }
}

/// The shortest gap between two events that counts as a stall, in ns.
const MIN_STALL_LENGTH: u64 = 100_000_000;

/// [`MIN_STALL_LENGTH`] as a difference of two event words. That works because the time is in the highest bits.
pub(super) const MIN_DIFFERENCE: u64 = MIN_STALL_LENGTH >> DROPPED_BITS << TIME_SHIFT;

const LENGTH_MASK: u64 = 0xffff << TIME_SHIFT;
/// How many low bits of a stall's length in ns are dropped.
const DROPPED_LENGTH_BITS: u32 = 22;

/// The last long gap in which a thread has neither waited, taken nor sent, as during a slow callback. It is stored
/// apart from the events, because at a high rate they are overwritten within milliseconds.
///
/// It is stored as one word, so that an observer never sees half of one: the word of the event with which the work
/// began, in which the length replaces the 16 lowest bits of the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stall {
    /// The subject of the take with which the work began. `None`: it began when a wait returned without a message.
    pub after_take: Option<u16>,
    /// When the work began, in ns of CLOCK_MONOTONIC. It is up to 70 ms too early.
    pub begin: u64,
    /// In ns, with steps of 4 ms. At most 275 s.
    pub length: u64,
}

impl Stall {
    /// The word for a stall between two events whose words have this difference. `earlier` are the words of the events
    /// before the stall, the newest first. `None`: the gap was no stall, because the thread was waiting or was not
    /// running an executor's callback.
    pub(super) fn word(difference: u64, mut earlier: impl Iterator<Item = u64>) -> Option<u64> {
        // Search backwards for the event that began the work. Skip sends and triggers, which happen inside a callback,
        // and `Find` and `Both`, which have no time and so may have happened after the gap.
        let is_within_work =
            |word| matches!(Step::of_word(word), Some(Step::Send | Step::Trigger | Step::Find | Step::Both));
        let first = earlier.find(|word| !is_within_work(*word))?;
        if !matches!(Step::of_word(first)?, Step::Take | Step::Return) {
            return None;
        }
        let length = (difference >> (DROPPED_LENGTH_BITS - DROPPED_BITS)).min(LENGTH_MASK) & LENGTH_MASK;
        Some(first & !LENGTH_MASK | length)
    }

    pub(super) fn of_word(word: u64, now: u64) -> Option<Stall> {
        let first = Event::of_word(word & !LENGTH_MASK, now)?;
        let length = (word & LENGTH_MASK) >> TIME_SHIFT << DROPPED_LENGTH_BITS;
        Some(Stall { after_take: (first.step == Step::Take).then_some(first.subject), begin: first.time, length })
    }
}
