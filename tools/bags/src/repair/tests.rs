//! Files that are cut or changed at any byte. What is left is read with the crate `mcap`.
//!
//! With the environment variable `SHOAL_EVERY_BYTE`, the tests cut each file at every byte of its last 8 KB and at 500
//! others. Without it they try a part of that. They always change 500 bytes of each file.

use super::file::{Repaired, repair};
use crate::check::contents::Ending;
use crate::check::validate;
use crate::file::bag::BagWriter;
use crate::file::chunk::{Chunk, Stamp};
use crate::file::writer::Compression;
use crate::follow::follower::{McapFollower, Next};
use crate::topic::Topic;
use mcap::Summary;
use mcap::sans_io::linear_reader::{LinearReadEvent, LinearReader, LinearReaderOptions};
use shoal_rmw::Outcome;
use shoal_test_support::{Rng, TempDir, isolated_with, sized, through, tries_every_byte};
use std::path::{Path, PathBuf};
use std::time::Duration;

const COMPRESSIONS: [Compression; 3] = [Compression::None, Compression::Lz4, Compression::Zstd];
const CHUNKS: u64 = 6;
const MESSAGES_OF_CHUNK: u64 = 10;

/// A pseudo-random number that depends only on `number`.
fn chance(number: u64) -> usize {
    Rng::with_seed(number).u32(..) as usize
}

/// A message text that is unique for each `number`.
fn text(number: u64) -> Vec<u8> {
    let noise = (0..8 + chance(number) as u64 % 9).map(|part| format!("{:x}", chance(number << 8 | part)));
    format!("<{number}>{}", noise.collect::<String>()).into_bytes()
}

/// Writes a bag of three topics, and returns its file.
fn write(folder: &Path, compression: Compression) -> PathBuf {
    let mut bag = BagWriter::create(folder, compression).expect("a new bag");
    for name in ["/a", "/b", "/c"] {
        let (type_name, definition) = ("test/msg/Text".into(), Some("string data\n".into()));
        let topic =
            Topic { name: name.into(), type_name, type_hash: String::new(), profiles: String::new(), definition };
        bag.add_topic(topic).expect("there is room");
    }
    let file = bag.begin_file(&mut Chunk::default()).expect("a file");
    for number in 0..CHUNKS {
        let mut chunk = Chunk::default();
        for number in number * MESSAGES_OF_CHUNK..(number + 1) * MESSAGES_OF_CHUNK {
            let channel = chance(number) as u16 % 3 + 1;
            let stamp = Stamp { channel, sequence: 1, received: 1000 + number, published: 1000, sender: None };
            let added: Result<_, ()> = chunk.add(|out| {
                out.extend_from_slice(&text(number));
                Ok(Some(stamp))
            });
            assert!(added.is_ok());
        }
        bag.write(&mut chunk).expect("it is written");
    }
    bag.close_file().expect("it is closed");
    file
}

/// The messages of a whole file. Every checksum has to be right, and the summary has to lead to each message.
fn messages(bytes: &[u8]) -> Vec<Vec<u8>> {
    let options = LinearReaderOptions::default()
        .with_validate_chunk_crcs(true)
        .with_validate_data_section_crc(true)
        .with_validate_summary_section_crc(true)
        .with_check_finishes_after_end_magic(true);
    let (mut reader, mut left) = (LinearReader::new_with_options(options), bytes);
    while let Some(event) = reader.next_event() {
        if let LinearReadEvent::ReadRequest(wanted) = event.expect("a whole record") {
            assert!(wanted <= left.len() + 1, "the reader wants {wanted} bytes");
            let (now, rest) = left.split_at(wanted.min(left.len()));
            reader.insert(wanted)[..now.len()].copy_from_slice(now);
            reader.notify_read(now.len());
            left = rest;
        }
    }
    let summary = Summary::read(bytes).expect("a whole summary").expect("a summary");
    let of_chunk = |chunk| summary.stream_chunk(bytes, chunk).expect("a chunk").map(|message| message.expect("whole"));
    let found: Vec<_> = summary.chunk_indexes.iter().flat_map(of_chunk).collect();
    for (chunk, indexes) in
        summary.chunk_indexes.iter().map(|chunk| (chunk, summary.read_message_indexes(bytes, chunk)))
    {
        let entries: usize = indexes.expect("indexes").values().map(Vec::len).sum();
        let all = of_chunk(chunk).count();
        assert_eq!(entries, all, "the indexes of a chunk lead to each of its messages");
    }
    assert_eq!(summary.stats.as_ref().expect("statistics").message_count, found.len() as u64);
    found.into_iter().map(|message| message.data.into_owned()).collect()
}

/// For each N, the length of the shortest prefix of the file that contains the first N messages.
fn ends(whole: &[u8], compression: Compression) -> Vec<usize> {
    if compression == Compression::None {
        let find = |part: &[u8]| whole.windows(part.len()).position(|window| window == part).expect("it is there");
        return (0..CHUNKS * MESSAGES_OF_CHUNK).map(|number| find(&text(number)) + text(number).len()).collect();
    }
    let summary = Summary::read(whole).expect("a whole summary").expect("a summary");
    let ends = summary.chunk_indexes.iter().map(|chunk| (chunk.chunk_start_offset + chunk.chunk_length) as usize);
    ends.flat_map(|end| [end; MESSAGES_OF_CHUNK as usize]).collect()
}

fn tries() -> u64 {
    if tries_every_byte() { 500 } else { sized(10, 50) }
}

/// Runs a test in a process of its own that may take 64 MB of memory. The tests write to shared memory, where waiting
/// for the disk takes no time.
fn in_little_memory(test: impl FnOnce()) {
    isolated_with(|command| through(&["sh", "-c", "ulimit -d 65536 && exec \"$0\" \"$@\""], &command), test);
}

#[test]
fn a_file_that_is_cut_anywhere_keeps_every_message_before_the_cut() {
    in_little_memory(|| {
        let folder = TempDir::in_shared_memory();
        for compression in COMPRESSIONS {
            cut(&folder, compression);
        }
    });
}

fn cut(folder: &Path, compression: Compression) {
    let whole = std::fs::read(write(&folder.join(format!("{compression:?}")), compression)).expect("the file");
    let (all, ends) = (messages(&whole), ends(&whole, compression));
    assert_eq!(all, (0..CHUNKS * MESSAGES_OF_CHUNK).map(text).collect::<Vec<_>>());
    let file = folder.join("cut.mcap");
    // Cut only after the header record, because a file without a header is not an MCAP file.
    let first = 17 + u64::from_le_bytes(whole[9..17].try_into().expect("8 bytes")) as usize;
    let last = (whole.len().saturating_sub(8192).max(first)..whole.len()).step_by(500 / tries() as usize);
    let random = (0..tries()).map(|number| first + chance(number) % (whole.len() - first));
    for length in random.chain(last) {
        std::fs::write(&file, &whole[..length]).expect("a file");
        let said = validate(&file).expect("it can be read");
        assert!(matches!(said.ending, Ending::Open { .. }) && said.faults.is_empty(), "{length}: {said:?}");
        let Repaired { after, is_changed, .. } = repair(&file, false).expect("it can be repaired");
        assert!(is_changed && after.is_whole() && after.topics == said.topics, "{length}: {said:?}, {after:?}");
        let found = messages(&std::fs::read(&file).expect("the file"));
        let least = ends.iter().filter(|end| **end <= length).count();
        let is_right = if compression == Compression::None { found.len() == least } else { found.len() >= least };
        assert!(is_right && all.starts_with(&found), "{compression:?}, {length}: {} of {least}", found.len());
        assert_eq!(said.messages(), found.len() as u64, "{length}");
    }
}

/// Other readers refuse a whole bag if the QoS of one topic is not YAML.
#[test]
fn a_repair_drops_the_description_of_a_topic_in_which_the_zeros_of_a_power_cut_begin() {
    in_little_memory(zero_a_description);
}

fn zero_a_description() {
    const PROFILES: &str = "- history: keep_last\n  depth: 10";
    let folder = TempDir::in_shared_memory();
    let file = folder.join("plain.mcap");
    let options = mcap::WriteOptions::new().use_chunks(false);
    let mut writer = options.create(std::fs::File::create(&file).expect("a file")).expect("a writer");
    let metadata = [("offered_qos_profiles".to_owned(), PROFILES.to_owned())].into();
    writer.add_channel(0, "/scan", "cdr", &metadata).expect("a channel");
    writer.finish().expect("it is closed");
    drop(writer);
    let whole = std::fs::read(&file).expect("the file");
    let start = whole.windows(PROFILES.len()).position(|text| text == PROFILES.as_bytes()).expect("a description");
    for at in start..=start + PROFILES.len() {
        std::fs::write(&file, [&whole[..at], &vec![0; whole.len() - at]].concat()).expect("a file");
        repair(&file, false).expect("it can be repaired");
        let repaired = std::fs::read(&file).expect("the file");
        let channels = Summary::read(&repaired).expect("a whole summary").expect("a summary").channels;
        assert_eq!(channels.len(), usize::from(at == start + PROFILES.len()), "{at}");
    }
}

/// A corrupted byte may cost the messages of one chunk, but of no other chunk.
#[test]
fn a_file_with_a_changed_byte_loses_no_other_messages() {
    in_little_memory(|| {
        let folder = TempDir::in_shared_memory();
        let wrong: Vec<_> = COMPRESSIONS.into_iter().flat_map(|compression| flip(&folder, compression)).collect();
        assert!(wrong.is_empty(), "{} files: {wrong:#?}", wrong.len());
    });
}

/// The messages of a file that ends cleanly for a follower. However it ends, each message is one of `all`.
fn follow(file: &Path, all: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let (mut follower, mut found) = (McapFollower::open(file).ok()?, Vec::new());
    loop {
        match follower.next(Some(Duration::ZERO)).ok()? {
            Next::Message(message) if !all.iter().any(|sent| *sent == *message.data) => panic!("changed: {message:?}"),
            Next::Message(message) => found.push(message.data.into_owned()),
            Next::Nothing(outcome) => return (outcome == Outcome::EndOfStream).then_some(found),
        }
    }
}

/// Changes single bytes, and returns what went wrong.
fn flip(folder: &Path, compression: Compression) -> Vec<String> {
    let whole = std::fs::read(write(&folder.join(format!("{compression:?}")), compression)).expect("the file");
    let (all, file) = (messages(&whole), folder.join("flip.mcap"));
    let one = |number| {
        let (at, change) = (chance(number) % whole.len(), chance(number + 1000) as u8 | 1);
        let mut bytes = whole.clone();
        bytes[at] ^= change;
        std::fs::write(&file, &bytes).expect("a file");
        let said = validate(&file).expect("it can be read");
        let wrong = |why: &str| Some(format!("{compression:?}, {at} ^ {change}: {why}; {said:?}"));
        if said.is_whole() {
            return wrong("nothing is wrong");
        }
        if follow(&file, &all).is_some_and(|found| found != all) {
            return wrong("a follower finds a clean end, and not all messages");
        }
        let after = match repair(&file, false) {
            Ok(Repaired { after, .. }) => after,
            Err(error) => return wrong(&error.to_string()),
        };
        let found = messages(&std::fs::read(&file).expect("the file"));
        let kept = all.iter().filter(|message| found.contains(message)).count();
        if kept < found.len() {
            return wrong("the repair has kept an altered message");
        }
        let is_right = kept + MESSAGES_OF_CHUNK as usize >= all.len() && after.messages() == found.len() as u64;
        if is_right { None } else { wrong(&format!("{kept} are left, {after:?}")) }
    };
    (0..sized(50, 500)).filter_map(one).collect()
}
