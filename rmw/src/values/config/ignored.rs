//! Environment variables with which a user asks for something that this middleware does not do.

use super::network::{BridgeKind, NetworkRequest};
pub use super::text::value;

/// The variables that configure the networking of Fast DDS, and so that of the DDS bridge. Some can change QoS, too.
const FAST_DDS: [&str; 6] = [
    "ROS_STATIC_PEERS",
    "ROS_DISCOVERY_SERVER",
    "ROS2_EASY_MODE",
    "FASTRTPS_DEFAULT_PROFILES_FILE",
    "FASTDDS_DEFAULT_PROFILES_FILE",
    "FASTDDS_ENVIRONMENT_FILE",
];

/// The same for other middlewares.
const OTHERS: [&str; 5] = [
    "CYCLONEDDS_URI",
    "NDDS_DISCOVERY_PEERS",
    "ZENOH_SESSION_CONFIG_URI",
    "ZENOH_ROUTER_CONFIG_URI",
    "ZENOH_CONFIG_OVERRIDE",
];

/// The setting with which Fast DDS takes QoS from a file.
const QOS_FROM_XML: &str = "RMW_FASTRTPS_USE_QOS_FROM_XML";

/// Advice for a user who expects to reach another computer.
pub const HOW_TO_CONNECT: &str = "to connect a computer on DDS, set SHOAL_NETWORK=dds or start `shoal bridge --dds`; \
                                  for one on rmw_shoal or rmw_zenoh_cpp, start `shoal bridge --connect HOST:7447`, and \
                                  there `shoal bridge --listen 0.0.0.0:7447` or rmw_zenohd";

/// The warning for a process that runs although its user has asked for SROS2.
pub const UNSECURED: &str = "ROS 2 security is enabled, but this process runs without it: rmw_shoal does not encrypt, \
                             authenticate or apply permissions. Every process of the same user or SHOAL_GROUP can join. \
                             Unset ROS_SECURITY_ENABLE, or choose another RMW";

/// Whether `ROS_SECURITY_ENABLE` asks for security. rcl accepts only `true`, but other spellings mean the same to a
/// user.
pub fn asks_for_security() -> bool {
    value("ROS_SECURITY_ENABLE").is_some_and(|value| !["false", "0", "no", "off"].contains(&&*value.to_lowercase()))
}

/// The networking variables of other middlewares that are set. `value` looks up a variable.
pub fn network_settings(value: impl Fn(&str) -> Option<String>) -> impl Iterator<Item = &'static str> {
    let is_set = move |name: &&str| value(name).is_some_and(|value| !value.is_empty() && value != "0");
    FAST_DDS.into_iter().chain(OTHERS).filter(is_set)
}

/// Those of this process's [`network_settings`] that have no effect, not even on a bridge that the process starts.
pub fn unused_network_settings() -> Vec<&'static str> {
    let asks_for_dds = matches!(NetworkRequest::read(value), Ok(Some(request)) if request.kind == BridgeKind::Dds);
    network_settings(value).filter(|name| !(asks_for_dds && FAST_DDS.contains(name))).collect()
}

/// A warning if the environment has settings of other middlewares. A program may also set static peers by itself.
pub fn foreign_settings(has_static_peers: bool) -> Option<String> {
    let mut set = unused_network_settings();
    if has_static_peers && value("ROS_STATIC_PEERS").is_none() {
        set.push("static peers");
    }
    if value(QOS_FROM_XML).is_some_and(|value| value != "0") {
        set.push(QOS_FROM_XML);
    }
    (!set.is_empty()).then(|| {
        format!(
            "ignored: {}. rmw_shoal reads no configuration of DDS or Zenoh, and only reaches nodes on this computer: \
             {HOW_TO_CONNECT}",
            set.join(", ")
        )
    })
}
