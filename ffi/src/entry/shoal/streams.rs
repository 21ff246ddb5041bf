//! shoal.h: a publisher's stream of messages: finishing it, ending a day (a session), and journaling it to disk.

use std::ffi::{CStr, OsStr};
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use shoal_rmw::{JournalOptions, StreamEvent};

use super::wait::code;
use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::stored_gid;
use crate::sys;

exports! {
    /// Finishes a publisher's stream: the publisher can send nothing more, and subscriptions find the end after its
    /// last message.
    fn shoal_publisher_finish(publisher: *const sys::rmw_publisher_t) -> sys::rmw_ret_t = finish;
    /// Ends a session of a publisher.
    fn shoal_publisher_end_of_day(publisher: *const sys::rmw_publisher_t) -> sys::rmw_ret_t = end_of_day;
    /// Ends a session of each publisher of a context.
    fn shoal_context_end_of_day(context: *const sys::rmw_context_t) -> sys::rmw_ret_t = end_of_day_of_all;
    /// Takes the oldest event of a subscription's streams, such as the end of a stream or of a session.
    fn shoal_subscription_take_stream_event(
        subscription: *const sys::rmw_subscription_t,
        event: *mut sys::shoal_stream_event_t,
        taken: *mut bool,
    ) -> sys::rmw_ret_t = take;
    /// Makes a publisher also write its messages to a journal on disk.
    fn shoal_publisher_make_journal(
        publisher: *const sys::rmw_publisher_t,
        options: *const sys::shoal_journal_options_t,
    ) -> sys::rmw_ret_t = make_journal;
}

fn finish(publisher: In<sys::rmw_publisher_t>) -> Result<(), Failure> {
    Ok(publisher.handle()?.publisher.get()?.stream().finish()?)
}

fn end_of_day(publisher: In<sys::rmw_publisher_t>) -> Result<(), Failure> {
    Ok(publisher.handle()?.publisher.get()?.stream().end_of_day()?)
}

fn end_of_day_of_all(context: In<sys::rmw_context_t>) -> Result<(), Failure> {
    Ok(context.initialized()?.context()?.end_of_day()?)
}

fn take(
    subscription: In<sys::rmw_subscription_t>,
    event: InOut<sys::shoal_stream_event_t>,
    taken: InOut<bool>,
) -> Result<(), Failure> {
    let subscription = subscription.handle()?;
    event.pointer()?;
    taken.write(false)?;
    let found = subscription.subscription.get()?.streams().take_event()?;
    if let Some(found) = found {
        event.write(to_c(found))?;
    }
    taken.write(found.is_some())
}

fn to_c(event: StreamEvent) -> sys::shoal_stream_event_t {
    sys::shoal_stream_event_t {
        outcome: code(event.outcome),
        of_topic: event.publisher.is_none(),
        publisher_gid: stored_gid(event.publisher.unwrap_or_default()),
        last_sequence: event.last_sequence,
    }
}

fn make_journal(publisher: In<sys::rmw_publisher_t>, options: In<sys::shoal_journal_options_t>) -> Result<(), Failure> {
    let publisher = publisher.handle()?;
    let given = options.get()?;
    if given.folder.is_null() {
        return Err(Failure::invalid("options->folder is NULL; give the path of a folder"));
    }
    // SAFETY: `shoal.h` requires a string that ends with NUL and lives during the call.
    let folder = OsStr::from_bytes(unsafe { CStr::from_ptr(given.folder) }.to_bytes());
    let nonzero = |value: u64| (value != 0).then_some(value);
    let (bytes, age) = (nonzero(given.bytes), nonzero(given.age).map(Duration::from_nanos));
    let options = JournalOptions { folder: folder.into(), bytes, age, sync: given.sync };
    Ok(publisher.publisher.get()?.stream().make_journal(&options)?)
}
