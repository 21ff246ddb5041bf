//! Reading a sample from a ring. The ring is in the memory of another process, so every value in it is checked. The
//! reader announces a chunk in a hazard word, so that the writer does not reuse the chunk meanwhile.
//!
//! A slot is a seqlock: the reader copies it, and then checks that the slot's state and the ring's descriptor are
//! unchanged. A changed descriptor means that the ring has moved to another region, and the read is retried there.
//!
//! Start at [`read`]. [`preview`] and [`copy_start`] are for observers, which have no hazard words.

use super::desc::{ChunkRef, RingDesc};
use super::payload::{Buffer, InlineBuf, Loan, LoanedBody, Payload};
use super::slot::{
    BodyLocation, HEADER, Header, MAX_SEQUENCE, Slot, SlotMeta, SlotStatus, classify, committed, retired,
};
use super::strength::{Full, Strength};
use crate::arena::Arena;
use crate::crash_point;
use crate::hazard::{Announcement, Hazard, HazardSlot};
use crate::sync::{AtomicU64, Ordering};

/// The segments of one owner, as a reader sees them. The owner may write, shrink or unlink them at any time, so every
/// access is checked.
pub trait Segments {
    /// `n` words from byte `offset` of a segment, only for loading. `None` if not all of them are mapped, or they are
    /// not aligned.
    fn words(&self, segment: u16, offset: u64, n: usize) -> Option<&[AtomicU64]>;
    /// The `len` bytes from byte `offset` of a segment. `None` if not all of them are mapped.
    fn bytes(&self, segment: u16, offset: u64, len: usize) -> Option<Payload<'_>>;

    /// The body of a loan (a sample that a reader keeps) that was read from these segments. `None` if the body is no
    /// longer mapped.
    fn body_of<'a>(&'a self, loan: &'a Loan<'_>) -> Option<Payload<'a>> {
        match &loan.body {
            LoanedBody::Chunk(chunk, _) => self.bytes(chunk.segment(), chunk.body(), loan.len),
            LoanedBody::Copy(words) => Some(Payload::in_words(words, loan.len)),
        }
    }
}

/// The owner can read its own memory as its peers do.
impl Segments for Arena {
    fn words(&self, segment: u16, offset: u64, n: usize) -> Option<&[AtomicU64]> {
        self.segment(segment)?.words(usize::try_from(offset).ok()?, n)
    }

    fn bytes(&self, segment: u16, offset: u64, len: usize) -> Option<Payload<'_>> {
        Payload::in_segment(self.segment(segment)?, usize::try_from(offset).ok()?, len)
    }
}

/// How often a reader retries because the ring has moved. No ring moves that often: each move doubles the capacity,
/// which is at most 2^31, or follows a shortage of memory.
const MAX_MOVES: usize = 32;

/// Why a sample was not read.
#[derive(Copy, Clone, Eq, PartialEq, Debug, thiserror::Error)]
pub enum ReadError {
    /// The writer no longer keeps the sample. KEEP_LAST allows that, so continue with the next sample.
    #[error("the sample was overwritten before it was read; read the next one, or use a deeper history")]
    Lapped,
    /// The sample is not committed yet. This never happens for a sample up to the head, unless the writer is faulty.
    /// The reader tries the same sample again later.
    #[error("the sample has not been committed yet; read up to the ring's head only")]
    NotYet,
    /// The owner's memory contains an impossible value. Skip the sample.
    #[error("the sample is unreadable: {0}; skip it")]
    Invalid(&'static str),
}

/// Why one attempt to read a sample failed.
enum Miss {
    /// The ring has moved to another region: retry there.
    Moved,
    /// A retry would not help.
    Final(ReadError),
}

impl Miss {
    fn invalid(why: &'static str) -> Miss {
        Miss::Final(ReadError::Invalid(why))
    }
}

/// The slot of the wanted sample, with the descriptor through which it was found.
struct SlotLookup<'a> {
    desc: &'a AtomicU64,
    /// The value of `desc` when the slot was found.
    word: u64,
    slot: Slot<'a>,
    seq: u64,
    inline_capacity: usize,
}

impl<'a> SlotLookup<'a> {
    /// Finds the slot for sample `seq`, without checking which sample it holds.
    #[inline(always)]
    fn find<S: Strength>(
        segs: &'a (impl Segments + ?Sized),
        desc: &'a AtomicU64,
        seq: u64,
    ) -> Result<SlotLookup<'a>, Miss> {
        if seq == 0 || seq >= MAX_SEQUENCE {
            return Err(Miss::invalid("the sequence number is out of range"));
        }
        // ORDERING(ring.move): Acquire: the copied slots of a new region are seen with its descriptor. Pairs with
        // `Writer::move_slow`.
        let word = desc.load(Ordering::Acquire);
        let Some(ring) = RingDesc::checked(word) else {
            return Err(Miss::Final(ReadError::NotYet));
        };
        let at = segs.words(ring.segment(), ring.slot_offset(seq), ring.stride() / 8);
        let Some(slot) = at.and_then(Slot::new) else {
            return Err(unless_moved::<S>(desc, word, ReadError::Invalid("the ring is outside its owner's memory")));
        };
        Ok(SlotLookup { desc, word, slot, seq, inline_capacity: ring.stride() - HEADER })
    }

    /// Finds the slot, and checks that it holds the sample.
    #[inline(always)]
    fn open<S: Strength>(
        segs: &'a (impl Segments + ?Sized),
        desc: &'a AtomicU64,
        seq: u64,
    ) -> Result<SlotLookup<'a>, Miss> {
        let lookup = SlotLookup::find::<S>(segs, desc, seq)?;
        // ORDERING(ring.slot): Acquire: the words of the sample are seen with its even state. Pairs with `Slot::write`.
        match classify(lookup.slot.state().load(Ordering::Acquire), seq) {
            SlotStatus::Ready => Ok(lookup),
            SlotStatus::Lapped => Err(unless_moved::<S>(desc, lookup.word, ReadError::Lapped)),
            SlotStatus::NotYet => Err(unless_moved::<S>(desc, lookup.word, ReadError::NotYet)),
        }
    }

    /// Checks that the slot has the sample's header, and returns whether the sample still has its body.
    fn has_body<S: Strength>(&self) -> Result<bool, Miss> {
        // ORDERING(ring.slot): Acquire, as in `open`.
        let state = self.slot.state().load(Ordering::Acquire);
        // `Final` means that the ring has not moved, so `state` is valid. Any other state than these two is `Lapped`.
        match unless_moved::<S>(self.desc, self.word, ReadError::Lapped) {
            Miss::Final(_) if state == committed(self.seq) => Ok(true),
            Miss::Final(_) if state == retired(self.seq) => Ok(false),
            miss => Err(miss),
        }
    }

    /// Checks that everything read so far belongs to the wanted sample. The caller must execute a fence first.
    #[inline]
    fn unchanged(&self) -> Result<(), Miss> {
        if self.desc.load(Ordering::Relaxed) != self.word {
            return Err(Miss::Moved);
        }
        if self.slot.state().load(Ordering::Relaxed) != committed(self.seq) {
            return Err(Miss::Final(ReadError::Lapped));
        }
        Ok(())
    }

    /// Copies the header, and an inline body into `buf`, and checks that both belong to the sample. For a body in a
    /// chunk the check is left to the caller, which must announce the chunk first.
    #[inline(always)]
    fn copy<S: Strength>(&self, buf: &mut impl Buffer) -> Result<(SlotMeta, BodyLocation), Miss> {
        let header = Header::load(self.slot.header);
        let location = header.location(self.inline_capacity);
        match location {
            Ok(BodyLocation::Chunk(..)) => {}
            Ok(BodyLocation::Inline(len)) => {
                // Copy two words per iteration, because the compiler does not unroll a loop of atomic loads. The body
                // of a slot has an even number of words, so rounding up stays inside it.
                let count = len.div_ceil(16) * 2;
                let (pairs, _) = self.slot.body[..count].as_chunks::<2>();
                for (to, from) in buf.room(count).as_chunks_mut::<2>().0.iter_mut().zip(pairs) {
                    to[0] = from[0].load(Ordering::Relaxed);
                    to[1] = from[1].load(Ordering::Relaxed);
                }
                self.validate::<S>()?;
            }
            // The header is invalid. Either the writer was changing the slot, which `validate` detects, or the writer
            // is faulty.
            Err(_) => self.validate::<S>()?,
        }
        Ok((header.meta, location.map_err(Miss::invalid)?))
    }

    /// Like [`unchanged`](Self::unchanged), with the fence.
    #[inline]
    fn validate<S: Strength>(&self) -> Result<(), Miss> {
        S::slot_read();
        self.unchanged()
    }

    /// Returns the body in a chunk, if the slot is still unchanged. The caller has set a hazard on the chunk.
    #[inline]
    fn announced<'s, S: Strength>(
        &self,
        segs: &'s (impl Segments + ?Sized),
        chunk: ChunkRef,
        len: usize,
    ) -> Result<Payload<'s>, Miss> {
        S::announced();
        self.unchanged()?;
        let body = segs.bytes(chunk.segment(), chunk.body(), len);
        body.ok_or_else(|| Miss::invalid("the payload is outside its owner's memory"))
    }
}

/// Returns `answer` as the final result, unless the ring has moved meanwhile. After a move, the old region may hold
/// other data.
#[cold]
fn unless_moved<S: Strength>(desc: &AtomicU64, word: u64, answer: ReadError) -> Miss {
    S::slot_read();
    if desc.load(Ordering::Relaxed) == word { Miss::Final(answer) } else { Miss::Moved }
}

/// Repeats `attempt` until the ring does not move during it.
#[inline(always)]
fn retrying<T>(mut attempt: impl FnMut() -> Result<T, Miss>) -> Result<T, ReadError> {
    for _ in 0..MAX_MOVES {
        match attempt() {
            Ok(found) => return Ok(found),
            Err(Miss::Final(why)) => return Err(why),
            Err(Miss::Moved) => {}
        }
    }
    Err(ReadError::Invalid("the descriptor of its ring keeps changing"))
}

/// The metadata of sample `seq`, without the body. `None` if the sample cannot be read.
pub fn read_meta(segs: &(impl Segments + ?Sized), desc: &AtomicU64, seq: u64) -> Option<SlotMeta> {
    read_header(segs, desc, seq).map(|header| header.meta)
}

/// The length of the body of sample `seq` in bytes. `None` if the sample cannot be read. This touches no body and needs
/// no hazard.
pub fn read_size(segs: &(impl Segments + ?Sized), desc: &AtomicU64, seq: u64) -> Option<u32> {
    read_header(segs, desc, seq).map(|header| header.size)
}

fn read_header(segs: &(impl Segments + ?Sized), desc: &AtomicU64, seq: u64) -> Option<Header> {
    let found = retrying(|| {
        let lookup = SlotLookup::open::<Full>(segs, desc, seq)?;
        let header = Header::load(lookup.slot.header);
        lookup.validate::<Full>()?;
        Ok(header)
    });
    found.ok()
}

/// The header and first bytes of a sample, for an observer such as `shoal top`. Unlike a reader, an observer never
/// announces a chunk.
#[derive(Copy, Clone, Eq, PartialEq, Debug)]
pub struct Preview {
    /// The metadata that was published with the body.
    pub meta: SlotMeta,
    /// The length of the body in bytes.
    pub size: u32,
    /// The first 8 bytes of the body. `None` if the body is shorter, or if the sample is retired (the writer no longer
    /// keeps its body).
    pub start: Option<[u8; 8]>,
}

/// Previews sample `seq`, which must not be beyond a head that the caller has loaded. `None` if the sample's header is
/// overwritten.
///
/// The header of a retired sample stays until its slot is written again. This matters for long messages: a writer
/// retires its newest sample before it fills the same chunk with the next one.
pub fn preview(segs: &(impl Segments + ?Sized), desc: &AtomicU64, seq: u64) -> Option<Preview> {
    preview_with::<Full>(segs, desc, seq)
}

pub(super) fn preview_with<S: Strength>(
    segs: &(impl Segments + ?Sized),
    desc: &AtomicU64,
    seq: u64,
) -> Option<Preview> {
    let (header, start) = observe::<S, _>(segs, desc, seq, |words, within, length| {
        let mut start = [0; 8];
        (length >= start.len()).then(|| copy_bytes(words, within, &mut start))??;
        Some(start)
    })?;
    Some(Preview { meta: header.meta, size: header.size, start })
}

/// Like [`preview`], but copies up to `limit` bytes from the start of the body. `None` if its body is gone.
pub fn copy_start(segs: &(impl Segments + ?Sized), desc: &AtomicU64, seq: u64, limit: usize) -> Option<Vec<u8>> {
    let copy = |words: &[AtomicU64], within, length: usize| {
        let mut start = vec![0; length.min(limit)];
        copy_bytes(words, within, &mut start).map(|()| start)
    };
    observe::<Full, _>(segs, desc, seq, copy)?.1
}

/// Loads the header of a sample, and what `copy` takes from its body, without a hazard word. `copy` gets the words that
/// hold the body, the offset of the body in the first word, and the length of the body.
fn observe<S: Strength, T>(
    segs: &(impl Segments + ?Sized),
    desc: &AtomicU64,
    seq: u64,
    copy: impl Fn(&[AtomicU64], usize, usize) -> Option<T>,
) -> Option<(Header, Option<T>)> {
    let seen = retrying(|| {
        let lookup = SlotLookup::find::<S>(segs, desc, seq)?;
        let had_body = lookup.has_body::<S>()?;
        let header = Header::load(lookup.slot.header);
        let location = header.location(lookup.inline_capacity);
        let is_inline = matches!(location, Ok(BodyLocation::Inline(_)));
        let copied = match location {
            Ok(BodyLocation::Inline(length)) => copy(lookup.slot.body, 0, length),
            Ok(BodyLocation::Chunk(chunk, length)) if had_body => {
                let within = (chunk.body() % 8) as usize;
                let words = segs.words(chunk.segment(), chunk.body() - within as u64, (within + length).div_ceil(8));
                words.and_then(|words| copy(words, within, length))
            }
            _ => None,
        };
        // The writer retires a slot, and then fences, before it uses the slot's chunk again. So this second check also
        // shows whether the copied bytes still belonged to the sample. A body in the slot stays as long as the header.
        S::slot_read();
        let copied = if lookup.has_body::<S>()? || is_inline { copied } else { None };
        Ok((header, copied))
    });
    seen.ok()
}

/// Fills `out` with the bytes of `words` from the offset `within` on. `None` if the words are too few.
fn copy_bytes(words: &[AtomicU64], within: usize, out: &mut [u8]) -> Option<()> {
    let words = words.get(..(within + out.len()).div_ceil(8))?;
    let bytes = words.iter().flat_map(|word| word.load(Ordering::Relaxed).to_ne_bytes());
    for (place, byte) in out.iter_mut().zip(bytes.skip(within)) {
        *place = byte;
    }
    Some(())
}

/// Reads sample `seq` of the ring that `desc` describes, and calls `f` with it. `owner_ctx` is the index of the owner's
/// context. An inline body is copied into `buf`. A chunk is announced in `hazard` while `f` runs. If `hazard` has
/// no word for that, the result is [`ReadError::Invalid`], although the sample may exist.
///
/// `f` runs at most once. `desc` is in a slot of the registry, which may belong to another writer by now. So `f` must
/// check that slot's directory word again before it uses the body.
#[inline(always)]
pub fn read<R>(
    segs: &(impl Segments + ?Sized),
    desc: &AtomicU64,
    owner_ctx: u16,
    seq: u64,
    hazard: &impl Hazard,
    buf: &mut InlineBuf,
    f: impl FnOnce(SlotMeta, Payload<'_>) -> R,
) -> Result<R, ReadError> {
    read_with::<Full, R>(segs, desc, owner_ctx, seq, hazard, buf, f)
}

#[inline(always)]
pub(super) fn read_with<S: Strength, R>(
    segs: &(impl Segments + ?Sized),
    desc: &AtomicU64,
    owner_ctx: u16,
    seq: u64,
    hazard: &impl Hazard,
    buf: &mut InlineBuf,
    f: impl FnOnce(SlotMeta, Payload<'_>) -> R,
) -> Result<R, ReadError> {
    let (meta, located) = retrying(|| locate::<S>(segs, desc, owner_ctx, seq, hazard, buf))?;
    let (body, _announced) = match located {
        Located::Buffer(len) => (Payload::in_words(&buf.words, len), None),
        Located::Chunk(_, body, announced) => (body, Some(announced)),
    };
    Ok(f(meta, body))
}

/// Where the body of a sample was found.
enum Located<'a> {
    /// The body was copied into the buffer, and has this length.
    Buffer(usize),
    /// The body is in a chunk, which the announcement protects.
    Chunk(ChunkRef, Payload<'a>, Announcement<'a>),
}

#[inline(always)]
fn locate<'a, S: Strength>(
    segs: &'a (impl Segments + ?Sized),
    desc: &AtomicU64,
    owner_ctx: u16,
    seq: u64,
    hazard: &'a impl Hazard,
    buf: &mut impl Buffer,
) -> Result<(SlotMeta, Located<'a>), Miss> {
    let lookup = SlotLookup::open::<S>(segs, desc, seq)?;
    match lookup.copy::<S>(buf)? {
        (meta, BodyLocation::Inline(len)) => Ok((meta, Located::Buffer(len))),
        (meta, BodyLocation::Chunk(chunk, len)) => {
            let hazard = hazard.slot().ok_or_else(|| Miss::invalid("no hazard word is free"))?;
            let held =
                hazard.announce(chunk.id(owner_ctx)).ok_or_else(|| Miss::invalid("the hazard slot is in use"))?;
            crash_point!("reader.announced");
            Ok((meta, Located::Chunk(chunk, lookup.announced::<S>(segs, chunk, len)?, held)))
        }
    }
}

/// Like [`read`], but the sample stays readable as long as the loan lives. An inline body is copied.
#[inline(always)]
pub fn read_loan<'a>(
    segs: &(impl Segments + ?Sized),
    desc: &AtomicU64,
    owner_ctx: u16,
    seq: u64,
    hazard: HazardSlot<'a>,
) -> Result<Loan<'a>, ReadError> {
    let mut buf = Vec::new();
    let (meta, located) = retrying(|| locate::<Full>(segs, desc, owner_ctx, seq, &hazard, &mut buf))?;
    // Dropping the announcement would clear the hazard word now. The loan keeps the hazard slot instead, which clears
    // the word when the loan is dropped.
    let located = std::mem::ManuallyDrop::new(located);
    Ok(match *located {
        Located::Buffer(len) => Loan { meta, len, body: LoanedBody::Copy(buf) },
        Located::Chunk(chunk, body, _) => Loan { meta, len: body.len(), body: LoanedBody::Chunk(chunk, hazard) },
    })
}
