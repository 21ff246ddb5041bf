//! The Zenoh sessions through which service calls go out.
//!
//! A session keeps a timer for each query until its time limit, even if the query was answered at once. Closing the
//! session frees them. So a session is used for some calls only, and is closed when the last of them has ended.

use std::sync::Arc;
use zenoh::internal::runtime::Runtime;
use zenoh::{Session, Wait};

/// At most this many calls go through one session.
const MAX_CALLS_PER_SESSION: usize = 2000;

pub(crate) struct Callers {
    runtime: Runtime,
    /// The open sessions. New calls use the last one.
    sessions: Vec<Arc<Session>>,
    calls: usize,
}

impl Callers {
    pub(crate) fn new(runtime: Runtime) -> Self {
        Self { runtime, sessions: Vec::new(), calls: 0 }
    }

    /// Returns the session for the next call. The caller has to hold it until the call has ended.
    pub(crate) fn next(&mut self) -> zenoh::Result<Arc<Session>> {
        self.calls += 1;
        if let Some(session) = self.sessions.last().filter(|_| self.calls <= MAX_CALLS_PER_SESSION) {
            return Ok(session.clone());
        }
        // Dropping a session closes it.
        self.sessions.retain(|session| Arc::strong_count(session) > 1);
        let session = Arc::new(zenoh::session::init(self.runtime.clone().into()).wait()?);
        self.sessions.push(session.clone());
        self.calls = 1;
        Ok(session)
    }

    /// Ends the calls that are still open.
    pub(crate) fn close(&mut self) {
        for session in self.sessions.drain(..) {
            drop(session.close().wait());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::links::Links;
    use crate::gateway::sockets::Gateway;
    use crate::link::session::Router;
    use shoal_bridge_core::options::LinkOptions;

    #[test]
    fn the_timers_of_ended_calls_go_with_their_session() {
        let options = LinkOptions::default();
        let started = Gateway::start(&options, Links::new(|| ()), Box::new(|_| None), |at| Router::open(&options, at));
        let (_gateway, router) = started.expect("a router without links");
        let mut callers = Callers::new(router.runtime.clone());
        let open = callers.next().expect("a session");
        let ended: Vec<_> =
            (0..5 * MAX_CALLS_PER_SESSION).map(|_| Arc::downgrade(&callers.next().expect("a session"))).collect();
        let kept = ended.iter().filter(|session| session.upgrade().is_some()).count();
        assert_eq!(
            (kept, open.is_closed()),
            (MAX_CALLS_PER_SESSION, false),
            "only the calls beside the open one, and the last one"
        );
        callers.close();
        router.close();
    }
}
