//! A query whose answers come all at once.

use parking_lot::Mutex;
use std::time::Duration;
use zenoh::query::{ConsolidationMode, QueryTarget, Reply, ReplyKeyExpr};
use zenoh::sample::{Locality, Sample};
use zenoh::{Session, Wait};

/// How long answers may take: a large map on a slow link.
const LONGEST: Duration = Duration::from_secs(600);

/// Collects answers. When the query is over, by whatever reason, Zenoh drops this.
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

/// Asks everybody else who answers under `selector`. `done` gets all answers, maybe none.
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
        .timeout(LONGEST)
        .callback(move |reply| answers.add(reply))
        .wait()
}
