//! Says where an endpoint has lost messages that its QoS would have kept.

use super::Cause;
use crate::diagnosis::finding::{note, Finding};
use crate::diagnosis::observe::Endpoint;
use crate::format::count;
use shoal_registry::{Kind, LossCause};

const TAKE_SOONER: &str = "take them sooner";
const ENLARGE_SHM: &str = "make /dev/shm larger (docker run --shm-size=1g), or take them sooner";

/// The place of a loss, and its remedy.
fn place(cause: LossCause) -> (&'static str, &'static str) {
    match cause {
        LossCause::Overflow | LossCause::Depth | LossCause::LeftOut => ("in its full queue", TAKE_SOONER),
        LossCause::Bounds => ("at the bounds of SHOAL_CONFIG", "take them sooner, or raise those bounds"),
        LossCause::Shortage | LossCause::Dropped => ("in shared memory, which was short", ENLARGE_SHM),
        LossCause::Damaged => ("in a file of their sender that is damaged or removed", "restart the sender"),
        LossCause::Journal => ("in their journal", "take them sooner, or raise the journal's size and age"),
        LossCause::Keys => ("at a publisher with too many keys", "use fewer keys"),
        LossCause::Undecodable => ("when it deserialized them", "build both sides with one definition of the type"),
        LossCause::OnTheWay | LossCause::Interruption => {
            ("on their way through a bridge", "see `shoal bridge --status`, also on the sender's computer")
        }
        LossCause::Ended => ("with senders that had ended", ENLARGE_SHM),
        LossCause::Unfiltered => ("before its filter saw them", "give its process more CPU time"),
    }
}

/// A finding if an endpoint has ever lost something.
pub fn of(end: Endpoint<'_>) -> Option<Finding> {
    let stats = end.received().stats;
    let thing = match end.detail.kind {
        Kind::Service => "request",
        Kind::Client => "response",
        _ => "message",
    };
    let lost = count(stats.lost.filter(|lost| *lost > 0)? as usize, thing);
    let is_bound = |cause: LossCause| cause.may_overcount() || cause == LossCause::Bounds && stats.rejected > 0;
    let bound = if stats.loss_causes.iter().any(is_bound) { "at most " } else { "" };
    let (node, name) = (end.node(), &end.detail.name);
    let mut what = format!("{node} has lost {bound}{lost} of {name} that its QoS would have kept");
    let (places, mut remedies): (Vec<_>, Vec<_>) = stats.loss_causes.iter().map(place).unzip();
    if places.is_empty() {
        remedies.push("the node's log has the cause");
    } else {
        what += &format!(", {}", places.join(" and "));
    }
    remedies.dedup();
    Some(note(what, remedies.join("; ")).cause(Cause::Lost).on(name).of([node]))
}
