//! The arrays of one message that are in shared memory.

use std::sync::{Arc, OnceLock, Weak};

use shoal_rmw::cdr::BorrowedArray;
use shoal_rmw::{Held, SharedBytes};

use super::by_address::ByAddress;
use super::loan::ArrayLoan;
use crate::typesupport::{ArrayPath, MessageType};

/// Every live [`Arrays`], for the fork handler. It is keyed by its own address and not by that of its message, because
/// in Python it outlives the C message.
static ALL: ByAddress<Weak<Arrays>> = ByAddress::new();

/// The zero-copy arrays of one message, and the owner of their memory. Dropping this releases the memory.
pub struct Arrays {
    message_type: Arc<MessageType>,
    borrowed: Vec<BorrowedArray>,
    paths: OnceLock<Vec<ArrayPath>>,
    memory: ArrayStorage,
}

/// What keeps the shared memory of the arrays alive.
enum ArrayStorage {
    /// The arrays of a received message. The publisher does not reuse their memory while it is held.
    Received(Held),
    /// A publisher has lent the memory, so that the user can write an array there and publish it.
    Lent(ArrayLoan),
}

impl Arrays {
    /// The arrays that a take has left in the publisher's shared memory.
    pub fn received(message_type: &Arc<MessageType>, borrowed: Vec<BorrowedArray>, held: Held) -> Arc<Arrays> {
        Arrays::new(message_type, borrowed, ArrayStorage::Received(held))
    }

    /// An array in lent memory, which the user writes.
    pub fn lent(message_type: &Arc<MessageType>, borrowed: BorrowedArray, loan: ArrayLoan) -> Arc<Arrays> {
        Arrays::new(message_type, vec![borrowed], ArrayStorage::Lent(loan))
    }

    fn new(message_type: &Arc<MessageType>, borrowed: Vec<BorrowedArray>, memory: ArrayStorage) -> Arc<Arrays> {
        let arrays = Arc::new(Arrays { message_type: message_type.clone(), borrowed, paths: OnceLock::new(), memory });
        *ALL.find_or_add(Arc::as_ptr(&arrays).cast()).value.lock() = Arc::downgrade(&arrays);
        arrays
    }

    /// The shared memory of all zero-copy arrays of this process.
    pub fn all_shared_bytes() -> Vec<SharedBytes> {
        let shared_bytes = |arrays: Arc<Arrays>| match &arrays.memory {
            ArrayStorage::Received(held) => Some(held.shared_bytes()),
            ArrayStorage::Lent(loan) => loan.shared_bytes(),
        };
        ALL.values().iter().filter_map(Weak::upgrade).filter_map(shared_bytes).collect()
    }

    /// The arrays, with the path of each.
    ///
    /// # Safety
    /// `message` is the message that has these arrays, and nothing writes to it during the call.
    pub unsafe fn paths(&self, message: *const u8) -> impl Iterator<Item = (&BorrowedArray, &ArrayPath)> {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        let paths = self.paths.get_or_init(|| unsafe { self.message_type.paths(message, &self.borrowed) });
        self.borrowed.iter().zip(paths)
    }

    /// The arrays, in the order of the fields.
    pub fn borrowed(&self) -> &[BorrowedArray] {
        &self.borrowed
    }

    /// The memory that a publisher has lent for one array, with that array.
    pub fn loan(&self) -> Option<(&ArrayLoan, &BorrowedArray)> {
        match &self.memory {
            ArrayStorage::Received(_) => None,
            ArrayStorage::Lent(loan) => Some((loan, self.borrowed.first()?)),
        }
    }

    /// Empties the arrays in their message, so that its sequences and vectors no longer point to shared memory.
    ///
    /// # Safety
    /// The message exists, and nothing else uses it during the call.
    pub unsafe fn empty(&self) {
        for borrowed in &self.borrowed {
            // SAFETY: the caller guarantees what `# Safety` of this function requires.
            unsafe { borrowed.empty() };
        }
    }
}

impl Drop for Arrays {
    fn drop(&mut self) {
        if let Some(entry) = ALL.find(std::ptr::from_ref(self).cast()) {
            *entry.value.lock() = Weak::new();
            entry.free();
        }
    }
}
