//! The detail slot: what graph queries show. A reader copies it whole under the slot's directory word (a seqlock), and
//! then validates the copy.
//!
//! ```text
//! words   0..32   topic, service or node name, NUL-padded
//!        32..64   type name, or the node's namespace
//!        64       node: a slot in one word (`SlotId::word`), or 0
//!        65       version of the type hash
//!        66..70   type hash
//!        70..78   QoS: history, depth, reliability, durability, liveliness, deadline, lifespan, lease
//!        78       flags of the caller that registered the entity
//!        79       closed at: graph generation when a data writer closed, 0 until then; not part of a copy
//!        80..88   ends of a publisher's days (`shoal_shm::ending`); not part of a copy
//!        80       of any other endpoint: the causes of its losses, one bit each
//!        81..83   of a subscription: when it last skipped samples, and the longest time between two skips (`Skips`)
//!        83       of a subscription: its request to read ahead (`wakeup::invitations`)
//!        84       of a reliable KEEP_ALL client: the last response that it has read (`Position`)
//!        88..96   the record (`layout::record`); not part of a copy, like all later words
//!        96       of a publisher: the descriptor of its key table
//!        97       of a data writer: when it sent its newest sample
//!        98       of a publisher with a limited history: how many samples it keeps for late joiners
//!       104..108  of a publisher: its transfers (`shoal_shm::read_ahead`)
//!        98..128  of a reader: the data writers that were dropped (`layout::dropped`)
//! ```

use crate::graph::entity::{Registration, SlotId};
use crate::graph::identity::TypeHash;
use crate::matching::hot_qos::{FLAG_LENIENT, FLAG_REMOTE};
use crate::matching::qos::{QOS_WORDS, Qos, from_words, to_words};
use shoal_shm::sync::{AtomicU64, Ordering};

/// How many words of a detail slot are copied.
pub(crate) const DETAIL_WORDS: usize = 80;
/// The word that says when a data writer closed. This word and those after it may change while the slot belongs to the
/// same entity.
pub(crate) const CLOSED_AT: usize = 79;
/// The causes of a reader's losses. The word overlaps [`DAYS`], which only publishers use, and is cleared with them.
pub(crate) const LOSS_CAUSES: usize = 80;
/// When a subscription has skipped samples. These words overlap [`DAYS`] too.
pub(crate) const SKIPS: std::ops::Range<usize> = 81..83;
/// A subscription's request to read ahead.
pub(crate) const READ_AHEAD_REQUEST: usize = 83;
/// The last response that a client has read.
pub(crate) const LAST_RESPONSE: usize = 84;
/// The descriptor of a publisher's key table, after the record.
pub(crate) const KEY_TABLE: usize = 96;
/// When a data writer sent its newest sample.
pub(crate) const LAST_SENT: usize = 97;
/// How many samples a publisher keeps for late joiners, if it has limited them.
pub(crate) const HISTORY: usize = 98;
/// A publisher's transfers, in a cache line of their own. They overlap a reader's words for dropped data writers, and
/// are cleared with those.
pub(crate) const TRANSFERS: std::ops::Range<usize> = 104..104 + shoal_shm::read_ahead::WORDS;
/// The words that say where a publisher's days ended.
pub(crate) const DAYS: std::ops::Range<usize> = 80..80 + shoal_shm::ending::WORDS;
/// Longest name, type name or namespace in bytes.
pub(crate) const MAX_NAME: usize = 255;

const NAME: usize = 0;
const TYPE: usize = 32;
const NODE: usize = 64;
const HASH: usize = 65;
const QOS: usize = 70;
const FLAGS: usize = 78;

/// A private copy of a detail slot, whose values are not checked yet.
pub(crate) struct DetailWords(pub(crate) [u64; DETAIL_WORDS]);

impl DetailWords {
    /// Copies a detail slot. The caller must check the directory word afterwards. Names are read only up to their end:
    /// most names use only one of their four cache lines, and each line must be fetched from another CPU.
    pub(crate) fn copy(source: &[AtomicU64]) -> DetailWords {
        let mut words = [0; DETAIL_WORDS];
        for text in [NAME..TYPE, TYPE..NODE] {
            for (to, from) in words[text.clone()].iter_mut().zip(source.iter().skip(text.start)) {
                *to = from.load(Ordering::Relaxed);
                if to.to_le_bytes().contains(&0) {
                    break;
                }
            }
        }
        for (to, from) in words[NODE..].iter_mut().zip(source.iter().skip(NODE)) {
            *to = from.load(Ordering::Relaxed);
        }
        DetailWords(words)
    }

    pub(crate) fn name(&self) -> Option<String> {
        read_text(&self.0[NAME..TYPE])
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        let bytes = self.0[NAME..TYPE].iter().flat_map(|word| word.to_le_bytes());
        bytes.take_while(|byte| *byte != 0).eq(name.bytes())
    }

    /// Both must come from [`copy`](DetailWords::copy), which leaves zeros after a name.
    pub(crate) fn has_type_name_of(&self, other: &DetailWords) -> bool {
        self.0[TYPE..NODE] == other.0[TYPE..NODE]
    }

    pub(crate) fn type_name(&self) -> Option<String> {
        read_text(&self.0[TYPE..NODE])
    }

    pub(crate) fn node(&self) -> Option<SlotId> {
        SlotId::of_word(self.0[NODE])
    }

    pub(crate) fn type_hash(&self) -> TypeHash {
        let mut hash = [0; 32];
        for (i, w) in self.0[HASH + 1..QOS].iter().enumerate() {
            hash[i * 8..(i + 1) * 8].copy_from_slice(&w.to_le_bytes());
        }
        TypeHash { version: self.0[HASH] as u8, value: hash }
    }

    pub(crate) fn qos(&self) -> Option<Qos> {
        let words: &[u64; QOS_WORDS] = self.0[QOS..FLAGS].try_into().ok()?;
        // In the flags of a proxy, the bit of `FLAG_LENIENT` has another meaning.
        let is_lenient = self.flags() & (FLAG_LENIENT | FLAG_REMOTE) == FLAG_LENIENT;
        Some(Qos { is_lenient, ..from_words(words)? })
    }

    pub(crate) fn flags(&self) -> u64 {
        self.0[FLAGS]
    }
}

/// Packs what an entity registers. `None` when a name is too long or contains a NUL. The caller makes the error
/// message.
pub(crate) fn pack_detail(r: &Registration<'_>) -> Option<DetailWords> {
    let mut w = [0; DETAIL_WORDS];
    if !write_text(&mut w[NAME..TYPE], r.name) || !write_text(&mut w[TYPE..NODE], r.type_name) {
        return None;
    }
    w[NODE] = r.node.map_or(0, SlotId::word);
    w[HASH] = u64::from(r.type_hash.version);
    for (word, bytes) in w[HASH + 1..QOS].iter_mut().zip(r.type_hash.value.as_chunks().0) {
        *word = u64::from_le_bytes(*bytes);
    }
    w[QOS..FLAGS].copy_from_slice(&to_words(&r.qos));
    w[FLAGS] = r.flags;
    if r.qos.is_lenient {
        debug_assert!(r.flags & FLAG_REMOTE == 0, "the flags of a proxy have no room");
        w[FLAGS] |= FLAG_LENIENT;
    }
    Some(DetailWords(w))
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
    let mut bytes = Vec::with_capacity(64);
    for word in words {
        let word = word.to_le_bytes();
        match word.iter().position(|&b| b == 0) {
            None => bytes.extend_from_slice(&word),
            Some(end) => {
                bytes.extend_from_slice(&word[..end]);
                return String::from_utf8(bytes).ok();
            }
        }
    }
    None
}

#[cfg(test)]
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
        };
        let d = pack_detail(&r).expect("fits");
        assert_eq!(d.name().as_deref(), Some("/chatter"));
        assert_eq!(["/chatter", "/chatte", "/chatters"].map(|name| d.has_name(name)), [true, false, false]);
        assert_eq!(d.type_name().as_deref(), Some("std_msgs/msg/String"));
        assert_eq!((d.node(), d.type_hash()), (r.node, r.type_hash));
        assert_eq!((d.qos(), d.flags()), (Some(r.qos), 5));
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
