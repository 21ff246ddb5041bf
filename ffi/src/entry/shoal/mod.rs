//! The functions of shoal.h and shoal_captures.h, which go beyond the RMW API. Read the headers first: they describe
//! the functions for their users. `counters.rs` is the shortest example.

pub(super) mod bounds;
pub(super) mod captures;
pub(super) mod counters;
pub(super) mod credit;
pub(super) mod in_place;
pub(super) mod progress;
pub(super) mod streams;
pub(super) mod wait;
pub(super) mod work;
