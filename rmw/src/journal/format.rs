//! The binary format of a journal's files.
//!
//! Journal files are stored in `<folder>/shoal-<uid>/<domain>/`, or in `shoal-g<gid>` with `SHOAL_GROUP`. They have the
//! owners and modes of the files in shared memory, if the file system supports owners and modes. A file is named
//! `<topic>.<journal>.<number of its first message>.journal`, with `.` for each inner `/` of the topic. A long topic
//! name may not fit into the file name, so readers take the topic from the header. All numbers are little-endian. Later
//! versions of shoal must read these files: `rmw/tests/journal/samples` has a file of each version.
//!
//! | offset | bytes | header |
//! |---|---|---|
//! | 0 | 8 | `SHOALJNL` |
//! | 8 | 4, 4 | version, 1; length of the header, a multiple of 8 |
//! | 16 | 8, 8 | identity of the journal; number of the first message |
//! | 32 | 16 | the machine's `boot_id` when the file was made |
//! | 48 | 8, 8 | when it was made: ns of CLOCK_MONOTONIC; ns since 1970 |
//! | 64 | 8 | `journal-age` in ns; 0: no bound |
//! | 72 | 32, 1 | type hash, and its version |
//! | 105 | 1 | 1: the publisher is reliable |
//! | 106 | 2, 2, 2 | length of the topic name; length of the type name; 0 |
//! | 112 | | both names, then zeros |
//! | the last 4 | 4 | CRC-32 of the header up to here |
//!
//! Each record starts at a multiple of 8:
//!
//! | offset | bytes | record |
//! |---|---|---|
//! | 0 | 4, 4 | length of the body; its encapsulation header |
//! | 8 | 8 | number of the message |
//! | 16 | 8, 8 | when it was published: ns since 1970; ns of CLOCK_MONOTONIC |
//! | 32 | 4 | CRC-32 of the body |
//! | 36 | 4 | CRC-32 of the preceding 36 bytes, the identity of the journal and the record's offset in the file |
//! | 40 | | the body, as it is stored in shared memory |
//!
//! If a body is damaged, only that message is lost. After a damaged record header, the reader searches for the next
//! valid header. Because the checksum includes the offset, the reader cannot mistake journal data inside a message for
//! a record.

use crc32fast::Hasher;
use shoal_registry::TypeHash;

use crate::journal::timestamp::Timestamp;

const MAGIC: [u8; 8] = *b"SHOALJNL";
pub(crate) const VERSION: u32 = 1;

/// The offset of the topic and type names in a header.
const NAMES_OFFSET: usize = 112;
/// The longest header: two names of 255 bytes, padding, and the checksum.
pub(crate) const MAX_HEADER_BYTES: usize = 640;
/// Bytes of a record before its body.
pub(crate) const HEAD_BYTES: usize = 40;
/// Records start at multiples of this.
pub(crate) const ALIGNMENT: u64 = 8;

/// The header of a journal file, which describes the file and the publisher that started the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub(crate) journal: u64,
    /// The number of the file's first message.
    pub(crate) first: u64,
    pub(crate) created: Timestamp,
    /// The age limit in nanoseconds: older messages are ignored. 0 means no limit.
    pub(crate) age: u64,
    pub(crate) source: TopicInfo,
}

/// The topic, type and reliability of the messages in a journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TopicInfo {
    pub(crate) topic: String,
    pub(crate) type_name: String,
    pub(crate) type_hash: TypeHash,
    pub(crate) reliable: bool,
}

/// Why a file's header cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unusable {
    /// The process that created the file died before it finished the header.
    #[error("it ends before its header does")]
    Unfinished,
    /// A later version of the plugin wrote the file.
    #[error("it has version {0} of the format, and this rmw_shoal reads up to {VERSION}: use a newer one")]
    Newer(u32),
    #[error("it does not belong to this journal, or its header was damaged")]
    Damaged,
    /// The file belongs to another topic. File names contain only the start of a long topic name, so two topics can
    /// share a prefix.
    #[error("it belongs to another topic")]
    OtherTopic,
}

impl Header {
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let TopicInfo { topic, type_name, type_hash, reliable } = &self.source;
        let length = (NAMES_OFFSET + topic.len() + type_name.len() + 4).next_multiple_of(ALIGNMENT as usize);
        let mut bytes = Vec::with_capacity(length);
        bytes.extend(MAGIC);
        bytes.extend(VERSION.to_le_bytes());
        bytes.extend((length as u32).to_le_bytes());
        bytes.extend(self.journal.to_le_bytes());
        bytes.extend(self.first.to_le_bytes());
        bytes.extend(self.created.boot);
        bytes.extend(self.created.mono.to_le_bytes());
        bytes.extend(self.created.wall.to_le_bytes());
        bytes.extend(self.age.to_le_bytes());
        bytes.extend(type_hash.value);
        bytes.extend([type_hash.version, u8::from(*reliable)]);
        for length in [topic.len(), type_name.len(), 0] {
            bytes.extend((length as u16).to_le_bytes());
        }
        bytes.extend(topic.bytes().chain(type_name.bytes()));
        bytes.resize(length - 4, 0);
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    /// Parses the header at the beginning of a file, and also returns the header's length. `start` must hold the first
    /// [`MAX_HEADER_BYTES`] bytes, or the whole file if it is shorter.
    pub(crate) fn parse(start: &[u8]) -> Result<(Header, u64), Unusable> {
        let bytes = Bytes(start);
        if !MAGIC.starts_with(&start[..start.len().min(MAGIC.len())]) {
            return Err(Unusable::Damaged);
        }
        let (version, length) = (bytes.u32(8).ok_or(Unusable::Unfinished)?, bytes.u32(12).ok_or(Unusable::Unfinished)?);
        if version > VERSION {
            return Err(Unusable::Newer(version));
        }
        let length = length as usize;
        if !(NAMES_OFFSET..=MAX_HEADER_BYTES).contains(&length) {
            return Err(Unusable::Damaged);
        }
        let header = start.get(..length).ok_or(Unusable::Unfinished)?;
        if bytes.u32(length - 4) != Some(crc32fast::hash(&header[..length - 4])) {
            return Err(Unusable::Damaged);
        }
        Self::fields(Bytes(header)).map(|header| (header, length as u64)).ok_or(Unusable::Damaged)
    }

    fn fields(bytes: Bytes<'_>) -> Option<Header> {
        let lengths = (usize::from(bytes.u16(106)?), usize::from(bytes.u16(108)?));
        let text = |from: usize, length: usize| String::from_utf8(bytes.0.get(from..from + length)?.to_vec()).ok();
        Some(Header {
            journal: bytes.u64(16)?,
            first: bytes.u64(24)?,
            created: Timestamp { boot: bytes.array(32)?, mono: bytes.u64(48)?, wall: bytes.u64(56)? as i64 },
            age: bytes.u64(64)?,
            source: TopicInfo {
                topic: text(NAMES_OFFSET, lengths.0)?,
                type_name: text(NAMES_OFFSET + lengths.0, lengths.1)?,
                type_hash: TypeHash { version: bytes.array::<1>(104)?[0], value: bytes.array(72)? },
                reliable: bytes.array::<1>(105)? == [1],
            },
        })
    }
}

/// The fixed-size fields before the body of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordHead {
    /// Bytes of the body.
    pub(crate) size: u32,
    pub(crate) encapsulation: [u8; 4],
    pub(crate) number: u64,
    /// The wall-clock time of publishing, as in [`SlotMeta`](shoal_shm::ring::SlotMeta).
    pub(crate) source_timestamp: i64,
    pub(crate) sent_at: u64,
    pub(crate) body_checksum: u32,
}

impl RecordHead {
    /// Serializes the head. `at` is the offset of the record in its file, and is part of the checksum.
    pub(crate) fn to_bytes(self, journal: u64, at: u64) -> [u8; HEAD_BYTES] {
        let mut bytes = [0; HEAD_BYTES];
        bytes[..4].copy_from_slice(&self.size.to_le_bytes());
        bytes[4..8].copy_from_slice(&self.encapsulation);
        bytes[8..16].copy_from_slice(&self.number.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.source_timestamp.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.sent_at.to_le_bytes());
        bytes[32..36].copy_from_slice(&self.body_checksum.to_le_bytes());
        let checksum = head_checksum(&bytes[..36], journal, at);
        bytes[36..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Parses a head at the file offset `at`. `None` if no record of this journal begins there.
    pub(crate) fn parse(bytes: &[u8], journal: u64, at: u64) -> Option<RecordHead> {
        let bytes = Bytes(bytes.get(..HEAD_BYTES)?);
        let head = RecordHead {
            size: bytes.u32(0)?,
            encapsulation: bytes.array(4)?,
            number: bytes.u64(8)?,
            source_timestamp: bytes.u64(16)? as i64,
            sent_at: bytes.u64(24)?,
            body_checksum: bytes.u32(32)?,
        };
        (bytes.u32(36)? == head_checksum(&bytes.0[..36], journal, at)).then_some(head)
    }

    /// Where the next record begins, if this one begins at `at`.
    pub(crate) fn next(self, at: u64) -> u64 {
        (at + HEAD_BYTES as u64 + u64::from(self.size)).next_multiple_of(ALIGNMENT)
    }
}

fn head_checksum(fields: &[u8], journal: u64, at: u64) -> u32 {
    let mut hasher = Hasher::new();
    hasher.update(fields);
    hasher.update(&journal.to_le_bytes());
    hasher.update(&at.to_le_bytes());
    hasher.finalize()
}

/// Little-endian fields, by their offsets.
#[derive(Clone, Copy)]
struct Bytes<'a>(&'a [u8]);

impl Bytes<'_> {
    fn array<const N: usize>(self, at: usize) -> Option<[u8; N]> {
        self.0.get(at..at.checked_add(N)?)?.try_into().ok()
    }

    fn u16(self, at: usize) -> Option<u16> {
        self.array(at).map(u16::from_le_bytes)
    }

    fn u32(self, at: usize) -> Option<u32> {
        self.array(at).map(u32::from_le_bytes)
    }

    fn u64(self, at: usize) -> Option<u64> {
        self.array(at).map(u64::from_le_bytes)
    }
}
