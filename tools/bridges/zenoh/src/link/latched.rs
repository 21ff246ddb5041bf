//! The newest messages of a latched publisher, for readers on the network that join late.
//!
//! `format::history` describes the protocol. A publisher's source (its ID in Zenoh) is derived from its GID, and its
//! messages keep their sequence numbers. So a reader recognizes a duplicate even if it comes from another bridge, or
//! from a restarted one.

use crate::format::history::{self, Wanted};
use parking_lot::Mutex;
use shoal_bridge_core::time::{Time, now};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use zenoh::bytes::ZBytes;
use zenoh::key_expr::KeyExpr;
use zenoh::liveliness::LivelinessToken;
use zenoh::query::{Query, Queryable};
use zenoh::sample::{Locality, SourceInfo};
use zenoh::session::EntityGlobalId;
use zenoh::{Session, Wait};

/// This long after a message, its number is announced again, so that a subscription that missed the message requests
/// it.
const HEARTBEAT_DELAY: Duration = Duration::from_millis(500);

/// A message as it goes to the network.
#[derive(Clone)]
pub(crate) struct Message {
    /// The publisher's sequence number for the message, counted from 0.
    pub(crate) number: u32,
    pub(crate) payload: ZBytes,
    pub(crate) attachment: ZBytes,
    /// When the message's lifespan or age limit ends.
    pub(crate) expiry: Option<Time>,
}

struct HistoryCache {
    key: KeyExpr<'static>,
    source: EntityGlobalId,
    depth: usize,
    messages: Mutex<VecDeque<Message>>,
    /// How many queries were answered.
    answered: AtomicUsize,
}

impl HistoryCache {
    fn answer(&self, query: &Query) {
        let parameters = query.parameters();
        let Wanted { numbers, most } = Wanted::parse(parameters.get("_sn"), parameters.get("_max"));
        let wanted: Vec<_> = {
            let mut messages = self.messages.lock();
            messages.retain(|message| message.expiry.is_none_or(|expiry| expiry > now()));
            let fitting = messages.iter().rev().filter(|message| numbers.contains(&message.number));
            fitting.take(most).cloned().collect()
        };
        for Message { number, payload, attachment, .. } in wanted.into_iter().rev() {
            let reply = query.reply(&self.key, payload).attachment(attachment);
            let sent = reply.source_info(SourceInfo::new(self.source, number)).wait();
            if let Err(reason) = sent {
                log::warn!("cannot send latched messages of {}: {reason}", self.key);
                break;
            }
        }
        self.answered.fetch_add(1, Ordering::Relaxed);
    }
}

/// A latched publisher of the domain, as late joiners on the network see it.
pub(crate) struct Latched {
    kept: Arc<HistoryCache>,
    history_key: String,
    /// When to announce the number of the last message again, and that number.
    heartbeat: Option<(Time, u32)>,
    _queryable: Queryable<()>,
    /// Announces the history to subscriptions that joined earlier.
    _token: LivelinessToken,
}

impl Latched {
    /// Starts answering queries. `messages` is the initial history, oldest first.
    pub(crate) fn new(
        session: &Session,
        key: &KeyExpr<'static>,
        source: EntityGlobalId,
        depth: usize,
        messages: Vec<Message>,
    ) -> zenoh::Result<Self> {
        let history_key = history::of_source(key, &source.zid().to_string(), source.eid());
        let surplus = messages.len().saturating_sub(depth);
        let messages = Mutex::new(messages.into_iter().skip(surplus).collect());
        let kept = Arc::new(HistoryCache { key: key.clone(), source, depth, messages, answered: AtomicUsize::new(0) });
        let answering = kept.clone();
        let queryable = session
            .declare_queryable(history_key.clone())
            .allowed_origin(Locality::Remote)
            .callback(move |query| answering.answer(&query))
            .wait()?;
        let token = session.liveliness().declare_token(history_key.clone()).wait()?;
        Ok(Self { kept, history_key, heartbeat: None, _queryable: queryable, _token: token })
    }

    /// Keeps a message that is sent now.
    pub(crate) fn keep(&mut self, now: Time, message: Message) {
        self.heartbeat = Some((now + HEARTBEAT_DELAY, message.number));
        let mut messages = self.kept.messages.lock();
        while messages.len() >= self.kept.depth {
            messages.pop_front();
        }
        messages.push_back(message);
    }

    /// How many queries for the history were answered.
    pub(crate) fn answered(&self) -> usize {
        self.kept.answered.load(Ordering::Relaxed)
    }

    /// Announces the number of the last message if that is due, and returns the time at which to call again.
    pub(crate) fn send_heartbeat(&mut self, now: Time, session: &Session) -> Option<Time> {
        if let Some((_, number)) = self.heartbeat.take_if(|(at, _)| *at <= now)
            && let Err(reason) = session.put(&self.history_key, number.to_le_bytes()).wait()
        {
            log::warn!("cannot send the last number of {}: {reason}", self.history_key);
        }
        self.heartbeat.map(|(at, _)| at)
    }
}
