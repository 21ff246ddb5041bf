//! Messages of the user whose long arrays lie in shared memory.
//!
//! A message is known here by its address, from the moment when it is announced or gets such an array until it is
//! released. So `rmw_take` and `rmw_publish`, which client libraries call, can treat it accordingly. While no message is
//! known, that costs them one relaxed load.
//!
//! The arrays of a message must be taken out of it before anything else writes to it: its containers would free or
//! overwrite memory that is not theirs. `crate::message::Target` does that for every message that the plugin fills.

mod arrays;
mod room;

use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

pub use arrays::Arrays;
pub use room::{Around, Margins, Room};
use shoal_rmw::ForkSafe;

/// Arrays of fewer bytes are copied. `shoal.h` tells this to the user.
pub const LEAST: usize = crate::sys::SHOAL_IN_PLACE_BYTES as usize;

/// What is known of a message.
#[derive(Default)]
struct Known {
    /// Whether every take may leave arrays in place.
    accepts: bool,
    arrays: Option<Arc<Arrays>>,
}

/// All known messages, by their address.
static MESSAGES: ForkSafe<BTreeMap<usize, Known>> = ForkSafe::new(BTreeMap::new());

/// How many messages are known.
static COUNT: AtomicUsize = AtomicUsize::new(0);

/// Adds to what is known of a message.
fn change<R>(message: *const u8, change: impl FnOnce(&mut Known) -> R) -> R {
    let messages = &mut *MESSAGES.lock();
    let result = change(messages.entry(message.addr()).or_default());
    // Relaxed: a program that gives a message from one thread to another orders the two anyway.
    COUNT.store(messages.len(), Ordering::Relaxed);
    result
}

/// Changes what is known of a message, if anything is. Forgets the message if nothing is left.
fn change_known<R>(message: *const u8, change: impl FnOnce(&mut Known) -> Option<R>) -> Option<R> {
    if COUNT.load(Ordering::Relaxed) == 0 {
        return None;
    }
    let messages = &mut *MESSAGES.lock();
    let Entry::Occupied(mut known) = messages.entry(message.addr()) else { return None };
    let result = change(known.get_mut());
    if !known.get().accepts && known.get().arrays.is_none() {
        known.remove();
        COUNT.store(messages.len(), Ordering::Relaxed);
    }
    result
}

fn look<R>(message: *const u8, look: impl FnOnce(&Known) -> R) -> Option<R> {
    if COUNT.load(Ordering::Relaxed) == 0 {
        return None;
    }
    MESSAGES.lock().get(&message.addr()).map(look)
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
