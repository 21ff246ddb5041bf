//! Topics: each reader gets the samples that its profile asks for, once and in order.

mod attachments;
mod fates;
mod filters;
mod held;
mod joining;
pub mod keys;
mod loans;
mod lossless;
mod many_publishers;
mod progress;
mod read_ahead;
mod relays;
mod remote;
mod samples;
mod scopes;
mod undecodable;
