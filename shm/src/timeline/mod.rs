//! What the threads of a context have done lately: when each has waited, taken a sample or sent one. An observer
//! derives from that how long callbacks take, and where a thread hangs. No protocol depends on a timeline.
//!
//! The context's timeline is a file of *lanes*, one ring of events for each thread. A thread claims a lane with its
//! first event, and is its only writer. A new thread may get the `pthread_t` of one that has exited. It then continues
//! that thread's lane, and records the change at its first wait.
//!
//! Start at `event`. The threads record events in a [`Timeline`], and an observer reads them with a [`TimelineReader`].

mod event;
mod lane;
mod reader;
#[cfg(all(test, not(loom)))]
mod tests;
mod writer;

pub use event::{Event, Stall, Step};
pub use reader::{NewEvents, TimelineReader};
pub use writer::Timeline;
