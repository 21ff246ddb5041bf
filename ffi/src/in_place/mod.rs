//! The user's zero-copy messages, whose long arrays are in shared memory.
//!
//! This module tracks a message by its address. Tracking starts when the user allows zero-copy takes into the message,
//! or when it gets such an array, and stops when it is released. This is how the ordinary `rmw_take` and `rmw_publish`
//! recognize a zero-copy message. For any other message, the check costs a few loads and no lock.
//!
//! The arrays must be taken out of a message before anything else writes to it, because its sequences and vectors would
//! free or overwrite shared memory. `crate::message::Target` does that for every message that the plugin fills. Start
//! with the functions of this file; `loan.rs` has the memory that a publisher lends.

mod arrays;
mod by_address;
mod loan;

use std::sync::Arc;

pub use arrays::Arrays;
use by_address::ByAddress;
pub use loan::{Around, ArrayLoan, Margins};

/// Arrays of fewer bytes are copied. `shoal.h` documents this limit.
pub const MIN_ARRAY_BYTES: usize = crate::sys::SHOAL_IN_PLACE_BYTES as usize;

#[derive(Default)]
struct MessageState {
    /// Whether every take into the message may be zero-copy.
    accepts: bool,
    arrays: Option<Arc<Arrays>>,
}

static MESSAGES: ByAddress<MessageState> = ByAddress::new();

/// Changes the state of a message, and starts to track the message if necessary.
fn change<R>(message: *const u8, change: impl FnOnce(&mut MessageState) -> R) -> R {
    change(&mut MESSAGES.find_or_add(message).value.lock())
}

/// Changes the state of a tracked message. Stops tracking the message if its state is empty afterwards.
#[inline(never)]
fn change_tracked<R>(message: *const u8, change: impl FnOnce(&mut MessageState) -> Option<R>) -> Option<R> {
    let entry = MESSAGES.find(message)?;
    let mut state = entry.value.lock();
    let result = change(&mut state);
    if !state.accepts && state.arrays.is_none() {
        // Unlock before the entry is freed, so that a forked child never finds a free entry locked.
        drop(state);
        entry.free();
    }
    result
}

#[inline(always)]
fn inspect<R>(message: *const u8, inspect: impl FnOnce(&MessageState) -> R) -> Option<R> {
    MESSAGES.find(message).map(|entry| inspect(&entry.value.lock()))
}

/// Allows every take into this message to be zero-copy.
pub fn accept(message: *const u8) {
    change(message, |state| state.accepts = true);
}

/// Whether a take into this message may be zero-copy.
#[inline]
pub fn accepts(message: *const u8) -> bool {
    inspect(message, |state| state.accepts).unwrap_or(false)
}

/// Records the zero-copy arrays of a message. The caller has already taken out its earlier arrays.
pub fn set_arrays(message: *const u8, arrays: Arc<Arrays>) {
    // Drop the earlier value after the lock was released, because dropping it may drop the last reference to a context,
    // which takes long.
    drop(change(message, |state| state.arrays.replace(arrays)));
}

/// The arrays of a message that are in shared memory.
#[inline]
pub fn arrays(message: *const u8) -> Option<Arc<Arrays>> {
    inspect(message, |state| state.arrays.clone()).flatten()
}

/// Takes the zero-copy arrays out of a message, so that the message can be written. Dropping the result releases their
/// memory.
///
/// # Safety
/// The message exists, and nothing else uses it during the call.
#[inline(always)]
pub unsafe fn take_out(message: *const u8) -> Option<Arc<Arrays>> {
    MESSAGES.find(message)?;
    let arrays = change_tracked(message, |state| state.arrays.take())?;
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { arrays.empty() };
    Some(arrays)
}

/// As [`take_out`], and stops tracking the message.
///
/// # Safety
/// As for [`take_out`].
pub unsafe fn release(message: *const u8) -> Option<Arc<Arrays>> {
    let arrays = change_tracked(message, |state| std::mem::take(state).arrays)?;
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { arrays.empty() };
    Some(arrays)
}
