//! Writes an MCAP file by appending complete records.
//!
//! Normally the summary is written only when the file is closed. An *always-complete* file, as a black box writes it,
//! has a valid summary and footer at every moment; [`OpenEnd`] maintains them.

use super::chunk::Chunk;
use super::complete::OpenEnd;
use super::fs::{self, FileOptions, UNFINISHED, total_length, write_all};
use super::index::{Index, push_schema};
use super::records::{push, set_length};
use crate::error::{Error, Result, at};
use crate::topic::Topic;
use crc32fast::Hasher;
use lz4::liblz4::BlockChecksum::NoBlockChecksum;
use mcap::records::{Channel, ChunkHeader, ChunkIndex, Header, Metadata, MetadataIndex, SchemaHeader, op};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statfs::{EXT4_SUPER_MAGIC, fstatfs};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

/// The `library` field in the header of each file.
const LIBRARY: &str = concat!("shoal ", env!("CARGO_PKG_VERSION"));

/// A file whose `library` begins with this prefix was written by shoal, which locks a file while writing it.
pub(crate) const LIBRARY_PREFIX: &str = "shoal ";

/// How the messages of a bag are compressed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    /// LZ4: fast.
    Lz4,
    /// Zstandard: small.
    Zstd,
}

pub(crate) struct McapWriter {
    path: PathBuf,
    file: File,
    compression: Compression,
    /// The end of the last record that was appended.
    end: u64,
    /// The checksum of all bytes up to `end`.
    crc: Hasher,
    /// The data from which the summary is written when the file is closed.
    pub(crate) index: Index,
    /// For a file that is complete at every moment: what follows `end`.
    open_end: Option<OpenEnd>,
}

impl McapWriter {
    /// Creates a file. The file gets its final name only after it is locked and has its header and metadata, so a
    /// reader never finds it without them. With `is_always_complete`, a reader also finds a summary and a footer, after
    /// the chunks of the last [`commit`](Self::commit).
    pub(crate) fn create(
        path: &Path,
        compression: Compression,
        metadata: &[Metadata],
        options: FileOptions,
        is_always_complete: bool,
    ) -> Result<McapWriter> {
        // Of two recorders, only one can create this file. The other one fails here, or later finds the final name.
        let hidden = fs::beside(path, UNFINISHED);
        let file = fs::create_new(&hidden, options.access).map_err(at("create", &hidden))?;
        if fs::is_taken(path) || !fs::try_lock(&file).map_err(at("lock", &hidden))? {
            let _ = std::fs::remove_file(&hidden);
            return Err(Error::Exists { path: path.to_owned() });
        }
        let open_end = is_always_complete.then(OpenEnd::default);
        let mut made = McapWriter { compression, open_end, ..McapWriter::over(path, file) };
        made.begin(metadata)?;
        made.commit()?;
        if options.is_durable {
            made.file.sync_data().map_err(at("write", &hidden))?;
        }
        std::fs::rename(&hidden, path).map_err(at("create", path))?;
        Ok(made)
    }

    /// Brings the summary of a file that is always complete up to date. Other files have no summary yet.
    pub(crate) fn commit(&mut self) -> Result<()> {
        let Some(open_end) = &mut self.open_end else { return Ok(()) };
        open_end.update(&self.file, &self.index).map_err(at("write to", &self.path))
    }

    /// The total bytes of schemas and channels in all summaries that [`commit`](Self::commit) has written.
    pub(crate) fn rewritten(&self) -> u64 {
        self.open_end.as_ref().map_or(0, |open_end| open_end.rewritten)
    }

    /// Writes to an existing empty file. The caller appends the magic bytes and the header.
    pub(crate) fn over(path: &Path, file: File) -> McapWriter {
        let (end, crc, index) = (0, Hasher::new(), Index::default());
        McapWriter { path: path.to_owned(), file, compression: Compression::None, end, crc, index, open_end: None }
    }

    pub(crate) fn compress_with(&mut self, compression: Compression) {
        self.compression = compression;
    }

    fn begin(&mut self, metadata: &[Metadata]) -> Result<()> {
        let mut out = mcap::MAGIC.to_vec();
        let header = Header { profile: "ros2".into(), library: LIBRARY.into() };
        push(&mut out, op::HEADER, &header).map_err(at("write", &self.path))?;
        for record in metadata {
            let offset = out.len() as u64;
            push(&mut out, op::METADATA, record).map_err(at("write", &self.path))?;
            let length = out.len() as u64 - offset;
            self.index.metadata.push(MetadataIndex { offset, length, name: record.name.clone() });
        }
        self.append(&out)
    }

    /// Writes the schema and channel records of a topic, unless the file already has them. Call this before the topic's
    /// first message.
    pub(crate) fn describe(&mut self, channel: u16, topic: &Topic) -> Result<()> {
        if self.index.channels.contains_key(&channel) {
            return Ok(());
        }
        let mut out = Vec::new();
        let text = topic.definition.as_deref().unwrap_or_default();
        let mut schemas = self.index.schemas.values();
        let known = schemas.find(|(known, data)| known.name == topic.type_name && **data == *text.as_bytes());
        let schema_id = match known {
            Some((known, _)) => known.id,
            None => {
                let id = self.index.schemas.len() as u16 + 1;
                let encoding = topic.schema_encoding();
                let header = SchemaHeader { id, name: topic.type_name.clone(), encoding: encoding.into() };
                push_schema(&mut out, &header, text.as_bytes()).map_err(at("write", &self.path))?;
                self.index.schemas.insert(id, (header, text.as_bytes().into()));
                id
            }
        };
        let metadata = BTreeMap::from([
            ("offered_qos_profiles".to_owned(), topic.profiles.clone()),
            ("topic_type_hash".to_owned(), topic.type_hash.clone()),
        ]);
        let message_encoding = "cdr".to_owned();
        let described = Channel { id: channel, schema_id, topic: topic.name.clone(), message_encoding, metadata };
        push(&mut out, op::CHANNEL, &described).map_err(at("write", &self.path))?;
        self.index.channels.insert(channel, described);
        self.append(&out)
    }

    /// Copies the schema and channel records of `channel` from the index of another file, unless this file already has
    /// them.
    pub(crate) fn describe_as(&mut self, known: &Index, channel: u16) -> Result<()> {
        let Some(described) = known.channels.get(&channel) else { return Ok(()) };
        if self.index.channels.contains_key(&channel) {
            return Ok(());
        }
        let mut out = Vec::new();
        let schema = known.schemas.get_key_value(&described.schema_id);
        if let Some((id, schema)) = schema.filter(|(id, _)| !self.index.schemas.contains_key(id)) {
            push_schema(&mut out, &schema.0, &schema.1).map_err(at("write", &self.path))?;
            self.index.schemas.insert(*id, schema.clone());
        }
        push(&mut out, op::CHANNEL, described).map_err(at("write", &self.path))?;
        self.index.channels.insert(channel, described.clone());
        self.append(&out)
    }

    /// Writes a chunk whose channels the file already describes. If writing fails, the file is unchanged.
    pub(crate) fn write(&mut self, chunk: &mut Chunk) -> Result<()> {
        self.write_chunk(chunk, true)
    }

    /// Like [`write`](Self::write), but the chunk's checksum is optional. MCAP's value for a missing checksum is 0.
    pub(crate) fn write_chunk(&mut self, chunk: &mut Chunk, has_checksum: bool) -> Result<()> {
        if chunk.is_empty() {
            return Ok(());
        }
        chunk.sort();
        let records = chunk.pieces();
        let crc = checksum(&records);
        let compressed = compress(self.compression, &records).map_err(at("compress what goes to", &self.path))?;
        let (name, stored, stored_crc) = match &compressed {
            Some((name, bytes)) => (*name, vec![&bytes[..]], checksum(&[bytes])),
            None => ("", records, crc.clone()),
        };
        let compressed_size = total_length(&stored);
        let (first, last, counts) = chunk.summary();
        let header = ChunkHeader {
            message_start_time: first,
            message_end_time: last,
            uncompressed_size: chunk.size() as u64,
            uncompressed_crc: if has_checksum { crc.finalize() } else { 0 },
            compression: name.into(),
            compressed_size,
        };
        let mut head = Vec::new();
        push(&mut head, op::CHUNK, &header).map_err(at("write", &self.path))?;
        set_length(&mut head, 0, compressed_size as usize);
        let chunk_length = head.len() as u64 + compressed_size;
        let (indexes, offsets) = self.indexes(chunk, self.end + chunk_length)?;
        let pieces: Vec<&[u8]> = [&head[..]].into_iter().chain(stored).chain([&indexes[..]]).collect();
        let chunk_start_offset = self.end;
        self.append_pieces(&pieces, &[checksum(&[&head]), stored_crc, checksum(&[&indexes])])?;
        self.index.count(first, last, &counts);
        self.index.chunks.push(ChunkIndex {
            message_start_time: first,
            message_end_time: last,
            chunk_start_offset,
            chunk_length,
            message_index_offsets: offsets,
            message_index_length: indexes.len() as u64,
            compression: header.compression,
            compressed_size,
            uncompressed_size: header.uncompressed_size,
        });
        Ok(())
    }

    /// Serializes the message indexes of a chunk. Also returns the file offset of each channel's index, given that the
    /// first index begins at `at_offset`.
    fn indexes(&self, chunk: &Chunk, at_offset: u64) -> Result<(Vec<u8>, BTreeMap<u16, u64>)> {
        let (mut out, mut offsets) = (Vec::new(), BTreeMap::new());
        for of_channel in chunk.indexes() {
            offsets.insert(of_channel.channel_id, at_offset + out.len() as u64);
            push(&mut out, op::MESSAGE_INDEX, &of_channel).map_err(at("write", &self.path))?;
        }
        Ok((out, offsets))
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) -> Result<()> {
        self.append_pieces(&[bytes], &[checksum(&[bytes])])
    }

    /// Appends `pieces`, whose checksums are `crcs`. If writing fails, the file is truncated to its previous length.
    fn append_pieces(&mut self, pieces: &[&[u8]], crcs: &[Hasher]) -> Result<()> {
        let length = total_length(pieces);
        reserve(&self.file, self.end, length);
        let written = match &mut self.open_end {
            Some(open_end) => open_end.append(&self.file, &self.index, pieces),
            None => self.write_at_end(pieces).map(|()| Vec::new()),
        };
        let padding = written.map_err(at("write to", &self.path))?;
        self.end += length + padding.len() as u64;
        for crc in crcs {
            self.crc.combine(crc);
        }
        self.crc.update(&padding);
        Ok(())
    }

    fn write_at_end(&mut self, pieces: &[&[u8]]) -> std::io::Result<()> {
        write_all(&self.file, pieces).inspect_err(|_| {
            // Truncating needs no free space. If it fails anyway, readers find an incomplete record at the end.
            let _ = self.file.set_len(self.end).and_then(|()| self.file.seek(SeekFrom::Start(self.end)));
        })
    }

    /// Writes the summary and the footer, which closes the file.
    pub(crate) fn finish(self) -> Result<Written> {
        self.close(true)
    }

    /// Like [`finish`](Self::finish), but the checksum of the data section, which covers all messages, is optional.
    pub(crate) fn close(mut self, has_data_checksum: bool) -> Result<Written> {
        let crc = if has_data_checksum { self.crc.clone().finalize() } else { 0 };
        let closing = self.index.closing(self.end, crc).map_err(at("write", &self.path))?;
        let written = match self.open_end.take() {
            Some(open_end) => open_end.close(&self.file, &self.index, &closing),
            None => self.write_at_end(&[&closing]),
        };
        written.map_err(at("write to", &self.path))?;
        self.end += closing.len() as u64;
        Ok(self.written())
    }

    /// A second descriptor of the file, for the thread that syncs it to disk.
    pub(crate) fn share(&self) -> std::io::Result<File> {
        self.file.try_clone()
    }

    pub(crate) fn written(&self) -> Written {
        Written { bytes: self.end, messages: self.index.messages(), times: self.index.times }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Written {
    pub(crate) bytes: u64,
    pub(crate) messages: u64,
    /// The log times of the first and the last message.
    pub(crate) times: Option<(u64, u64)>,
}

fn checksum(pieces: &[&[u8]]) -> Hasher {
    let mut crc = Hasher::new();
    for piece in pieces {
        crc.update(piece);
    }
    crc
}

/// Returns MCAP's name of the compression, and the compressed bytes. `None`: compression is off.
fn compress(compression: Compression, pieces: &[&[u8]]) -> std::io::Result<Option<(&'static str, Vec<u8>)>> {
    match compression {
        Compression::None => Ok(None),
        Compression::Lz4 => {
            let mut encoder = lz4::EncoderBuilder::new().block_checksum(NoBlockChecksum).build(Vec::new())?;
            for piece in pieces {
                encoder.write_all(piece)?;
            }
            let (bytes, finished) = encoder.finish();
            finished.map(|()| Some(("lz4", bytes)))
        }
        Compression::Zstd => {
            let mut encoder = zstd::Encoder::new(Vec::new(), zstd::DEFAULT_COMPRESSION_LEVEL)?;
            for piece in pieces {
                encoder.write_all(piece)?;
            }
            encoder.finish().map(|bytes| Some(("zstd", bytes)))
        }
    }
}

/// Allocates the space for a long write in one step, which is faster on ext4 than block by block. Readers see no
/// change. Other file systems are left alone: Btrfs, for example, does not compress preallocated space.
fn reserve(file: &File, from: u64, length: u64) {
    const MIN_RESERVED_BYTES: u64 = 1 << 20;
    if length >= MIN_RESERVED_BYTES && fstatfs(file).is_ok_and(|found| found.filesystem_type() == EXT4_SUPER_MAGIC) {
        // If the disk is full, the following write reports the error.
        let _ = fallocate(file, FallocateFlags::FALLOC_FL_KEEP_SIZE, from as i64, length as i64);
    }
}
