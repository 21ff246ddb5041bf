//! Files that are cut short, and files of other writers. No process writes these files while a test reads them,
//! so no test waits.

use super::follower::{McapFollower, Next};
use shoal_rmw::{Interrupt, Outcome};
use shoal_test_support::{TempDir, isolated};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

/// Returns the data of all available messages, and the outcome that ended the reading.
fn read(follower: &mut McapFollower) -> (Vec<Vec<u8>>, Outcome) {
    let mut found = Vec::new();
    loop {
        match follower.next(Some(Duration::ZERO)).expect("the file is not damaged") {
            Next::Message(message) => found.push(message.data.into_owned()),
            Next::Nothing(outcome) => return (found, outcome),
        }
    }
}

#[test]
fn a_file_that_is_cut_anywhere_never_ends_cleanly_and_keeps_its_whole_messages() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/format_1.mcap");
    let whole = std::fs::read(&sample).expect("the sample");
    let (all, outcome) = read(&mut McapFollower::open(&sample).expect("it opens"));
    assert_eq!((all.len(), outcome), (3, Outcome::EndOfStream));
    let folder = TempDir::on_disk();
    let path = folder.join("cut");
    // The header is the first record after the magic bytes.
    let header = 17 + u64::from_le_bytes(whole[9..17].try_into().expect("8 bytes")) as usize;
    let mut before = 0;
    for length in 0..whole.len() {
        std::fs::write(&path, &whole[..length]).expect("a file");
        let (found, outcome) = read(&mut McapFollower::open(&path).expect("it opens"));
        assert!(all.starts_with(&found) && found.len() >= before, "{length} bytes: {found:?}");
        before = found.len();
        // The header says whether the writer locks its file. Without it the follower cannot tell whether the writer
        // is gone.
        let expected = if length < header { Outcome::TimedOut } else { Outcome::Broken };
        assert_eq!(outcome, expected, "{length} bytes");
    }
    assert_eq!(before, 3);
}

#[test]
fn a_short_read_is_no_end_while_the_writer_lives() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/format_1.mcap");
    let (all, _) = read(&mut McapFollower::open(&sample).expect("it opens"));
    let folder = TempDir::on_disk();
    let (whole, path) = (std::fs::read(&sample).expect("the sample"), folder.join("short"));
    let mut file = File::create(&path).expect("a file");
    assert!(crate::file::fs::try_lock(&file).expect("it can be locked"));
    let (mut follower, mut found) = (McapFollower::open(&path).expect("it opens"), Vec::new());
    for (length, byte) in (1..).zip(&whole) {
        file.write_all(&[*byte]).expect("there is room");
        let (new, outcome) = read(&mut follower);
        found.extend(new);
        assert_eq!(outcome, if length < whole.len() { Outcome::TimedOut } else { Outcome::EndOfStream }, "{length}");
    }
    assert_eq!(found, all);
    // Each byte either completes a record or leaves a short read.
    let polls = follower.polls();
    assert_eq!(polls.all - polls.empty + polls.short, whole.len() as u64, "{polls:?}");
}

/// The crate `mcap` fills in the head of a chunk when the chunk is complete.
#[test]
fn a_file_of_another_writer_is_followed_to_its_end() {
    let folder = TempDir::on_disk();
    let path = folder.join("other");
    let options = mcap::WriteOptions::new().chunk_size(None);
    let mut writer = options.create(File::create(&path).expect("a file")).expect("a writer");
    let mut follower = McapFollower::open(&path).expect("it opens");
    let channel = writer.add_channel(0, "/t", "cdr", &BTreeMap::new()).expect("a channel");
    let mut expected = Vec::new();
    for number in 0..10u8 {
        let header = mcap::records::MessageHeader { channel_id: channel, sequence: 0, log_time: 1, publish_time: 1 };
        writer.write_to_known_channel(&header, &[number]).expect("a message");
        assert_eq!(read(&mut follower), (Vec::new(), Outcome::TimedOut), "an incomplete chunk is not there yet");
        writer.flush().expect("it is flushed");
        let (found, outcome) = read(&mut follower);
        assert_eq!(outcome, Outcome::TimedOut, "the writer may go on");
        expected.extend(found);
    }
    writer.finish().expect("it is closed");
    let (found, outcome) = read(&mut follower);
    expected.extend(found);
    assert_eq!((expected, outcome), ((0..10).map(|number| vec![number]).collect(), Outcome::EndOfStream));
}

#[test]
fn a_large_compressed_chunk_is_read_and_one_that_only_says_so_is_refused() {
    let folder = TempDir::on_disk();
    let (path, data) = (folder.join("large"), vec![7; 17 << 20]);
    let mut writer = mcap::Writer::new(File::create(&path).expect("a file")).expect("a writer");
    let channel_id = writer.add_channel(0, "/t", "cdr", &BTreeMap::new()).expect("a channel");
    let header = mcap::records::MessageHeader { channel_id, sequence: 0, log_time: 1, publish_time: 1 };
    writer.write_to_known_channel(&header, &data).expect("a message");
    let chunk = writer.finish().expect("it is closed").chunk_indexes[0].chunk_start_offset as usize;
    assert!(read(&mut McapFollower::open(&path).expect("it opens")) == (vec![data], Outcome::EndOfStream));
    let mut bytes = std::fs::read(&path).expect("the file");
    // Corrupt the fourth byte of the uncompressed size, which follows the record header and two times.
    bytes[chunk + 9 + 16 + 3] = 0x30;
    std::fs::write(&path, bytes).expect("a file");
    let error = McapFollower::open(&path).expect("it opens").try_next().expect_err("the size is wrong").to_string();
    assert!(error.contains("bytes instead of"), "{error}");
}

/// An interruption applies to the whole process, so this test runs in a process of its own.
#[test]
fn an_interruption_comes_before_the_messages_of_a_file_and_consumes_none() {
    isolated(|| {
        let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/format_1.mcap");
        let mut follower = McapFollower::open(&sample).expect("it opens");
        let interrupt = Interrupt::new(&[]).expect("it catches no signal");
        for _ in 0..3 {
            interrupt.interrupt();
            assert!(matches!(follower.next(None), Ok(Next::Nothing(Outcome::Interrupted))));
            interrupt.resume();
            assert!(matches!(follower.next(None), Ok(Next::Message(_))));
        }
        assert!(matches!(follower.next(None), Ok(Next::Nothing(Outcome::EndOfStream))));
    });
}

const FORGED: u64 = 900 << 20;

fn record(opcode: u8, length: u64, body: &[u8]) -> Vec<u8> {
    [&[opcode][..], &length.to_le_bytes(), body].concat()
}

/// A file with a compressed chunk of 31 bytes, which claims the given chunk size, checksum and message size.
fn capture(chunk_size: u64, checksum: u32, message_size: u64) -> Vec<u8> {
    let data = zstd::encode_all(&record(5, message_size, &[0; 22])[..], 0).expect("it is compressed");
    let [said, stored] = [chunk_size, data.len() as u64].map(u64::to_le_bytes);
    let chunk = [&[0; 16][..], &said, &checksum.to_le_bytes(), &[4, 0, 0, 0], b"zstd", &stored, &data].concat();
    [mcap::MAGIC, &record(1, 8, &[0; 8]), &record(6, chunk.len() as u64, &chunk), &record(15, 4, &[0; 4])].concat()
}

/// The test reads the peak memory of its process.
#[test]
fn a_forged_size_of_a_chunk_or_a_message_costs_no_memory_and_stays_an_error() {
    isolated(|| {
        let folder = TempDir::on_disk();
        let path = folder.join("forged");
        for plain in [capture(FORGED, 1, 22), capture(31, 0, FORGED)] {
            let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            packer.write_all(&plain).expect("it is packed");
            for bytes in [plain, packer.finish().expect("it is packed")] {
                std::fs::write(&path, bytes).expect("a file");
                let mut follower = McapFollower::open(&path).expect("it opens");
                assert!(follower.try_next().is_err() && follower.try_next().is_err());
                assert!(!crate::check::validate(&path).is_ok_and(|found| found.fault_count == 0));
            }
        }
        let status = std::fs::read_to_string("/proc/self/status").expect("the status");
        let peak = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).expect("the peak");
        assert!(peak.parse::<u64>().expect("a number") < 64 << 10, "{peak} kB");
    });
}
