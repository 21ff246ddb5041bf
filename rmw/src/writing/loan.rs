//! Which chunks a publisher has lent to its user.

use std::ptr::NonNull;

use shoal_shm::ring::Reservation;

use crate::values::error::Error;
use crate::values::messages::not_on_loan;

/// One loan of a publisher's memory. After the loan has ended, another thread may borrow the same memory. That is a
/// different loan, with a different number.
#[derive(Clone, Copy, Debug)]
pub struct LoanedBuffer {
    at: NonNull<u8>,
    number: u64,
}

impl LoanedBuffer {
    /// The address of the first byte that is lent.
    pub fn at(self) -> NonNull<u8> {
        self.at
    }

    /// The number that distinguishes this loan from all others of its publisher.
    pub(super) fn number(self) -> u64 {
        self.number
    }

    pub(super) fn error(self) -> Error {
        not_on_loan(self.at.as_ptr(), "publisher")
    }
}

/// The chunks that are lent to the publisher's user.
#[derive(Default)]
pub(super) struct PublisherLoans {
    /// Sorted by address.
    chunks: Vec<LentChunk>,
    made: u64,
}

struct LentChunk {
    address: usize,
    number: u64,
    reserved: Reservation,
}

impl PublisherLoans {
    pub(super) fn begin(&mut self, at: NonNull<u8>, reserved: Reservation) -> LoanedBuffer {
        self.made += 1;
        let address = at.addr().get();
        let index = self.chunks.partition_point(|chunk| chunk.address < address);
        self.chunks.insert(index, LentChunk { address, number: self.made, reserved });
        LoanedBuffer { at, number: self.made }
    }

    pub(super) fn find(&self, at: *const u8) -> Option<LoanedBuffer> {
        Some(LoanedBuffer { at: NonNull::new(at.cast_mut())?, number: self.chunks[self.index_at(at)?].number })
    }

    pub(super) fn get(&self, buffer: LoanedBuffer) -> Option<&Reservation> {
        Some(&self.chunks[self.index_of(buffer)?].reserved)
    }

    /// Ends a loan, and returns its chunk. `None` if the loan has ended before.
    pub(super) fn end(&mut self, buffer: LoanedBuffer) -> Option<Reservation> {
        let index = self.index_of(buffer)?;
        Some(self.chunks.remove(index).reserved)
    }

    fn index_at(&self, at: *const u8) -> Option<usize> {
        self.chunks.binary_search_by_key(&at.addr(), |chunk| chunk.address).ok()
    }

    fn index_of(&self, buffer: LoanedBuffer) -> Option<usize> {
        self.index_at(buffer.at.as_ptr()).filter(|index| self.chunks[*index].number == buffer.number)
    }

    pub(super) fn len(&self) -> usize {
        self.chunks.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub(super) fn end_all(&mut self) -> impl Iterator<Item = Reservation> {
        std::mem::take(&mut self.chunks).into_iter().map(|chunk| chunk.reserved)
    }
}
