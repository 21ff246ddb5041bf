//! Environment variables with which a user asks for something that this middleware does not do.

/// The variables that configure the networking of other middlewares. Some of them can change QoS, too.
const NETWORK: [&str; 11] = [
    "ROS_STATIC_PEERS",
    "ROS_DISCOVERY_SERVER",
    "ROS2_EASY_MODE",
    "FASTRTPS_DEFAULT_PROFILES_FILE",
    "FASTDDS_DEFAULT_PROFILES_FILE",
    "FASTDDS_ENVIRONMENT_FILE",
    "CYCLONEDDS_URI",
    "NDDS_DISCOVERY_PEERS",
    "ZENOH_SESSION_CONFIG_URI",
    "ZENOH_ROUTER_CONFIG_URI",
    "ZENOH_CONFIG_OVERRIDE",
];

/// The setting with which Fast DDS takes QoS from a file.
const QOS_FROM_XML: &str = "RMW_FASTRTPS_USE_QOS_FROM_XML";

/// Advice for a user who expects to reach another computer.
pub const HOW_TO_CONNECT: &str = "to connect a computer on DDS, start `shoal bridge --dds`; for one on rmw_shoal or \
                                  rmw_zenoh_cpp, start `shoal bridge --connect HOST:7447`, and there \
                                  `shoal bridge --listen 0.0.0.0:7447` or rmw_zenohd";

/// The warning for a process that runs although its user has asked for SROS2.
pub const UNSECURED: &str = "ROS 2 security is enabled, but this process runs without it: rmw_shoal does not encrypt, \
                             authenticate or apply permissions. Every process of the same user or SHOAL_GROUP can join. \
                             Unset ROS_SECURITY_ENABLE, or choose another RMW";

/// The value of a variable, unless it is unset or empty.
pub fn value(name: &str) -> Option<String> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

/// Whether `ROS_SECURITY_ENABLE` asks for security. rcl accepts only `true`, but other spellings mean the same to a
/// user.
pub fn asks_for_security() -> bool {
    value("ROS_SECURITY_ENABLE").is_some_and(|value| !["false", "0", "no", "off"].contains(&&*value.to_lowercase()))
}

/// The networking variables of other middlewares that are set. `value` looks up a variable.
pub fn network_settings(value: impl Fn(&str) -> Option<String>) -> impl Iterator<Item = &'static str> {
    NETWORK.into_iter().filter(move |name| value(name).is_some_and(|value| !value.is_empty() && value != "0"))
}

/// A warning if the environment has settings of other middlewares. A program may also set static peers by itself.
pub fn foreign_settings(has_static_peers: bool) -> Option<String> {
    let mut set: Vec<&str> = network_settings(value).collect();
    if has_static_peers && !set.contains(&"ROS_STATIC_PEERS") {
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
