//! Reads a whole file of any format, and reports its contents and its faults.
//!
//! Start at [`validate`]. `scan` walks through an MCAP file, and finds the next record after corrupted bytes. A repair
//! copies the sections that the same scan returns.

pub(crate) mod contents;
pub(crate) mod frame;
pub(crate) mod scan;
pub(crate) mod summary;

use crate::error::{Error, Result, at};
use crate::file::format::{self, Storage};
use crate::file::fs;
use crate::file::index::Index;
use crate::file::packed::{FileCompression, is_packed, unpacked};
use crate::file::records::HEAD;
use crate::follow::follower::{McapFollower, Next};
use crate::read::custom_data::repair_mark;
use crate::read::journal::Journal;
use crate::read::sqlite::Database;
use contents::{Contents, Ending, Faults};
use mcap::records::op;
use scan::Scan;
use shoal_rmw::Outcome;
use shoal_shm::lock::has_writer;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Reads a whole file, and reports its contents and its faults. Does not change the file, and uses small buffers.
///
/// # Errors
/// The file cannot be read, or is not an MCAP file, an SQLite bag or a journal.
pub fn validate(path: &Path) -> Result<Contents> {
    let contents = read(path, true)?;
    Ok(Contents { repair_mark: repair_mark(path), ..contents })
}

/// The contents of a file, from its index if it has one. Reading only the index finds no faults.
pub(crate) fn summarize(path: &Path) -> Result<Contents> {
    read(path, false)
}

/// With `is_thorough`, reads every message. Otherwise an index is enough.
fn read(path: &Path, is_thorough: bool) -> Result<Contents> {
    let file = File::open(path).map_err(at("open", path))?;
    let found = file.metadata().map_err(at("read", path))?;
    if found.is_dir() {
        return Err(Error::Folder { path: path.to_owned() });
    }
    // A file of unknown format may be an MCAP file whose first bytes are corrupted.
    let (storage, packing) = format::of(path, &file).unwrap_or((Storage::Mcap, None));
    // Ask before reading. If the writer has ended, the reading then sees everything that it wrote.
    let is_written = has_writer(&file) == Some(true);
    let contents = match (storage, packing) {
        (Storage::Mcap, None) => mcap_file(path, &file, found.len(), is_thorough),
        (Storage::Mcap, Some(packing)) => compressed_mcap(path, &file, packing, found.len()),
        (Storage::Sqlite, _) => sqlite(path, found.len(), is_thorough),
        (Storage::Journal, _) => journal(path, found.len()),
    }?;
    // A database has no footer that would show that it is complete.
    let may_grow = contents.ending != Ending::Closed || storage == Storage::Sqlite;
    let ending = if is_written && may_grow { Ending::Growing } else { contents.ending };
    Ok(Contents { storage, packing, ending, ..contents })
}

fn mcap_file(path: &Path, file: &File, bytes: u64, is_thorough: bool) -> Result<Contents> {
    let index = if is_thorough { None } else { summary::read_with_channel_times(file).map_err(at("read", path))? };
    if let Some(index) = index.filter(|index| index.describes_all()) {
        return Ok(Contents::of_index(path, bytes, &index));
    }
    // The lock of `shoal record` shows in the cases in which the kernel does not report a writer.
    let is_growing = fs::is_locked(file).map_err(at("ask for the lock of", path))?;
    let scan = Scan::read(file).map_err(at("read", path))?;
    Ok(scan.ok_or_else(|| format::error(path, file))?.into_contents(path, is_growing))
}

/// With `is_thorough`, SQLite also checks every page. SQLite reports no byte offsets, so faults have offset 0.
fn sqlite(path: &Path, bytes: u64, is_thorough: bool) -> Result<Contents> {
    let database = Database::open(path)?;
    let mut faults = Faults::default();
    let (index, failure) = database.count();
    let damage = if is_thorough { database.check() } else { Vec::new() };
    let cut = database.is_truncated.then(|| "it has lost its end, as in a short copy".to_owned());
    for what in cut.into_iter().chain(failure).chain(damage) {
        faults.add(0, what);
    }
    let ending = if database.is_truncated { Ending::Open { at: bytes } } else { Ending::Closed };
    Ok(Contents { ending, lacks_checksums: true, ..Contents::of_index(path, bytes, &index) }.with(faults))
}

/// The contents of an SQLite bag without the counts of its topics, and the number of all its messages. `None`: the
/// file is something else, or is damaged.
pub(crate) fn sqlite_outline(path: &Path) -> Option<(Contents, u64)> {
    Storage::of(path).filter(|storage| *storage == Storage::Sqlite && !is_packed(path))?;
    let (index, messages) = Database::open(path).ok()?.outline()?;
    Some((Contents { storage: Storage::Sqlite, ..Contents::of_index(path, 0, &index) }, messages))
}

/// The journal format has no footer, so a journal file always counts as closed.
fn journal(path: &Path, bytes: u64) -> Result<Contents> {
    let mut journal = Journal::open(path)?;
    let mut index = Index::default();
    let mut problems = Vec::new();
    journal.descriptions().into_iter().try_for_each(|record| index.describe(record)).map_err(at("read", path))?;
    while let Some((header, _)) = journal.next_whole(&mut problems).map_err(at("read", path))? {
        index.count_one(header.channel_id, header.log_time);
    }
    let mut faults = Faults::default();
    for what in problems {
        faults.add(0, what);
    }
    Ok(Contents::of_index(path, bytes, &index).with(faults))
}

/// Reads an MCAP file that was compressed as a whole, up to the first fault. Offsets in the decompressed stream mean
/// nothing in the compressed file, so the fault is reported at offset 0.
fn compressed_mcap(path: &Path, file: &File, packing: FileCompression, bytes: u64) -> Result<Contents> {
    let (mut counted, mut faults) = (Index::default(), Faults::default());
    let mut follower = McapFollower::open(path)?;
    let ending = loop {
        match follower.try_next() {
            Ok(Next::Message(message)) => counted.count_one(message.channel.id, message.log_time),
            Ok(Next::Nothing(Outcome::EndOfStream)) => break Ending::Closed,
            Ok(Next::Nothing(_)) => break Ending::Open { at: bytes },
            Err(error) if follower.messages() > 0 => {
                faults.add(0, format!("after {} messages: {error}", follower.messages()));
                break Ending::Open { at: bytes };
            }
            Err(error) => return Err(error),
        }
    };
    // The checksum of the compression is at the end of the file.
    let is_checked = ending == Ending::Closed && packing.has_checksum(file).map_err(at("read", path))?;
    let lacks_checksums = follower.messages() > 0
        && !is_checked
        && !chunks_have_checksums(path, file, packing).map_err(at("read", path))?;
    let mut index = follower.into_topics();
    index.counts = counted.counts;
    index.times = counted.times;
    index.channel_times = counted.channel_times;
    Ok(Contents { ending, lacks_checksums, ..Contents::of_index(path, bytes, &index) }.with(faults))
}

/// Checks only the first chunk, because writers give a checksum either to all chunks or to none.
fn chunks_have_checksums(path: &Path, file: &File, packing: FileCompression) -> io::Result<bool> {
    let mut records = unpacked(path, file, packing)?;
    let mut skipped = mcap::MAGIC.len() as u64;
    loop {
        io::copy(&mut records.by_ref().take(skipped), &mut io::sink())?;
        let mut head = [0; HEAD];
        records.read_exact(&mut head)?;
        let [opcode, length @ ..] = head;
        match opcode {
            op::MESSAGE => return Ok(false),
            op::CHUNK => break,
            _ => skipped = u64::from_le_bytes(length),
        }
    }
    // Two times and a size come before the checksum.
    let mut header = [0; 28];
    records.read_exact(&mut header)?;
    Ok(header[24..] != [0; 4])
}

#[cfg(test)]
mod tests {
    use crate::check::validate;
    use std::io::Write;
    use std::path::Path;

    fn one_message(options: mcap::WriteOptions) -> Vec<u8> {
        let mut file = std::io::Cursor::new(Vec::new());
        let mut writer = options.create(&mut file).expect("a writer");
        let channel_id = writer.add_channel(0, "/topic", "cdr", &Default::default()).expect("a channel");
        let header = mcap::records::MessageHeader { channel_id, sequence: 1, log_time: 1, publish_time: 1 };
        writer.write_to_known_channel(&header, &[0, 1, 0, 0, 7]).expect("it is written");
        writer.finish().expect("it is closed");
        drop(writer);
        file.into_inner()
    }

    #[test]
    fn checksums_are_lacking_if_neither_the_compression_nor_the_chunks_have_one() {
        let folder = shoal_test_support::TempDir::on_disk();
        let path = folder.join("packed");
        let lacks_checksums = |packed: &[u8]| {
            std::fs::write(&path, packed).expect("a file");
            validate(&path).expect("it can be read").lacks_checksums
        };
        for (has_chunks, chunks_have_checksums) in [(true, true), (true, false), (false, false)] {
            let options = mcap::WriteOptions::new().use_chunks(has_chunks).calculate_chunk_crcs(chunks_have_checksums);
            // Without the checksums of the chunks, the crate `mcap` would write a wrong one for the data section.
            let plain = one_message(options.calculate_data_section_crc(chunks_have_checksums));
            for frame_has_checksum in [true, false] {
                let mut packer = zstd::Encoder::new(Vec::new(), 0).expect("an encoder");
                packer.include_checksum(frame_has_checksum).expect("a valid option");
                packer.write_all(&plain).expect("it is packed");
                let packed = packer.finish().expect("it is packed");
                let is_unchecked = !chunks_have_checksums && !frame_has_checksum;
                assert_eq!(lacks_checksums(&packed), is_unchecked, "with chunks: {has_chunks}");
            }
            let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            packer.write_all(&plain).expect("it is packed");
            let packed = packer.finish().expect("it is packed");
            assert!(!lacks_checksums(&packed));
            let truncated = &packed[..packed.len() - 8];
            assert_eq!(lacks_checksums(truncated), !chunks_have_checksums, "with chunks: {has_chunks}");
        }
    }

    #[test]
    fn a_file_in_gzip_is_read_in_place_and_is_not_whole_if_it_is_cut() {
        let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/format_1.mcap");
        let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        packer.write_all(&std::fs::read(&sample).expect("the sample")).expect("it is packed");
        let (whole, packed) = (validate(&sample).expect("it can be read"), packer.finish().expect("it is packed"));
        let folder = shoal_test_support::TempDir::on_disk();
        let path = folder.join("packed");
        for length in 2..=packed.len() {
            std::fs::write(&path, &packed[..length]).expect("a file");
            let found = match validate(&path) {
                Err(error) if length < packed.len() / 2 && error.to_string().contains("short copy") => continue,
                found => found.expect("it can be read"),
            };
            assert!(!found.is_whole() || found.topics == whole.topics, "{length} bytes: {found:?}");
            assert_eq!(found.is_whole(), length == packed.len(), "{length} bytes: {found:?}");
        }
    }
}
