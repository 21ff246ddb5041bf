//! Watches Zenoh's tries to connect, of which it tells only `tracing`, and says why they fail.

use super::links::pause_after_a_loss;
use super::reasons::plain;
use super::session::LinkOptions;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashSet};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};
use zenoh::{Session, Wait};

/// So many different reasons are told.
const MOST: usize = 100;

/// After so many looks, a second apart, without a link and without a try, Zenoh has given up.
const LOOKS: u32 = 20;

/// How many looks there were since the last try that has failed, by endpoint.
static TRIED: Mutex<BTreeMap<String, u32>> = Mutex::new(BTreeMap::new());

/// Zenoh may forget an endpoint whose new link comes while it still closes the old one. This finds that out.
#[derive(Default)]
pub(crate) struct Watchdog {
    looks: u32,
}

impl Watchdog {
    pub(crate) fn has_given_up(&mut self, session: &Session, options: &LinkOptions) -> bool {
        let port = |address: &str| address.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
        let is_accepted = |own: &str| options.listen.iter().any(|endpoint| port(endpoint) == port(own));
        let made = session.info().links().wait().filter(|link| !is_accepted(link.src().address().as_str())).count();
        let mut tried = TRIED.lock();
        let recent = options.connect.iter().filter(|endpoint| {
            tried.get_mut(*endpoint).is_some_and(|looks| std::mem::replace(looks, looks.saturating_add(1)) < LOOKS)
        });
        let is_idle = made + recent.count() < options.connect.len();
        self.looks = if is_idle { self.looks + 1 } else { 0 };
        self.looks > LOOKS
    }
}

/// The reasons that were told.
#[derive(Default)]
struct Failures(Mutex<HashSet<String>>);

/// From now on the process logs each reason once.
pub(crate) fn log_them() {
    // This fails for the second bridge of a process, whose failures are logged all the same.
    let _ = tracing::subscriber::set_global_default(Failures::default());
}

/// Notes a try that has failed, and returns what to say of it.
fn failure(said: &str) -> Option<String> {
    let (endpoint, reason) = said.strip_prefix("Unable to connect to configured peer ")?.split_once("! ")?;
    TRIED.lock().insert(endpoint.to_owned(), 0);
    Some(format!("cannot connect to {endpoint}: {}", plain(reason)))
}

impl Subscriber for Failures {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= Level::DEBUG && metadata.target().ends_with("::orchestrator")
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, said: &dyn std::fmt::Debug| {
            let said = format!("{said:?}");
            if said.starts_with("Try to connect") {
                // Zenoh would add the new link to the connection that it is just closing.
                pause_after_a_loss();
            }
            let Some(failure) = failure(&said) else { return };
            let mut told = self.0.lock();
            if told.len() < MOST && told.insert(failure.clone()) {
                log::warn!("{failure}. The bridge keeps trying");
            }
        });
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
