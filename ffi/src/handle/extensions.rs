//! The handles of the extensions: `shoal_stream_t`, `shoal_interrupt_guard_t`, `shoal_recorder_t` and
//! `shoal_follower_t`.

use std::sync::Arc;

use parking_lot::Mutex;
use shoal_rmw::{Interrupt, Publisher, Stream};

use super::c_struct::{IDENTIFIER, expose, handle};
use super::entity::Entity;
use super::guard_condition::{OwnedGuard, Owner};
use crate::captures::{Recorder, TailReader};
use crate::sys;

/// The Rust value that the `data` field of a `shoal_stream_t` points to.
pub struct StreamData {
    /// The handle of the guard condition that is set while there is credit. It is dropped first, because it uses the
    /// stream.
    credit: OwnedGuard,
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
        let value = StreamData { credit, stream };
        expose(value, |data, _| sys::shoal_stream_t { implementation_identifier: IDENTIFIER.as_ptr(), data })
    }

    /// The handle of the credit's guard condition, which is valid as long as the stream.
    pub fn credit(&self) -> *const sys::rmw_guard_condition_t {
        self.credit.as_ptr()
    }
}

/// The Rust value behind the C handle of an interrupt guard, which lets signals end the waits of this process.
pub struct InterruptData {
    pub interrupt: Interrupt,
}

handle!(sys::shoal_interrupt_guard_t => InterruptData, data, "interrupt guard");

impl InterruptData {
    pub fn expose(self) -> *mut sys::shoal_interrupt_guard_t {
        expose(self, |data, _| sys::shoal_interrupt_guard_t { implementation_identifier: IDENTIFIER.as_ptr(), data })
    }
}

/// The Rust value behind the C handle of a recorder, which writes a bag.
pub struct RecorderData(pub Mutex<Recorder>);

handle!(sys::shoal_recorder_t => RecorderData, data, "recorder");

impl RecorderData {
    pub fn expose(self) -> *mut sys::shoal_recorder_t {
        expose(self, |data, _| sys::shoal_recorder_t { implementation_identifier: IDENTIFIER.as_ptr(), data })
    }
}

/// The Rust value behind the C handle of a follower, which reads a bag file while it is being recorded.
pub struct FollowerData(pub Mutex<TailReader>);

handle!(sys::shoal_follower_t => FollowerData, data, "follower");

impl FollowerData {
    pub fn expose(self) -> *mut sys::shoal_follower_t {
        expose(self, |data, _| sys::shoal_follower_t { implementation_identifier: IDENTIFIER.as_ptr(), data })
    }
}
