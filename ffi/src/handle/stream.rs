//! `shoal_stream_t`, the handle of a [`shoal_rmw::Stream`].

use std::sync::Arc;

use shoal_rmw::{Publisher, Stream};

use super::c_struct::{expose, handle, IDENTIFIER};
use super::entity::Entity;
use super::guard_condition::{OwnedGuard, Owner};
use crate::sys;

/// The Rust value that the `data` field of a `shoal_stream_t` points to.
pub struct StreamData {
    /// The handle of the guard condition that is set while there is credit. It is dropped first, because it uses the
    /// stream.
    credit: OwnedGuard,
    /// The stream, which its context owns.
    pub stream: Entity<Stream>,
}

handle!(sys::shoal_stream_t => StreamData, data, "stream");

impl StreamData {
    /// Gives a stream to C as a handle, with the guard condition of its credit.
    pub fn expose(
        stream: Stream,
        publisher: &Entity<Publisher>,
        context: *mut sys::rmw_context_t,
    ) -> *mut sys::shoal_stream_t {
        let credit = OwnedGuard::new(stream.credit(), publisher.owner(), Owner::Stream, context);
        let stream = publisher.add_sibling(Arc::new(stream));
        expose::<sys::shoal_stream_t>(StreamData { credit, stream }, |private, _| sys::shoal_stream_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
        })
    }

    /// The handle of the credit's guard condition, which is valid as long as the stream.
    pub fn credit(&self) -> *const sys::rmw_guard_condition_t {
        self.credit.as_ptr()
    }
}
