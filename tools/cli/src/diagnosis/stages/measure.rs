//! Computes the inputs of the rules in `states` from the observed counters and thread timings: [`Published`] for a
//! sender, [`Stages`] for a reader, and [`Call`] for a client. Times are in ns. Dominant work is the callback or other
//! work that has occupied most of a reader's thread, and so explains a delay.
//!
//! `shoal` reads the counters twice, at `domain.began()` and `domain.now()`. The time between is the *measurement*.
//! `received.taken` counts only that time. `stats.newest_taken` is the send time of the newest message that the reader
//! has taken, `stats.last_age` its age at the take, and `stats.since` the reader's creation time.

use super::{Call, Counts, Halt, LATE, Published, Stages};
use crate::diagnosis::observe::{Endpoint, Received};
use crate::diagnosis::timing::{DominantWork, Work};
use shoal_client::peek::Lag;
use shoal_registry::{Durability, History, Kind, Qos, Reliability};
use shoal_rmw::action_names::{GET_RESULT, is_part};

/// Why a node or endpoint can do nothing.
pub fn halt(end: Endpoint<'_>) -> Option<Halt> {
    if end.is_stopped() {
        Some(Halt::Stopped)
    } else if end.has_shut_down() {
        Some(Halt::ShutDown)
    } else {
        end.is_cut_off().then_some(Halt::CutOff)
    }
}

/// The work that explains at least half of a wait of `delay` that began at `from`. The threads' event logs might not
/// reach back that far, so work that has filled half of the measurement counts too.
fn dominant_work(reader: Endpoint<'_>, from: u64, delay: u64) -> Option<DominantWork> {
    let (timing, began) = (reader.timing()?, reader.domain.began());
    let fills =
        |from, time: u64| timing.dominant_work(reader.timeline_id(), from).filter(|work| work.total >= time / 2);
    fills(from.min(began), delay).or_else(|| fills(began, reader.domain.now() - began))
}

/// The long work that has followed the take at `time`.
fn stall(reader: Endpoint<'_>, time: u64) -> Option<DominantWork> {
    reader.timing()?.dominant_work(reader.timeline_id(), time).filter(|work| time > 0 && work.longest >= LATE)
}

fn is_sensor_data(type_name: &str) -> bool {
    (type_name.starts_with("sensor_msgs/") && !type_name.ends_with("/Joy")) || type_name.ends_with("/Odometry")
}

impl Published {
    pub fn of(sender: Endpoint<'_>) -> Published {
        let sent = sender.sent();
        let pattern = if sender.detail.kind == Kind::Publisher { sender.send_pattern() } else { None };
        let deadline = Some(sender.detail.qos.deadline).filter(|deadline| *deadline != Qos::INFINITE);
        let is_sensor = is_sensor_data(&sender.detail.type_name);
        // Work that blocks the sender's thread explains a silence only if the sender was on time when the work began.
        let held_up_by = || {
            let work = sender.timing()?.holding_up(sender.timeline_id())?;
            pattern?.was_on_time(work.longest).then_some(work)
        };
        Published {
            halt: halt(sender),
            total: sent.total,
            has_paused: pattern.is_some_and(|it| it.has_stopped() || (is_sensor && it.has_stopped_early())),
            misses_deadline: pattern.zip(deadline).is_some_and(|(it, limit)| it.is_silent_beyond(limit.unsigned_abs())),
            held_up_by: held_up_by(),
            is_sensor,
        }
    }
}

/// A subscription or service (the reader), and the publishers or clients that match it (the senders).
pub struct Pairing<'a> {
    pub reader: Endpoint<'a>,
    pub senders: Vec<Endpoint<'a>>,
    /// How many other senders have the name.
    pub unmatched: usize,
}

impl<'a> Pairing<'a> {
    pub fn stages(&self) -> Stages {
        let (reader, qos) = (self.reader, &self.reader.detail.qos);
        let received = reader.received();
        let waited = self.waited(&received);
        // Ignore the age of a latched message that was sent before the reader existed: it is not the reader's delay.
        let age = if received.stats.newest_taken >= received.stats.since { received.age } else { None };
        let skips = received.stats.skips;
        let is_subscription = reader.detail.kind == Kind::Subscription;
        let (lost, missed) = (received.stats.lost, received.since_start.missed.into());
        Stages {
            published: self.senders.iter().copied().map(Published::of).collect(),
            unmatched: self.unmatched,
            halt: halt(reader),
            total: counts(received.since_start.taken, missed, lost, received.stats.rejected),
            recent: counts(received.taken, received.missed.into(), received.lost, received.rejected),
            waited,
            age,
            handled: reader.callback(),
            longest_work: reader.timing().map_or(0, |timing| timing.longest_work(reader.timeline_id())),
            since_skip: reader.domain.now().saturating_sub(skips.last),
            skip_period: skips.longest_gap,
            dominant_work: self.dominant_work(&received, age, waited),
            is_starved: reader.timing().is_some_and(|timing| timing.starved_run_time(reader.timeline_id()).is_some()),
            wants_only_newest: is_subscription && qos.history == History::KeepLast && qos.depth == 1,
            has_bursts: self.senders.iter().any(|sender| sender.has_bursts()),
            lacks_memory: self.senders.iter().any(|sender| sender.sent().dropped_per_second > 0.0),
            has_expired: self.with_expired_message().is_some(),
            sent_too_early: is_subscription
                && qos.durability == Durability::Volatile
                && self.newest_sender().and_then(Endpoint::newest).is_some_and(|it| it.sent_at < received.stats.since),
            is_remote: reader.is_remote(),
            is_unconfirmed: reader.is_remote() && qos.reliability == Reliability::BestEffort,
        }
    }

    /// The work that explains why messages are old or wait.
    fn dominant_work(&self, received: &Received, age: Option<u64>, waited: Option<u64>) -> Option<DominantWork> {
        let from = match waited {
            Some(waited) if received.taken == 0 => self.reader.domain.now() - waited,
            _ => received.stats.newest_taken,
        };
        // A wait that has ended before the measurement is not the fault of the present work.
        let age = age.filter(|_| received.taken > 0);
        let work = age.max(waited).and_then(|delay| dominant_work(self.reader, from, delay.max(LATE)));
        // If the reader is not stalled right now, use the work that caused its last skip.
        let work = work.or_else(|| stall(self.reader, received.stats.skips.last));
        // Inexact work may really be idle time, so it counts only while messages are waiting.
        work.filter(|work| work.has_exact_time || waited.is_some())
    }

    /// How long unread messages have waited since the last take. `None` for a short wait without a lasting backlog.
    pub fn waited(&self, received: &Received) -> Option<u64> {
        if !received.has_unread {
            return None;
        }
        let stats = received.stats;
        let last_take = stats.newest_taken.saturating_add(stats.last_age).max(stats.since);
        let behind = self.senders.iter().filter(|sender| self.reader.lag(**sender) != Lag::None);
        let oldest = behind.map(|sender| sender.first_sent_after(stats.newest_taken).unwrap_or(last_take)).min()?;
        let waited = self.reader.domain.now().saturating_sub(oldest.max(last_take));
        (received.has_backlog || waited >= LATE).then_some(waited)
    }

    pub fn newest_sender(&self) -> Option<Endpoint<'a>> {
        self.senders.iter().copied().max_by_key(|sender| sender.newest().map(|newest| newest.sent_at))
    }

    /// A sender whose message from before the measurement expired unread, if the subscription is taking nothing.
    pub fn with_expired_message(&self) -> Option<Endpoint<'a>> {
        let (reader, received) = (self.reader, self.reader.received());
        // One expired message of a quiet topic says nothing about the next one.
        let takes_nothing = received.taken == 0 && (received.since_start.taken == 0 || self.sent_per_second() > 0.0);
        if !takes_nothing || received.stats.rejected > 0 || reader.is_remote() || self.lag() != Some(Lag::None) {
            return None;
        }
        self.senders.iter().copied().find(|sender| {
            let lifespan = reader.detail.qos.lifespan.min(sender.detail.qos.lifespan).unsigned_abs();
            sender.newest_before().is_some_and(|it| it.sent_at > received.stats.newest_taken && it.age() > lifespan)
        })
    }

    /// The rate of all matching senders together.
    pub fn sent_per_second(&self) -> f64 {
        self.senders.iter().fold(0.0, |sum, sender| sum + sender.sent().per_second)
    }

    /// The rate at which the reader takes messages. A reader that takes everything gets the senders' exact rate. Its own
    /// count may differ by one, because a message can be sent before a measurement and taken after it.
    pub fn taken_per_second(&self) -> f64 {
        let (received, sent) = (self.reader.received(), self.sent_per_second());
        let took_as_many = (f64::from(received.taken) - sent * self.reader.domain.seconds()).abs() <= 1.0;
        let takes_all = took_as_many && received.missed == 0 && received.stats.rejected == 0 && !received.has_backlog;
        if takes_all {
            return sent;
        }
        // The measurement may be too short to count the calls of a slow callback.
        let callback = self.reader.callback().filter(|callback| callback.has_exact_time && received.has_backlog);
        let rate = callback.map(|callback| 1e9 / callback.median as f64);
        rate.filter(|rate| rate * self.reader.domain.seconds() < 2.0).unwrap_or(received.taken_per_second)
    }

    /// The largest lag of the reader behind one of its senders. `None` without a sender.
    pub fn lag(&self) -> Option<Lag> {
        self.senders.iter().map(|sender| self.reader.lag(*sender)).max()
    }
}

fn counts(taken: u32, missed: u64, lost: u64, rejected: u64) -> Counts {
    Counts { taken: taken.into(), skipped: missed.saturating_sub(lost), lost, rejected }
}

impl Call {
    /// `services` are the services that match the client.
    pub fn of(client: Endpoint<'_>, services: &[Endpoint<'_>]) -> Call {
        let now = client.domain.now();
        let responses: Vec<_> = services.iter().map(|service| service.responses(client)).collect();
        // Responses are counted later than requests, so limit their number to that of the requests.
        let mut answered = responses.iter().map(|it| it.count).max().unwrap_or(0).min(client.sent().total);
        let mut last_response = responses.iter().filter_map(|responses| responses.newest).max();
        let received = client.received();
        let offered_at = services.iter().map(|service| service.received().stats.since).min().unwrap_or(0);
        let last_request = client.newest().map(|request| request.sent_at);
        let was_too_early = last_request.is_some_and(|sent_at| sent_at < offered_at);
        // A service that has left may have answered for the present ones, as the oldest of a bridge's proxies does.
        if answered == 0 && !was_too_early && received.stats.newest_taken > offered_at {
            answered = 1;
            last_response = Some(received.stats.newest_taken);
        }
        // Requests after this time are unanswered: the newest response, or else when client and service both existed.
        // `None` if all responses were read and are gone: the last request may then have been answered.
        let answered_at = last_response.or((answered == 0).then_some(offered_at.max(received.stats.since)));
        // A `get_result` request stays unanswered until its goal ends, which is normal.
        let unanswered =
            answered_at.filter(|time| last_request > Some(*time) && !is_part(&client.detail.name, GET_RESULT));
        let oldest_unread = if client.is_remote() { None } else { responses.iter().filter_map(|it| it.next).min() };
        let waiting = if received.has_backlog { oldest_unread.or(last_response) } else { None };
        let response_waited = waiting.map(|time| now.saturating_sub(time));
        Call {
            halt: halt(client),
            sent: client.sent().total,
            is_untaken: services.iter().any(|service| service.received().has_backlog),
            answered,
            received: (!client.is_remote()).then_some(received.since_start.taken.into()),
            unanswered_for: unanswered.map(|time| now.saturating_sub(client.first_sent_after(time).unwrap_or(time))),
            was_too_early,
            handled: services.iter().filter_map(|service| service.callback()).max_by_key(|it| it.longest),
            response_waited,
            last_age: received.stats.last_age,
            mean_age: received.stats.ages.mean_since(Default::default(), 0).unwrap_or(0),
            dominant_work: dominant_work_of_client(client, &received, response_waited),
        }
    }
}

/// The work that explains why a response has `waited`, or else why the last response was taken late.
fn dominant_work_of_client(client: Endpoint<'_>, received: &Received, waited: Option<u64>) -> Option<DominantWork> {
    let work = match waited {
        Some(waited) => dominant_work(client, client.domain.now() - waited, waited),
        // Short work of the present does not explain a wait that has ended before the measurement.
        None => dominant_work(client, received.stats.newest_taken, received.stats.last_age)
            .filter(|work| received.taken > 0 || work.longest >= received.stats.last_age / 2),
    };
    let is_in_call = client.timing().is_some_and(|timing| timing.is_in_sending_work(client.timeline_id()));
    // Unattributed work that still runs proves nothing: after a time-out, a program may stop spinning for good.
    work.filter(|it| is_in_call || (it.has_exact_time && !(it.is_running && it.work == Work::Other)))
}
