//! Why a wait ended.

/// Why a wait or a stream ended. The numbers are those of `shoal.h`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u32)]
pub enum Outcome {
    /// At least one item is ready.
    Ready = 0,
    /// The publisher finished its stream, and the reader has taken everything before that.
    EndOfStream = 1,
    /// The time ran out, and nothing is ready.
    TimedOut = 2,
    /// The process was interrupted, see [`Interrupt`](super::Interrupt).
    Interrupted = 3,
    /// The publisher died without ending its stream, and the reader has taken everything that it had published.
    Broken = 4,
    /// The publisher ended a day, and the reader has taken everything before that. The stream continues.
    EndOfDay = 5,
    /// The reader fell further behind than its limits (in messages, bytes or age) allow. It gets nothing more from this
    /// publisher until it joins again.
    Shed = 6,
}

impl Outcome {
    /// Whether more samples may follow after this outcome.
    pub fn stream_continues(self) -> bool {
        matches!(self, Outcome::EndOfDay | Outcome::Shed)
    }

    /// The number in `shoal.h`.
    pub fn code(self) -> u32 {
        self as u32
    }
}
