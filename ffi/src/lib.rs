//! `librmw_shoal.so`, the RMW plugin of rmw_shoal, with every `rmw_*` function that rcl looks up.
//!
//! This crate translates: it turns C arguments into Rust values, calls `shoal_rmw`, and turns the result into C. Start
//! at [`entry`], which has the exported functions. They check their arguments with [`boundary`], find the Rust value
//! behind a C struct in `handle`, and serialize messages with the plans of [`typesupport`]. What differs between ROS
//! distributions is in [`distribution`], and the workarounds for client libraries are in `programs`.
pub mod boundary;
mod captures;
mod content_filter;
mod devices;
pub mod distribution;
pub mod entry;
mod exit;
mod fork;
mod handle;
mod in_place;
mod installation;
mod log;
mod message;
mod names;
mod programs;
mod python;
mod qos;
mod strings;
pub mod sys;
mod text;
mod trace;
pub mod typesupport;
