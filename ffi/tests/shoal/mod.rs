//! The wait contract as programs in Rust, C and C++ use it, each with a second process.
//!
//! | | Rust, C, C++ | Python: tests/ros/cases/waiting.py |
//! |---|---|---|
//! | finished producer | `streams::*::a_finished_producer_is_an_end_of_stream` | `waiting_for_a_finished_producer_ends_behind_its_last_sample` |
//! | killed producer | `streams::*::a_killed_producer_breaks_its_stream` | `waiting_for_a_killed_producer_ends_as_broken_behind_its_last_sample` |
//! | silent producer | `streams::*::a_silent_producer_is_a_time_out` | `waiting_for_a_silent_producer_times_out` |
//! | interrupt at rest | `interruption::*::a_signal_interrupts_a_wait_at_rest` | `waiting_ends_at_a_signal_that_an_interrupt_has_armed` |
//! | interrupt at full rate | `interruption::*::a_signal_interrupts_a_wait_under_a_publisher_at_full_rate` | `waiting_ends_at_a_signal_while_samples_pour_in` |

mod bounds;
mod captures;
mod credit;
mod examples;
mod headers;
mod in_place;
mod interruption;
mod journal;
mod programs;
mod progress;
mod python;
mod rust;
mod streams;
mod work;
