//! The tests of the plugin that can share a process.

mod api;
mod common;
mod filters;
mod in_place;
mod shoal;
mod typesupport;
