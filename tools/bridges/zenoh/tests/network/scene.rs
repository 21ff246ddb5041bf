//! What most tests begin with.

use crate::common::{context, domain};
use crate::peer::Peer;
use crate::running::{Running, endpoint};
use shoal_rmw::Context;
use std::sync::Arc;

/// A domain and a peer, with a bridge between them.
pub struct Scene {
    pub context: Arc<Context>,
    pub domain: usize,
    pub endpoint: String,
    pub peer: Peer,
    pub bridge: Option<Running>,
}

pub fn scene() -> Scene {
    let (domain, endpoint) = (domain(), endpoint());
    let peer = Peer::listen(&endpoint);
    let bridge = Some(Running::start(domain, &endpoint));
    Scene { context: context(domain), domain, endpoint, peer, bridge }
}

impl Scene {
    pub fn restart(&mut self) {
        self.bridge = None;
        self.bridge = Some(Running::start(self.domain, &self.endpoint));
    }
}
