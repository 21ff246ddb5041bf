//! When connections come and go.

use crate::error::{link, Result};
use filedescriptor::FileDescriptor;
use std::os::fd::RawFd;
use std::os::unix::fs::FileTypeExt;
use std::sync::{Arc, Mutex, PoisonError};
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

/// The kernel holds at most so many bytes that it has not sent yet. They know no priorities.
const UNSENT: u32 = 64 << 10;

/// When connections came and went.
#[derive(Default)]
pub(crate) struct Links {
    /// The last one was lost.
    pub(crate) lost: Option<Instant>,
    /// The last one with a router came.
    pub(crate) met: Option<Instant>,
}

/// Notes when connections come and go, and then calls `told`.
pub(crate) fn links(session: &Session, told: impl Fn() + Send + Sync + 'static) -> Result<Arc<Mutex<Links>>> {
    let links = Arc::new(Mutex::new(Links::default()));
    let (of_links, noted) = (links.clone(), links.clone());
    // Zenoh tells of a lost link before it connects again, and of a lost connection only after that.
    let note_link = move |event: LinkEvent| match event.kind() {
        SampleKind::Delete => of_links.lock().unwrap_or_else(PoisonError::into_inner).lost = Some(Instant::now()),
        SampleKind::Put => shorten_queues(),
    };
    let note = move |event: TransportEvent| {
        let (peer, links) = (event.transport(), || noted.lock().unwrap_or_else(PoisonError::into_inner));
        if event.kind() == SampleKind::Delete {
            log::info!("lost the connection with {}", peer.zid());
            return links().lost = Some(Instant::now());
        }
        if peer.whatami() == WhatAmI::Router {
            if links().lost.is_some_and(|lost| lost.elapsed() < ABSENCE) {
                // Zenoh routes to it when this returns. Its other tasks go on meanwhile.
                ZRuntime::Net.block_in_place(async { std::thread::sleep(ABSENCE) });
            }
            links().met = Some(Instant::now());
        }
        log::info!("is connected with {}", peer.zid());
        told();
    };
    let info = session.info();
    let listener = info.link_events_listener().history(true).callback(note_link).background();
    listener.wait().map_err(link("cannot listen for lost links"))?;
    let listener = info.transport_events_listener().history(true).callback(note).background();
    listener.wait().map_err(link("cannot listen for lost connections"))?;
    Ok(links)
}

/// Sets [`UNSENT`] on the sockets of this process. Zenoh has no setting for it. Without it, a short message waits behind
/// megabytes of a long one.
fn shorten_queues() {
    let open = std::fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let sockets = open.filter(|entry| entry.path().metadata().is_ok_and(|file| file.file_type().is_socket()));
    for number in sockets.filter_map(|entry| entry.file_name().to_str()?.parse::<RawFd>().ok()) {
        // This fails for what is not TCP, or was closed meanwhile.
        let _ =
            FileDescriptor::dup(&number).map(|socket| socket2::SockRef::from(&socket).set_tcp_notsent_lowat(UNSENT));
    }
}
