//! Tests that write complete files and compare them with the sample files of each format version.

use super::bag::{BagWriter, FORMAT};
use super::chunk::{Chunk, Stamp};
use super::sender::Sender;
use super::writer::Compression;
use crate::topic::{Topic, profile};
use mcap::records::op;
use mcap::sans_io::linear_reader::{LinearReadEvent, LinearReader, LinearReaderOptions};
use shoal_rmw::Qos;
use shoal_test_support::TempDir;
use std::path::{Path, PathBuf};

fn topic(name: &str, definition: Option<&str>) -> Topic {
    Topic {
        name: name.into(),
        type_name: format!("test/msg{name}"),
        type_hash: "RIHS01_00".into(),
        profiles: profile::list(&[Qos::default()]),
        definition: definition.map(Into::into),
    }
}

fn add(chunk: &mut Chunk, channel: u16, received: u64, text: &str) {
    let added: Result<_, ()> = chunk.add(|out| {
        out.extend_from_slice(&[0, 1, 0, 0]);
        out.extend_from_slice(text.as_bytes());
        let lifespan = if channel == 1 { Qos::INFINITE } else { 500 };
        let sender = (channel != 2).then_some(Sender { id: 7, depth: 2, lifespan });
        Ok(Some(Stamp { channel, sequence: received as u32, received, published: received - 1, sender }))
    });
    assert!(added.is_ok());
}

/// Writes a bag that uses every feature of the format, and returns the path of its file.
fn write(folder: &Path, compression: Compression) -> PathBuf {
    let mut bag = BagWriter::create(folder, compression).expect("a new bag");
    bag.distribution = "jazzy".into();
    bag.id = 0x0123_4567_89ab_cdef;
    assert_eq!(bag.add_topic(topic("/Known", Some("string data\n"))), Some(1));
    assert_eq!(bag.add_topic(topic("/Unknown", None)), Some(2));
    assert_eq!(bag.add_topic(topic("/Expiring", None)), Some(3));
    let mut latched = Chunk::default();
    add(&mut latched, 1, 1000, "latched");
    let file = bag.begin_file(&mut latched).expect("a file");
    let mut chunk = Chunk::default();
    add(&mut chunk, 1, 1003, "third");
    add(&mut chunk, 2, 1002, "second");
    add(&mut chunk, 3, 1004, "fourth");
    bag.write(&mut chunk).expect("it is written");
    bag.close_file().expect("it is closed");
    file
}

/// The content records of a file, including those inside chunks. Panics if a checksum is wrong.
fn records(file: &Path) -> Vec<(u8, Vec<u8>)> {
    let options = LinearReaderOptions::default()
        .with_validate_chunk_crcs(true)
        .with_validate_data_section_crc(true)
        .with_validate_summary_section_crc(true);
    let (mut reader, bytes) = (LinearReader::new_with_options(options), std::fs::read(file).expect("the file"));
    let (mut left, mut records) = (&bytes[..], Vec::new());
    while let Some(event) = reader.next_event() {
        match event.expect("a whole record") {
            LinearReadEvent::ReadRequest(wanted) => {
                let (now, rest) = left.split_at(wanted.min(left.len()));
                reader.insert(wanted)[..now.len()].copy_from_slice(now);
                reader.notify_read(now.len());
                left = rest;
            }
            LinearReadEvent::Record { opcode, data } => records.push((opcode, data.to_vec())),
        }
    }
    // The other records have offsets, which depend on the length of the version string in the header.
    let says = [op::METADATA, op::SCHEMA, op::CHANNEL, op::MESSAGE, op::STATISTICS];
    records.retain(|(opcode, _)| says.contains(opcode));
    records
}

/// Users keep their bags. So any change to these records needs a new format version with its own sample file, and
/// the samples of earlier versions stay.
#[test]
fn a_file_has_what_the_sample_of_its_format_has() {
    let name = format!("format_{FORMAT}.mcap");
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples").join(&name);
    let folder = TempDir::on_disk();
    let written = write(&folder, Compression::Lz4);
    if !sample.exists() || records(&written) != records(&sample) {
        let kept = std::env::temp_dir().join(name);
        std::fs::copy(written, &kept).expect("a copy");
        panic!("if this is a new format, copy {} to {}", kept.display(), sample.display());
    }
}

#[test]
fn compression_changes_nothing_but_the_size() {
    let (none, zstd) = (TempDir::on_disk(), TempDir::on_disk());
    assert!(records(&write(&none, Compression::None)) == records(&write(&zstd, Compression::Zstd)));
}

#[test]
fn the_sample_of_each_format_is_whole() {
    for format in 1..=FORMAT.parse::<u32>().expect("a number") {
        let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/samples/format_{format}.mcap"));
        let found = crate::validate(&sample).expect("it can be read");
        assert!(!found.needs_repair() && found.messages() >= 3, "{found:?}");
    }
}
