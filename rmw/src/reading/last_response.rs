//! How often and when a service has answered a client. `shoal` finds calls that hang from this.

use shoal_registry::{Detail, Observer};
use shoal_shm::responses::find_head;
use shoal_shm::ring;

use crate::domain::memory::peer_mappings::PeerViews;
use crate::reading::observe::Peek;

/// The responses of a service to one client.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Responses {
    /// How many the service has sent.
    pub count: u64,
    /// When the newest one was sent, in ns of CLOCK_MONOTONIC. `None` if it is no longer kept.
    pub newest: Option<u64>,
    /// Its first 8 bytes, if it has as many.
    pub start: Option<[u8; 8]>,
}

impl Peek {
    /// The responses of `service` to `client`.
    pub fn responses(&self, domain: &Observer, service: &Detail, client: &Detail) -> Responses {
        let hot = domain.hot(service.slot.index).filter(|hot| hot.ctx_id() == service.ctx_id);
        let Some(hot) = hot else { return Responses::default() };
        let mut views = PeerViews::new(service.ctx_id);
        let memory = views.memory(&self.peers);
        let Some((entry, count)) = find_head(&memory, hot.response_table(), client.gid.0, &mut 0) else {
            return Responses::default();
        };
        let newest = ring::preview(&memory, entry.ring(), count).filter(|_| count > 0);
        Responses { count, newest: newest.map(|it| it.meta.sent_at), start: newest.and_then(|it| it.start) }
    }
}
