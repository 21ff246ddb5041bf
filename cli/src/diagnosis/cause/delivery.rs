//! Findings for endpoints that match, when not every message arrives: a process is stopped, a reader is too slow, a
//! filter rejects everything, or the messages have expired or were sent too early.

use super::network::lost_link;
use super::process::{described, how_to_continue, how_to_inspect};
use super::replay::held_by_run;
use crate::diagnosis::finding::{note, wrong, Finding};
use crate::diagnosis::observe::{Endpoint, Received};
use crate::format::{count, distinct, latency, list, rate, span, things};
use shoal_registry::{Durability, Intake, Kind};
use shoal_rmw::observe::Lag;
use shoal_rmw::remote_identity;
use shoal_shm::futex::Deadline;

/// A reader is stuck if it has taken nothing for this many ns, although messages are waiting.
const STUCK_AFTER: u64 = 2_000_000_000;

/// A reader that misses more than this share of the messages is too slow.
const MISSED: f64 = 0.05;

/// If a slow reader takes more than this share of the messages, the text counts the messages that it misses.
const HIGH_TAKEN_SHARE: f64 = 0.9;

/// Messages that are older than this at the take, in ns, are worth mentioning in a finding.
const OLD: u64 = 100_000_000;

/// Fewer waiting messages than this are normal for a moment, also in a healthy robot.
const BACKLOG: u64 = 100;

/// Messages that follow each other within this many ns are a burst, and not a short stream.
const BURST_GAP: u64 = 10_000_000;

/// A reader falls behind if it takes fewer messages than are sent, and those are older than this many ns.
const STALE: u64 = 1_000_000_000;

/// A subscription or service (the reader), and the publishers or clients that match it (the senders).
pub struct ReaderAndSenders<'a> {
    pub reader: Endpoint<'a>,
    pub senders: Vec<Endpoint<'a>>,
}

impl<'a> ReaderAndSenders<'a> {
    /// Why not every message arrives. `None`: all messages arrive.
    pub fn trouble(&self) -> Option<Finding> {
        let received = self.reader.received();
        let found = self.stopped_reader().or_else(|| self.stopped_senders());
        let found = found.or_else(|| lost_link(self.reader)).or_else(|| self.stuck(&received));
        let found = found
            .or_else(|| self.short_of_memory(&received))
            .or_else(|| self.slow(&received))
            .or_else(|| self.holds_up(&received))
            .or_else(|| self.falls_behind(&received));
        let found = found.or_else(|| self.filtered(&received)).or_else(|| self.too_early(&received));
        let found = found.or_else(|| self.expired(&received));
        found.map(|finding| self.located(finding))
    }

    /// A finding if the reader has missed messages of earlier bursts. A measurement rarely includes a burst.
    pub fn earlier_bursts(&self) -> Option<Finding> {
        let received = self.reader.received();
        let Intake { taken, missed } = received.since_start;
        let replaced = u64::from(missed).saturating_sub(received.stats.lost.unwrap_or(0));
        let total = u64::from(taken) + u64::from(missed);
        if replaced as f64 <= MISSED * total as f64 || self.is_state() {
            return None;
        }
        let (node, name) = (self.reader.node(), self.name());
        let what = format!("{node} has missed {missed} of {total} messages of {name}, which come in bursts");
        Some(self.located(wrong(what, self.advice_on_bursts()?).cause("slow-reader")))
    }

    fn located(&self, finding: Finding) -> Finding {
        let finding = finding.on(self.name());
        if finding.nodes.is_empty() {
            finding.of([self.reader.node()])
        } else {
            finding
        }
    }

    /// Whether each message replaces all earlier ones by design, as in the status of an action.
    fn is_state(&self) -> bool {
        self.name().ends_with("/_action/status")
    }

    /// What helps a reader that misses messages, if they come in bursts.
    fn advice_on_bursts(&self) -> Option<String> {
        let is_quick = |sender: &Endpoint<'_>| sender.rhythm().is_some_and(|rhythm| rhythm.usual_gap < BURST_GAP);
        let sender = self.senders.iter().find(|sender| sender.has_bursts() && is_quick(sender))?;
        let (from, node) = (sender.node(), self.reader.node());
        Some(format!(
            "set a depth that holds a whole burst, in the subscription of {node} (now {}) and in the \
                 publisher of {from} \
             (now {}). If {node} only wants the newest message, all is well",
            self.reader.detail.qos.depth, sender.detail.qos.depth
        ))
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
        let takes_all = took_as_many && received.missed == 0 && received.stats.rejected == 0 && !self.is_behind();
        if takes_all && self.reader.detail.kind == Kind::Subscription {
            sent
        } else {
            received.taken_per_second
        }
    }

    /// The largest lag of the reader behind one of its senders. `None` without a sender.
    pub fn lag(&self) -> Option<Lag> {
        self.senders.iter().map(|sender| self.reader.lag(*sender)).max_by_key(lag_rank)
    }

    /// The rate that is offered to a slow reader. That is the senders' rate, unless the reader has mostly handled
    /// messages from before the measurement.
    pub fn offered_per_second(&self, received: &Received) -> f64 {
        let handled = f64::from(received.taken) + f64::from(received.missed) + received.rejected as f64;
        let sent = Some(self.sent_per_second()).filter(|sent| *sent > received.taken_per_second);
        sent.unwrap_or(handled / self.reader.domain.seconds())
    }

    /// `/detector takes 6 of 15 images/s from /image`. If the reader takes most messages, the missed ones are named.
    fn share(&self, received: &Received) -> String {
        let (offered, missed) =
            (self.offered_per_second(received), f64::from(received.missed) / self.reader.domain.seconds());
        let (verb, part) = match received.taken_per_second {
            taken if taken > HIGH_TAKEN_SHARE * offered => ("misses", missed),
            taken => ("takes", taken),
        };
        let (node, things) = (self.reader.node(), things(&self.reader.detail.type_name));
        format!("{node} {verb} {} of {} {things}/s from {}", rate(part), rate(offered), self.name())
    }

    fn name(&self) -> &str {
        &self.reader.detail.name
    }

    fn is_behind(&self) -> bool {
        self.senders.iter().any(|sender| self.reader.lag(*sender) != Lag::None)
    }

    /// How many messages wait for this reader. Only reliable KEEP_ALL readers report the number; for other readers it
    /// is 0.
    fn backlog(&self) -> u64 {
        let waiting = self.senders.iter().map(|sender| match self.reader.lag(*sender) {
            Lag::Samples(n) => n,
            Lag::None | Lag::Some => 0,
        });
        waiting.sum()
    }

    fn stopped_reader(&self) -> Option<Finding> {
        let process = self.reader.process().filter(|process| process.is_stopped)?;
        let (node, name) = (self.reader.node(), self.name());
        let what = format!("{node} takes nothing from {name}: its process {} is stopped", described(process));
        Some(wrong(what, how_to_continue(process)).cause("stopped"))
    }

    /// A finding if the process of a sender is stopped.
    fn stopped_senders(&self) -> Option<Finding> {
        let stopped = || self.senders.iter().filter(|sender| sender.is_stopped());
        let first = stopped().next()?.process()?;
        let nodes = distinct(stopped().map(|sender| sender.node()));
        let (named, process) = (list(&nodes), described(first));
        let what = format!("{named} publishes nothing on {}: its process {process} is stopped", self.name());
        Some(wrong(what, how_to_continue(first)).cause("stopped").of(nodes))
    }

    /// A finding if messages are waiting and the reader takes none.
    fn stuck(&self, received: &Received) -> Option<Finding> {
        let last_take = received.stats.newest_taken.saturating_add(received.stats.last_age);
        let idle = Deadline::now().nanos().saturating_sub(last_take.max(received.stats.since));
        if !received.is_idle || idle < STUCK_AFTER || !self.is_behind() {
            return None;
        }
        let (node, name) = (self.reader.node(), self.name());
        let what = if received.stats.newest_taken > 0 {
            format!("{node} has taken nothing from {name} for {}, although messages wait", span(idle))
        } else if received.since_start.taken > 0 {
            // A bridge counts the messages that a remote reader has taken, but does not record when.
            format!("{node} takes nothing from {name}, although messages wait")
        } else {
            format!("{node} has taken nothing from {name} since it started {} ago, although messages wait", span(idle))
        };
        if let Some(finding) = held_by_run(self.reader, &what) {
            return Some(finding);
        }
        if remote_identity(self.reader.detail).is_some() {
            let advice = "check the network, and the bridge's log. If they are fine, check that the node spins";
            return Some(wrong(format!("{what}. It is behind a bridge"), advice.to_owned()).cause("stuck"));
        }
        let advice = format!("spin the node, and let no callback block it.{}", how_to_inspect(self.reader));
        Some(wrong(what, advice).cause("stuck"))
    }

    /// A finding if a publisher lacks shared memory, and drops messages that the reader's depth would keep.
    fn short_of_memory(&self, received: &Received) -> Option<Finding> {
        let sender = self.senders.iter().find(|sender| sender.sent().dropped_per_second > 0.0)?;
        if received.missed == 0 {
            return None;
        }
        let (from, node, name) = (sender.node(), self.reader.node(), self.name());
        let what = format!(
            "{node} loses messages of {name}: shared memory is short, so {from} drops {} per second before {node} has \
             taken them",
            rate(sender.sent().dropped_per_second)
        );
        let advice = format!(
            "make /dev/shm larger (docker run --shm-size=1g), or make the callback of {node} faster. If {node} only \
             wants the newest message, set depth=1 in its subscription"
        );
        Some(wrong(what, advice).cause("memory").brief(format!("{}; shared memory is short", self.share(received))))
    }

    /// A finding if more messages come than the reader takes.
    fn slow(&self, received: &Received) -> Option<Finding> {
        let (taken, missed) = (f64::from(received.taken) + received.rejected as f64, f64::from(received.missed));
        if missed <= MISSED * (taken + missed) || self.is_state() {
            return None;
        }
        let (node, name) = (self.reader.node(), self.name());
        let mut what = format!(
            "{node} cannot keep up with {name}: it takes {} of {} {} per second, and misses the others",
            rate(received.taken_per_second),
            rate(self.offered_per_second(received)),
            things(&self.reader.detail.type_name)
        );
        let (mut brief, mut newest_only) = (self.share(received), "all is well");
        if let Some(age) = received.age.filter(|age| *age >= OLD).map(latency) {
            what += &format!(". They are {age} old when it takes them");
            brief += &format!(", {age} old");
            if self.reader.detail.qos.depth > 1 {
                newest_only = "set depth=1 in its subscription";
            }
        }
        let advice = self.advice_on_bursts().unwrap_or_else(|| {
            format!(
                "make its callback faster, let it spin more often, or publish {name} less often. If {node} only \
                 wants the newest message, {newest_only}"
            )
        });
        Some(wrong(what, advice).cause("slow-reader").brief(brief))
    }

    /// A finding if a reader with a long queue misses nothing yet, but gets ever older messages.
    fn falls_behind(&self, received: &Received) -> Option<Finding> {
        let age = received.age.filter(|age| *age > STALE && received.taken > 0)?;
        let handled = received.taken_per_second + received.rejected as f64 / self.reader.domain.seconds();
        if handled >= HIGH_TAKEN_SHARE * self.sent_per_second() || !self.is_behind() {
            return None;
        }
        let (node, name, age) = (self.reader.node(), self.name(), latency(age));
        let what = format!("{}, and falls behind: they are {age} old when it takes them", self.share(received));
        let advice = format!(
            "make its callback faster, let it spin more often, or publish {name} less often. If {node} only wants the \
             newest message, set depth=1 in its subscription"
        );
        Some(wrong(what, advice).cause("slow-reader"))
    }

    /// A finding if a reliable KEEP_ALL reader is far behind. It misses nothing, so its publishers have to wait.
    fn holds_up(&self, received: &Received) -> Option<Finding> {
        let backlog = self.backlog();
        if backlog < BACKLOG || (backlog as f64) < 2.0 * received.taken_per_second {
            return None;
        }
        let (node, name) = (self.reader.node(), self.name());
        let from = list(&distinct(self.senders.iter().map(|sender| sender.node())));
        let what = format!(
            "{node} cannot keep up with {name}: {backlog} messages wait, it takes {} per second, and {from} may have to wait",
            rate(received.taken_per_second)
        );
        let things = things(&self.reader.detail.type_name);
        let advice =
            format!("make its callback faster, or let it miss some: history=KEEP_LAST in the subscription of {node}");
        Some(wrong(what, advice).cause("slow-reader").brief(format!("{node} is {backlog} {things} behind on {name}")))
    }

    /// A finding if the reader's content filter has rejected every message.
    fn filtered(&self, received: &Received) -> Option<Finding> {
        if received.since_start.taken > 0 || received.stats.rejected == 0 {
            return None;
        }
        let (node, name) = (self.reader.node(), self.name());
        let rejected = count(usize::try_from(received.stats.rejected).unwrap_or(usize::MAX), "message");
        let what = format!("the content filter of {node} has rejected all {rejected} of {name}");
        let advice =
            format!("unless it waits for a rare message, correct the filter_expression in the subscription of {node}");
        Some(wrong(what, advice).cause("filter"))
    }

    /// A finding if the subscription takes nothing, and has skipped a sender's last message because of the lifespan
    /// of either.
    fn expired(&self, received: &Received) -> Option<Finding> {
        let detail = self.reader.detail;
        let is_idle = detail.kind == Kind::Subscription && remote_identity(detail).is_none() && received.taken == 0;
        if !is_idle || received.stats.rejected > 0 || self.is_behind() {
            return None;
        }
        // One expired message of a quiet topic says nothing about the next one.
        if received.since_start.taken > 0 && self.sent_per_second() == 0.0 {
            return None;
        }
        let lifespan_of = |sender: &Endpoint<'_>| detail.qos.lifespan.min(sender.detail.qos.lifespan).unsigned_abs();
        let has_expired = |sender: &&Endpoint<'_>| {
            let is_unread = |sent_at| sent_at > received.stats.newest_taken;
            sender.newest().is_some_and(|last| is_unread(last.sent_at) && last.age() > lifespan_of(sender))
        };
        let sender = self.senders.iter().find(has_expired)?;
        let (node, name, lifespan) = (self.reader.node(), self.name(), latency(lifespan_of(sender)));
        let (who, place) = if sender.detail.qos.lifespan < detail.qos.lifespan {
            (format!("{} sets", sender.node()), format!("publisher of {}", sender.node()))
        } else {
            ("it asks for".to_owned(), format!("subscription of {node}"))
        };
        let what = format!("messages of {name} expire before {node} takes them: {who} a lifespan of {lifespan}");
        let advice = format!("make the lifespan longer in the {place}, or let {node} take messages sooner");
        Some(wrong(what, advice).cause("lifespan"))
    }

    /// A finding if the last message is older than the subscription, and the subscription is VOLATILE.
    fn too_early(&self, received: &Received) -> Option<Finding> {
        let newest = self.senders.iter().filter_map(|sender| Some((sender, sender.newest()?)));
        let (sender, newest) = newest.max_by_key(|(_, newest)| newest.sent_at)?;
        let is_volatile = self.reader.detail.qos.durability == Durability::Volatile;
        // A service does not count its takes, and never gets earlier requests, so this applies to subscriptions only.
        let is_new = self.reader.detail.kind == Kind::Subscription && received.since_start.taken == 0;
        if !is_new || !is_volatile || newest.sent_at >= received.stats.since {
            return None;
        }
        let (from, to, name) = (sender.node(), self.reader.node(), self.name());
        let what = format!(
            "{to} came after the last message on {name}, which {from} sent {} ago, and does not ask for earlier ones",
            span(newest.age())
        );
        let advice = match sender.detail.qos.durability {
            Durability::TransientLocal => format!("set durability=TRANSIENT_LOCAL in the subscription of {to}"),
            Durability::Volatile => {
                format!("start {to} before {from}, or set durability=TRANSIENT_LOCAL in both")
            }
        };
        Some(note(what, advice).cause("too-early"))
    }
}

/// A finding if an endpoint has ever lost something that its QoS would have kept. `peers` are the other side.
pub fn earlier_losses(end: Endpoint<'_>, peers: &[Endpoint<'_>]) -> Option<Finding> {
    let lost = usize::try_from(end.lost().filter(|lost| *lost > 0)?).unwrap_or(usize::MAX);
    let thing = match end.detail.kind {
        Kind::Service => "request",
        Kind::Client => "response",
        _ => "message",
    };
    let (node, name) = (end.node(), &end.detail.name);
    let what = format!("{node} has lost {} of {name} that its QoS would have kept", count(lost, thing));
    let advice = if peers.iter().any(|peer| remote_identity(peer.detail).is_some()) {
        format!(
            "see the logs of {node} and of the bridge. The network may have lost them, or the other computer may have \
             another definition of {}, which {node} cannot deserialize",
            end.detail.type_name
        )
    } else {
        format!(
            "the log of {node} has the cause, and shows whether the count is only an upper bound. If shared memory was \
             short, make /dev/shm larger (docker run --shm-size=1g), or let {node} take its {thing}s sooner"
        )
    };
    Some(note(what, advice).cause("lost").on(name).of([node]))
}

/// Orders lags: none, an unknown number of messages, and then by the number of messages.
pub fn lag_rank(lag: &Lag) -> u64 {
    match lag {
        Lag::None => 0,
        Lag::Some => 1,
        Lag::Samples(n) => n.saturating_add(1),
    }
}
