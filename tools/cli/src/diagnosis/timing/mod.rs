//! Where the threads of a process spend their time, derived from their logs of waits, takes and sends.
//!
//! `spans` turns each log into spans, in which the thread ran a callback or other work, and [`Timing`] answers queries
//! about them. A span is open if its work is still running. It is exact if its end was observed; otherwise its length
//! is an upper bound. A `slot` argument is the registry index by which events identify an endpoint.
//!
//! An event's `subject` is that index for a take or a send, and identifies the wait set for a wait. A *reader* is a
//! subscription, service or client. A *pool* is the threads of a multi-threaded executor, which share one wait set.
//! `Timing::new` gets the start (`from`) and the end (`now`) of the measurement, in ns of CLOCK_MONOTONIC.

mod pools;
mod spans;

pub use spans::Work;

use pools::WaitSets;
use shoal_shm::timeline::{Event, Stall, Step};
use spans::{Span, Waiting, spans};
use std::collections::{BTreeMap, BTreeSet};

/// What `/proc` shows of a thread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ThreadState {
    /// The thread is alive, and has this ID.
    Runs(u32),
    Ended,
    /// Its process is not visible, as in another container.
    #[default]
    Unknown,
}

#[derive(Clone, Debug, Default)]
pub struct ThreadLog {
    pub state: ThreadState,
    /// Series of consecutive events. Between two series, events are missing.
    pub runs: Vec<Vec<Event>>,
    pub stall: Option<Stall>,
    pub starvation: Option<Starvation>,
}

/// The times of a thread that has waited long for a CPU during the measurement, in ns.
#[derive(Clone, Copy, Debug)]
pub struct Starvation {
    pub ran: u64,
    /// For how long it has run or waited for a CPU, at most.
    pub runnable: u64,
}

impl ThreadLog {
    /// The waits of all kinds: those that sleep, those that find something at once, and those with a timeout of zero.
    fn waits(&self) -> impl Iterator<Item = &Event> {
        self.runs.iter().flatten().filter(|event| matches!(event.step, Step::Wait | Step::Find | Step::Poll))
    }
}

/// How long some work takes each time, in ns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Durations {
    pub median: u64,
    pub longest: u64,
    /// False: these are upper bounds.
    pub has_exact_time: bool,
}

/// The work that has taken most of the time of a reader's threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DominantWork {
    pub work: Work,
    /// The time that the work has taken, in ns.
    pub total: u64,
    /// The longest time for which the work has held its thread.
    pub longest: u64,
    /// Whether the thread is in that longest span now.
    pub is_running: bool,
    /// False: the thread may have been idle for a part of the time.
    pub has_exact_time: bool,
}

/// How a thread of an executor has spent the time of the measurement, in percent.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Load {
    pub thread: Option<u32>,
    pub busy: f64,
    /// The part of `busy` that belongs to no subscription, service or client.
    pub unattributed: f64,
    /// False: these are upper bounds.
    pub has_exact_time: bool,
    /// `busy` is mostly time in which the thread has waited for a CPU.
    pub waits_for_cpu: bool,
}

/// The latency from a subscription's take to a publisher's next message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Response {
    /// The median and the longest time from the take to the publish, in ns.
    pub delay: u64,
    pub longest: u64,
    /// False: the message was published after the input's callback, as by a timer.
    pub is_in_callback: bool,
}

struct Thread {
    id: Option<u32>,
    has_ended: bool,
    waiting: Waiting,
    /// Identifies the thread's executor, by the lower index of this thread and its first peer in the pool.
    executor: usize,
    spans: Vec<Span>,
    sends: Vec<Event>,
    /// No event of the thread is missing from this time on.
    complete_since: u64,
    /// When the thread has last begun a wait that found nothing ready.
    last_wait: u64,
    /// For how long the thread's events are known, within the measurement.
    observed: u64,
    stall: Option<Stall>,
    starved_run_time: Option<u64>,
}

impl Thread {
    /// `index` is that of the log, and `peer` that of the first other thread of its pool.
    fn new(log: &ThreadLog, index: usize, peer: Option<usize>, from: u64, now: u64) -> Thread {
        let waiting = match peer {
            Some(_) => Waiting::InTurns,
            None if log.waits().next().is_some() => Waiting::Alone,
            None => Waiting::Elsewhere,
        };
        let mut thread = Thread {
            id: if let ThreadState::Runs(id) = log.state { Some(id) } else { None },
            has_ended: log.state == ThreadState::Ended,
            waiting,
            executor: peer.map_or(index, |peer| peer.min(index)),
            spans: Vec::new(),
            sends: log.runs.iter().flatten().filter(|event| event.step == Step::Send).copied().collect(),
            complete_since: log.runs.last().and_then(|run| known_times(run).next()).unwrap_or(now),
            last_wait: log.waits().filter(|wait| wait.step == Step::Wait).last().map_or(0, |wait| wait.time),
            observed: 0,
            stall: log.stall,
            starved_run_time: None,
        };
        thread.add_spans(log, from, now);
        // Blame the CPU only if the thread was runnable for over half of its work, and not mostly asleep or in I/O.
        let worked: u64 = thread.work().map(|span| span.length_after(from)).sum();
        thread.starved_run_time = log.starvation.filter(|it| it.runnable > worked / 2).map(|it| it.ran);
        thread
    }

    fn add_spans(&mut self, log: &ThreadLog, from: u64, now: u64) {
        for (number, run) in log.runs.iter().enumerate() {
            // Only the last run of a live thread extends to the present.
            let end = (number + 1 == log.runs.len() && !self.has_ended).then_some(now);
            let first = known_times(run).next().unwrap_or(now);
            let last = end.or(known_times(run).next_back()).unwrap_or(first);
            self.observed += last.saturating_sub(first.max(from));
            self.spans.extend(spans(run, self.waiting, end));
        }
        if let Some(span) = self.spans.last_mut().filter(|span| span.is_open) {
            span.has_exact_time &= log.state != ThreadState::Unknown;
        }
    }

    /// When the thread has sent with this endpoint, oldest first.
    fn send_times(&self, slot: u16) -> impl DoubleEndedIterator<Item = u64> + '_ {
        self.sends.iter().filter(move |send| send.subject == slot).map(|send| send.time)
    }

    fn serves(&self, slot: u16) -> bool {
        self.spans.iter().any(|span| span.work == Work::Callback(slot))
    }

    /// The spans in which the thread has worked, or may have. Inexact `Other` spans of a pool thread are excluded,
    /// because such a thread also idles outside the wait set.
    fn work(&self) -> impl Iterator<Item = &Span> {
        self.spans.iter().filter(|it| it.has_exact_time || it.work != Work::Other || self.waiting != Waiting::InTurns)
    }

    fn load(&self, from: u64) -> Option<Load> {
        let percent = |is_counted: fn(&Span) -> bool| {
            let time: u64 = self.work().filter(|span| is_counted(span)).map(|span| span.length_after(from)).sum();
            (100.0 * time as f64 / self.observed as f64).min(100.0)
        };
        (self.waiting != Waiting::Elsewhere && self.observed > 0).then(|| Load {
            thread: self.id,
            busy: percent(|_| true),
            unattributed: percent(|span| span.work == Work::Other),
            has_exact_time: percent(|span| !span.has_exact_time) < 1.0,
            waits_for_cpu: self.starved_run_time.is_some(),
        })
    }
}

/// The threads of one context. All times are in ns.
#[derive(Default)]
pub struct Timing {
    threads: Vec<Thread>,
    /// When the measurement began.
    from: u64,
}

impl Timing {
    pub fn new(logs: &[ThreadLog], from: u64, now: u64) -> Timing {
        let of_log = |log: &ThreadLog| WaitSets::new(log.waits(), matches!(log.state, ThreadState::Runs(_)));
        let sets = Vec::from_iter(logs.iter().map(of_log));
        let peer = |own: usize| (0..logs.len()).find(|other| *other != own && sets[own].are_shared_with(&sets[*other]));
        let new_thread = |(index, log)| Thread::new(log, index, peer(index), from, now);
        let mut threads = Vec::from_iter(logs.iter().enumerate().map(new_thread));
        // If every earlier end of a callback was observed, then its open span is really still running, and is exact.
        let mut end_is_observable: BTreeMap<Work, bool> = BTreeMap::new();
        for span in threads.iter().flat_map(|thread| &thread.spans).filter(|span| !span.is_open) {
            *end_is_observable.entry(span.work).or_insert(span.work != Work::Other) &= span.has_exact_time;
        }
        for span in threads.iter_mut().filter_map(|thread| thread.spans.last_mut()).filter(|span| span.is_open) {
            span.has_exact_time |= end_is_observable.get(&span.work) == Some(&true);
        }
        Timing { threads, from }
    }

    fn spans(&self) -> impl Iterator<Item = &Span> {
        self.threads.iter().flat_map(|thread| &thread.spans)
    }

    /// The threads that run the callback of a reader. If that is not known: all threads.
    fn threads_of(&self, slot: u16) -> impl Iterator<Item = &Thread> {
        let serving = self.threads.iter().filter(|thread| thread.serves(slot));
        let executors: BTreeSet<usize> = serving.map(|thread| thread.executor).collect();
        self.threads.iter().filter(move |thread| executors.is_empty() || executors.contains(&thread.executor))
    }

    /// How long the callbacks of a reader have taken during the measurement, or else the last one before it.
    pub fn callback(&self, slot: u16) -> Option<Durations> {
        let mut calls: Vec<&Span> =
            self.spans().filter(|span| span.work == Work::Callback(slot) && !span.is_open).collect();
        let has_exact_time = calls.iter().any(|call| call.has_exact_time);
        calls.retain(|call| call.has_exact_time == has_exact_time);
        let since = calls.iter().map(|call| call.end).max()?.min(self.from);
        let lengths: Vec<u64> = calls.iter().filter(|call| call.end >= since).map(|call| call.length()).collect();
        Some(Durations { longest: *lengths.iter().max()?, median: median(lengths)?, has_exact_time })
    }

    /// The duration of the longest completed work on a reader's threads.
    pub fn longest_work(&self, slot: u16) -> u64 {
        let spans = self.threads_of(slot).flat_map(|thread| &thread.spans);
        spans.filter(|span| !span.is_open).map(Span::length).max().unwrap_or(0)
    }

    /// The work that has taken most of the time of a reader's threads since `from`.
    pub fn dominant_work(&self, slot: u16, from: u64) -> Option<DominantWork> {
        let mut by_work: BTreeMap<(Work, bool), Vec<&Span>> = BTreeMap::new();
        let concurrent = self.concurrent_with(slot);
        for thread in self.threads_of(slot) {
            // Unattributed work of another thread explains the delay only if its duration is exact.
            let is_relevant = |span: &&Span| span.has_exact_time || span.work != Work::Other || thread.serves(slot);
            let work = thread.work().filter(|span| span.end > from && !concurrent.contains(&span.work));
            for span in work.filter(is_relevant) {
                by_work.entry((span.work, span.has_exact_time)).or_default().push(span);
            }
        }
        let candidates = by_work.into_iter().filter_map(|((work, has_exact_time), spans)| {
            let longest = spans.iter().max_by_key(|span| span.length())?;
            let total = spans.iter().map(|span| span.length_after(from)).sum();
            Some(DominantWork { work, total, longest: longest.length(), is_running: longest.is_open, has_exact_time })
        });
        // An upper bound has to be much larger than a measured time to be the better explanation.
        candidates.max_by_key(|it| if it.has_exact_time { it.total } else { it.total / 2 })
    }

    /// The callbacks during which a reader's own callback has begun. They are in another callback group.
    fn concurrent_with(&self, slot: u16) -> BTreeSet<Work> {
        let own = Work::Callback(slot);
        let begins: BTreeSet<u64> = self.spans().filter(|span| span.work == own).map(|span| span.begin).collect();
        let is_around = |span: &&Span| begins.range(span.begin + 1..).next().is_some_and(|begin| *begin < span.end);
        let callbacks = self.spans().filter(|span| span.has_exact_time && ![own, Work::Other].contains(&span.work));
        callbacks.filter(is_around).map(|span| span.work).collect()
    }

    fn thread_of_sender(&self, slot: u16) -> Option<&Thread> {
        let last_sends = self.threads.iter().filter_map(|thread| Some((thread.send_times(slot).next_back()?, thread)));
        last_sends.max_by_key(|(time, _)| *time).map(|(_, thread)| thread)
    }

    /// The times of an endpoint's last messages, as far back as none is missing. The newest comes first.
    pub fn send_times(&self, slot: u16) -> Vec<u64> {
        let senders = || self.threads.iter().filter(|thread| thread.send_times(slot).next().is_some());
        let since = senders().map(|thread| thread.complete_since).max().unwrap_or(0);
        let mut times: Vec<u64> = senders().flat_map(|it| it.send_times(slot)).filter(|time| *time >= since).collect();
        times.sort_unstable_by(|one, other| other.cmp(one));
        times
    }

    /// The duration of one loop iteration, if a publisher's thread publishes in each and never blocks in between.
    pub fn round_without_wait(&self, slot: u16) -> Option<Durations> {
        let thread = self.thread_of_sender(slot)?;
        if thread.waiting != Waiting::Alone || thread.last_wait > self.from {
            return None;
        }
        let is_round = |it: &&Span| it.has_sent(slot) && it.work == Work::Other && !it.is_open && it.end > self.from;
        let rounds: Vec<&Span> = thread.work().filter(is_round).collect();
        let lengths: Vec<u64> = rounds.iter().map(|span| span.length()).collect();
        if lengths.iter().sum::<u64>() < thread.observed / 2 {
            return None;
        }
        let has_exact_time = rounds.iter().all(|span| span.has_exact_time);
        Some(Durations { longest: *lengths.iter().max()?, median: median(lengths)?, has_exact_time })
    }

    pub fn usual_gap(&self, slot: u16) -> Option<u64> {
        median(self.send_times(slot).windows(2).map(|pair| pair[0] - pair[1]).collect())
    }

    /// The last stall of a publisher's thread. `None` for a pool thread, whose stall may have been idle time.
    pub fn stall(&self, slot: u16) -> Option<Stall> {
        self.thread_of_sender(slot).filter(|thread| thread.waiting == Waiting::Alone)?.stall
    }

    /// If a thread of an endpoint has mostly waited for a CPU: for how long it has run.
    pub fn starved_run_time(&self, slot: u16) -> Option<u64> {
        match self.thread_of_sender(slot) {
            Some(thread) => thread.starved_run_time,
            None => self.threads.iter().filter(|thread| thread.serves(slot)).find_map(|thread| thread.starved_run_time),
        }
    }

    /// Whether a thread is still in work that has sent with this endpoint.
    pub fn is_in_sending_work(&self, slot: u16) -> bool {
        self.spans().any(|span| span.is_open && span.has_sent(slot))
    }

    /// Whether all executor threads of a reader are still in work that has sent with the endpoint `sender`.
    pub fn sender_holds_up(&self, sender: u16, reader: u16) -> bool {
        let is_sending = |span: &Span| span.is_open && span.has_sent(sender);
        let threads = Vec::from_iter(self.threads_of(reader).filter(|thread| thread.waiting != Waiting::Elsewhere));
        !threads.is_empty() && threads.iter().all(|thread| thread.spans.last().is_some_and(is_sending))
    }

    /// The still-running work that blocks a publisher's thread. `None` if that work itself publishes repeatedly.
    pub fn holding_up(&self, slot: u16) -> Option<DominantWork> {
        let thread = self.thread_of_sender(slot)?;
        let span = thread.spans.last().filter(|span| span.is_open && span.has_exact_time)?;
        if span.sends.iter().filter(|send| send.subject == slot).count() > 1 {
            return None;
        }
        let length = span.length();
        Some(DominantWork { work: span.work, total: length, longest: length, is_running: true, has_exact_time: true })
    }

    /// Whether a thread that still runs has waited for messages, or polled for them.
    pub fn has_executor(&self) -> bool {
        let mut running = self.threads.iter().filter(|thread| !thread.has_ended);
        running.any(|thread| thread.waiting != Waiting::Elsewhere || !thread.spans.is_empty())
    }

    /// The load of each thread that waits in the middleware and has done work that `is_wanted` accepts. The busiest
    /// comes first.
    pub fn loads(&self, is_wanted: impl Fn(Work) -> bool) -> Vec<Load> {
        let threads = self.threads.iter().filter(|thread| thread.spans.iter().any(|span| is_wanted(span.work)));
        let mut loads: Vec<Load> = threads.filter_map(|thread| thread.load(self.from)).collect();
        loads.sort_by(|a, b| b.busy.total_cmp(&a.busy));
        loads
    }

    /// The latency from the takes of `input` to the publisher's recent messages. Messages from inside and outside the
    /// callback are grouped separately, and the larger group is used.
    pub fn response(&self, slot: u16, input: u16) -> Option<Response> {
        let mut takes: Vec<&Span> = self.spans().filter(|span| span.work == Work::Callback(input)).collect();
        takes.sort_by_key(|span| span.begin);
        let sends = || self.threads.iter().flat_map(|thread| &thread.sends).filter(|send| send.subject == slot);
        let since = sends().map(|send| send.time).max()?.min(self.from);
        let mut delays: BTreeMap<bool, Vec<u64>> = BTreeMap::new();
        for send in sends().filter(|send| send.time >= since) {
            // The delay counts from the callback that has sent the message, or else from the last take before the send.
            let earlier = &takes[..takes.partition_point(|span| span.begin <= send.time)];
            let around = earlier.iter().rfind(|span| span.end >= send.time && span.sends.contains(send));
            if let Some(span) = around.or(earlier.last()) {
                delays.entry(around.is_some() && span.has_exact_time).or_default().push(send.time - span.begin);
            }
        }
        let (is_in_callback, delays) = delays.into_iter().max_by_key(|(_, delays)| delays.len())?;
        Some(Response { longest: *delays.iter().max()?, delay: median(delays)?, is_in_callback })
    }
}

fn known_times(events: &[Event]) -> impl DoubleEndedIterator<Item = u64> + '_ {
    events.iter().map(|event| event.time).filter(|time| *time > 0)
}

fn median(mut values: Vec<u64>) -> Option<u64> {
    values.sort_unstable();
    values.get(values.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::spans::tests::events;
    use super::*;

    /// The threads with these events, measured from 0 to 100.
    fn timing(threads: &[&str]) -> Timing {
        let log =
            |text: &&str| ThreadLog { state: ThreadState::Runs(1), runs: vec![events(text)], ..ThreadLog::default() };
        Timing::new(&Vec::from_iter(threads.iter().map(log)), 0, 100)
    }

    #[test]
    fn the_slow_callback_of_a_shared_thread_is_blamed_and_that_of_another_thread_is_not() {
        let timing = timing(&["wait@1 take1@2 take2@3 find take1@40 take2@41 wait@80", "wait@1 take3@2 wait@99"]);
        let dominant_work = timing.dominant_work(1, 0).expect("a cause");
        assert_eq!((dominant_work.work, dominant_work.total, dominant_work.longest), (Work::Callback(2), 76, 39));
        assert_eq!(timing.callback(1), Some(Durations { median: 1, longest: 1, has_exact_time: true }));
        assert_eq!(
            Vec::from_iter(timing.loads(|work| work == Work::Callback(1)).iter().map(|load| load.busy.round())),
            [79.0]
        );
    }

    #[test]
    fn threads_that_take_turns_in_a_wait_set_are_one_executor() {
        let first = "wait5@1 take1@2 trigger7@3 wait5@30 take1@71 trigger7@72";
        let pool = timing(&[first, "wait5@2 take2@10 trigger7@70 wait5@71"]);
        assert_eq!(pool.dominant_work(1, 0).map(|it| it.work), Some(Work::Callback(2)));
        assert_eq!(pool.callback(1).map(|it| it.longest), Some(1));
        let quiet = timing(&["wait5@1 take1@2 trigger7@9", "wait5@2"]);
        assert_eq!(quiet.callback(1), Some(Durations { median: 7, longest: 7, has_exact_time: true }));
        assert_eq!(quiet.dominant_work(1, 10), None, "the first thread is idle");
    }

    #[test]
    fn a_callback_that_has_run_beside_the_reader_does_not_hold_that_up() {
        let own = "wait5@1 take1@5 trigger7@6 wait5@7 take2@20 trigger7@50 wait5@95";
        let pool = timing(&[own, "wait5@2 take3@3 trigger7@90 wait5@91"]);
        assert_eq!(pool.dominant_work(1, 0).map(|it| it.work), Some(Work::Callback(2)));
    }

    #[test]
    fn the_send_times_of_all_threads_reach_back_to_the_last_missing_event() {
        let runs = vec![events("send9@1 send9@2"), events("wait@10 send9@12 send8@13 send9@30")];
        let other =
            ThreadLog { state: ThreadState::Runs(2), runs: vec![events("send9@5 send9@20")], ..ThreadLog::default() };
        let timing =
            Timing::new(&[ThreadLog { state: ThreadState::Runs(1), runs, ..ThreadLog::default() }, other], 0, 100);
        assert_eq!(timing.send_times(9), [30, 20, 12]);
    }

    #[test]
    fn waiting_for_a_cpu_does_not_explain_a_callback_that_mostly_sleeps() {
        for (end, runnable, expected) in [(99, 30, None), (99, 80, Some(3)), (35, 30, Some(3))] {
            let runs = vec![events(&format!("wait@1 take1@2 wait@{end}"))];
            let starvation = Some(Starvation { ran: 3, runnable });
            let log = ThreadLog { state: ThreadState::Runs(1), runs, starvation, ..ThreadLog::default() };
            assert_eq!(Timing::new(&[log], 0, 100).starved_run_time(1), expected);
        }
    }

    #[test]
    fn the_sleep_of_a_polling_loop_is_never_exact() {
        let polling = timing(&["poll@0 poll@1 take1@2 take2@3 poll@10 take1@11 poll@20 take1@21"]);
        assert_eq!(polling.dominant_work(1, 21).map(|it| it.has_exact_time), Some(false));
    }

    #[test]
    fn a_publish_responds_to_the_callback_around_it_or_else_to_the_newest_input() {
        let relay = timing(&["wait@1 take1@2 send9@22 wait@23", "wait@1 take2@20 wait@21"]);
        assert_eq!(relay.response(9, 1), Some(Response { delay: 20, longest: 20, is_in_callback: true }));
        let timer = timing(&["wait@1 take1@2 wait@3 return@50 send9@51 wait@52"]);
        assert_eq!(timer.response(9, 1), Some(Response { delay: 49, longest: 49, is_in_callback: false }));
        assert_eq!(timer.response(9, 2), None);
    }

    #[test]
    fn a_timer_that_hangs_holds_up_its_publisher_and_a_long_task_that_has_ended_its_stream_does_not() {
        let hung = timing(&["wait@1 return@2 send9@3 wait@4 return@10"]);
        assert_eq!(hung.holding_up(9).map(|it| (it.work, it.longest)), Some((Work::Other, 90)));
        assert_eq!(timing(&["wait@1 return@2 send9@3 wait@4"]).holding_up(9), None);
        assert_eq!(timing(&["wait@1 take1@2 send9@3 send9@4"]).holding_up(9), None);
    }

    #[test]
    fn a_call_holds_up_its_server_only_if_no_other_thread_could_answer() {
        let calling = "wait@1 return@2 send9@3";
        assert!(timing(&[calling]).sender_holds_up(9, 1));
        assert!(!timing(&[calling, "wait@1"]).sender_holds_up(9, 1));
        assert!(!timing(&["wait@1 return@2 send9@3 wait@4 return@5"]).sender_holds_up(9, 1));
    }

    #[test]
    fn a_thread_that_has_ended_does_not_hang_and_one_of_another_container_may() {
        let has_exact_time = |state, text| {
            let log = ThreadLog { state, runs: vec![events(text)], ..ThreadLog::default() };
            Timing::new(&[log], 0, 100).dominant_work(1, 10).map(|it| it.has_exact_time)
        };
        assert_eq!(has_exact_time(ThreadState::Ended, "wait@1 take1@2 send9@3"), None);
        assert_eq!(has_exact_time(ThreadState::Unknown, "wait@1 take1@2 send9@3"), Some(false));
        assert_eq!(has_exact_time(ThreadState::Unknown, "wait@1 take1@2 wait@3 take1@4"), Some(true));
    }
}
