//! Findings for a node that logs so much that it slows down itself and every reader of `/rosout`.

use super::Cause;
use crate::diagnosis::finding::{Finding, note};
use crate::diagnosis::observe::{Domain, Endpoint};
use crate::format::rate;
use shoal_registry::Kind;

pub const ROSOUT: &str = "/rosout";

/// More log messages per second than this count as a flood.
const FLOOD_RATE: f64 = 100.0;

/// The nodes that flood `/rosout`, the worst first.
pub fn floods(domain: &Domain) -> Vec<Finding> {
    let of = |end: Endpoint<'_>| (end.node(), end.sent().per_second);
    let mut rates: Vec<(String, f64)> = domain.endpoints(Kind::Publisher, ROSOUT).map(of).collect();
    rates.retain(|(_, per_second)| *per_second > FLOOD_RATE);
    rates.sort_by(|(_, a), (_, b)| b.total_cmp(a));
    rates.into_iter().map(|(node, per_second)| flood(&node, per_second)).collect()
}

fn flood(node: &str, per_second: f64) -> Finding {
    let what = format!("{node} writes {} log messages per second, which flood {ROSOUT}", rate(per_second));
    // ROS names the logger of a node like the node, with dots instead of slashes.
    let own = node.trim_start_matches('/').replace('/', ".");
    let advice = format!(
        "log less there (throttle_duration_sec, RCLCPP_INFO_THROTTLE), or start it again with: --ros-args --log-level \
         {own}:=error"
    );
    note(what, advice).cause(Cause::LogFlood).topic(ROSOUT).nodes([node.to_owned()])
}
