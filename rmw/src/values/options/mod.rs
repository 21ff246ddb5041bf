//! What a publisher or subscription can ask for beyond its QoS profile.
//!
//! - `bounds`: how far a subscription may be behind
//! - `start`: where a subscription starts to read
//! - `demand`: what a subscription asks of publishers on other computers
//! - `journal`: the options of a publisher's journal

pub(crate) mod bounds;
pub(crate) mod demand;
pub(crate) mod journal;
pub(crate) mod start;
