//! A publisher of the domain that stands for one on the network.

use crate::format::token::EndpointToken;
use shoal_rmw::{Node, Publisher, Result};
use std::sync::Arc;

/// How a publisher of the network goes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parting {
    /// It was deleted, as far as the bridge knows.
    Left,
    /// Its link or its computer is gone, or this bridge ends.
    CutOff,
    /// Another publisher is going to stand for it.
    Replaced,
}

pub(crate) struct StandIn {
    node: Arc<Node>,
    /// With its name in the domain.
    pub(super) endpoint: EndpointToken,
    pub(super) publisher: Arc<Publisher>,
}

impl StandIn {
    pub(crate) fn new(node: &Arc<Node>, endpoint: &EndpointToken) -> Result<Self> {
        let publisher = Publisher::new(node, &endpoint.name, endpoint.type_info(), endpoint.qos)?;
        Ok(Self { node: node.clone(), endpoint: endpoint.clone(), publisher })
    }

    /// Begins again with a publisher that has sent nothing.
    pub(super) fn renew(&mut self) {
        match Self::new(&self.node, &self.endpoint) {
            Ok(renewed) => *self = renewed,
            Err(reason) => log::warn!("{}: old latched messages stay: {reason}", self.endpoint.name),
        }
    }

    /// Subscriptions find the stream broken, unless it is finished.
    pub(super) fn break_off(&self) {
        // This fails only after the bridge has left the domain.
        let _ = self.publisher.stand_in().break_off();
    }
}
