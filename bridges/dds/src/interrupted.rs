//! Tells the user which calls a restart of the bridge may have cost.
//!
//! The requests and responses that were on their way have ended with the previous bridge, and no bridge has taken the
//! requests since. A client has no event for that, and waits until its own timeout.

use crate::exports::Export;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_rmw::{Gid, Kind};
use std::collections::HashSet;

/// The local clients and services that are older than this bridge, and were not reported yet. Each is given by its name,
/// and by whether it is a client.
#[derive(Default)]
pub(crate) struct InterruptedCalls(HashSet<(String, bool)>);

impl InterruptedCalls {
    /// `exports` are those at the start of a bridge that had a predecessor.
    pub(crate) fn new(exports: &[(Gid, Export)]) -> Self {
        let callable = exports.iter().map(|(_, it)| it).filter(|it| it.is_of(Kind::Client) || it.is_of(Kind::Service));
        Self(callable.map(|export| (export.name().to_owned(), export.is_of(Kind::Client))).collect())
    }

    /// Returns true once for each name, if an endpoint on DDS is the counterpart of such a client or service.
    pub(crate) fn concern(&mut self, remote: &Endpoint) -> bool {
        let is_callable = matches!(remote.kind, Kind::Client | Kind::Service);
        is_callable && !self.0.is_empty() && self.0.remove(&(remote.name.clone(), remote.kind == Kind::Service))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::endpoint;
    use shoal_rmw::Qos;

    #[test]
    fn a_service_is_reported_once_when_its_client_is_on_the_other_side() {
        let of = |kind| endpoint(kind, Qos::DEFAULT);
        let client = Export::Endpoint { node: Gid::default(), name: "/t".into(), endpoint: of(Kind::Client) };
        let mut interrupted = InterruptedCalls::new(&[(Gid([1; 16]), client)]);
        let remote = [Kind::Publisher, Kind::Client, Kind::Service, Kind::Service];
        assert_eq!(remote.map(|kind| interrupted.concern(&of(kind))), [false, false, true, false]);
    }
}
