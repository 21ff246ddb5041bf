//! Bindings that `build.rs` generates from the installed ROS headers. This crate takes all C layouts and signatures
//! from them.
#![allow(non_camel_case_types, non_snake_case, non_upper_case_globals, missing_docs, dead_code)]

use shoal_rmw::cdr::Span as ShoalSpan;

include!(concat!(env!("OUT_DIR"), "/ros.rs"));

#[allow(unused_imports)]
pub use crate::distribution::missing::*;
