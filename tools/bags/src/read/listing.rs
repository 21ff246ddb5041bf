//! Applies a user's edits of `metadata.yaml` to the topics that are stored in a bag's files.
//!
//! rosbag2 creates its publishers from `metadata.yaml` alone, and takes only topic names and bytes from the files. So
//! users edit that file to correct a type, to change a QoS profile or to leave out a topic. Every reader asks
//! [`Listing::edit`] for the difference. `docs/reference/bag-format.md` has the rules.

use super::counts::Counts;
use super::metadata::Metadata;
use crate::check::contents::TopicContents;
use crate::file::index::Schema;
use crate::topic::yaml::Node;
use crate::topic::{full_topic, idl, installed, offer, types};
use mcap::records::{Channel, SchemaHeader};
use shoal_message::msg::full_type_name;
use std::collections::BTreeMap;
use std::path::Path;

/// The topics that `metadata.yaml` lists. The default changes no topic.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// The entries of each topic, by its full name.
    topics: BTreeMap<String, Vec<Entry>>,
    /// The recorder has not closed the bag, so the files may have newer topics than the list.
    may_lack_topics: bool,
    pub(crate) counts: Counts,
}

/// An entry of `topics_with_message_count`.
#[derive(Debug)]
struct Entry {
    type_name: String,
    encoding: String,
    /// The QoS profiles as YAML. `None`: the entry lacks the key, as in old bags.
    profiles: Option<String>,
}

/// What `metadata.yaml` changes of a file's channel. `None` stands for no change.
#[derive(Default)]
pub(crate) struct Edit {
    pub(crate) is_removed: bool,
    pub(crate) type_name: Option<String>,
    pub(crate) encoding: Option<String>,
    /// The QoS profiles as YAML.
    pub(crate) profiles: Option<String>,
    /// For the user: the topic is left out, or an edit is not obeyed.
    pub(crate) warning: Option<String>,
}

impl Listing {
    pub(crate) fn new(metadata: &Metadata, folder: &Path, may_lack_topics: bool) -> Listing {
        let mut topics: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for item in metadata.at("topics_with_message_count").items() {
            let listed = item.at("topic_metadata");
            let profiles = match listed.at("offered_qos_profiles") {
                nothing if nothing.is_nothing() => None,
                Node::Plain(text) | Node::Text(text) => Some(text.clone()),
                list => Some(list.document()),
            };
            let type_name = full_type_name(listed.at("type").text());
            let encoding = listed.at("serialization_format").text().to_owned();
            let entries = topics.entry(full_topic(listed.at("name").text())).or_default();
            entries.push(Entry { type_name, encoding, profiles });
        }
        Listing { topics, may_lack_topics, counts: Counts::of_bag(metadata, folder) }
    }

    /// For a single file that the user named. Its topics are not edited.
    pub(crate) fn of_file(path: &Path) -> Listing {
        Listing { counts: Counts::of_file(path).unwrap_or_default(), ..Listing::default() }
    }

    /// Compares a channel, as its file has it, with the entries of its topic.
    pub(crate) fn edit(&self, stored: &TopicContents) -> Edit {
        let name = full_topic(&stored.name);
        let Some(entries) = self.topics.get(&name) else { return self.unlisted(&name) };
        let stored_type = full_type_name(&stored.type_name);
        // A topic has an entry for each of its types. If none is that of the channel, the first counts, as in rosbag2.
        let chosen = entries.iter().find(|entry| entry.type_name == stored_type).unwrap_or(&entries[0]);
        let changed = |listed: &String, stored: &str| (!listed.is_empty() && listed != stored).then(|| listed.clone());
        let mut edit = Edit {
            type_name: changed(&chosen.type_name, &stored_type),
            encoding: changed(&chosen.encoding, &stored.encoding),
            ..Edit::default()
        };
        // Some writers have an entry for each variant of the QoS profiles.
        let of_type = entries.iter().filter(|entry| entry.type_name == chosen.type_name);
        let variants: Vec<_> = of_type.filter_map(|entry| entry.profiles.as_deref()).collect();
        if variants.contains(&stored.profiles.as_str()) {
            return edit;
        }
        let stored_profiles = offer::read(&stored.profiles);
        if variants.iter().all(|text| offer::read(text) != stored_profiles) {
            edit.profiles = variants.first().map(|text| (*text).to_owned());
        }
        if let Some(mistake) = variants.iter().find_map(|text| offer::mistake(text)) {
            let name = name.escape_debug();
            edit.warning = Some(format!("the QoS of {name} in metadata.yaml {mistake}, so the default is used there"));
        }
        edit
    }

    fn unlisted(&self, name: &str) -> Edit {
        if self.topics.is_empty() {
            return Edit::default();
        }
        let name = name.escape_debug();
        let warning = if self.may_lack_topics {
            format!("{name} is read although metadata.yaml does not list it, because the bag was not closed")
        } else {
            format!(
                "{name} is left out: metadata.yaml does not list it. To play a topic under another name, keep its \
                 name there, and use --remap"
            )
        };
        Edit { is_removed: !self.may_lack_topics, warning: Some(warning), ..Edit::default() }
    }

    /// Changes a channel and its schema to what `metadata.yaml` lists.
    pub(crate) fn apply(&self, channel: &mut Channel, schema: &mut Option<Schema>) -> Edit {
        let type_name = schema.as_ref().map_or("", |(header, _)| &header.name);
        let edit = self.edit(&TopicContents::of_channel(channel, type_name, 0));
        if let Some(type_name) = &edit.type_name {
            channel.metadata.remove("topic_type_hash");
            *schema = Some(retyped(schema.as_ref(), type_name));
        }
        if let Some(encoding) = &edit.encoding {
            channel.message_encoding.clone_from(encoding);
        }
        if let Some(profiles) = &edit.profiles {
            channel.metadata.insert("offered_qos_profiles".into(), profiles.clone());
        }
        edit
    }
}

/// The schema of a channel whose type the user has corrected. If that type is installed, the schema has no definition,
/// so readers use the installed one. Otherwise it has the file's definition under the new name.
fn retyped(stored: Option<&Schema>, type_name: &str) -> Schema {
    let definition = stored.and_then(|(header, text)| {
        if text.is_empty() || installed::hash(type_name).is_some() {
            return None;
        }
        let model = types::recorded_model(&full_type_name(&header.name), &header.encoding, text)?;
        idl::text(&types::renamed(&model, type_name)?)
    });
    let header = SchemaHeader {
        id: stored.map_or(0, |(header, _)| header.id),
        name: type_name.to_owned(),
        encoding: if definition.is_some() { "ros2idl".into() } else { String::new() },
    };
    (header, definition.unwrap_or_default().into_bytes().into())
}
