//! Says why a connection does not come about. Zenoh tries again and again, and tells the reason only to `tracing`.

use std::collections::HashSet;
use std::sync::{Mutex, PoisonError};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

/// So many different reasons are told.
const MOST: usize = 100;

/// The reasons that were told.
#[derive(Default)]
struct Failures(Mutex<HashSet<String>>);

/// From now on the process logs each reason once.
pub(super) fn log_them() {
    // This fails for the second bridge of a process, whose failures are logged all the same.
    let _ = tracing::subscriber::set_global_default(Failures::default());
}

/// The endpoint and the reason in Zenoh's words, without places in its source and ports that change with each try.
fn failure(said: &str) -> Option<String> {
    let (endpoint, reason) = said.strip_prefix("Unable to connect to configured peer ")?.split_once("! ")?;
    let reason = reason.split(" at /").next()?.split(". Retry in").next()?;
    let parts: Vec<_> = reason.split(": ").filter(|part| !part.contains(" link")).collect();
    Some(format!("cannot connect to {endpoint}: {}", parts.join(": ").trim_start_matches('[')))
}

impl Subscriber for Failures {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= Level::DEBUG && metadata.target().ends_with("::orchestrator")
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &Field, said: &dyn std::fmt::Debug| {
            let Some(failure) = failure(&format!("{said:?}")) else { return };
            let mut told = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if told.len() < MOST && told.insert(failure.clone()) {
                log::warn!("{failure}; it keeps trying");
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
