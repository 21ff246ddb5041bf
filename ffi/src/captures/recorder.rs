//! A recorder: runs `shoal record` as a child process, and sends it commands.

use std::ffi::OsStr;
use std::time::Instant;

use shoal_rmw::Outcome;

use super::program::{Exit, Program, Result};

/// The flush command, with the longest timeout that `shoal` accepts: a year. This process enforces the caller's own
/// timeout.
const FLUSH: &str = "flush 31536000";

pub struct Recorder {
    program: Program,
    /// The answer to a flush is still to come.
    is_flushing: bool,
}

impl Recorder {
    /// Returns once the recorder has subscribed to the publishers that exist now.
    pub fn start(folder: &OsStr, arguments: &[&OsStr]) -> Result<Recorder> {
        let output = [OsStr::new("--output"), folder].join(OsStr::new("="));
        let fixed = [OsStr::new("--commands"), OsStr::new("--quiet"), &output];
        let mut recorder =
            Recorder { program: Program::start("record", &[&fixed, arguments].concat())?, is_flushing: false };
        recorder.run_command("join")?;
        Ok(recorder)
    }

    /// Returns once the recorder has carried out the command.
    pub fn run_command(&mut self, command: &str) -> Result<()> {
        self.program.check_process()?;
        if self.is_flushing {
            self.is_flushing = false;
            // Discard the answer to the unfinished flush. If that was a disk error, the next flush reports it again.
            let _ = self.program.answer();
        }
        self.program.send(command)?;
        self.program.answer().map(drop)
    }

    /// Waits until all messages published so far are on disk, at most until `deadline`.
    pub fn flush(&mut self, deadline: Option<Instant>) -> Result<Outcome> {
        self.program.check_process()?;
        // Finish an earlier flush, and then send a new one. The answer to an earlier flush does not cover the messages
        // that were sent after that flush began.
        if self.is_flushing {
            let outcome = self.wait_for_flush(deadline)?;
            if outcome != Outcome::Ready {
                return Ok(outcome);
            }
        }
        self.program.send(FLUSH)?;
        self.is_flushing = true;
        self.wait_for_flush(deadline)
    }

    fn wait_for_flush(&mut self, deadline: Option<Instant>) -> Result<Outcome> {
        match self.program.wait(deadline) {
            Outcome::Ready => {
                self.is_flushing = false;
                self.program.answer()
            }
            other => Ok(other),
        }
    }

    /// Closes the bag, and logs the recorder's warnings. A failure is logged too, because a destructor hides it.
    pub fn close(mut self) -> Result<()> {
        let closed = self.program.end().and_then(|exit| match exit {
            Exit::Finished(warnings) => Ok(warnings),
            Exit::Killed(how) => Err(format!("{how}, without closing the bag; run `shoal repair`")),
        });
        let (Ok(text) | Err(text)) = &closed;
        for warning in text.lines() {
            crate::log::warn(warning);
        }
        closed.map(drop)
    }
}
