//! Memory for messages that a program borrows after its context was shut down, before the program notices the shutdown.
//! These messages are never sent.

use std::collections::BTreeMap;
use std::ptr::NonNull;

use parking_lot::Mutex;

/// The heap messages that one publisher has lent after the shutdown, by address.
#[derive(Default)]
pub struct LoansAfterShutdown(Mutex<BTreeMap<usize, Box<[u128]>>>);

impl LoansAfterShutdown {
    /// Lends zeroed memory of at least `size` bytes, aligned for every field.
    pub fn lend(&self, size: usize) -> NonNull<u8> {
        let mut scrap = vec![0_u128; size.div_ceil(16).max(1)].into_boxed_slice();
        let at = NonNull::from(&mut *scrap).cast();
        self.0.lock().insert(at.addr().get(), scrap);
        at
    }

    /// Frees a lent message. Returns false if the message is not one of these.
    pub fn take_back(&self, at: *const u8) -> bool {
        self.0.lock().remove(&at.addr()).is_some()
    }
}
