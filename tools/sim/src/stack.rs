//! Where the threads were while one of them was held. A supervisor writes this down, and `--shrink` reads it.

use crate::point::Event;
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Frame {
    Source {
        file: String,
        line: u32,
        function: String,
    },
    /// An address inside a call, as the program or library counts it.
    Compiled {
        binary: String,
        address: u64,
    },
}

#[derive(Serialize, Deserialize)]
pub enum Occasion {
    /// The thread is held before this event.
    Held(Event),
    /// It runs while another one is held.
    Meanwhile,
    /// It waits at the end of a run that hangs. Without frames, the thread has not answered the signal.
    Hang,
}

#[derive(Serialize, Deserialize)]
pub struct Stack {
    pub occasion: Occasion,
    pub process: u32,
    /// The number of the thread in its process.
    pub thread: u32,
    /// The name of the process.
    pub who: String,
    /// The innermost comes first.
    pub frames: Vec<Frame>,
}
