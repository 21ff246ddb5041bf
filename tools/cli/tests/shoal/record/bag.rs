//! Reads a file with the crate `mcap`.

use mcap::sans_io::linear_reader::{LinearReadEvent, LinearReader, LinearReaderOptions};
use std::path::Path;

/// A message of a file.
#[derive(Debug, PartialEq, Eq)]
pub struct Read {
    pub topic: String,
    pub number: u64,
    pub received: u64,
}

/// The messages of a whole file, in its order. Every checksum has to be right.
pub fn messages(file: &Path) -> Vec<Read> {
    let bytes = std::fs::read(file).expect("the file is there");
    check(&bytes);
    let stream = mcap::MessageStream::new(&bytes).expect("an MCAP file");
    let read = stream.map(|message| {
        let message = message.expect("a whole message");
        assert_eq!(message.data[..4], [0, 1, 0, 0], "the encapsulation header");
        let number = message.data[4..12].try_into().map(u64::from_le_bytes).expect("a number");
        assert!(message.data[12..].iter().all(|byte| *byte == number as u8), "message {number} is damaged");
        Read { topic: message.channel.topic.clone(), number, received: message.log_time }
    });
    let read: Vec<Read> = read.collect();
    let summary = mcap::Summary::read(&bytes).expect("a whole summary").expect("a summary");
    assert_eq!(summary.stats.expect("statistics").message_count, read.len() as u64);
    read
}

/// The numbers of one topic.
pub fn numbers(file: &Path, topic: &str) -> Vec<u64> {
    messages(file).into_iter().filter(|message| message.topic == topic).map(|message| message.number).collect()
}

/// Checks the checksums of the chunks, the data and the summary.
fn check(bytes: &[u8]) {
    let options = LinearReaderOptions::default()
        .with_validate_chunk_crcs(true)
        .with_validate_data_section_crc(true)
        .with_validate_summary_section_crc(true)
        .with_check_finishes_after_end_magic(true);
    let mut reader = LinearReader::new_with_options(options);
    let mut left = bytes;
    while let Some(event) = reader.next_event() {
        if let LinearReadEvent::ReadRequest(wanted) = event.expect("a whole record") {
            let (now, rest) = left.split_at(wanted.min(left.len()));
            reader.insert(wanted)[..now.len()].copy_from_slice(now);
            reader.notify_read(now.len());
            left = rest;
        }
    }
}
