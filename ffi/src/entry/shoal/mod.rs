//! The functions of shoal.h, which go beyond the RMW API. The header describes them for their users.

pub(super) mod bounds;
pub(super) mod captures;
pub(super) mod counters;
pub(super) mod credit;
pub(super) mod in_place;
pub(super) mod progress;
pub(super) mod streams;
pub(super) mod wait;
pub(super) mod work;
