//! Gives a forked child its own copy of the zero-copy messages that its parent holds.
//!
//! Only the parent keeps a publisher from reusing the memory of such a message, and the parent may release the message
//! or end while the child still reads it. So the thread that forks copies those pages, and the child maps the copies at
//! the addresses of the originals. `posix_spawn` and `vfork` run no fork handler, and so copy nothing.
//!
//! The child gets the messages that are held from before the call of `fork` until after it. Other threads may take and
//! release further messages meanwhile. Two messages may share a page: both copies of the page have each held message.

use std::cell::RefCell;
use std::panic::catch_unwind;
use std::sync::Once;

use shoal_rmw::{fork_generation, SharedBytes, Snapshot};

use crate::in_place::Arrays;
use crate::{exit, log};

thread_local! {
    /// The copies for the fork that this thread is making.
    static COPIES: RefCell<Vec<(Snapshot, SharedBytes)>> = const { RefCell::new(Vec::new()) };
}

/// Installs the fork handlers, once.
pub fn prepare_for_forks() {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        // This installs the handlers of the fork lock first. So the handlers below run while that lock is free.
        fork_generation();
        // SAFETY: the plugin is never unloaded.
        unsafe { libc::pthread_atfork(Some(before_fork), Some(in_parent), Some(in_child)) };
    });
}

// In the handlers, a panic would abort the program.

extern "C" fn before_fork() {
    let _ = catch_unwind(|| {
        let mut held = Arrays::all_shared_bytes();
        for context in exit::contexts() {
            held.extend(context.entities.loans_in_shared_memory());
        }
        for message in held.into_iter().filter(|message| !message.bytes.is_empty()) {
            // SAFETY: `message` keeps the bytes mapped, and is dropped after the snapshot.
            match unsafe { Snapshot::of(message.bytes) } {
                Ok(snapshot) => COPIES.with_borrow_mut(|copies| copies.push((snapshot, message))),
                Err(error) => log::warn(&format!(
                    "cannot copy a zero-copy message for a forked child: {error}. The message may change in the child"
                )),
            }
        }
    });
}

extern "C" fn in_parent() {
    let _ = COPIES.try_with(RefCell::take);
}

extern "C" fn in_child() {
    for (snapshot, message) in COPIES.try_with(RefCell::take).unwrap_or_default() {
        // SAFETY: a child cannot use the contexts of its parent, so it only uses the messages in those mappings.
        if unsafe { snapshot.replace_original() }.is_err() {
            // The logger may have a lock of a thread that does not exist here.
            let text = "rmw_shoal: a forked child cannot map its copy of a zero-copy message, which may now change\n";
            // SAFETY: the text has so many bytes.
            unsafe { libc::write(libc::STDERR_FILENO, text.as_ptr().cast(), text.len()) };
        }
        // The last reference would take locks of the parent's threads.
        std::mem::forget(message);
    }
}
