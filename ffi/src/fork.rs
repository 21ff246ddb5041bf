//! Gives a forked child its own copy of the zero-copy messages that its parent holds.
//!
//! Only the parent keeps a publisher from reusing the memory of such a message, and the parent may release the message
//! or end while the child still reads it. So the thread that forks copies those pages, and the child maps the copies at
//! the addresses of the originals. `posix_spawn` and `vfork` run no fork handler, and so copy nothing.
//!
//! This covers the messages that are held throughout the call of `fork`; other threads may take and release others
//! meanwhile. If two held messages share a page, the page is copied twice, and each copy contains both messages.

use std::cell::RefCell;
use std::panic::catch_unwind;
use std::sync::Once;

use shoal_rmw::{SharedBytes, Snapshot, fork_generation};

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
        // This call installs the fork handlers of `ForkSafe` locks. Installing those first makes the handlers below run
        // while such locks are available.
        fork_generation();
        // SAFETY: the plugin is never unloaded.
        unsafe { libc::pthread_atfork(Some(before_fork), Some(in_parent), Some(in_child)) };
    });
}

// A panic must not leave a fork handler, because it would abort the program.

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
            // Bypass the logger, whose lock may be held by a thread that does not exist in the child.
            let text = "rmw_shoal: a forked child cannot map its copy of a zero-copy message, which may now change\n";
            // SAFETY: the pointer and the length are those of `text`.
            unsafe { libc::write(libc::STDERR_FILENO, text.as_ptr().cast(), text.len()) };
        }
        // Dropping the last reference would take locks that the parent's threads may have held at the fork.
        std::mem::forget(message);
    }
}
