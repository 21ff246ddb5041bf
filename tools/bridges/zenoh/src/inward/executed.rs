//! Which requests of remote clients were passed to the local services, so that none is executed twice.
//!
//! Before the bridge passes a request on, it writes the request's number into a file of the domain, one for each
//! client. A bridge that starts later refuses to repeat a request up to that number. If the bridge dies between the two
//! steps, the request is refused although it was not executed, and the caller's bridge logs that.
//!
//! The age of one more file, `COMPLETE_SINCE`, shows since when every request has been recorded. That file is removed
//! when a number cannot be written.

use crate::format::attachment::{CallHeader, LONGEST_CALL};
use shoal_bridge_core::files;
use shoal_bridge_core::time::Time;
use shoal_rmw::{Context, Gid};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use zenoh::bytes::ZBytes;

const PREFIX: &str = "executed.";
const COMPLETE_SINCE: &str = "executed";

/// A client is remembered for this long after its last request. A request is repeated for half as long at most.
const RETENTION: Duration = LONGEST_CALL.saturating_mul(2);

/// At most this many calls of one client are tracked individually.
const MAX_CALLS: usize = 1 << 16;

/// The responses that may have to be sent again have at most this many bytes. The oldest are dropped first.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// A response, as it goes to the network.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Answer {
    pub(super) payload: ZBytes,
    pub(super) source_timestamp: i64,
}

/// What to do with a request.
#[derive(Debug, PartialEq)]
pub(super) enum Verdict {
    Execute,
    /// The request was executed, or may have been, and the bridge has no response to it.
    Executed,
    Answered(Answer),
    /// The caller already has the response, or has given up.
    Closed,
}

/// The calls of one client.
struct History {
    /// A request that was first sent before this time may have been executed without a record.
    complete_since: Time,
    /// The requests up to this number that are not in `calls` may have been executed.
    uncertain_up_to: i64,
    /// The number in the client's file.
    recorded: i64,
    /// The caller's bridge has reported that all calls before this number are closed.
    oldest_open: i64,
    /// The executed requests by number, each with its response and the time of that response, while it is cached.
    calls: BTreeMap<i64, Option<(Time, Answer)>>,
    forget_at: Time,
}

pub(super) struct Executed {
    context: Arc<Context>,
    clients: HashMap<Gid, History>,
    /// How long a response is cached, and how long a client is remembered after it has left.
    keep: Duration,
    /// When to remove the files of clients that an earlier bridge has served.
    next_cleaning: Time,
}

fn file_of(client: &Gid) -> String {
    format!("{PREFIX}{client}")
}

/// `None`: there is no such file.
fn age_of(context: &Context, name: &str) -> Option<Duration> {
    files::read(context, name).map(|(_, age)| age)
}

impl History {
    fn read(context: &Context, now: Time, client: &Gid) -> Self {
        let number = |(bytes, _): (Vec<u8>, _)| bytes.first_chunk().copied().map_or(i64::MAX, i64::from_le_bytes);
        let recorded = files::read(context, &file_of(client)).map_or(0, number);
        let complete_since = now - age_of(context, COMPLETE_SINCE).unwrap_or_default();
        Self {
            complete_since,
            uncertain_up_to: recorded,
            recorded,
            oldest_open: 0,
            calls: BTreeMap::new(),
            forget_at: now,
        }
    }
}

impl Executed {
    /// `keep` is how long an outage may last.
    pub(super) fn new(context: Arc<Context>, now: Time, keep: Duration) -> Self {
        let mut executed = Self { context, clients: HashMap::new(), keep, next_cleaning: now + RETENTION };
        executed.tidy(now);
        executed
    }

    /// Decides about a request. The caller [records](Self::record) a request before it executes it.
    pub(super) fn check(&mut self, now: Time, header: &CallHeader) -> Verdict {
        // A caller that sends no `oldest_open` never repeats a request.
        let Some(oldest_open) = header.oldest_open else { return Verdict::Execute };
        let (client, sequence) = (header.attachment.gid, header.attachment.sequence);
        let history = self.clients.entry(client).or_insert_with(|| History::read(&self.context, now, &client));
        history.forget_at = now + RETENTION;
        history.oldest_open = history.oldest_open.max(oldest_open.min(sequence));
        history.calls = history.calls.split_off(&history.oldest_open);
        match (history.calls.get(&sequence), header.repeated_after) {
            (Some(Some((_, answer))), _) => Verdict::Answered(answer.clone()),
            (Some(None), _) => Verdict::Executed,
            (None, _) if sequence < history.oldest_open => Verdict::Closed,
            // A repeated request, first sent at most `age` ago. It may have been executed although `calls` lacks it.
            (None, Some(age)) if sequence <= history.uncertain_up_to || now - age < history.complete_since => {
                Verdict::Executed
            }
            (None, _) => Verdict::Execute,
        }
    }

    /// Records that a request is about to be executed.
    pub(super) fn record(&mut self, header: &CallHeader) {
        let (client, sequence) = (&header.attachment.gid, header.attachment.sequence);
        let (Some(history), Some(_)) = (self.clients.get_mut(client), header.oldest_open) else { return };
        history.calls.insert(sequence, None);
        if history.calls.len() > MAX_CALLS {
            history.uncertain_up_to =
                history.calls.pop_first().map_or(0, |(oldest, _)| oldest).max(history.uncertain_up_to);
        }
        if sequence > history.recorded {
            history.recorded = sequence;
            if self.context.dir().replace(&file_of(client), &sequence.to_le_bytes()).is_err() {
                let _ = self.context.dir().unlink(COMPLETE_SINCE);
            }
        }
    }

    /// Records that a request was not executed after all.
    pub(super) fn withdraw(&mut self, header: &CallHeader) {
        if let Some(history) = self.clients.get_mut(&header.attachment.gid) {
            history.calls.remove(&header.attachment.sequence);
        }
    }

    /// Caches the response to a request, in case it is lost and the request is repeated.
    pub(super) fn keep(&mut self, now: Time, header: &CallHeader, answer: &Answer) {
        let history = self.clients.get_mut(&header.attachment.gid);
        if let Some(call) = history.and_then(|history| history.calls.get_mut(&header.attachment.sequence)) {
            *call = Some((now, answer.clone()));
        }
    }

    pub(super) fn on_client_left(&mut self, now: Time, client: &Gid) {
        if let Some(history) = self.clients.get_mut(client) {
            history.forget_at = now + self.keep;
        }
    }

    /// Forgets a client that another bridge of the domain serves from now on. That bridge takes over the client's file.
    pub(super) fn hand_over(&mut self, client: &Gid) {
        self.clients.remove(client);
    }

    /// Drops expired clients and responses, and the oldest responses beyond `MAX_RESPONSE_BYTES`.
    pub(super) fn tidy(&mut self, now: Time) {
        let dir = self.context.dir();
        if age_of(&self.context, COMPLETE_SINCE).is_none() {
            // If this fails, the next call tries again.
            let _ = dir.replace(COMPLETE_SINCE, &[]);
        }
        self.clients.retain(|client, history| {
            if history.forget_at <= now {
                let _ = dir.unlink(&file_of(client));
            }
            history.forget_at > now
        });
        let calls = self.clients.values_mut().flat_map(|history| history.calls.values_mut());
        let mut answered: Vec<_> = calls.filter(|call| call.is_some()).collect();
        answered.sort_by_key(|call| call.as_ref().map(|(at, _)| std::cmp::Reverse(*at)));
        let mut bytes = 0;
        for call in answered {
            call.take_if(|(at, answer)| {
                bytes += answer.payload.len();
                bytes > MAX_RESPONSE_BYTES || now - *at > self.keep
            });
        }
        if self.next_cleaning <= now {
            self.next_cleaning = now + RETENTION;
            dir.remove_files(|name| name.starts_with(PREFIX) && age_of(&self.context, name) > Some(RETENTION));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::attachment::Attachment;
    use shoal_test_fixtures::{context, domain};

    const KEEP: Duration = Duration::from_secs(80);
    const NOW: Time = Time(1 << 50);

    fn first(sequence: i64, oldest_open: i64) -> CallHeader {
        let attachment = Attachment { sequence, source_timestamp: 0, gid: Gid([1; 16]) };
        CallHeader { attachment, oldest_open: Some(oldest_open), repeated_after: None }
    }

    fn repeated(sequence: i64) -> CallHeader {
        CallHeader { repeated_after: Some(Duration::ZERO), ..first(sequence, 1) }
    }

    fn execute(executed: &mut Executed, header: &CallHeader) {
        assert_eq!(executed.check(NOW, header), Verdict::Execute);
        executed.record(header);
    }

    #[test]
    fn a_repeated_request_is_executed_only_if_it_has_never_arrived() {
        let mut executed = Executed::new(context(domain()), NOW, KEEP);
        let answer = Answer { payload: vec![1].into(), source_timestamp: 2 };
        execute(&mut executed, &first(2, 1));
        assert_eq!(executed.check(NOW, &repeated(2)), Verdict::Executed);
        execute(&mut executed, &repeated(1));
        executed.keep(NOW, &first(2, 1), &answer);
        assert_eq!(executed.check(NOW, &repeated(2)), Verdict::Answered(answer));
        executed.tidy(NOW + 2 * KEEP);
        assert_eq!(executed.check(NOW + 2 * KEEP, &repeated(2)), Verdict::Executed);
        execute(&mut executed, &first(3, 3));
        assert_eq!(executed.check(NOW, &repeated(2)), Verdict::Closed);
    }

    #[test]
    fn the_next_bridge_repeats_nothing_that_may_have_been_executed() {
        let context = context(domain());
        execute(&mut Executed::new(context.clone(), NOW, KEEP), &first(1, 1));
        let mut successor = Executed::new(context, NOW, KEEP);
        assert_eq!(successor.check(NOW, &repeated(1)), Verdict::Executed);
        let before_the_records = CallHeader { repeated_after: Some(LONGEST_CALL), ..repeated(2) };
        assert_eq!(successor.check(NOW, &before_the_records), Verdict::Executed);
        execute(&mut successor, &repeated(2));
    }

    #[test]
    fn the_file_of_a_client_is_removed_after_it_has_left() {
        let context = context(domain());
        let mut executed = Executed::new(context.clone(), NOW, KEEP);
        execute(&mut executed, &first(1, 1));
        executed.on_client_left(NOW, &Gid([1; 16]));
        let exists = [NOW, NOW + KEEP].map(|now| {
            executed.tidy(now);
            age_of(&context, &file_of(&Gid([1; 16]))).is_some()
        });
        assert_eq!(exists, [true, false]);
    }
}
