//! The four ways in which data crosses the bridge: topics to DDS (`outward`) and from DDS (`inward`), calls of DDS
//! clients to local services (`incoming_calls`), and calls of local clients to DDS services (`outgoing_calls`).

use crate::checkpoint::Checkpoint;
use crate::error::Result;
use crate::events::Inbox;
use crate::fast_dds::ACKNOWLEDGEMENTS;
use crate::imports::Imports;
use crate::incoming_calls::IncomingCalls;
use crate::incoming_calls::action_calls::ActionCalls;
use crate::inward::Inward;
use crate::outgoing_calls::OutgoingCalls;
use crate::outward::Outward;
use crate::writer::WriterFactory;
use shoal_bridge_core::member::Member;
use shoal_bridge_core::memory::MemoryQuotas;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Rejections;
use shoal_bridge_core::time::{Time, least, now};
use std::sync::Arc;
use std::time::Duration;

/// A node may subscribe, then ask a service to publish. So requests wait this long for a new reader to be matched.
const READER_DISCOVERY: Duration = Duration::from_millis(10);

pub(crate) struct Routes {
    pub(crate) outward: Outward,
    pub(crate) inward: Inward,
    pub(crate) incoming_calls: IncomingCalls,
    pub(crate) outgoing_calls: OutgoingCalls,
    /// Until when the requests that are waiting now are held back for a new reader.
    hold_requests: Option<Time>,
}

impl Routes {
    pub(crate) fn open(
        options: &Options,
        member: &Member,
        own_writers: WriterFactory,
        checkpoint: &Checkpoint,
        inbox: &Inbox,
        rejections: &Arc<Rejections>,
    ) -> Result<Self> {
        let quotas = options.link.quotas;
        let space = member.context.dir().space().map_or(u64::MAX, |space| space.total);
        let memory = MemoryQuotas::new(space, quotas.memory, quotas.message, rejections.clone());
        let (rules, settings) = (options.view.rules.clone(), options.topics.clone());
        let action_calls = ActionCalls::open(member.context.clone(), options.view.domain_id, now());
        Ok(Self {
            outward: Outward::new(&member.node, own_writers, rules, settings.clone(), checkpoint.clone())?,
            inward: Inward::new(settings, memory, checkpoint.clone(), inbox.clone()),
            incoming_calls: IncomingCalls::new(action_calls, inbox.clone(), quotas.message, rejections.clone()),
            outgoing_calls: OutgoingCalls::new(
                now(),
                &member.context,
                options.view.domain_id,
                checkpoint.clone(),
                inbox.clone(),
                quotas.message,
                rejections.clone(),
            ),
            hold_requests: None,
        })
    }

    /// Sends the waiting requests of local clients to DDS, and saves the open calls if that is due. `newest_reader` is
    /// when the bridge last created a reader for a topic that DDS nodes use. Returns when to call again.
    pub(crate) fn send_requests(&mut self, newest_reader: Time) -> Option<Time> {
        least([self.send_unless_held(newest_reader), self.outgoing_calls.save_if_due(now())])
    }

    fn send_unless_held(&mut self, newest_reader: Time) -> Option<Time> {
        if !self.outgoing_calls.has_unsent() {
            return None;
        }
        let end = *self.hold_requests.get_or_insert(newest_reader + READER_DISCOVERY);
        if now() < end {
            return Some(end);
        }
        self.hold_requests = None;
        self.outgoing_calls.send_requests(now())
    }

    /// Drops what has expired, and continues the interrupted calls. Call this each second.
    pub(crate) fn tick(&mut self, imports: &Imports) {
        let Self { outward, inward, incoming_calls, outgoing_calls, .. } = self;
        outward.expire(now());
        inward.expire(now());
        incoming_calls.expire(now());
        outgoing_calls.expire(now());
        incoming_calls.find_missed(now(), |client| ACKNOWLEDGEMENTS.lock().take_acknowledged(client));
        // Do not fail a missed request if its client is a bridge, which repeats it, or if a DDS server may have it.
        incoming_calls.continue_interrupted(now(), |client, service| {
            imports.bridges.contains_key(&client.participant()) || outgoing_calls.service(service).is_some()
        });
    }
}
