//! Runs `shoal` on domains of real processes.

mod agreeing;
mod apart;
mod contents;
mod documented;
mod dying;
mod peer;
mod plan;
mod reading;
mod record;
mod slow;
mod terminal;
mod typed;
mod verdicts;
mod why;

shoal_test_fixtures::replace_clock_gettime!();
