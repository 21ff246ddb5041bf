//! Bindings that `build.rs` generates from the installed ROS headers. This crate takes all C layouts and signatures
//! from them.
#![allow(non_camel_case_types, non_snake_case, non_upper_case_globals, missing_docs, dead_code)]
// bindgen maps `long double` to `u128`, of which older compilers warn. The plugin calls no function that takes one.
#![allow(improper_ctypes)]

use shoal_rmw::cdr::Span as ShoalSpan;

include!(concat!(env!("OUT_DIR"), "/ros.rs"));

#[allow(unused_imports)]
pub use crate::distribution::missing::*;
