//! What the threads of a context have done lately: when each has waited, taken a sample or sent one. An observer
//! derives from that how long callbacks take, and where a thread hangs. No protocol depends on a timeline.
//!
//! The context's timeline is a file of *lanes*. A thread claims a lane with its first event, and alone writes it. A
//! thread that gets the handle of an ended thread continues that lane, and marks that at its first wait.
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
pub use writer::{file_name, Timeline};
