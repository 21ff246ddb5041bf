//! The QoS profiles with which the recorded topics have to be played.
//!
//! An MCAP channel lists the distinct QoS profiles that its topic had when the recorder found it, and cannot change
//! later. If later publishers offer more, such as a deeper history, an entry in the `custom_data` of the bag's metadata
//! gives the player a profile that covers all of them. A latched topic with several publishers always gets an entry,
//! because its channel lists equal QoS profiles only once, and so hides how many histories there were.

use crate::topic::{offer, profile};
use shoal_client::FoundPublisher;
use shoal_rmw::{Durability, Qos, SlotState};
use std::collections::{BTreeMap, HashMap};

/// What the publishers of each topic have offered so far. Both maps are keyed by [`offer::custom_data_key`].
#[derive(Default)]
pub(super) struct Offers {
    known: HashMap<String, Qos>,
    pub(super) custom_data: BTreeMap<String, String>,
    /// The bag does not have the current `custom_data` yet.
    pub(super) have_changed: bool,
}

impl Offers {
    /// Adds a topic whose channel has this list of QoS profiles.
    pub(super) fn add_topic(&mut self, name: &str, type_name: &str, profiles: &str) {
        let listed = offer::offer(name, type_name, &offer::read(profiles));
        self.known.entry(offer::custom_data_key(name, type_name)).or_insert(listed);
    }

    pub(super) fn remove_topic(&mut self, name: &str, type_name: &str) {
        let key = offer::custom_data_key(name, type_name);
        self.known.remove(&key);
        self.have_changed |= self.custom_data.remove(&key).is_some();
    }

    /// Widens the QoS profile of a topic for its current publishers.
    pub(super) fn update(&mut self, name: &str, type_name: &str, publishers: &[FoundPublisher]) {
        let key = offer::custom_data_key(name, type_name);
        let Some(known) = self.known.get_mut(&key) else { return };
        let mut needed = *known;
        let mut histories = Vec::new();
        for FoundPublisher { detail, .. } in publishers {
            let is_latched = detail.qos.durability == Durability::TransientLocal;
            let mut offered = offer::offer(name, type_name, &[detail.qos]);
            if !is_latched {
                offered.depth = known.depth;
            }
            needed = offer::widened(needed, offered);
            // The depths of latched publishers add up, unless their messages expire. Otherwise the player would keep
            // 1,000 messages of `/rosout` for each node.
            if is_latched && detail.state == SlotState::Live && detail.qos.lifespan == Qos::INFINITE {
                histories.push(detail.qos);
            }
        }
        if !histories.is_empty() {
            needed = offer::widened(needed, offer::offer(name, type_name, &histories));
        }
        let has_volatile = publishers.iter().any(|found| found.detail.qos.durability == Durability::Volatile);
        let is_history_shared = histories.len() > 1 || (has_volatile && !histories.is_empty());
        if needed != *known || (is_history_shared && !self.custom_data.contains_key(&key)) {
            *known = needed;
            self.custom_data.insert(key, profile::list(&[needed]));
            self.have_changed = true;
        }
    }
}
