//! Warns of topics whose type has changed between the recording and this machine, for example between two ROS 2
//! distributions.

use crate::decode::value::DecodeError;
use crate::decode::Decoder;
use crate::read::topics::Topic;
use crate::topic::types::{installed_type, recorded_model};
use shoal_message::{describe_differences, TypeHash};
use std::collections::HashSet;

/// Which fields differ between the recorded type of a topic and the installed type. `None` if that is not known.
pub(super) fn changed_fields(topic: &Topic) -> Option<String> {
    let hash = topic.hash?;
    let installed = installed_type(&topic.type_name)?;
    let stored =
        topic.schema.as_ref().and_then(|(header, text)| recorded_model(&topic.type_name, &header.encoding, text));
    let recorded = stored.filter(|model| model.hash() == hash).or_else(|| installed.shorter_version(&hash))?;
    describe_differences([("the bag", &recorded), ("the installed type", &installed)])
}

/// Checks the first message of each topic without a type hash. Such a topic, as in an SQLite bag of Humble, is played
/// with the installed type, which may be another version.
#[derive(Default)]
pub(super) struct FirstMessages {
    checked: HashSet<usize>,
}

impl FirstMessages {
    /// A warning if this is the first message of the topic with this index, and does not fit the installed type.
    pub(super) fn check(&mut self, index: usize, topic: &Topic, message: &[u8]) -> Option<String> {
        if topic.hash.is_some() || !self.checked.insert(index) {
            return None;
        }
        let Topic { name, type_name, .. } = topic;
        let decoder = Decoder::installed(type_name, &TypeHash::NONE).ok()?;
        let Err(DecodeError::Malformed { reason, .. }) = decoder.decode(message) else { return None };
        Some(format!(
            "{name}: the first message does not fit {type_name} as it is installed here ({reason}). The bag does not \
             say which version of the type it has; play it in the ROS 2 distribution that recorded it"
        ))
    }
}
