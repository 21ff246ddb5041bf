//! Records bags, and reads a bag while it is being recorded, for C and C++.
//!
//! The program `shoal` does the work, in a process of its own. So the plugin, which every node loads, contains neither
//! MCAP nor compression, and a recorder closes its bag even if the program that started it crashes. Start at
//! `program.rs`, which runs that process.

mod program;
mod recorder;
mod tail_reader;

pub use recorder::Recorder;
pub use tail_reader::{Message, TailReader};
