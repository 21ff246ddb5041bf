//! Messages of the user whose long arrays lie in shared memory.
//!
//! A message is known here by its address, from the moment when it is announced or gets such an array until it is
//! released. So `rmw_take` and `rmw_publish`, which client libraries call, can treat it accordingly. For a message that
//! is not known, that costs them a few loads and no lock.
//!
//! The arrays of a message must be taken out of it before anything else writes to it: its containers would free or
//! overwrite memory that is not theirs. `crate::message::Target` does that for every message that the plugin fills.

mod arrays;
mod by_address;
mod room;

use std::sync::Arc;

pub use arrays::Arrays;
use by_address::ByAddress;
pub use room::{Around, Margins, Room};

/// Arrays of fewer bytes are copied. `shoal.h` tells this to the user.
pub const LEAST: usize = crate::sys::SHOAL_IN_PLACE_BYTES as usize;

/// What is known of a message.
#[derive(Default)]
struct Known {
    /// Whether every take may leave arrays in place.
    accepts: bool,
    arrays: Option<Arc<Arrays>>,
}

/// All known messages.
static MESSAGES: ByAddress<Known> = ByAddress::new();

/// Adds to what is known of a message.
fn change<R>(message: *const u8, change: impl FnOnce(&mut Known) -> R) -> R {
    change(&mut MESSAGES.find_or_add(message).value.lock())
}

/// Changes what is known of a message, if anything is. Forgets the message if nothing is left.
fn change_known<R>(message: *const u8, change: impl FnOnce(&mut Known) -> Option<R>) -> Option<R> {
    let entry = MESSAGES.find(message)?;
    let mut known = entry.value.lock();
    let result = change(&mut known);
    if !known.accepts && known.arrays.is_none() {
        // Unlocked first, so that no forked child finds a free entry locked.
        drop(known);
        entry.free();
    }
    result
}

fn look<R>(message: *const u8, look: impl FnOnce(&Known) -> R) -> Option<R> {
    MESSAGES.find(message).map(|entry| look(&entry.value.lock()))
}

/// Lets each take that fills this message leave arrays in place.
pub fn accept(message: *const u8) {
    change(message, |known| known.accepts = true);
}

/// Whether a take that fills this message may leave arrays in place.
pub fn accepts(message: *const u8) -> bool {
    look(message, |known| known.accepts).unwrap_or(false)
}

/// Notes the arrays of a message. The caller has taken out what it had before.
pub fn note(message: *const u8, arrays: Arc<Arrays>) {
    // An earlier value is dropped only here, after the lock was released: that may end a context.
    drop(change(message, |known| known.arrays.replace(arrays)));
}

/// The arrays of a message that are in place.
pub fn arrays(message: *const u8) -> Option<Arc<Arrays>> {
    look(message, |known| known.arrays.clone()).flatten()
}

/// Takes the arrays out of a message, so that others can write to it. Their memory is given back when the result is
/// dropped.
///
/// # Safety
/// The message exists, and nobody else uses it during the call.
pub unsafe fn take_out(message: *const u8) -> Option<Arc<Arrays>> {
    let arrays = change_known(message, |known| known.arrays.take())?;
    // SAFETY: the caller's promise.
    unsafe { arrays.empty() };
    Some(arrays)
}

/// As [`take_out`], and forgets the message.
///
/// # Safety
/// As for [`take_out`].
pub unsafe fn release(message: *const u8) -> Option<Arc<Arrays>> {
    let arrays = change_known(message, |known| std::mem::take(known).arrays)?;
    // SAFETY: the caller's promise.
    unsafe { arrays.empty() };
    Some(arrays)
}
