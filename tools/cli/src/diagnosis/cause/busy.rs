//! Explains which work blocks a thread, and what to do about that.
//!
//! The victim is an endpoint that has to wait. The culprit is the endpoint whose callback occupies the victim's thread.
//! If the work is no callback, a publisher or client that the work has used may still identify it.

use super::node_state::how_to_inspect;
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::Endpoint;
use crate::diagnosis::timing::{DominantWork, Work};
use crate::format::latency;
use shoal_registry::Kind;

const OTHER_THREAD: &str = "another executor, or a multi-threaded executor and another callback group";

/// The explanation of why a thread is blocked.
pub struct Blame {
    /// A sentence to append to a finding. It begins with the full stop that ends the finding's own text.
    pub what: String,
    pub advice: String,
    /// The node whose callback it is.
    pub node: Option<String>,
}

/// The blame for a thread of `victim` that mostly waits for a CPU. Its callbacks then only seem to be slow.
pub fn starvation(victim: Endpoint<'_>) -> Option<Blame> {
    let ran = latency(victim.timing()?.starved_run_time(victim.timeline_id())?);
    let measured = latency(victim.domain.now() - victim.domain.began());
    Some(Blame {
        what: format!(". Its thread waits for a CPU, and has run for only {ran} of {measured}"),
        advice:
            "reduce the load of the computer (`top` shows it), or give the process a higher priority or other cores"
                .into(),
        node: None,
    })
}

/// A publisher or client that the still-running work has used, if that work blocks all threads of `victim`.
fn blocking_sender(victim: Endpoint<'_>) -> Option<Endpoint<'_>> {
    let timing = victim.timing()?;
    let senders = victim.domain.all(Kind::Client).chain(victim.domain.all(Kind::Publisher));
    let mut own = senders.filter(|end| end.detail.ctx_id == victim.detail.ctx_id && !is_builtin(&end.detail.name));
    own.find(|end| timing.sender_holds_up(end.timeline_id(), victim.timeline_id()))
}

/// The blame for the work that holds up the thread of `victim`.
pub fn blame(victim: Endpoint<'_>, dominant_work: DominantWork) -> Blame {
    if let Some(blame) = starvation(victim) {
        return blame;
    }
    let culprit = match dominant_work.work {
        Work::Callback(subject) => victim.domain.with_timeline_id(victim.detail.ctx_id, subject),
        Work::Other => None,
    };
    let sender = if dominant_work.is_running && culprit.is_none() { blocking_sender(victim) } else { None };
    let (work, mut advice) = match culprit {
        Some(client) if client.detail.kind == Kind::Client => {
            let code =
                format!("the code of {} that follows a response of {}", client.started_node(), client.detail.name);
            (code.clone(), format!("make {code} faster"))
        }
        Some(own) if own.detail.slot == victim.detail.slot => {
            ("its callback".into(), "make its callback faster".into())
        }
        Some(other) => {
            let callback = format!("the callback of {} for {}", other.started_node(), other.detail.name);
            (callback.clone(), format!("make {callback} faster, or give it {OTHER_THREAD}"))
        }
        None => {
            let code = match sender {
                Some(end) => format!("the code of {} that has sent on {}", end.started_node(), end.detail.name),
                None => "a timer, an intra-process callback or other code that takes no message".to_owned(),
            };
            (code, format!("make that code faster, spin more often, or give it {OTHER_THREAD}"))
        }
    };
    let usual = culprit.and_then(Endpoint::callback).map(|durations| durations.median);
    // Running work counts as hung if it has lasted more than twice its usual time, or if that time is unknown.
    let hangs = dominant_work.is_running && usual.is_none_or(|usual| dominant_work.longest / 2 > usual);
    let time = latency(if hangs { dominant_work.longest } else { usual.unwrap_or(dominant_work.longest) });
    let mut what = match (hangs, dominant_work.has_exact_time) {
        (true, true) => format!(". Its thread has been in {work} for {time}"),
        (true, false) => format!(". Its thread has entered {work} {time} ago, and may still be there"),
        (false, true) => format!(". Its thread spends {time} at a time in {work}"),
        (false, false) => format!(". Its thread spends up to {time} at a time in {work}, or sleeps after that"),
    };
    if !dominant_work.has_exact_time {
        advice = format!(
            "if the node sleeps between calls of spin_some, spin more often or use spin_all. If intra-process callbacks \
             share the thread, check those. Otherwise {advice}"
        );
    }
    if hangs {
        advice = format!(
            "let that code return. If it waits for a response or a message, give it {OTHER_THREAD}.{}",
            how_to_inspect(victim)
        );
    }
    if hangs && culprit.is_none() {
        what += ", or has stopped spinning";
        advice += ". If no callback runs: spin the node again. In rclpy, spin_once and spin_until_future_complete take \
                   a node out of its executor, so never call them in a callback";
    }
    Blame { what, advice, node: culprit.or(sender).map(Endpoint::started_node) }
}
