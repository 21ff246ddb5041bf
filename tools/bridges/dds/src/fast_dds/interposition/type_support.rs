//! Type supports that have any name and hash, and carry opaque bytes. So the bridge needs no message packages. The C++
//! side calls back here to extract a message's key, and to convert `ros_discovery_info` to the form of ROS 2 Humble.
//!
//! The plugin (`rmw_fastrtps_cpp`) keeps pointers to a type support for as long as the participant exists, so none is
//! ever freed. Only the types of local endpoints get one.

use crate::announcement::widen_gids;
use crate::fast_dds::sys;
use crate::payload::Payload;
use parking_lot::Mutex;
use shoal_message::{ByteOrder, KeyEncoding, KeyFields};
use shoal_rmw::TypeHash;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

pub(crate) use ffi::{has_fast_dds_headers, intercept_announcements, supports_keys};

/// Whether the messages on `ros_discovery_info` use Humble's GIDs of 24 bytes. That form harms no peer, so it holds
/// until the first participant shows which transports Fast DDS uses.
static IS_FOR_HUMBLE: AtomicBool = AtomicBool::new(true);

pub(crate) fn announce_for_humble(is_for_humble: bool) {
    IS_FOR_HUMBLE.store(is_for_humble, Ordering::Relaxed);
}

pub(crate) fn announces_for_humble() -> bool {
    IS_FOR_HUMBLE.load(Ordering::Relaxed)
}

fn convert_announcement(body: &[u8]) -> Vec<u8> {
    if announces_for_humble() {
        return widen_gids(body);
    }
    body.to_vec()
}

#[cxx::bridge(namespace = "shoal_dds")]
mod ffi {
    extern "Rust" {
        type Payload;

        fn bytes(self: &Payload) -> &[u8];
        fn assign(self: &mut Payload, bytes: &[u8]);
        fn convert_announcement(body: &[u8]) -> Vec<u8>;
        fn serialized_key(message: &Payload, is_big_endian: bool, max_alignment: usize) -> Vec<u8>;
        fn max_key_length() -> usize;
    }

    unsafe extern "C++" {
        include!("shoal-bridge-dds/src/fast_dds/interposition/type_support.h");

        /// Whether the headers of Fast DDS were installed when this program was built.
        fn has_fast_dds_headers() -> bool;
        /// Whether the plugin of this distribution has topics with keys.
        fn supports_keys() -> bool;
        /// Returns a `rosidl_message_type_support_t` whose messages are `Payload`s. `scope` is like `std_msgs::msg`.
        fn new_message_type(scope: &str, name: &str, version: u8, hash: &[u8; 32], has_key: bool) -> *const u8;
        /// Returns a `rosidl_service_type_support_t`. Both arguments have to come from `new_message_type`.
        unsafe fn new_service_type(request: *const u8, response: *const u8) -> *const u8;
        /// Passes the plugin's announcements through `convert_announcement`. The argument has to be the Fast DDS type
        /// support of `ParticipantEntitiesInfo`. Call it at most once, before the first participant is created.
        unsafe fn intercept_announcements(announcement_type: *const u8);
    }
}

/// The addresses of the type supports, by type name and hash.
static MESSAGES: Mutex<BTreeMap<(String, TypeHash), usize>> = Mutex::new(BTreeMap::new());
static SERVICES: Mutex<BTreeMap<(String, TypeHash), usize>> = Mutex::new(BTreeMap::new());

/// The type support for a ROS type name such as `std_msgs/msg/String`.
pub(crate) fn message(type_name: &str, hash: TypeHash, has_key: bool) -> *const sys::rosidl_message_type_support_t {
    let (scope, name) = type_name.rsplit_once('/').unwrap_or(("", type_name));
    let create = || ffi::new_message_type(&scope.replace('/', "::"), name, hash.version, &hash.value, has_key) as usize;
    *MESSAGES.lock().entry((type_name.to_owned(), hash)).or_insert_with(create) as *const _
}

/// The type support for a service. DDS expects the hashes of the request and of the response, but the domain knows only
/// the hash of the whole service. That hash is announced for both: DDS does not compare hashes, and a node on Cyclone DDS
/// would log a warning for each endpoint without one.
pub(crate) fn service(type_name: &str, hash: TypeHash) -> *const sys::rosidl_service_type_support_t {
    let create = || {
        let [request, response] =
            ["Request", "Response"].map(|part| message(&format!("{type_name}_{part}"), hash, false));
        // SAFETY: both pointers come from `new_message_type`, and are never freed.
        unsafe { ffi::new_service_type(request.cast(), response.cast()) as usize }
    };
    *SERVICES.lock().entry((type_name.to_owned(), hash)).or_insert_with(create) as *const _
}

thread_local! {
    /// The key fields of the type with which this thread is calling the plugin. The callbacks of a type support get no
    /// argument that says which type they are for.
    static CURRENT_KEYS: RefCell<Option<Arc<KeyFields>>> = const { RefCell::new(None) };
}

/// A key that may be longer than this counts as unbounded.
const MAX_BOUNDED_KEY: usize = 1 << 16;

/// Makes a call of the plugin that may ask for the keys of a type: the creation of an endpoint, or a publish.
pub(crate) fn with_keys<R>(keys: &Option<Arc<KeyFields>>, call: impl FnOnce() -> R) -> R {
    let outer = CURRENT_KEYS.replace(keys.clone());
    let result = call();
    CURRENT_KEYS.set(outer);
    result
}

/// The key fields of a message. The result is empty if the message is not valid.
fn serialized_key(message: &Payload, is_big_endian: bool, max_alignment: usize) -> Vec<u8> {
    let encoding = KeyEncoding { order: if is_big_endian { ByteOrder::Big } else { ByteOrder::Little }, max_alignment };
    CURRENT_KEYS.with_borrow(|keys| key_bytes(keys.as_ref()?, message.bytes(), encoding)).unwrap_or_default()
}

/// The greatest length of the key fields, or 0 if there is no bound.
fn max_key_length() -> usize {
    CURRENT_KEYS.with_borrow(|keys| keys.as_ref()?.max_length(MAX_BOUNDED_KEY)).unwrap_or(0)
}

const PADDING: &str = "its key fields have padding between them, so a Fast DDS publisher may give a key another hash \
                       than this bridge does. A DDS reader then keeps its depth once for each. Put the widest field first";

/// The types for which [`PADDING`] was logged.
static PADDED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The bytes from which Fast DDS computes the hash of a key. `None`: the message is not valid.
fn key_bytes(keys: &KeyFields, message: &[u8], encoding: KeyEncoding) -> Option<Vec<u8>> {
    let key = keys.serialize(message, encoding)?;
    let packed = keys.serialize(message, KeyEncoding { max_alignment: 1, ..encoding })?;
    let name = keys.model().name();
    if packed.len() < key.len() && PADDED.lock().insert(name.to_owned()) {
        log::warn!("{name}: {PADDING}");
    }
    Some(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_message::idl::parse_definition;

    #[test]
    fn only_a_key_with_padding_is_reported() {
        let is_reported = |name: &str, fields: &str| {
            let idl = format!("module test {{ module msg {{ struct {name} {{ {fields} }}; }}; }};");
            let keys =
                KeyFields::of(parse_definition(&format!("test/msg/{name}"), &idl).expect("a type")).expect("a key");
            let encoding = KeyEncoding { order: ByteOrder::Big, max_alignment: 8 };
            assert!(key_bytes(&keys, &[0, 1, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0], encoding).is_some());
            PADDED.lock().contains(keys.model().name())
        };
        assert!(is_reported("Padded", "@key octet kind; @key long id;"));
        assert!(!is_reported("Packed", "@key long id; @key octet kind;"));
    }
}
