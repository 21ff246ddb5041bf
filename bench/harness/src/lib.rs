//! What all benchmarks share, so that they start processes and measure in the same way. This crate needs no ROS.
//!
//! A benchmark starts each of its processes as a [`child`]. The processes read the [`clock`] and report a
//! [`percentile`], while the parent reads their [`usage`] of the machine. Then it compares each figure with its
//! [`target`].

pub mod child;
pub mod clock;
pub mod histogram;
pub mod percentile;
pub mod target;
pub mod usage;

use std::process::ExitCode;

/// The end of a benchmark's `main`: prints an error with its causes.
pub fn exit_code(program: &str, result: anyhow::Result<()>) -> ExitCode {
    if let Err(error) = result {
        eprintln!("{program}: {error:#}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
