//! Hashes that every process of a domain computes in the same way: FNV-1a with a final mix, the same in every build.

use crate::graph::identity::TypeHash;

const BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0000_0100_0000_01b3;

/// How many low bits of a topic hash are stored in a directory word, the word that searches compare for each registry
/// slot.
pub(crate) const HASH_BITS: u32 = 24;
pub(crate) const HASH_MASK: u64 = (1 << HASH_BITS) - 1;

/// The 24-bit hash of a topic, service or node name. Its low 11 bits select the bucket that holds the topic's
/// generation counters.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
pub struct TopicHash(pub(crate) u64);

impl TopicHash {
    /// The hash of a plain ROS name such as `/chatter`.
    pub fn of(name: &str) -> TopicHash {
        // Avoid 0: the directory word of every free slot has the hash 0, and would match.
        TopicHash((mix(fnv1a(BASIS, name.as_bytes())) & HASH_MASK).max(1))
    }
}

/// Hashes topic, type name and type hash into one word, which is never 0. Endpoints whose keys differ do not match.
pub fn match_key(topic: &str, type_name: &str, type_hash: &TypeHash) -> u64 {
    let mut h = fnv1a(BASIS, topic.as_bytes());
    // No name contains a NUL, so a NUL separator gives ("ab", "c") and ("a", "bc") different keys.
    h = fnv1a(h, &[0]);
    h = fnv1a(h, type_name.as_bytes());
    h = fnv1a(h, &[0, type_hash.version]);
    h = fnv1a(h, &type_hash.value);
    mix(h).max(1)
}

pub(crate) fn name_hash(name: &[u8]) -> u64 {
    mix(fnv1a(BASIS, name))
}

fn fnv1a(mut h: u64, bytes: &[u8]) -> u64 {
    for &b in bytes {
        h = (h ^ u64::from(b)).wrapping_mul(PRIME);
    }
    h
}

fn mix(mut h: u64) -> u64 {
    h = (h ^ (h >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    h = (h ^ (h >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    h ^ (h >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NO_HASH: TypeHash = TypeHash::NONE;

    #[test]
    fn hashes_are_the_same_in_every_build() {
        assert_eq!(TopicHash::of("/chatter").0, 0x81_dcaa);
        assert_eq!(match_key("/t", "a/msg/B", &TypeHash { version: 1, value: [7; 32] }), 0x695a_1f21_b902_0c10);
        assert_eq!(fnv1a(BASIS, b"a"), 0xaf63_dc4c_8601_ec8c, "published FNV-1a test vector");
        assert!(TopicHash::of("/rosout").0 <= HASH_MASK);
    }

    #[test]
    fn a_key_differs_when_any_part_differs() {
        let base = match_key("/t", "a/msg/B", &NO_HASH);
        assert_ne!(base, match_key("/u", "a/msg/B", &NO_HASH));
        assert_ne!(base, match_key("/t", "a/msg/C", &NO_HASH));
        assert_ne!(base, match_key("/t", "a/msg/B", &TypeHash { version: 1, value: [0; 32] }));
        let mut other = [0; 32];
        other[31] = 1;
        assert_ne!(base, match_key("/t", "a/msg/B", &TypeHash { version: 0, value: other }));
        assert_ne!(match_key("/ta", "b", &NO_HASH), match_key("/t", "ab", &NO_HASH));
    }
}
