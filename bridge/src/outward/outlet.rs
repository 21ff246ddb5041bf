//! The messages of one publisher on their way to `rmw_zenoh_cpp`, which sends no receipts and knows no ends.

use super::cursor::{history, Cursor, Turn, AT_ONCE};
use crate::error::{link, Result};
use crate::format::attachment::Attachment;
use crate::format::frame::Item;
use crate::link::latched::{Latched, Message};
use crate::link::post::{Track, SHORT};
use crate::routes::exports::Sender;
use crate::routes::traffic::Traffic;
use shoal_rmw::Relay;
use std::time::{Duration, Instant};
use zenoh::bytes::ZBytes;
use zenoh::key_expr::KeyExpr;
use zenoh::qos::{CongestionControl, Priority};
use zenoh::sample::{Locality, SourceInfo};
use zenoh::Wait;

/// How long live messages wait at most until readers have asked for earlier ones.
const LONGEST_WAIT: Duration = Duration::from_secs(2);

/// A reader that asks does not wake the loop. So it looks this often meanwhile.
const LOOK: Duration = Duration::from_millis(10);

/// Sends what one publisher says.
pub(super) struct Outlet {
    pub(super) track: Track,
    sender: Sender,
    key: KeyExpr<'static>,
    latched: Option<Latched>,
    /// Readers get history first. Live messages wait until they have asked for it, or until this moment.
    until: Option<Instant>,
}

impl Outlet {
    /// The cursor stands before the first live message. `is_awaited`: a reader is going to ask for history.
    pub(super) fn new(
        turn: &Turn<'_>,
        key: &str,
        sender: Sender,
        cursor: &mut Cursor,
        relay: &Relay,
        is_awaited: bool,
    ) -> Result<Self> {
        let key = KeyExpr::try_from(key.to_owned()).map_err(link("its name is no key of Zenoh"))?;
        let depth = history(&sender.qos);
        if depth == 0 {
            let track = Track::new(None, turn.budget.policy.priorities(false));
            return Ok(Self { track, sender, key, latched: None, until: None });
        }
        cursor.add_history(depth);
        let mut kept = Vec::new();
        while cursor.sequence < cursor.bound.min(cursor.course.head) {
            kept.extend(read(&sender, cursor, relay)?.filter(|_| cursor.sequence <= cursor.bound));
        }
        // If the history is gone, the last read has found a live message.
        cursor.go_to(cursor.bound, cursor.days);
        kept.iter().for_each(|message| turn.counter.add(Traffic::message(message.payload.len())));
        let until = (is_awaited && !kept.is_empty()).then(|| turn.now + LONGEST_WAIT);
        let latched = Latched::new((&turn.post.session, &turn.post.calls), &key, sender.source, depth as usize, kept);
        let latched = Some(latched.map_err(link("its history cannot be offered"))?);
        // Live messages must not pass those that went before them as the answer to a query.
        Ok(Self { track: Track::new(None, [Priority::Data; 2]), sender, key, latched, until })
    }

    /// Sends what is next, and says when there is more to do.
    pub(super) fn send(&mut self, turn: &mut Turn<'_>, cursor: &mut Cursor, relay: &Relay) -> Result<Option<Instant>> {
        self.until.take_if(|until| *until <= turn.now || self.latched.iter().any(|latched| latched.answered() > 0));
        if self.until.is_some() {
            return Ok(Some(turn.now + LOOK));
        }
        let (mut messages, mut bytes, mut outcome) = (Vec::new(), 0, Ok(()));
        while cursor.has_messages() && turn.may_send(&self.track) && messages.len() < AT_ONCE && bytes < SHORT {
            let Ok(message) = read(&self.sender, cursor, relay).map_err(|reason| outcome = Err(reason)) else { break };
            let Some(message) = message else { continue };
            let length = message.payload.len();
            turn.budget.spend(turn.now, length);
            turn.counter.add(Traffic::message(length));
            self.track.weigh(length);
            self.latched.iter_mut().for_each(|latched| latched.keep(message.clone()));
            messages.push(message);
            bytes += length;
        }
        turn.counter.add(Traffic::dropped(std::mem::take(&mut cursor.dropped)));
        if !messages.is_empty() {
            self.put(turn, messages, bytes, cursor.newest.is_some());
        }
        let link = (&turn.post.session, &turn.post.calls);
        let reminder = self.latched.as_mut().and_then(|latched| latched.remind(link));
        outcome.map(|()| turn.next(&self.track).filter(|_| cursor.has_messages()).into_iter().chain(reminder).min())
    }

    /// `may_drop`: routers on the way may drop them.
    fn put(&self, turn: &mut Turn<'_>, messages: Vec<Message>, bytes: usize, may_drop: bool) {
        let (session, key, source) = (turn.post.session.clone(), self.key.clone(), self.sender.source);
        let (priority, is_latched) = (self.track.priority, self.latched.is_some());
        let congestion = if may_drop { CongestionControl::Drop } else { CongestionControl::Block };
        turn.post.queue(&self.track, bytes, move || {
            for Message { number, payload, attachment } in messages {
                let put = session.put(&key, payload).attachment(attachment).allowed_destination(Locality::Remote);
                let put = put.source_info(is_latched.then(|| SourceInfo::new(source, number)));
                if let Err(reason) = put.priority(priority).congestion_control(congestion).wait() {
                    return log::warn!("messages of {key} are lost: {reason}");
                }
            }
        });
    }
}

/// The next message. `Ok(None)`: it is gone.
fn read(sender: &Sender, cursor: &mut Cursor, relay: &Relay) -> Result<Option<Message>> {
    // The format has no days.
    cursor.days = u64::MAX;
    let mut payload = Vec::new();
    let Item::Message { source_timestamp, .. } = cursor.message(relay, &mut payload)? else { return Ok(None) };
    let attachment = Attachment { sequence: cursor.sequence as i64, source_timestamp, gid: sender.gid };
    let number = cursor.sequence.wrapping_sub(1) as u32;
    Ok(Some(Message { number, payload: ZBytes::from(payload), attachment: ZBytes::from(attachment.to_bytes()) }))
}
