//! The detail slot of a node or endpoint: its description, which graph queries show, and its state.

use super::reader_state::ReaderState;
use super::record::Record;
use super::sizes::DETAIL_LEN;
use super::words::{Words, words};
use super::writer_state::WriterState;
use crate::graph::entity::{Registration, SlotId};
use crate::graph::identity::TypeHash;
use crate::matching::hot_qos::FLAG_LENIENT;
use crate::matching::qos::{QOS_WORDS, Qos, from_words, to_words};
use shoal_shm::sync::{AtomicU64, EXHAUSTIVE, Ordering};
use std::ffi::CStr;

/// Longest name, type name or namespace in bytes.
pub(crate) const MAX_NAME: usize = 255;
const NAME_WORDS: usize = (MAX_NAME + 1) / 8;

words! {
    /// The first three parts each begin a cache line.
    pub(crate) struct DetailSlot {
        pub(crate) description: Description,
        pub(crate) writer: WriterState,
        pub(crate) reader: ReaderState,
        pub(crate) record: Record,
    }
}

const _: () = assert!(EXHAUSTIVE || DetailSlot::LEN * 8 == DETAIL_LEN);
const _: () = assert!(Description::LEN.is_multiple_of(8) && WriterState::LEN.is_multiple_of(8));

words! {
    /// What an entity has registered. It never changes. A reader copies it under the slot's directory word (a seqlock),
    /// and then validates the copy.
    pub(crate) struct Description {
        /// The name of the topic, service or node, padded with NUL.
        name: [AtomicU64; NAME_WORDS],
        /// The name of the type, or the node's namespace.
        type_name: [AtomicU64; NAME_WORDS],
        /// The [word](SlotId::word) of the endpoint's node, or 0.
        node: AtomicU64,
        hash_version: AtomicU64,
        hash: [AtomicU64; 4],
        qos: [AtomicU64; QOS_WORDS],
        flags: AtomicU64,
        site: AtomicU64,
    }
}

/// A private copy of a [`Description`], whose values are not checked yet.
pub(crate) struct DetailWords {
    name: [u64; NAME_WORDS],
    type_name: [u64; NAME_WORDS],
    node: u64,
    hash_version: u64,
    hash: [u64; 4],
    qos: [u64; QOS_WORDS],
    flags: u64,
    site: u64,
}

impl DetailSlot {
    /// Whether the entity has this name. The caller must check the directory word afterwards.
    pub(crate) fn has_name(&self, name: &str) -> bool {
        let mut own = [0; NAME_WORDS];
        copy_name(&mut own, &self.description.name);
        text_of(&own) == Some(name.as_bytes())
    }

    /// The slot of the endpoint's node. The caller must check the directory word afterwards.
    pub(crate) fn node(&self) -> Option<SlotId> {
        SlotId::of_word(self.description.node.load(Ordering::Relaxed))
    }

    /// Prepares the slot for the entity that has just claimed it.
    pub(crate) fn fill(&self, words: &DetailWords, now_ns: u64) {
        let store = |to: &[AtomicU64], values: &[u64]| {
            for (word, value) in to.iter().zip(values) {
                word.store(*value, Ordering::Relaxed);
            }
        };
        let to = &self.description;
        store(&to.name, &words.name);
        store(&to.type_name, &words.type_name);
        to.node.store(words.node, Ordering::Relaxed);
        to.hash_version.store(words.hash_version, Ordering::Relaxed);
        store(&to.hash, &words.hash);
        store(&to.qos, &words.qos);
        to.flags.store(words.flags, Ordering::Relaxed);
        to.site.store(words.site, Ordering::Relaxed);
        self.writer.clear();
        self.reader.clear();
        self.record.begin(now_ns);
    }
}

/// Copies a name only up to its end: most names use only one of their four cache lines, and each line must be fetched
/// from another CPU.
fn copy_name(copy: &mut [u64; NAME_WORDS], source: &[AtomicU64; NAME_WORDS]) {
    for (to, from) in copy.iter_mut().zip(source) {
        *to = from.load(Ordering::Relaxed);
        if to.to_le_bytes().contains(&0) {
            break;
        }
    }
}

impl DetailWords {
    /// Copies the description of a slot. The caller must check the directory word afterwards.
    pub(crate) fn copy(slot: &DetailSlot) -> DetailWords {
        let (source, load) = (&slot.description, |word: &AtomicU64| word.load(Ordering::Relaxed));
        let mut copy = DetailWords {
            name: [0; NAME_WORDS],
            type_name: [0; NAME_WORDS],
            node: load(&source.node),
            hash_version: load(&source.hash_version),
            hash: source.hash.each_ref().map(load),
            qos: source.qos.each_ref().map(load),
            flags: load(&source.flags),
            site: load(&source.site),
        };
        copy_name(&mut copy.name, &source.name);
        copy_name(&mut copy.type_name, &source.type_name);
        copy
    }

    pub(crate) fn name(&self) -> Option<String> {
        read_text(&self.name)
    }

    /// Both must come from [`copy`](DetailWords::copy), which leaves zeros after a name.
    pub(crate) fn has_type_name_of(&self, other: &DetailWords) -> bool {
        self.type_name == other.type_name
    }

    pub(crate) fn type_name(&self) -> Option<String> {
        read_text(&self.type_name)
    }

    pub(crate) fn node(&self) -> Option<SlotId> {
        SlotId::of_word(self.node)
    }

    pub(crate) fn type_hash(&self) -> TypeHash {
        let mut value = [0; 32];
        for (bytes, word) in value.as_chunks_mut().0.iter_mut().zip(self.hash) {
            *bytes = word.to_le_bytes();
        }
        TypeHash { version: self.hash_version as u8, value }
    }

    pub(crate) fn qos(&self) -> Option<Qos> {
        Some(Qos { is_lenient: self.flags & FLAG_LENIENT != 0, ..from_words(&self.qos)? })
    }

    pub(crate) fn flags(&self) -> u64 {
        self.flags
    }

    pub(crate) fn site(&self) -> u64 {
        self.site
    }
}

/// Packs what an entity registers. `None` when a name is too long or contains a NUL. The caller makes the error
/// message.
pub(crate) fn pack_detail(r: &Registration<'_>) -> Option<DetailWords> {
    let mut words = DetailWords {
        name: [0; NAME_WORDS],
        type_name: [0; NAME_WORDS],
        node: r.node.map_or(0, SlotId::word),
        hash_version: r.type_hash.version.into(),
        hash: std::array::from_fn(|index| u64::from_le_bytes(r.type_hash.value.as_chunks().0[index])),
        qos: to_words(&r.qos),
        flags: if r.qos.is_lenient { r.flags | FLAG_LENIENT } else { r.flags },
        site: r.site,
    };
    (write_text(&mut words.name, r.name) && write_text(&mut words.type_name, r.type_name)).then_some(words)
}

/// Writes a string into `out` as UTF-8, and fills the rest with NUL. False when there is no room for a final NUL, or
/// when the string contains one.
pub(super) fn write_text(out: &mut [u64], text: &str) -> bool {
    if text.len() >= out.len() * 8 || text.as_bytes().contains(&0) {
        return false;
    }
    for (i, word) in out.iter_mut().enumerate() {
        let mut bytes = [0; 8];
        let rest = text.as_bytes().get(i * 8..).unwrap_or(&[]);
        let n = rest.len().min(8);
        bytes[..n].copy_from_slice(&rest[..n]);
        *word = u64::from_le_bytes(bytes);
    }
    true
}

/// Reads a string up to its NUL. `None` when there is no NUL, or when the string is not UTF-8.
pub(super) fn read_text(words: &[u64]) -> Option<String> {
    str::from_utf8(text_of(words)?).ok().map(str::to_owned)
}

/// The bytes before the first NUL. The machine is little endian, so the words have them in order.
fn text_of(words: &[u64]) -> Option<&[u8]> {
    Some(CStr::from_bytes_until_nul(bytemuck::cast_slice(words)).ok()?.to_bytes())
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use crate::graph::entity::Kind;

    #[test]
    fn a_detail_slot_gives_back_what_was_packed() {
        let mut hash = [0; 32];
        for (i, byte) in hash.iter_mut().enumerate() {
            *byte = i as u8 + 1;
        }
        let r = Registration {
            kind: Kind::Publisher,
            name: "/chatter",
            type_name: "std_msgs/msg/String",
            node: Some(SlotId { index: 65535, incarnation: 65535 }),
            type_hash: TypeHash { version: 1, value: hash },
            qos: Qos { depth: 3, deadline: 77, ..Qos::default() },
            endpoint: 9,
            flags: 5,
            site: u64::MAX,
        };
        let d = pack_detail(&r).expect("fits");
        assert_eq!(d.name().as_deref(), Some("/chatter"));
        let words: Vec<_> = (0..DetailSlot::LEN).map(|_| AtomicU64::new(0)).collect();
        let slot = DetailSlot::of(&words).expect("a whole slot");
        slot.fill(&d, 0);
        assert_eq!(["/chatter", "/chatte", "/chatters"].map(|name| slot.has_name(name)), [true, false, false]);
        assert_eq!(d.type_name().as_deref(), Some("std_msgs/msg/String"));
        assert_eq!((d.node(), d.type_hash()), (r.node, r.type_hash));
        assert_eq!((d.qos(), d.flags(), d.site()), (Some(r.qos), 5, u64::MAX));
        assert!(pack_detail(&Registration { name: &"x".repeat(MAX_NAME), ..r }).is_some());
        assert!(pack_detail(&Registration { name: &"x".repeat(MAX_NAME + 1), ..r }).is_none());
    }

    #[test]
    fn text_is_bounded_terminated_and_utf8() {
        let mut words = [u64::MAX; 4];
        assert!(write_text(&mut words, "/a/Ünïcode"));
        assert_eq!(read_text(&words).as_deref(), Some("/a/Ünïcode"));
        assert!(write_text(&mut words, &"x".repeat(31)));
        assert_eq!(read_text(&words), Some("x".repeat(31)));
        assert!(!write_text(&mut words, &"x".repeat(32)), "no room for the NUL");
        assert!(!write_text(&mut words, "a\0b"));
        assert_eq!(read_text(&[u64::MAX; 4]), None, "never ends");
        assert_eq!(read_text(&[0x00ff]), None, "not UTF-8");
    }
}
