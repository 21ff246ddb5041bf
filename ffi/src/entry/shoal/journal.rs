//! shoal.h: a publisher's journal.

use std::ffi::{CStr, OsStr};
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use shoal_rmw::JournalOptions;

use crate::boundary::{exports, Failure, In};
use crate::sys;

exports! {
    /// Makes a publisher also write its messages to a journal on disk.
    fn shoal_publisher_make_journal(
        publisher: *const sys::rmw_publisher_t,
        options: *const sys::shoal_journal_options_t,
    ) -> sys::rmw_ret_t = make_journal;
}

fn make_journal(publisher: In<sys::rmw_publisher_t>, options: In<sys::shoal_journal_options_t>) -> Result<(), Failure> {
    let publisher = publisher.handle()?;
    let given = options.get()?;
    if given.folder.is_null() {
        return Err(Failure::invalid("options->folder is NULL; give the path of a folder"));
    }
    // SAFETY: `shoal.h` requires a string that ends with NUL and lives during the call.
    let folder = OsStr::from_bytes(unsafe { CStr::from_ptr(given.folder) }.to_bytes());
    let some = |value: u64| (value != 0).then_some(value);
    let (bytes, age) = (some(given.bytes), some(given.age).map(Duration::from_nanos));
    let options = JournalOptions { folder: folder.into(), bytes, age, sync: given.sync };
    Ok(publisher.publisher.get()?.stream().make_journal(&options)?)
}
