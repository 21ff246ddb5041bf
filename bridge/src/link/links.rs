//! When connections come and go.

use super::sockets;
use crate::error::{link, Result};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zenoh::config::WhatAmI;
use zenoh::internal::runtime::ZRuntime;
use zenoh::sample::SampleKind;
use zenoh::session::{LinkEvent, TransportEvent};
use zenoh::{Session, Wait};

/// Zenoh computes its routes at most every 100 ms, and tells its subscribers and tokens only to routers that are new
/// since the last time. One that has gone and come in between would never learn of them. So a router has to wait this
/// long if a connection was lost just before.
const ABSENCE: Duration = Duration::from_millis(500);

/// When connections came and went.
#[derive(Default)]
pub(crate) struct Links {
    /// The last one was lost.
    pub(crate) lost: Option<Instant>,
    /// The last one with a router came.
    pub(crate) met: Option<Instant>,
}

/// When this process has last lost a link.
static LOST: Mutex<Option<Instant>> = Mutex::new(None);

impl Links {
    fn lose(&mut self) {
        self.lost = Some(Instant::now());
        *LOST.lock() = self.lost;
    }
}

/// Holds up a task of Zenoh for [`ABSENCE`], if a link was lost just now. Its other tasks go on meanwhile.
pub(super) fn pause_after_a_loss() {
    if LOST.lock().is_some_and(|lost| lost.elapsed() < ABSENCE) {
        ZRuntime::Net.block_in_place(async { std::thread::sleep(ABSENCE) });
    }
}

/// Notes when connections come and go, and then calls `told`.
pub(crate) fn links(session: &Session, told: impl Fn() + Send + Sync + 'static) -> Result<Arc<Mutex<Links>>> {
    let links = Arc::new(Mutex::new(Links::default()));
    let (of_links, noted) = (links.clone(), links.clone());
    // Zenoh tells of a lost link before it connects again, and of a lost connection only after that.
    let note_link = move |event: LinkEvent| match event.kind() {
        SampleKind::Delete => {
            log::info!("lost the connection with {}", event.link().dst());
            sockets::abort(event.link());
            of_links.lock().lose();
        }
        SampleKind::Put => {
            log::info!("is connected with {}", event.link().dst());
            sockets::tune(event.link());
        }
    };
    let note = move |event: TransportEvent| {
        let (peer, links) = (event.transport(), || noted.lock());
        if event.kind() == SampleKind::Delete {
            return links().lose();
        }
        if peer.whatami() == WhatAmI::Router {
            pause_after_a_loss();
            links().met = Some(Instant::now());
        }
        told();
    };
    let info = session.info();
    let listener = info.link_events_listener().history(true).callback(note_link).background();
    listener.wait().map_err(link("cannot listen for lost links"))?;
    let listener = info.transport_events_listener().history(true).callback(note).background();
    listener.wait().map_err(link("cannot listen for lost connections"))?;
    Ok(links)
}
