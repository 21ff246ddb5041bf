//! Loans of a subscription: messages that the user reads in their publisher's memory.

use std::ops::Range;
use std::sync::Arc;

use shoal_shm::hazard::HazardTicket;
use shoal_shm::ring::Payload;
use shoal_shm::segment::View;
use shoal_shm::sync::Mutex;

use crate::domain::context::Context;
use crate::values::error::Result;
use crate::values::messages::{CDR_LITTLE_ENDIAN, Incoming, SharedBytes, not_on_loan};

/// Makes a private message from a sample that cannot be lent. The returned words are the message in memory.
pub type Copier<'a> = &'a mut dyn FnMut(Incoming<'_>) -> Result<Box<[u64]>>;

/// Receives a message that is taken. If the function gets a [`Held`], it may keep the message by keeping that value.
/// If the function fails, the sample is still consumed.
pub type Holder<'a> = &'a mut dyn FnMut(Incoming<'_>, Option<Held>) -> Result<()>;

/// A message in its publisher's memory, which stays mapped and unchanged until this value is dropped. It may outlive
/// the subscription, the shutdown of both contexts, and the publisher's process. It keeps its context in the domain.
///
/// In a forked child this value does not protect the message, so the child needs a [snapshot](crate::Snapshot).
/// Dropping the child's value frees nothing.
pub struct Held {
    context: Arc<Context>,
    /// The hazard that keeps the publisher from reusing the memory. `None` only during the drop.
    ticket: Option<HazardTicket>,
    view: Arc<View>,
    /// Where the body is in `view`.
    body: Range<usize>,
}

impl Held {
    pub(crate) fn new(context: &Arc<Context>, ticket: HazardTicket, view: Arc<View>, body: Range<usize>) -> Self {
        Self { context: context.clone(), ticket: Some(ticket), view, body }
    }

    /// The message that is held.
    pub fn message(&self) -> Incoming<'_> {
        let body = Payload::in_view(&self.view, self.body.start, self.body.len()).unwrap_or(Payload::from(&[][..]));
        Incoming { encapsulation: CDR_LITTLE_ENDIAN, body }
    }

    /// The bytes of the message. They stay mapped, but may change once this value is dropped.
    pub fn shared_bytes(&self) -> SharedBytes {
        let body = self.message().body;
        SharedBytes { bytes: std::ptr::slice_from_raw_parts(body.as_ptr(), body.len()), mapping: self.view.clone() }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        let registry = self.context.registry();
        let Some(ticket) = self.ticket.take() else { return };
        // A forked child shares the hazard words with its parent, which owns this loan and has to release the word.
        if !registry.is_forked() {
            registry.hazards().end(ticket);
        }
    }
}

/// One message on loan. Dropping the value returns the loan.
pub(crate) enum Loan {
    ZeroCopy(Held),
    Copied(Box<[u64]>),
}

/// The loans of one subscription, sorted by their address. An address may repeat, because a broken publisher may name
/// one block of memory in several samples.
#[derive(Default)]
pub(crate) struct SubscriptionLoans(Mutex<Vec<(usize, Loan)>>);

impl SubscriptionLoans {
    /// Keeps a loan, and returns the address of its message.
    pub(crate) fn add(&self, loan: Loan) -> *const u8 {
        let at = match &loan {
            Loan::ZeroCopy(held) => held.message().body.as_ptr(),
            Loan::Copied(words) => words.as_ptr().cast(),
        };
        let mut loans = self.0.lock();
        let index = loans.partition_point(|(address, _)| *address <= at.addr());
        loans.insert(index, (at.addr(), loan));
        at
    }

    /// The loans that are in shared memory.
    pub(crate) fn shared_bytes(&self) -> Vec<SharedBytes> {
        let loans = self.0.lock();
        let held = loans.iter().filter_map(|(_, loan)| match loan {
            Loan::ZeroCopy(held) => Some(held.shared_bytes()),
            Loan::Copied(_) => None,
        });
        held.collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Ends one loan of the message at this address.
    pub(crate) fn end(&self, at: *const u8) -> Result<()> {
        let mut loans = self.0.lock();
        let index = loans.binary_search_by_key(&at.addr(), |(address, _)| *address);
        loans.remove(index.map_err(|_| not_on_loan(at, "subscription"))?);
        Ok(())
    }
}
