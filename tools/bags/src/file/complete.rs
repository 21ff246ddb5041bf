//! Keeps a growing MCAP file complete at every moment, and writes each message only once.
//!
//! ```text
//! records | filler: free space | data end | summary, which ends with the chunk indexes | footer
//! ```
//!
//! The filler is a private record, which readers skip. New records are written into it, and their first bytes then
//! replace its header. Their chunk indexes are appended to the summary. The whole summary is rewritten only when the
//! file gets another topic, or when the free space is used up. The free space is proportional to the file's size.
//!
//! A kill can interrupt a write only at a page boundary, and neither the filler's header nor the footer spans two
//! pages. After a kill at any point, both ways of reading therefore work: scanning the records reaches a summary and a
//! footer, and the footer at the end of the file points to a whole summary. In the middle of a change these may be two
//! different footers, and the summary may lack the newest chunk. Nothing has to be cleaned up.

use super::fs::{total_length, write_all};
use super::index::{Index, push_schema};
use super::records::{HEAD, PRIVATE, push, set_length};
use mcap::records::{ChunkIndex, DataEnd, Footer, op};
use std::fs::File;
use std::io::{Result, Seek, SeekFrom};

#[cfg(test)]
mod tests;

const FILLER: u8 = PRIVATE + 0xf;

/// The smallest page of any machine.
const PAGE: u64 = 4096;

/// The length of a footer with the magic bytes after it.
const FOOTER: usize = HEAD + 20 + mcap::MAGIC.len();

/// The layout of what follows the records of a file that is still being written.
#[derive(Default)]
pub(super) struct OpenEnd {
    /// The offset of the filler.
    filler: u64,
    /// The offset of the data end record.
    data_end: u64,
    /// The offset of the statistics record.
    statistics: u64,
    /// The footer and the magic bytes.
    footer: Vec<u8>,
    /// The length of the file.
    length: u64,
    /// The [`shape`] of the index when the summary was last rewritten, and how many chunks the summary lists now.
    shape: [usize; 5],
    chunks: usize,
    /// The bytes of schemas and channels in all summaries so far.
    pub(super) rewritten: u64,
}

impl OpenEnd {
    /// Appends whole records, and returns the padding that follows them. If writing fails, readers see no change.
    pub(super) fn append(&mut self, file: &File, index: &Index, pieces: &[&[u8]]) -> Result<Vec<u8>> {
        let mut end = self.filler + total_length(pieces);
        let mut padding = Vec::new();
        // If the next filler's header would span two pages, an empty filler moves it into the next page.
        if spans_pages(end, HEAD) {
            padding = filler_head(end, end + HEAD as u64);
            end += HEAD as u64;
        }
        self.make_room(file, index, end + HEAD as u64)?;
        self.fill(file, &[pieces, &[&padding, &filler_head(end, self.data_end)]].concat())?;
        self.filler = end;
        Ok(padding)
    }

    /// Adds the appended chunks to the summary, and updates its statistics.
    pub(super) fn update(&mut self, file: &File, index: &Index) -> Result<()> {
        if shape(index) != self.shape {
            return self.move_summary(file, index, self.filler + HEAD as u64);
        }
        while let Some(chunk) = index.chunks.get(self.chunks) {
            self.list(file, chunk)?;
            self.chunks += 1;
        }
        let mut statistics = Vec::new();
        push(&mut statistics, op::STATISTICS, &index.statistics())?;
        write_at(file, self.statistics, &[&statistics])
    }

    /// Replaces the filler and everything after it with `closing`: the final data end record, summary and footer.
    pub(super) fn close(mut self, file: &File, index: &Index, closing: &[u8]) -> Result<()> {
        let length = self.filler + closing.len() as u64;
        self.make_room(file, index, length)?;
        self.fill(file, &[closing])?;
        truncate(file, length)
    }

    /// Writes records over the filler. The filler's header is overwritten last, so it hides them until they are whole.
    fn fill(&self, file: &File, pieces: &[&[u8]]) -> Result<()> {
        let (head, rest) = pieces[0].split_at(HEAD);
        write_at(file, self.filler + HEAD as u64, &[&[rest], &pieces[1..]].concat())?;
        write_at(file, self.filler, &[head])
    }

    fn make_room(&mut self, file: &File, index: &Index, up_to: u64) -> Result<()> {
        if up_to <= self.data_end {
            return Ok(());
        }
        self.move_summary(file, index, up_to)
    }

    /// Writes a new summary that does not overlap the old one, at 1.5 times the offset `needed` or later. Overwriting
    /// the filler's header then switches scanning readers to the new summary.
    fn move_summary(&mut self, file: &File, index: &Index, needed: u64) -> Result<()> {
        let mut out = Vec::new();
        push(&mut out, op::DATA_END, &DataEnd { data_section_crc: 0 })?;
        let summary = out.len() as u64;
        push_descriptions(&mut out, index)?;
        let statistics = out.len() as u64;
        self.rewritten += statistics;
        push(&mut out, op::STATISTICS, &index.statistics())?;
        for chunk in &index.chunks {
            push(&mut out, op::CHUNK_INDEX, chunk)?;
        }
        let size = out.len() as u64;
        let mut data_end = needed + needed / 2;
        // If the new summary fits before the old one, it goes there, and the file is truncated. A file without chunks
        // is an exception: some readers scan it up to the summary that the last footer names, and must not meet another
        // footer on the way.
        let is_before_old = !index.chunks.is_empty() && data_end + size + 2 * FOOTER as u64 <= self.data_end;
        if !is_before_old {
            data_end = data_end.max(self.length);
        }
        data_end += gap_before_footer(data_end + size);
        let footer = footer(data_end + summary)?;
        let length = data_end + size + FOOTER as u64;
        if is_before_old {
            write_at(file, data_end, &[&out, &footer])?;
        } else {
            self.extend(file, data_end, &out)?;
        }
        write_at(file, self.filler, &[&filler_head(self.filler, data_end)])?;
        let statistics = data_end + statistics;
        let chunks = index.chunks.len();
        *self = OpenEnd { data_end, statistics, footer, length, shape: shape(index), chunks, ..*self };
        if is_before_old { truncate(file, length) } else { write_at(file, data_end + size, &[&self.footer]) }
    }

    /// Puts a chunk index in the place of the footer, and the footer after it.
    fn list(&mut self, file: &File, chunk: &ChunkIndex) -> Result<()> {
        let start = self.length - FOOTER as u64;
        let mut record = Vec::new();
        push(&mut record, op::CHUNK_INDEX, chunk)?;
        // Readers ignore the bytes after the known fields of a record.
        let gap = gap_before_footer(start + record.len() as u64);
        record.resize(record.len() + gap as usize, 0);
        set_length(&mut record, 0, 0);
        // A write across pages can be torn. In that case, append the new footer first, and overwrite the old one last.
        if spans_pages(start, record.len() + FOOTER) {
            let (first_bytes, rest) = record.split_at(FOOTER);
            self.extend(file, self.length, rest)?;
            write_at(file, start, &[first_bytes])?;
        } else {
            write_at(file, start, &[&record, &self.footer])?;
        }
        self.length += record.len() as u64;
        Ok(())
    }

    /// Writes `bytes` beyond the end of the file, followed by a copy of the footer. The footer is written first, so the
    /// file always ends with one.
    fn extend(&self, file: &File, offset: u64, bytes: &[u8]) -> Result<()> {
        let written = write_at(file, offset + bytes.len() as u64, &[&self.footer]);
        // Truncating needs no free space. If it fails anyway, the file is as after a kill.
        written.and_then(|()| write_at(file, offset, &[bytes])).inspect_err(|_| drop(truncate(file, self.length)))
    }
}

/// The numbers that decide the length of the summary before its chunk indexes.
fn shape(index: &Index) -> [usize; 5] {
    [index.schemas.len(), index.channels.len(), index.attachments.len(), index.metadata.len(), index.counts.len()]
}

/// Appends the records of the summary that precede the statistics.
fn push_descriptions(out: &mut Vec<u8>, index: &Index) -> Result<()> {
    for (header, text) in index.schemas.values() {
        push_schema(out, header, text)?;
    }
    for channel in index.channels.values() {
        push(out, op::CHANNEL, channel)?;
    }
    for attachment in &index.attachments {
        push(out, op::ATTACHMENT_INDEX, attachment)?;
    }
    for metadata in &index.metadata {
        push(out, op::METADATA_INDEX, metadata)?;
    }
    Ok(())
}

/// A footer without a checksum, so that it stays valid while the summary changes.
fn footer(summary_start: u64) -> Result<Vec<u8>> {
    let mut out = Vec::new();
    push(&mut out, op::FOOTER, &Footer { summary_start, summary_offset_start: 0, summary_crc: 0 })?;
    out.extend_from_slice(mcap::MAGIC);
    Ok(out)
}

/// The header of a filler that reaches from one offset to another.
fn filler_head(start: u64, end: u64) -> Vec<u8> {
    [&[FILLER][..], &(end - start - HEAD as u64).to_le_bytes()].concat()
}

fn spans_pages(offset: u64, length: usize) -> bool {
    offset % PAGE + length as u64 > PAGE
}

/// How far a footer has to move from this offset to be within one page.
fn gap_before_footer(offset: u64) -> u64 {
    if spans_pages(offset, FOOTER) { PAGE - offset % PAGE } else { 0 }
}

fn write_at(mut file: &File, offset: u64, pieces: &[&[u8]]) -> Result<()> {
    #[cfg(test)]
    tests::record_change(tests::Change::Write(offset as usize, pieces.concat()));
    file.seek(SeekFrom::Start(offset))?;
    write_all(file, pieces)
}

fn truncate(file: &File, length: u64) -> Result<()> {
    #[cfg(test)]
    tests::record_change(tests::Change::Truncate(length as usize));
    file.set_len(length)
}
