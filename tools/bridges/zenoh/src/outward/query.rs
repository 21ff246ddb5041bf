//! One attempt to call a remote service: a Zenoh query, and its replies.

use super::attempts::QueryNumber;
use crate::domain::Arrived;
use crate::format::attachment::{ALREADY_ANSWERED, CallHeader, LONGEST_CALL, TOO_LONG, asks_for_result};
use crate::format::names::parse_data_key;
use crate::link::session::Callers;
use crate::routes::inbox::{Event, Inbox};
use shoal_bridge_core::local::recorded;
use shoal_bridge_core::local::services::{Call, CallId};
use shoal_rmw::action_names::{CANCEL_GOAL, key_has_part};
use shoal_rmw::{ErrorKind, Service};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::thread::ThreadId;
use std::time::Duration;
use zenoh::qos::Priority;
use zenoh::query::{ConsolidationMode, QueryTarget, Reply};
use zenoh::sample::{Locality, SourceInfo};
use zenoh::{Session, Wait};
use zenoh_buffers::{ZBuf, ZSlice};

/// The time-out of a query for an action's result. The request is then sent again.
const RESULT_TIMEOUT: Duration = Duration::from_secs(6 * 3600);

/// Detects a request for which Zenoh has no route. Zenoh then sends nothing, and drops the `Query` in the calling
/// thread before `send` returns. A `Sender` exists only during `send`, so `Query::drop` can recognize that case.
struct Sender {
    thread: ThreadId,
    has_no_route: AtomicBool,
}

/// A request that was sent to the network. Zenoh drops this value when no more replies can come.
struct Query {
    call: CallId,
    number: QueryNumber,
    key: Arc<str>,
    /// Weak, because Zenoh ends some queries only after hours. The proxy would accept requests until then.
    service: Weak<Service>,
    /// The client has its response, or the remote side has said that none will come.
    is_answered: AtomicBool,
    sender: Weak<Sender>,
    inbox: Inbox,
    _session: Arc<Session>,
}

/// Sends a request. The main loop gets an [`Event::QueryEnded`] for it. Returns false, and sends no event, if nothing
/// was sent.
pub(super) fn send(
    callers: &mut Callers,
    inbox: &Inbox,
    service: &Arc<Service>,
    call: &Call,
    header: CallHeader,
    number: QueryNumber,
) -> bool {
    let key = &call.group;
    let sender = Arc::new(Sender { thread: std::thread::current().id(), has_no_route: false.into() });
    let outcome = callers.next().and_then(|session| {
        let query = Query {
            call: call.id(),
            number,
            key: key.clone(),
            service: Arc::downgrade(service),
            is_answered: false.into(),
            sender: Arc::downgrade(&sender),
            inbox: inbox.clone(),
            _session: session.clone(),
        };
        session
            .get(header.selector(key))
            .payload(ZBuf::from(ZSlice::from(call.request.clone())))
            .attachment(header.to_bytes())
            // Marks the query, so that the bridge recognizes its own requests.
            .source_info(SourceInfo::new(session.id(), 0))
            .target(QueryTarget::AllComplete)
            .consolidation(ConsolidationMode::None)
            .allowed_destination(Locality::Remote)
            // A cancel is always short, and must not wait for the long request or response of another call.
            .priority(if key_has_part(key, CANCEL_GOAL) { Priority::RealTime } else { Priority::Data })
            .timeout(if asks_for_result(key) { RESULT_TIMEOUT } else { LONGEST_CALL })
            .callback(move |reply| query.answer(reply))
            .wait()
    });
    if let Err(reason) = &outcome {
        log::warn!("cannot pass on a request to {key:?}: {reason}");
    }
    outcome.is_ok() && !sender.has_no_route.load(Ordering::Relaxed)
}

/// The name that the services with this Zenoh key have on the network.
pub(super) fn name_of(key: &str) -> String {
    parse_data_key(key).map_or_else(|| key.to_owned(), |(name, _)| name)
}

pub(super) fn warn_of_no_response(key: &str, reason: &str) {
    recorded::warn_of_no_response(&name_of(key), reason);
}

impl Query {
    /// Gives a response to the client that asked.
    fn answer(&self, reply: Reply) {
        let (key, (client, sequence)) = (&self.key, self.call);
        let is_answered = match reply.into_result() {
            Ok(response) => {
                let Some(response) = Arrived::new(response.payload(), None) else { return };
                let Some(service) = self.service.upgrade() else { return };
                let sent = service.respond(client, sequence, &response);
                let sent = sent.inspect_err(|reason| log::warn!("cannot pass on a response of {key:?}: {reason}"));
                // If shared memory had no room for the response, the call stays open, and its request is repeated.
                !sent.is_err_and(|reason| reason.kind() == ErrorKind::BadAlloc)
            }
            Err(error) => {
                let reason = error.payload().try_to_string().unwrap_or_default();
                // An error ends the call. A request for an action's result stays open, unless the result is too long.
                let is_answered = !asks_for_result(key) || reason == TOO_LONG;
                if is_answered && reason != ALREADY_ANSWERED {
                    warn_of_no_response(key, &reason.escape_debug().to_string());
                }
                is_answered
            }
        };
        self.is_answered.fetch_or(is_answered, Ordering::Relaxed);
    }
}

impl Drop for Query {
    fn drop(&mut self) {
        let is_answered = *self.is_answered.get_mut();
        match self.sender.upgrade().filter(|sender| sender.thread == std::thread::current().id()) {
            Some(sender) if !is_answered => sender.has_no_route.store(true, Ordering::Relaxed),
            _ => self.inbox.send(Event::QueryEnded { call: self.call, number: self.number, is_answered }),
        }
    }
}
