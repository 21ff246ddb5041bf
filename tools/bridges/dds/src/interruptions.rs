//! Determines which endpoints to warn about after an interruption: a restart of the bridge, the replacement of a
//! participant, or an outage that was longer than a DDS lease.
//!
//! Requests, responses and messages in flight are lost then, and the bridge cannot count them. So the functions here
//! return the text of a warning when a DDS endpoint with a local counterpart appears again.
//!
//! If a crashed bridge restarts before its lease ends, a DDS client first sees a second server, and `server_is_ready`
//! stays true. So the client cannot notice the interruption from the graph.

use crate::entity::Guid;
use crate::exports::Export;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::Time;
use shoal_rmw::{Durability, Gid, Kind};
use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

/// A DDS endpoint that appears later than this after the interruption counts as a new one.
const REDISCOVERY_TIMEOUT: Duration = Duration::from_mins(2);

const CALLS: &str = "calls that were open or made during an interruption of DDS may get no response";
const MESSAGES: &str = "messages that were published during an interruption of DDS may be lost";
const HISTORY: &str = "messages that were published during an interruption of DDS may be lost, and latched DDS readers get the history again";

/// At most this many DDS endpoints that have left are recognized if they return.
const MAX_ABSENT: usize = 1024;

#[derive(Default)]
pub(crate) struct Interruptions {
    /// The local endpoints that were interrupted and not reported yet, by their names: the kind of each, and when.
    locals: HashMap<String, Vec<(Kind, Time)>>,
    /// The DDS endpoints that have left while they had a counterpart, oldest first.
    absent: VecDeque<Guid>,
}

/// The kind of the local endpoints with which a DDS endpoint communicates, and what an interruption costs them.
fn counterpart(remote: &Endpoint) -> (Kind, &'static str) {
    match remote.kind {
        Kind::Client => (Kind::Service, CALLS),
        Kind::Service => (Kind::Client, CALLS),
        Kind::Subscription if remote.qos.durability == Durability::TransientLocal => (Kind::Publisher, HISTORY),
        Kind::Subscription => (Kind::Publisher, MESSAGES),
        Kind::Publisher | Kind::Node => (Kind::Subscription, MESSAGES),
    }
}

fn loss_in_outage(remote: &Endpoint) -> &'static str {
    if matches!(remote.kind, Kind::Client | Kind::Service) { CALLS } else { MESSAGES }
}

/// What an outage may cost a DDS endpoint. `None`: it communicates with none of the local endpoints.
pub(crate) fn loss_of<'a>(remote: &Endpoint, mut locals: impl Iterator<Item = &'a Export>) -> Option<&'static str> {
    locals
        .any(|local| local.name() == remote.name && local.is_of(counterpart(remote).0))
        .then(|| loss_in_outage(remote))
}

impl Interruptions {
    /// Records that the mirrors of `exports` were destroyed, by a restart or by the replacement of their participant.
    pub(crate) fn add(&mut self, now: Time, exports: &[(Gid, Export)]) {
        for (_, export) in exports {
            if let Export::Endpoint { name, endpoint, .. } = export {
                self.locals.entry(name.clone()).or_default().push((endpoint.kind, now));
            }
        }
    }

    /// Records the DDS endpoints that have left. `exports` are the local endpoints.
    pub(crate) fn record_absent(&mut self, gone: &[(Guid, &Endpoint)], exports: &[(Gid, Export)]) {
        let names: HashSet<_> = gone.iter().map(|(_, remote)| &*remote.name).collect();
        let locals: Vec<_> = exports.iter().map(|(_, local)| local).filter(|it| names.contains(it.name())).collect();
        for (guid, remote) in gone {
            if loss_of(remote, locals.iter().copied()).is_some() {
                self.absent.push_back(*guid);
            }
        }
        self.absent.drain(..self.absent.len().saturating_sub(MAX_ABSENT));
    }

    /// What may be lost, if a DDS endpoint that has just appeared was there before.
    pub(crate) fn take_returned(&mut self, guid: Guid, remote: &Endpoint) -> Option<&'static str> {
        self.absent.remove(self.absent.iter().position(|absent| *absent == guid)?);
        Some(loss_in_outage(remote))
    }

    /// What may be lost, if an endpoint on DDS is the counterpart of an interrupted one. Returns that once for each name.
    pub(crate) fn take(&mut self, now: Time, remote: &Endpoint) -> Option<&'static str> {
        let (counterpart, loss) = counterpart(remote);
        let locals = self.locals.get_mut(&remote.name)?;
        let is_concerned =
            locals.iter().any(|(kind, since)| *kind == counterpart && now - *since < REDISCOVERY_TIMEOUT);
        locals.retain(|(kind, _)| *kind != counterpart);
        is_concerned.then_some(loss)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{at, endpoint};
    use shoal_rmw::Qos;

    #[test]
    fn a_client_that_returns_is_reported_if_it_has_a_local_service() {
        let (client, mut interruptions) = (endpoint(Kind::Client, Qos::DEFAULT), Interruptions::default());
        let service = Export::Endpoint {
            node: Gid::default(),
            name: "/t".into(),
            endpoint: endpoint(Kind::Service, Qos::DEFAULT),
        };
        interruptions.record_absent(&[(Guid([1; 16]), &client)], &[]);
        interruptions.record_absent(&[(Guid([2; 16]), &client)], &[(Gid([1; 16]), service)]);
        assert_eq!([1, 2, 2].map(|id| interruptions.take_returned(Guid([id; 16]), &client)), [None, Some(CALLS), None]);
    }

    #[test]
    fn a_name_is_reported_once_when_its_counterpart_is_on_the_other_side() {
        let of = |kind| endpoint(kind, Qos::DEFAULT);
        let export =
            |kind| (Gid([1; 16]), Export::Endpoint { node: Gid::default(), name: "/t".into(), endpoint: of(kind) });
        let mut interruptions = Interruptions::default();
        interruptions.add(at(0), &[export(Kind::Client), export(Kind::Subscription), export(Kind::Publisher)]);
        let remote = [Kind::Publisher, Kind::Client, Kind::Service, Kind::Service];
        assert_eq!(remote.map(|kind| interruptions.take(at(1), &of(kind))), [Some(MESSAGES), None, Some(CALLS), None]);
        assert_eq!(interruptions.take(at(0) + REDISCOVERY_TIMEOUT, &of(Kind::Subscription)), None);
    }
}
