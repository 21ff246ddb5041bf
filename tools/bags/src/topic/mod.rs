//! Topic names, message types and QoS profiles, as bags store them.
//!
//! `selection` decides which topics a user wants. `installed` finds the types of this machine, and `types` handles
//! those that a bag describes. `profile` writes the QoS profiles of a recording, and `offer` derives from them the
//! profile with which a topic is played.

pub(crate) mod handover;
pub(crate) mod idl;
pub(crate) mod installed;
mod interface;
pub(crate) mod layout;
pub(crate) mod offer;
pub(crate) mod overrides;
pub(crate) mod profile;
pub(crate) mod selection;
pub(crate) mod types;
pub(crate) mod yaml;

use shoal_rmw::{Encapsulation, Error, Outgoing, Result};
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

/// The full name of a topic. A relative name belongs to the root namespace.
pub fn full_topic(name: &str) -> String {
    format!("/{}", name.trim_prefix('/'))
}

/// Whether this is one part of a name: letters, digits and `_`.
fn is_word(part: &str) -> bool {
    !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Whether each part of a full topic name consists only of letters, digits and `_`.
pub(crate) fn is_valid(topic: &str) -> bool {
    topic.split('/').skip(1).all(is_word)
}

/// A CDR message: the encapsulation header followed by the body.
pub(crate) struct Serialized<'a>(pub(crate) &'a [u8]);

impl Outgoing for Serialized<'_> {
    fn size(&self) -> Result<usize> {
        let size = self.0.len();
        let wrong = || Error::InvalidArgument(format!("a message in the bag has {size} bytes, and no CDR header"));
        size.checked_sub(size_of::<Encapsulation>()).ok_or_else(wrong)
    }

    fn encapsulation(&self) -> Encapsulation {
        self.0.first_chunk().copied().unwrap_or_default()
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(&self.0[size_of::<Encapsulation>()..]);
        Ok(out.len())
    }
}
