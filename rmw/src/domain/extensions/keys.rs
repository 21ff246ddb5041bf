//! What all processes must agree on for topics with keys: the layout of a key table, and which fields form the key.
//!
//! A keyed publisher has a *key table* besides its ring: a [table of rings](shoal_shm::responses) with one small ring
//! for each key, which holds copies of that key's newest samples. The body of a copy begins with a word, the sample's
//! sequence number in the publisher's ring. Programs without type supports learn the key fields from a note.
//!
//! The table is needed because a ring keeps a contiguous run of samples, and so cannot keep one old sample of a rare
//! key. Keys do not change the ring. The table is freed with the ring.
//!
//! The publisher commits sample n to its ring, then commits a copy to the table, and then marks its readers. The number
//! of copies for each key is the depth of the publisher's history or the largest depth among the readers with unread
//! samples, whichever is larger. A publisher that stops or dies between the two commits has sample n only in its ring.
//! Readers take sample n from the ring without knowing its key, so they may also get the older sample that n replaces.

use std::collections::BTreeSet;

use shoal_message::{KeyFields, idl};
use shoal_registry::{Kind, TopicHash, TypeHash, match_key};
use shoal_shm::ring::SlotMeta;

use crate::domain::context::Context;
use crate::domain::notes::read_note;
use crate::values::error::{Error, Result};
use crate::values::messages::TypeInfo;

/// The most keys for which a publisher keeps samples. A table has at most 65,536 entries, and the first is for the
/// count of dropped samples.
pub const MAX_KEYS: usize = 65_535;

/// The entry of the key table that belongs to no key. The slot header of its newest sample encodes the [`Drops`].
pub(crate) const DROPS_ENTRY: usize = 0;

/// The samples that a publisher has removed from its key table for lack of room, although no newer sample of their key
/// had replaced them.
#[derive(Clone, Copy, Default)]
pub(crate) struct Drops {
    pub(crate) count: u64,
    /// The highest sequence number among them.
    pub(crate) newest: u64,
}

impl Drops {
    pub(crate) fn of(meta: &SlotMeta) -> Self {
        Self { count: meta.related, newest: meta.sent_at }
    }

    pub(crate) fn meta(self) -> SlotMeta {
        SlotMeta { related: self.count, sent_at: self.newest, source_timestamp: 0, encapsulation: 0 }
    }
}

fn note_name(type_name: &str) -> String {
    format!("keys{:016x}", match_key("", type_name, &TypeHash::NONE))
}

impl Context {
    /// Describes the keys of a type to the bridges and players of the domain, which have no type support.
    ///
    /// # Errors
    /// Shared memory is full, or the context was shut down.
    pub fn describe_keys(&self, keys: &KeyFields) -> Result<()> {
        self.check()?;
        let name = keys.model().name();
        let failed = |reason: String| Error::Other(format!("the keys of {name} cannot be described: {reason}"));
        let bytes = postcard::to_vec(keys).map_err(|error| failed(error.to_string()))?;
        self.write_note(&note_name(name), &bytes).map_err(|error| failed(error.to_string()))
    }

    /// The key fields of a topic's type, as the process of one of its endpoints describes them, or else as the type is
    /// installed. `None`: the type has no key, or its definition is not available.
    ///
    /// The type hash does not cover `@key`, so the descriptions may differ. A publisher's description takes precedence.
    pub fn key_fields(&self, topic: &str, ty: &TypeInfo) -> Option<KeyFields> {
        let mut contexts = BTreeSet::new();
        if self.is_usable() {
            let key = match_key(topic, &ty.name, &ty.hash);
            for (precedence, kind) in [Kind::Publisher, Kind::Subscription].into_iter().enumerate() {
                self.registry().graph().for_each_matching(kind, TopicHash::of(topic), key, &mut |found| {
                    contexts.insert((precedence, found.hot.ctx_id()));
                });
            }
        }
        let name = note_name(&ty.name);
        let read = |(_, context)| postcard::from_bytes(&read_note(self.dir(), context, &name)?).ok();
        contexts.into_iter().filter_map(read).find(|keys| matches_hash(keys, ty)).or_else(|| installed_keys(ty))
    }
}

/// The key fields of a type in the packages of `AMENT_PREFIX_PATH`.
pub fn installed_keys(ty: &TypeInfo) -> Option<KeyFields> {
    idl::installed_keys(&idl::prefixes(), &ty.name).filter(|keys| matches_hash(keys, ty))
}

fn matches_hash(keys: &KeyFields, ty: &TypeInfo) -> bool {
    !ty.hash.is_known() || keys.model().hash() == ty.hash
}
