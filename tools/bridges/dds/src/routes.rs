//! The four ways in which data crosses the bridge: topics and service calls, each in both directions.

use crate::calls::Calls;
use crate::error::Result;
use crate::events::Inbox;
use crate::fast_dds::ACKNOWLEDGEMENTS;
use crate::imports::Imports;
use crate::inward::Inward;
use crate::ledger::Ledger;
use crate::outward::Outward;
use crate::owed::Owed;
use crate::requests::Requests;
use crate::writer::WriterFactory;
use shoal_bridge_core::member::Member;
use shoal_bridge_core::memory::MemoryQuotas;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::rejections::Rejections;
use shoal_bridge_core::time::{least, now, Time};
use std::sync::Arc;
use std::time::Duration;

/// A request waits this long after a new reader, so that the service's node has matched that reader if it publishes.
const READER_DISCOVERY: Duration = Duration::from_millis(10);

pub(crate) struct Routes {
    pub(crate) outward: Outward,
    pub(crate) inward: Inward,
    pub(crate) requests: Requests,
    pub(crate) calls: Calls,
    /// Until when the requests that are waiting now are held back for a new reader.
    hold_requests: Option<Time>,
}

impl Routes {
    pub(crate) fn open(
        options: &Options,
        member: &Member,
        own_writers: WriterFactory,
        ledger: &Ledger,
        inbox: &Inbox,
        rejections: &Arc<Rejections>,
    ) -> Result<Self> {
        let quotas = options.link.quotas;
        let space = member.context.dir().space().map_or(u64::MAX, |space| space.total);
        let memory = MemoryQuotas::new(space, quotas.memory, quotas.message, rejections.clone());
        let (rules, settings) = (options.view.rules.clone(), options.topics.clone());
        let owed = Owed::open(member.context.clone(), options.view.domain_id, now());
        Ok(Self {
            outward: Outward::new(&member.node, own_writers, rules, settings.clone(), ledger.clone())?,
            inward: Inward::new(settings, memory, ledger.clone()),
            requests: Requests::new(owed, inbox.clone(), quotas.message, rejections.clone()),
            calls: Calls::new(
                now(),
                &member.context,
                options.view.domain_id,
                ledger.clone(),
                inbox.clone(),
                quotas.message,
                rejections.clone(),
            ),
            hold_requests: None,
        })
    }

    /// `newest_reader` is when a DDS reader was last created. Returns when there is more to do.
    pub(crate) fn send_requests(&mut self, newest_reader: Time) -> Option<Time> {
        least([self.send_unless_held(newest_reader), self.calls.save_if_due(now())])
    }

    fn send_unless_held(&mut self, newest_reader: Time) -> Option<Time> {
        if !self.calls.has_unsent() {
            return None;
        }
        let end = *self.hold_requests.get_or_insert(newest_reader + READER_DISCOVERY);
        if now() < end {
            return Some(end);
        }
        self.hold_requests = None;
        self.calls.send_requests(now())
    }

    /// Drops what has expired, and continues the interrupted calls. Call this each second.
    pub(crate) fn tick(&mut self, imports: &Imports) {
        let Self { outward, inward, requests, calls, .. } = self;
        outward.expire(now());
        inward.expire(now());
        requests.expire(now());
        calls.expire(now());
        requests.find_missed(now(), |client| ACKNOWLEDGEMENTS.lock().take_passed(client));
        // Another bridge repeats its requests itself, and a server on DDS may have got the request.
        requests.continue_interrupted(now(), |client, service| {
            imports.bridges.contains_key(&client.participant()) || calls.service(service).is_some()
        });
    }
}
