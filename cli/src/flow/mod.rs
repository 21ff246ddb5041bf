//! Who sends what to whom in a domain, how fast, and who cannot keep up.
//!
//! - `measure`: what can be counted at one moment
//! - `traffic`: what runs between two moments
//! - `rates`: how the second follows from the first
//! - `meter`: measuring once, or again and again
//! - `words`: the traffic as a person would describe it
//! - `json`: the same for programs
//! - `bridges`: what crosses to other computers

pub mod bridges;
pub mod json;
mod measure;
mod meter;
mod rates;
mod traffic;
pub mod words;

pub use measure::is_match;
pub use meter::{Meter, Seen};
pub use traffic::{Flow, Process, Reader, Sender, Traffic};
