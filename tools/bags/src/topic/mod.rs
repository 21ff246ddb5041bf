//! Topic names, message types and QoS profiles, as bags store them.
//!
//! - `name`, `selection`: names as ROS reads them, and which topics a user wants
//! - `types`, `idl`, `idl_files`, `definition`: type hashes, and the definitions of types
//! - `layout`: whether one version of a type can read the messages of another
//! - `serialized`: publishing a message that is already serialized
//! - `yaml`, `profile`, `offer`, `overrides`: QoS profiles: writing them, reading them, and those that a user sets

pub(crate) mod definition;
pub(crate) mod idl;
mod idl_files;
pub(crate) mod layout;
pub(crate) mod name;
pub(crate) mod offer;
pub(crate) mod overrides;
pub(crate) mod profile;
pub(crate) mod selection;
pub(crate) mod serialized;
pub(crate) mod types;
pub(crate) mod yaml;

use std::sync::Arc;

/// A topic as a bag describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Topic {
    /// For example `/scan`.
    pub(crate) name: String,
    /// For example `sensor_msgs/msg/LaserScan`.
    pub(crate) type_name: String,
    /// In the notation of REP 2011; empty if the publisher has none.
    pub(crate) type_hash: String,
    /// The QoS profiles of the topic's publishers, as rosbag2 writes them.
    pub(crate) profiles: String,
    /// The type definition, including all types that it uses. `None` if the type is not installed.
    pub(crate) definition: Option<Arc<str>>,
}

impl Topic {
    /// MCAP's name for the encoding of the type definition.
    pub(crate) fn schema_encoding(&self) -> &'static str {
        self.definition.as_deref().map_or("", |text| if idl::is_idl(text) { "ros2idl" } else { "ros2msg" })
    }
}
