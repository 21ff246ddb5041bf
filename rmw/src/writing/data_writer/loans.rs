//! Loans of a publisher: the user borrows shared memory, writes a message into it, and then sends or returns it.
//!
//! `state.loans` has the loans that are not sent yet. The user may *keep* a loan to read it after the send, and
//! `readers.read_by_user` lists those. Chunks come from `state.cache`, and `writer.abandon` gives an unsent one back.

use std::ops::Range;
use std::ptr::NonNull;
use std::time::Duration;

use shoal_shm::ring::ChunkRef;

use super::{Content, DataWriter, WriterState};
use crate::domain::memory::shares;
use crate::values::error::{Error, Result};
use crate::values::messages::{SharedBytes, Stamp, not_on_loan};
use crate::writing::loan::LoanedBuffer;
use crate::writing::sample::{no_memory, not_mapped};

/// A publisher may have this many loans at once even if they use the file system's reserve (its last free quarter).
const LOANS_IN_RESERVE: usize = 3;

impl DataWriter {
    /// Lends memory for a body of `size` bytes, which starts on a cache line. The memory is not cleared.
    pub(crate) fn borrow_loan(&self, size: usize) -> Result<LoanedBuffer> {
        let state = &mut *self.context.lock_to_run(&self.state)?;
        let (owned, lent) = (state.cache.bytes(), state.loans.len() + state.readers.read_by_user.len());
        let mut reserved = self.memory(state, size).reserve_chunk().map_err(|source| no_memory(size, source))?;
        let WriterState { writer, cache, loans, .. } = state;
        // A loan that reuses a spare block takes no new memory, so this check lets it pass.
        if lent >= LOANS_IN_RESERVE && cache.bytes() > owned && !self.has_reserve() {
            writer.abandon(cache, reserved);
            cache.shrink(0);
            return Err(Error::Other(format!(
                "no room to lend {size} bytes: this publisher has lent {lent} messages already, and less than a \
                 quarter of the shared memory is free; publish or return them, or {}",
                self.context.dir().advice_to_enlarge()
            )));
        }
        let at = reserved.body(cache).and_then(|mut body| NonNull::new(body.as_mut_ptr()));
        match at {
            Some(at) => Ok(loans.begin(at, reserved)),
            None => {
                writer.abandon(cache, reserved);
                Err(not_mapped(size))
            }
        }
    }

    /// Whether the file system's reserve is free, at least after evicting what nobody will read.
    #[cold]
    fn has_reserve(&self) -> bool {
        let is_short = || self.context.registry().dir().space().is_some_and(shares::is_short);
        if is_short() {
            self.context.free_unneeded_memory(Duration::ZERO);
        }
        !is_short()
    }

    /// The loan of the memory at this address.
    pub(crate) fn loan_at(&self, at: *const u8) -> Result<LoanedBuffer> {
        if self.context.registry().is_forked() {
            return Err(Error::Forked);
        }
        self.state.lock_to_run().loans.find(at).ok_or_else(|| not_on_loan(at, "publisher"))
    }

    /// Sends the message on loan at this address without copying it. This ends the loan even when it fails.
    /// `stamped` gets the sample's [`Stamp`], as [`Outgoing::stamped`] does.
    ///
    /// [`Outgoing::stamped`]: crate::values::messages::Outgoing::stamped
    pub(crate) fn send_loan(&self, at: *const u8, size: usize, stamped: &dyn Fn(Stamp)) -> Result<u64> {
        let state = &mut *self.context.lock_to_run(&self.state).inspect_err(|_| {
            if let Ok(buffer) = self.loan_at(at) {
                self.return_loan(buffer);
            }
        })?;
        let buffer = state.loans.find(at).ok_or_else(|| not_on_loan(at, "publisher"))?;
        self.send_inlined(state, size, Content::OnLoan(buffer, 0, stamped)).inspect_err(|_| {
            if let Some(reserved) = state.loans.end(buffer) {
                state.writer.abandon(&mut state.cache, reserved);
            }
        })
    }

    /// Like [`send_loan`](Self::send_loan), for the part `body` of the memory. A failure might not end the loan.
    pub(crate) fn send_part(&self, buffer: LoanedBuffer, body: Range<usize>, stamped: &dyn Fn(Stamp)) -> Result<u64> {
        let state = &mut *self.context.lock_to_run(&self.state)?;
        let size = state.loans.get(buffer).ok_or_else(|| buffer.error())?.size();
        let skip = u16::try_from(body.start).ok().filter(|_| body.end <= size).ok_or_else(|| {
            Error::InvalidArgument(format!(
                "a message cannot be the bytes {body:?}: it has to begin within the first 64 KiB, and to end within \
                 the {size} bytes that were lent"
            ))
        })?;
        self.send_locked(state, body.len(), Content::OnLoan(buffer, skip, stamped))
    }

    /// Keeps the memory of a loan unchanged after the loan was sent, until [`return_loan`](Self::return_loan).
    ///
    /// Unlike a reader, the user needs no hazard: other processes free the pages only after this context was dropped.
    pub(crate) fn keep_loan(&self, buffer: LoanedBuffer) -> Result<()> {
        let registry = self.context.registry();
        if registry.is_forked() {
            return Err(Error::Forked);
        }
        let state = &mut *self.state.lock();
        let block = state.loans.get(buffer).and_then(|reserved| reserved.block());
        let chunk =
            block.and_then(|block| ChunkRef::pack(block.segment, block.offset)).ok_or_else(|| buffer.error())?;
        state.readers.read_by_user.push((buffer.number(), chunk.id(registry.context_index())));
        Ok(())
    }

    /// The memory of a loan that has not ended yet.
    pub(crate) fn bytes_of_loan(&self, buffer: LoanedBuffer) -> Result<SharedBytes> {
        let state = self.state.lock_to_run();
        let reserved = state.loans.get(buffer).ok_or_else(|| buffer.error())?;
        let segment = reserved.block().and_then(|block| state.cache.segment(block.segment));
        let mapping = segment.ok_or_else(|| not_mapped(reserved.size()))?.clone();
        Ok(SharedBytes { bytes: std::ptr::slice_from_raw_parts(buffer.at().as_ptr(), reserved.size()), mapping })
    }

    /// Whether this loan has not ended yet. In a forked child, all loans count as ended.
    pub(crate) fn is_on_loan(&self, buffer: LoanedBuffer) -> bool {
        !self.context.registry().is_forked() && self.state.lock_to_run().loans.get(buffer).is_some()
    }

    /// Whether the user may still write into a loan, or read one that was sent and kept. Also true during a send: this
    /// does not wait for the lock, because it may run in a signal handler that has interrupted that send.
    pub(crate) fn has_loans(&self) -> bool {
        let state = self.state.try_lock_to_run(Duration::ZERO);
        state.is_none_or(|state| !state.loans.is_empty() || !state.readers.read_by_user.is_empty())
    }

    /// Takes back the memory of a loan, unless the loan has ended before.
    pub(crate) fn return_loan(&self, buffer: LoanedBuffer) {
        if self.context.registry().is_forked() {
            return;
        }
        let state = &mut *self.state.lock();
        let kept =
            state.readers.read_by_user.iter().find(|(loan, _)| *loan == buffer.number()).map(|(_, chunk)| *chunk);
        state.readers.read_by_user.retain(|(loan, _)| *loan != buffer.number());
        if let Some(reserved) = state.loans.end(buffer) {
            state.writer.abandon(&mut state.cache, reserved);
        } else if let Some(chunk) = kept.filter(|_| self.context.is_intact()) {
            // The loan was sent and kept. The publisher may stay idle from now on, so offer the chunk for eviction now.
            state.writer.offer_again(chunk);
            let mut memory = self.memory(state, 0);
            memory.reclaim();
            memory.offer_samples();
        }
    }
}
