//! Turns the events of a thread into the spans of time in which it has worked. Executors do not log the end of a
//! callback, so it is inferred from the next event. A *round* is a take or wait, with the events up to the next take or
//! wait. A wait is a `Step::Wait` if nothing is ready, a `Find` if something is, and a `Poll` if its timeout is zero.
//! This is the only code that knows how executors behave ("unseen": no event shows the end):
//!
//! | executor | the callback that follows a take ends | tried with |
//! |---|---|---|
//! | rclcpp, one thread | at the next take or wait | 28.1 |
//! | the same, if the wait has also found a waitable | unseen for the last take, because the waitable follows it | 28.1 |
//! | rclcpp, several threads | at the trigger of the executor's guard condition; unseen in a reentrant group | 28.1 |
//! | rclpy | at the second trigger of the guard condition that is triggered right after the take | 7.1 |
//! | an events executor, or a loop with `spin_some` or with timers that are always due | unseen, at the latest at the next take or wait | 28.1 |
//!
//! Two cases give a wrong length. rclcpp's static executor runs a due timer after the subscriptions, so the timer
//! counts as a part of the last callback. A callback that spins another executor is measured only up to that spin.

use shoal_shm::timeline::{Event, Step};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// The callback of the endpoint in the slot with this index.
    Callback(u16),
    /// What follows no take: timers, intra-process messages, and the program's own code.
    Other,
}

/// How the threads of an executor wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waiting {
    /// One thread has the wait set to itself.
    Alone,
    /// Several threads take turns in one wait set, and are idle outside of it too.
    InTurns,
    /// The thread does not wait in the middleware, so it may be idle at any time.
    Elsewhere,
}

/// A time in which a thread has worked. All times are in ns of CLOCK_MONOTONIC.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    pub work: Work,
    pub begin: u64,
    pub end: u64,
    /// False: the work may have ended earlier.
    pub has_exact_time: bool,
    /// The work is still running, and `end` is the time of the measurement.
    pub is_open: bool,
    /// What the thread has sent in this time.
    pub sends: Vec<Event>,
}

impl Span {
    pub fn length(&self) -> u64 {
        self.end.saturating_sub(self.begin)
    }

    pub fn length_after(&self, from: u64) -> u64 {
        self.end.saturating_sub(self.begin.max(from))
    }

    pub fn has_sent(&self, slot: u16) -> bool {
        self.sends.iter().any(|send| send.subject == slot)
    }
}

/// What the events after a round show of its end.
struct RoundEnd {
    time: u64,
    is_open: bool,
    /// The thread may have slept before `time`.
    may_sleep: bool,
    /// The thread has gone on to the next round at an unknown time.
    lacks_time: bool,
    /// The work of a waitable may have followed the callback.
    is_hidden: bool,
}

/// The spans in consecutive events. `now` is the time of the measurement, or `None` if later events are missing.
pub fn spans(events: &[Event], waiting: Waiting, now: Option<u64>) -> Vec<Span> {
    let opens_round = |event: &Event| matches!(event.step, Step::Take | Step::Wait | Step::Find | Step::Poll);
    let mut has_other_work = false;
    let mut spans = Vec::new();
    let mut position = 0;
    // A thread that mostly polls may sleep between polls. Its events look the same as with always-due timers.
    let count = |steps: &[Step]| events.iter().filter(|event| steps.contains(&event.step)).count();
    let mostly_polls = count(&[Step::Poll]) > 3 * count(&[Step::Wait, Step::Find]);
    for round in events.chunk_by(|_, next| !opens_round(next)) {
        position += round.len();
        let next_step = events.get(position).map(|next| next.step);
        let next_time = events[position..].iter().find(|event| event.step.has_time()).map(|event| event.time);
        let Some(time) = next_time.or(now) else { break };
        // `Both` marks a wait that also found a waitable, whose work follows the last take.
        if round[0].step != Step::Take {
            has_other_work = round.iter().any(|event| event.step == Step::Both);
        }
        let end = RoundEnd {
            time,
            is_open: next_time.is_none(),
            may_sleep: mostly_polls && next_step.is_none_or(|step| step == Step::Poll),
            lacks_time: next_step.is_some() && next_time.is_none(),
            is_hidden: has_other_work && next_step != Some(Step::Take),
        };
        add_round(&mut spans, round, end, waiting);
    }
    spans
}

fn add_round(spans: &mut Vec<Span>, round: &[Event], mut end: RoundEnd, waiting: Waiting) {
    let round = Vec::from_iter(round.iter().filter(|event| event.step != Step::Both).copied());
    let Some(first) = round.first() else { return };
    // A take or poll begins work. After a `Wait` or `Find`, the thread works only from its next event on.
    let (work, steps) = match first.step {
        Step::Take => (Work::Callback(first.subject), &round[..]),
        Step::Poll => (Work::Other, &round[..]),
        Step::Wait | Step::Find if round.len() > 1 => (Work::Other, &round[1..]),
        _ => return,
    };
    // rclpy marks the end of its last callback, and a sleep can only come after it. Split off that tail as inexact.
    let mut tail = None;
    if end.may_sleep && ends_with_callback(steps) {
        let last = steps[steps.len() - 1];
        tail = Some(span(Work::Other, &[last], end.time, false, end.is_open));
        end = RoundEnd { time: last.time, is_open: false, may_sleep: false, lacks_time: false, ..end };
    }
    // `is_busy`: the thread has worked until `end.time`. If a trigger ends the work earlier, the rest is other work.
    let is_busy = waiting == Waiting::Alone && !end.may_sleep && !end.lacks_time;
    if let Some(last) = signalled_end(steps, waiting) {
        spans.push(span(work, &steps[..last], steps[last].time, true, false));
        if waiting == Waiting::Alone {
            spans.push(span(Work::Other, &steps[last..], end.time, is_busy, end.is_open));
        }
    } else {
        spans.push(span(work, steps, end.time, is_busy && !end.is_hidden, end.is_open));
    }
    spans.extend(tail);
}

/// Whether the steps end with the second of the two guard condition triggers around a callback of rclpy.
fn ends_with_callback(steps: &[Event]) -> bool {
    let Some(last) = steps.last().filter(|last| last.step == Step::Trigger) else { return false };
    steps.iter().filter(|event| event.step == Step::Trigger && event.subject == last.subject).count() % 2 == 0
}

fn span(work: Work, steps: &[Event], end: u64, has_exact_time: bool, is_open: bool) -> Span {
    let sends = steps.iter().filter(|event| event.step == Step::Send).copied().collect();
    Span { work, begin: steps[0].time, end, has_exact_time, is_open, sends }
}

/// The position of the trigger with which the executor has ended the work that begins with `steps[0]`.
fn signalled_end(steps: &[Event], waiting: Waiting) -> Option<usize> {
    let is_trigger = |event: &&Event| event.step == Step::Trigger;
    // `guard` is a trigger of the executor's guard condition, and the search starts at `first`. With several threads,
    // `guard` is the round's last trigger. With rclpy it directly follows the take, and its next trigger is the end.
    let (guard, first) = if waiting == Waiting::InTurns {
        (steps.iter().rfind(is_trigger)?, 1)
    } else if steps[0].step == Step::Take {
        (steps.get(1).filter(is_trigger)?, 2)
    } else {
        return None;
    };
    (first..steps.len()).find(|index| steps[*index].step == Step::Trigger && steps[*index].subject == guard.subject)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Events such as `take1@5`: a step, its subject and its time.
    pub fn events(text: &str) -> Vec<Event> {
        let event = |word: &str| {
            let (name, time) = word.split_once('@').unwrap_or((word, "0"));
            let step = name.trim_end_matches(char::is_numeric);
            Event {
                step: Step::ALL.into_iter().find(|it| format!("{it:?}").to_lowercase() == step).expect("a step"),
                subject: name[step.len()..].parse().unwrap_or(0),
                time: time.parse().expect("a time"),
            }
        };
        text.split(' ').map(event).collect()
    }

    /// The spans at the time 100, such as `1:5-7`. `<` marks an upper bound, and `..` an open span.
    fn found(text: &str, waiting: Waiting) -> String {
        let describe = |span: Span| {
            let work = if let Work::Callback(slot) = span.work { slot.to_string() } else { "other".into() };
            let bound = if span.has_exact_time { "" } else { "<" };
            format!("{work}:{}-{bound}{}{}", span.begin, span.end, if span.is_open { ".." } else { "" })
        };
        Vec::from_iter(spans(&events(text), waiting, Some(100)).into_iter().map(describe)).join(" ")
    }

    #[test]
    fn a_single_thread_works_until_its_next_take_or_wait() {
        let steps = "wait@1 take1@5 send9@6 take2@7 find take1@20 wait@30 return@40 send9@41 wait@45";
        assert_eq!(found(steps, Waiting::Alone), "1:5-7 2:7-20 1:20-30 other:40-45");
        assert_eq!(found("wait@1 take1@5 poll@9 take2@50", Waiting::Alone), "1:5-9 other:9-50 2:50-100..");
    }

    #[test]
    fn an_intra_process_callback_may_follow_the_last_take() {
        let steps = "find both take1@5 take2@7 find take2@50 wait@51";
        assert_eq!(found(steps, Waiting::Alone), "1:5-7 2:7-<50 2:50-51");
        let rclpy = "poll@1 both trigger7@2 trigger7@40 take1@41 trigger7@42 trigger7@43 wait@44";
        assert_eq!(found(rclpy, Waiting::Alone), "other:1-41 1:41-43 other:43-44");
    }

    #[test]
    fn a_timer_that_rclpy_runs_after_a_callback_is_not_part_of_that() {
        let steps = "poll@1 take1@2 trigger7@3 trigger7@5 trigger7@6 trigger7@80 wait@81";
        assert_eq!(found(steps, Waiting::Alone), "other:1-2 1:2-5 other:5-81");
        assert_eq!(found("take1@2 trigger7@3 send9@4 trigger7@5 take1@60", Waiting::Elsewhere), "1:2-5 1:60-<100..");
    }

    #[test]
    fn a_thread_of_a_pool_is_idle_after_it_has_triggered_its_executor() {
        let steps = "wait@1 take1@5 trigger3@6 trigger7@9 trigger7@30 wait@50 take2@60 wait@90";
        assert_eq!(found(steps, Waiting::InTurns), "1:5-9 2:60-<90");
    }

    #[test]
    fn a_loop_that_only_polls_may_have_slept_after_a_callback() {
        assert_eq!(
            found("poll@0 poll@1 take1@2 take2@3 poll@50", Waiting::Alone),
            "other:0-<1 other:1-2 1:2-3 2:3-<50 other:50-<100.."
        );
    }

    #[test]
    fn a_timer_of_rclpy_that_is_always_due_is_measured() {
        let steps = "poll@1 trigger7@2 send9@40 trigger7@41 poll@42 trigger7@43";
        assert_eq!(found(steps, Waiting::Alone), "other:1-41 other:41-<42 other:42-<100..");
    }

    #[test]
    fn nothing_is_known_of_work_whose_begin_or_end_is_missing() {
        assert_eq!(spans(&events("send9@1 send9@2 take1@3 send9@4"), Waiting::Alone, None), []);
    }
}
