//! Opens the Zenoh router behind the gateway, and the sessions through which the bridge uses it.

use crate::error::{Result, link};
use crate::gateway::sockets::LocalEndpoints;
use serde_json::json;
use shoal_bridge_core::options::LinkOptions;
use std::sync::Arc;
use zenoh::internal::runtime::{Runtime, RuntimeBuilder, ZRuntime};
use zenoh::{Config, Session, Wait};

/// The time limit for queries that set none themselves, in milliseconds.
const QUERY_TIMEOUT: u64 = 600_000;

/// Zenoh's time limit for a handshake, in milliseconds. It is very long, because the handshake waits until the gateway
/// has reached the peer, and the gateway has its own limits.
const HANDSHAKE_TIMEOUT: u64 = 86_400_000;

/// How long Zenoh may wait for the gateway, in microseconds. Zenoh waits only while the gateway gets no CPU time.
const BEFORE_DROP: u64 = 1_000_000;
const BEFORE_CLOSE: u64 = 60_000_000;

/// At most this many calls go through one session.
const MAX_CALLS: usize = 2000;

/// A Zenoh router, and the session through which the bridge uses it.
pub(crate) struct Router {
    pub(crate) runtime: Runtime,
    pub(crate) session: Session,
}

/// Configures a router that talks only to the gateway: it uses no multicast, and does not connect to addresses that
/// peers report. Gossip is on, because peers find the bridge's release in the address that gossip reports.
fn configure(options: &LinkOptions, LocalEndpoints { listen, connect }: LocalEndpoints) -> serde_json::Value {
    let retry = json!({ "period_init_ms": 100, "period_max_ms": 100, "period_increase_factor": 1 });
    let queue = json!({
        "size": {
            "control": 16, "real_time": 16, "interactive_high": 4, "interactive_low": 4,
            "data_high": 4, "data": 4, "data_low": 4, "background": 4,
        },
        "congestion_control": {
            "drop": { "wait_before_drop": BEFORE_DROP, "max_wait_before_drop_fragments": BEFORE_CLOSE },
            "block": { "wait_before_close": BEFORE_CLOSE },
        },
    });
    let lease = options.timeout.as_millis() as u64;
    let longest = options.quotas.message.saturating_add(1 << 20).max(1 << 30);
    json!({
        "mode": "router",
        "listen": { "endpoints": [listen] },
        "connect": { "endpoints": connect, "timeout_ms": -1, "exit_on_failure": false, "retry": retry },
        "scouting": {
            "delay": 0,
            "multicast": { "enabled": false },
            "gossip": { "enabled": true, "autoconnect": { "router": [], "peer": [], "client": [] } },
        },
        "timestamping": { "enabled": true },
        "queries_default_timeout": QUERY_TIMEOUT,
        "transport": {
            "unicast": { "open_timeout": HANDSHAKE_TIMEOUT, "accept_timeout": lease, "accept_pending": 1024 },
            "link": { "tx": { "lease": lease, "queue": queue }, "rx": { "max_message_size": longest } },
        },
        "adminspace": { "enabled": false },
    })
}

impl Router {
    pub(crate) fn open(options: &LinkOptions, endpoints: LocalEndpoints) -> Result<Self> {
        let config = Config::from_json5(&configure(options, endpoints).to_string());
        let config = config.map_err(link("these options cannot be used for Zenoh"))?;
        let opened = ZRuntime::Application.block_in_place(async {
            let mut runtime = RuntimeBuilder::new(config).build().await?;
            let session = zenoh::session::init(runtime.clone().into()).await?;
            runtime.start().await.map(|()| Self { runtime, session })
        });
        opened.map_err(link("cannot start Zenoh"))
    }

    /// Closes the router. All other sessions have to be closed first.
    pub(crate) fn close(&self) {
        if let Err(reason) = self.session.close().wait().and_then(|()| self.runtime.close().wait()) {
            log::warn!("cannot close the Zenoh session: {reason}");
        }
    }
}

/// The Zenoh sessions through which service calls go out.
///
/// A session keeps a timer for each query until its time limit, even if the query was answered at once. Closing the
/// session frees them. So a session is used for some calls only, and is closed when the last of them has ended.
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
        match self.sessions.last() {
            Some(session) if self.calls <= MAX_CALLS => return Ok(session.clone()),
            _ => {}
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

    #[test]
    fn the_timers_of_ended_calls_go_with_their_session() {
        let options = LinkOptions::default();
        let started =
            Gateway::start(&options, Links::new(0, || ()), Box::new(|_| None), |at| Router::open(&options, at));
        let (_gateway, router) = started.expect("a router without links");
        let mut callers = Callers::new(router.runtime.clone());
        let open = callers.next().expect("a session");
        let ended: Vec<_> = (0..5 * MAX_CALLS).map(|_| Arc::downgrade(&callers.next().expect("a session"))).collect();
        let kept = ended.iter().filter(|session| session.upgrade().is_some()).count();
        assert_eq!(
            (kept, open.is_closed()),
            (MAX_CALLS, false),
            "only the calls beside the open one, and the last one"
        );
        callers.close();
        router.close();
    }
}
