//! Which message types have keys on DDS. An endpoint with a key matches only endpoints with a key.
//!
//! DDS does not tell the bridge which fields form a key, so the bridge needs the type's definition. A participant knows
//! each type in only one form, so the first endpoint of a type decides for as long as the bridge runs.

use crate::entity::Guid;
use crate::exports::Export;
use crate::fast_dds::supports_keys;
use parking_lot::Mutex;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_rmw::{Context, Gid, KeyFields, Kind};
use std::collections::BTreeMap;
use std::sync::Arc;

const UNSUPPORTED: &str = "its type has a key on DDS, and the Fast DDS of this bridge's ROS 2 has no keys. Run the \
                           bridge on Kilted or newer";
const UNDEFINED: &str = "its type has a key on DDS, and the bridge has found no definition with that key. Source the \
                         workspace that has the type, and restart the bridge";
const MISSING: &str = "its type has a key here, but not in a node on DDS, so DDS does not connect them. Keys need \
                       Kilted or newer, and an RMW that supports them";

/// The key fields of each type that the bridge has shown on DDS, by the type's name.
static TYPES: Mutex<BTreeMap<String, Option<Arc<KeyFields>>>> = Mutex::new(BTreeMap::new());

/// Looks for the keys of the types that these exports are the first to use.
pub(crate) fn learn(context: &Context, exports: &[(Gid, Export)]) {
    if !supports_keys() {
        return;
    }
    let mut types = TYPES.lock();
    for (_, export) in exports {
        let Export::Endpoint { name, endpoint, .. } = export else { continue };
        if matches!(endpoint.kind, Kind::Publisher | Kind::Subscription) && !types.contains_key(&endpoint.type_name) {
            types.insert(endpoint.type_name.clone(), context.key_fields(name, &endpoint.type_info()).map(Arc::new));
        }
    }
}

/// Looks for the keys of a publisher that has left before it got a mirror. The definition may have vanished with its
/// process, so a failed search is not recorded. `topic` is the name in the domain.
pub(crate) fn learn_of_departed(context: &Context, topic: &str, publisher: &Endpoint) {
    if !supports_keys() || TYPES.lock().contains_key(&publisher.type_name) {
        return;
    }
    if let Some(keys) = context.key_fields(topic, &publisher.type_info()) {
        TYPES.lock().entry(publisher.type_name.clone()).or_insert(Some(Arc::new(keys)));
    }
}

/// The key fields that a type has in the bridge's DDS endpoints.
pub(crate) fn of(type_name: &str) -> Option<Arc<KeyFields>> {
    TYPES.lock().get(type_name).cloned().flatten()
}

/// Why a remote endpoint cannot match the bridge's endpoints of its type.
pub(crate) fn trouble(guid: &Guid, endpoint: &Endpoint) -> Option<&'static str> {
    if !supports_keys() {
        return guid.has_key().then_some(UNSUPPORTED);
    }
    match (guid.has_key(), TYPES.lock().get(&endpoint.type_name)?) {
        (true, None) => Some(UNDEFINED),
        (false, Some(_)) => Some(MISSING),
        _ => None,
    }
}
