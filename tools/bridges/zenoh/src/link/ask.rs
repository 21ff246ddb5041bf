//! A Zenoh query whose replies are delivered together, when the query has ended.

use parking_lot::Mutex;
use std::time::Duration;
use zenoh::query::{ConsolidationMode, QueryTarget, Reply, ReplyKeyExpr};
use zenoh::sample::{Locality, Sample};
use zenoh::{Session, Wait};

/// The time limit for the replies. It has to cover a large map on a slow link.
const REPLY_TIMEOUT: Duration = Duration::from_secs(600);

/// Collects the replies. Zenoh drops this value when the query ends for any reason.
struct Answers<F: FnOnce(Vec<Sample>)> {
    found: Mutex<Vec<Sample>>,
    done: Option<F>,
}

impl<F: FnOnce(Vec<Sample>)> Answers<F> {
    fn add(&self, reply: Reply) {
        if let Ok(sample) = reply.into_result() {
            self.found.lock().push(sample);
        }
    }
}

impl<F: FnOnce(Vec<Sample>)> Drop for Answers<F> {
    fn drop(&mut self) {
        let found = std::mem::take(self.found.get_mut());
        if let Some(done) = self.done.take() {
            done(found);
        }
    }
}

/// Queries all remote queryables under `selector`. `done` gets all replies, and there may be none.
pub(crate) fn ask(
    session: &Session,
    selector: &str,
    done: impl FnOnce(Vec<Sample>) + Send + Sync + 'static,
) -> zenoh::Result<()> {
    let answers = Answers { found: Mutex::default(), done: Some(done) };
    session
        .get(selector)
        .target(QueryTarget::All)
        .consolidation(ConsolidationMode::None)
        .accept_replies(ReplyKeyExpr::Any)
        .allowed_destination(Locality::Remote)
        .timeout(REPLY_TIMEOUT)
        .callback(move |reply| answers.add(reply))
        .wait()
}
