//! The object by which a program interrupts its waits. To *arm* a signal is to install the handler that interrupts.

use std::io;

use libc::c_int;

use super::{doorbells, signals};
use crate::background::FAULT_SIGNALS;

/// Why an [`Interrupt`] could not be created. None of its signals stays armed.
#[derive(Debug, thiserror::Error)]
pub enum ArmError {
    /// The signal reports a fault of the program.
    #[error("signal {0} reports a fault and cannot interrupt a wait; choose one like SIGINT ({sigint}) or SIGTERM ({sigterm})", sigint = libc::SIGINT, sigterm = libc::SIGTERM)]
    Fault(c_int),
    /// The kernel refuses to install a handler for the signal.
    #[error("signal {signal} cannot be caught ({source}); choose one like SIGINT ({sigint}) or SIGTERM ({sigterm})", sigint = libc::SIGINT, sigterm = libc::SIGTERM)]
    Refused {
        /// The signal.
        signal: c_int,
        /// The error from the kernel.
        source: io::Error,
    },
}

/// Interrupts the waits of this process: when the program calls [`interrupt`](Self::interrupt), or when one of its
/// signals arrives.
///
/// The process has one interrupt flag, which all these objects share. When the last object that armed a signal is
/// dropped, the signal gets the handler back that it had before the first one, unless the program has installed another
/// one since.
///
/// # How soon a signal interrupts
/// The kernel gives a signal to the main thread of the process, unless that thread blocks it. If more threads are busy
/// than there are CPUs, the interruption is delayed until that thread is scheduled. To avoid that delay, block the
/// signal in all threads, and let one thread `sigwait` for it and then call [`interrupt`](Self::interrupt). The kernel
/// schedules a thread at once when it wakes from a sleep.
#[derive(Debug)]
pub struct Interrupt {
    signals: Vec<c_int>,
}

impl Interrupt {
    /// Arms these signals. Without any, only [`interrupt`](Self::interrupt) interrupts.
    ///
    /// # Errors
    /// One of the signals cannot be armed. Then none of them stays armed.
    pub fn new(signals: &[c_int]) -> Result<Interrupt, ArmError> {
        // Create the process's table of waiting threads now: a signal handler must not allocate memory.
        let _ = doorbells::interruption();
        let mut made = Interrupt { signals: Vec::with_capacity(signals.len()) };
        for &signal in signals {
            arm(signal)?;
            made.signals.push(signal);
        }
        Ok(made)
    }

    /// Wakes every waiting thread of the process. From now on waits end at once, until [`resume`](Self::resume).
    /// Async-signal-safe.
    pub fn interrupt(&self) {
        doorbells::interrupt_process();
    }

    /// Whether the process is interrupted.
    pub fn interrupted(&self) -> bool {
        doorbells::interruption().raised
    }

    /// Ends the interruption, so that waits block again.
    pub fn resume(&self) {
        doorbells::process().resume();
    }
}

impl Drop for Interrupt {
    fn drop(&mut self) {
        // Disarm the signals in the reverse order of arming.
        for signal in self.signals.iter().rev() {
            signals::disarm(*signal);
        }
    }
}

fn arm(signal: c_int) -> Result<(), ArmError> {
    // After a fault the thread cannot continue: returning from the handler would only raise the signal again.
    if FAULT_SIGNALS.contains(&signal) {
        return Err(ArmError::Fault(signal));
    }
    signals::arm(signal).map_err(|source| ArmError::Refused { signal, source })
}
