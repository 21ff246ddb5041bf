//! Which chunks a publisher has lent to its user.

use std::collections::BTreeMap;
use std::ptr::NonNull;

use shoal_shm::ring::Reservation;

use crate::values::error::Error;
use crate::values::loanable::not_on_loan;

/// One loan of a publisher's memory. After the loan has ended, another thread may borrow the same memory. That is a
/// different loan, with a different number.
#[derive(Clone, Copy, Debug)]
pub struct Lent {
    at: NonNull<u8>,
    number: u64,
}

impl Lent {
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
    /// The chunks by the address of their first byte, each with the number of its loan.
    chunks: BTreeMap<usize, (u64, Reservation)>,
    made: u64,
}

impl PublisherLoans {
    pub(super) fn begin(&mut self, at: NonNull<u8>, reserved: Reservation) -> Lent {
        self.made += 1;
        self.chunks.insert(at.addr().get(), (self.made, reserved));
        Lent { at, number: self.made }
    }

    pub(super) fn find(&self, at: *const u8) -> Option<Lent> {
        Some(Lent { at: NonNull::new(at.cast_mut())?, number: self.chunks.get(&at.addr())?.0 })
    }

    pub(super) fn get(&self, lent: Lent) -> Option<&Reservation> {
        let (number, reserved) = self.chunks.get(&lent.at.addr().get())?;
        (*number == lent.number).then_some(reserved)
    }

    /// Ends a loan, and returns its chunk. `None` if the loan has ended before.
    pub(super) fn end(&mut self, lent: Lent) -> Option<Reservation> {
        self.get(lent)?;
        self.chunks.remove(&lent.at.addr().get()).map(|(_, reserved)| reserved)
    }

    pub(super) fn len(&self) -> usize {
        self.chunks.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Ends all loans.
    pub(super) fn end_all(&mut self) -> impl Iterator<Item = Reservation> {
        std::mem::take(&mut self.chunks).into_values().map(|(_, reserved)| reserved)
    }
}
