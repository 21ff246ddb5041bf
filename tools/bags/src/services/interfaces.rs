//! The types of the package `rosbag2_interfaces`. A client matches only a server with the same type hash. So
//! shoal uses the installed version of each type, or Jazzy's version if the package is not installed.

use crate::topic::types;
use shoal_message::msg::parse_definition;
use shoal_message::TypeModel;

/// The name, request fields and response fields of Jazzy's service types. The unlisted types have no fields.
const JAZZY: [(&str, &str, &str); 7] = [
    ("Burst", "uint64 num_messages", "uint64 actually_burst"),
    ("GetRate", "", "float64 rate"),
    ("IsPaused", "", "bool paused"),
    ("PlayNext", "", "bool success"),
    ("Seek", "builtin_interfaces/Time time", "bool success"),
    ("SetRate", "float64 rate", "bool success"),
    ("Snapshot", "", "bool success"),
];

/// The type with this short name, such as `Pause`.
pub(super) fn model(short: &str) -> Option<TypeModel> {
    let name = format!("rosbag2_interfaces/srv/{short}");
    let (_, request, response) = JAZZY.into_iter().find(|(known, ..)| *known == short).unwrap_or_default();
    types::model(&types::prefixes(), &name).or_else(|| service(&name, request, response))
}

/// The type of `/events/write_split`.
pub(crate) fn write_split_event() -> Option<TypeModel> {
    let name = "rosbag2_interfaces/msg/WriteSplitEvent";
    let jazzy = "string closed_file\nstring opened_file\nstring node_name";
    types::model(&types::prefixes(), name).or_else(|| parse_definition(name, jazzy))
}

fn service(name: &str, request: &str, response: &str) -> Option<TypeModel> {
    let time = "MSG: builtin_interfaces/Time\nint32 sec\nuint32 nanosec";
    let message = |part, fields| parse_definition(&format!("{name}_{part}"), &format!("{fields}\n{time}"));
    Some(TypeModel::service(name, message("Request", request)?, message("Response", response)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_has_the_hash_that_ros_gives_it() {
        let trigger = service("std_srvs/srv/Trigger", "", "bool success\nstring message").expect("a type");
        let installed = "RIHS01_eeff2cd6fa5ad9d27cdf4dec64818317839b62f212a91e6b5304b634b2062c5f";
        assert_eq!(types::text(&trigger.hash()), installed);
    }
}
