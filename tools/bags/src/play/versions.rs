//! Chooses the type hash with which a topic is played. A type may have changed between the recording and this machine,
//! for example between ROS 1 and ROS 2, or between two ROS 2 distributions.
//!
//! A subscription matches only publishers with its own type hash. `ros2 bag play` always publishes the installed type,
//! whatever the bytes are. This player does so only if it knows that each field keeps its meaning.

use super::options::PlayOptions;
use crate::decode::Decoder;
use crate::decode::value::DecodeError;
use crate::read::topics::Topic;
use crate::topic::installed::installed_type;
use crate::topic::layout::can_read;
use crate::topic::types::{recorded_model, with_fields};
use shoal_message::{TypeHash, TypeModel, describe_differences};
use shoal_rmw::{Context, Kind, Result, graph};
use std::collections::HashSet;

/// The type hash with which to publish `topic` under `name`, and a warning. `installed` is the hash on this machine.
pub(super) fn choose(
    context: &Context,
    topic: &Topic,
    name: &str,
    installed: Option<TypeHash>,
    options: &PlayOptions,
) -> Result<(TypeHash, Option<String>)> {
    let type_name = &topic.type_name;
    let (recorded, installed) = match (topic.hash, installed) {
        (_, Some(installed)) if options.uses_installed_types => return Ok((installed, None)),
        (Some(recorded), Some(installed)) if recorded != installed => (recorded, installed),
        (Some(hash), _) | (None, Some(hash)) => return Ok((hash, None)),
        (None, None) => {
            let warning = format!(
                "{name}: the bag does not say which version of {type_name} this is, and the type is not installed \
                 here, so nodes do not get it; source the workspace that has the type"
            );
            return Ok((TypeHash::default(), Some(warning)));
        }
    };
    let subscriptions = graph::endpoints(context, Kind::Subscription, name)?;
    let is_wanted = |hash| subscriptions.iter().any(|subscription| subscription.type_hash == hash);
    let models = both_versions(topic, &recorded);
    let fields = models.as_ref().and_then(|(old, new)| {
        Some(format!(": {}", describe_differences([("the bag", old), ("the installed type", new)])?))
    });
    let fields = fields.unwrap_or_default();
    let changed = format!("{name}: {type_name} has changed since it was recorded");
    let prefers_recorded = !is_wanted(installed) && (is_wanted(recorded) || options.is_for_recorder());
    let Some((old, new)) = models.filter(|(old, new)| can_read(new, old) && !prefers_recorded) else {
        let warning = format!(
            "{changed}, so nodes that use the type as it is here do not get it{fields}. If the fields mean the same, \
             add --installed-types"
        );
        return Ok((recorded, Some(warning)));
    };
    // No warning if only the case of field names differs, because ROS 2 allows no capital letters in them.
    let has_changed = with_fields(&old, |field| field.name.make_ascii_lowercase()) != Some(new);
    let warning = format!("{changed}. It is played as the installed type, which has the same layout{fields}");
    Ok((installed, has_changed.then_some(warning)))
}

/// The version of a topic's type that has the `recorded` hash, and the installed version. `None`: one is not known.
fn both_versions(topic: &Topic, recorded: &TypeHash) -> Option<(TypeModel, TypeModel)> {
    let installed = installed_type(&topic.type_name)?;
    let stored = topic.schema.as_ref().and_then(|(header, text)| {
        recorded_model(&topic.type_name, &header.encoding, text).filter(|model| model.hash() == *recorded)
    });
    Some((stored.or_else(|| installed.shorter_version(recorded))?, installed))
}

/// Checks the first message of each topic without a type hash. Such a topic, as in an SQLite bag of Humble, is played
/// with the installed type, which may be another version.
#[derive(Default)]
pub(super) struct FirstMessages {
    checked: HashSet<usize>,
}

impl FirstMessages {
    /// A sentence if this is the first message of the topic with this index, and does not fit the installed type.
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
