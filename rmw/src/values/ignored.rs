//! Environment variables with which a user asks for something that this middleware does not do.

/// The settings of other middlewares that decide which nodes meet, or change the QoS of endpoints.
const FOREIGN: [&str; 7] = [
    "ROS_DISCOVERY_SERVER",
    "FASTRTPS_DEFAULT_PROFILES_FILE",
    "FASTDDS_DEFAULT_PROFILES_FILE",
    "RMW_FASTRTPS_USE_QOS_FROM_XML",
    "CYCLONEDDS_URI",
    "ZENOH_SESSION_CONFIG_URI",
    "ZENOH_CONFIG_OVERRIDE",
];

/// The warning for a process that runs although its user has asked for SROS2.
pub const UNSECURED: &str = "ROS 2 security is enabled, but this process runs without it: rmw_shoal does not encrypt, \
                             authenticate or apply permissions. Every process of the same user or SHOAL_GROUP can join. \
                             Unset ROS_SECURITY_ENABLE, or choose another RMW";

/// The value of a variable, unless it is unset or empty.
pub fn value(name: &str) -> Option<String> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

/// Whether `ROS_SECURITY_ENABLE` asks for security. rcl accepts only `true`, but other spellings mean the same to a user.
pub fn asks_for_security() -> bool {
    value("ROS_SECURITY_ENABLE").is_some_and(|value| !["false", "0", "no", "off"].contains(&&*value.to_lowercase()))
}

/// A warning if the environment has settings of other middlewares.
pub fn foreign_settings() -> Option<String> {
    let set: Vec<&str> = FOREIGN.into_iter().filter(|name| value(name).is_some_and(|value| value != "0")).collect();
    (!set.is_empty()).then(|| {
        format!(
            "ignored: {}. rmw_shoal reads no configuration of DDS or Zenoh, and only reaches nodes on this computer. \
             `shoal bridge` connects it with others",
            set.join(", ")
        )
    })
}
