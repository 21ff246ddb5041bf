//! Journals: the messages of a publisher on disk, so that they survive it.
//!
//! This layer deals only with files, message numbers and bodies. The data writer appends its samples, and the data
//! reader reads the messages that are no longer in shared memory.
//!
//! Start with `format`. A publisher gets its journal in `take_over`, and appends to it in `writer`. A reader finds
//! messages by number through `cursor`.
//!
//! # Who owns a journal
//!
//! Each publisher has its own journal, with a random identity and its own message numbers. A new publisher takes over
//! an unowned journal of its topic, type and reliability, or else creates one. `rmw_shutdown` releases the journals of
//! its context, even if the program keeps the publishers.
//!
//! A journal's owner holds a kernel lock on the journal's newest file. A publisher that gets that lock checks again
//! whether the file is still the newest. The publisher then holds the lock until its own new file exists and is locked.
//! So a journal never has two owners.
//!
//! A file is never changed after its writer is gone. The next owner removes the newest file if that file has no intact
//! message, and starts a new file. If a journal has no owner, other publishers of the topic remove its old files,
//! oldest first and without taking the journal's lock.
//!
//! # When the publisher dies
//!
//! `publish` holds the data writer's lock and takes these steps:
//!
//! 1. It serializes into reserved memory. If the process dies here, nothing was published.
//! 2. It appends the record to the file. If the process dies here, readers ignore an incomplete record. A complete
//!    record is in the journal: later subscriptions read it from disk, and existing subscriptions get it when the next
//!    publisher takes over.
//! 3. It commits the sample, and moves the head. If the process dies here, the message is published, and the reaper
//!    notifies the subscriptions.
//! 4. It removes the files beyond the limits, and wakes the subscriptions. If the process dies here, the journal's next
//!    owner removes the remaining old files when it publishes.
//!
//! If step 2 fails, or step 3 fails for lack of shared memory, the file is truncated to its previous length. No
//! subscription has taken the record by then, because subscriptions use a running publisher's file only up to the
//! ring's head.

mod cleanup;
pub(crate) mod cursor;
mod file;
pub(crate) mod folder;
pub(crate) mod format;
pub(crate) mod stored;
mod take_over;
#[cfg(test)]
mod tests;
mod timestamp;
pub(crate) mod writer;
