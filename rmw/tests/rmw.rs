//! The tests of this crate that can share a process, sorted by what they promise. Each test has a domain of its own.

mod callbacks;
#[cfg(feature = "crash-steps")]
mod crash_steps;
mod domain;
mod faults;
mod lock_step;
mod memory;
mod services;
mod streams;
mod topics;
mod waits;
mod work_queues;

use shoal_test_fixtures as common;

common::replace_clock_gettime!();
