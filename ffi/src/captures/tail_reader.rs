//! Reads a bag file that is still being recorded, for `shoal_follower_t`. This runs `shoal tail` as a child process,
//! which answers each request with the messages that are in the file by then.

use std::ffi::{CStr, OsStr};
use std::time::Instant;

use shoal_rmw::{Outcome, is_interrupted};

use super::program::{Frame, Program, Result, until_next_poll};

pub struct Message<'a> {
    pub topic: &'a CStr,
    pub type_name: &'a CStr,
    pub log_time: u64,
    pub publish_time: u64,
    pub sequence: u32,
    pub data: &'a [u8],
}

pub struct TailReader {
    program: Program,
    /// A request was sent to the child, and the end of its answer has not been read yet.
    is_request_pending: bool,
    /// How the file has ended, or why the rest of the file cannot be read.
    end: Option<Result<Outcome>>,
}

impl TailReader {
    pub fn open(path: &OsStr) -> Result<TailReader> {
        let mut program = Program::start("tail", &[OsStr::new("--"), path])?;
        program.answer()?;
        Ok(TailReader { program, is_request_pending: false, end: None })
    }

    /// Waits for the recorder to write a message, at most until `deadline`. [`Outcome::Ready`]: there is a
    /// [`message`](Self::message).
    pub fn advance(&mut self, deadline: Option<Instant>) -> Result<Outcome> {
        self.program.check_process()?;
        // An answer that began before this call may lack messages that were flushed since. This call therefore reports
        // a timeout only after an answer that it has requested itself.
        let mut is_fresh = false;
        while !is_interrupted() {
            if let Some(end) = &self.end {
                return end.clone();
            }
            if !self.is_request_pending {
                self.program.send("next")?;
                self.is_request_pending = true;
                is_fresh = true;
            }
            if self.program.wait(None) == Outcome::Interrupted {
                break;
            }
            let Frame::End(answer) = self.program.next_frame() else { return Ok(Outcome::Ready) };
            self.is_request_pending = false;
            match (answer, until_next_poll(deadline)) {
                (Ok(Outcome::TimedOut), _) if !is_fresh => {}
                (Ok(Outcome::TimedOut), pause) if pause.is_zero() => return Ok(Outcome::TimedOut),
                (Ok(Outcome::TimedOut), pause) => std::thread::sleep(pause),
                (last, _) => self.end = Some(last),
            }
        }
        Ok(Outcome::Interrupted)
    }

    /// The message that [`advance`](Self::advance) has found. `None`: the child has sent too few bytes for it.
    pub fn message(&self) -> Option<Message<'_>> {
        let (log_time, rest) = self.program.body.split_first_chunk()?;
        let (publish_time, rest) = rest.split_first_chunk()?;
        let (sequence, rest) = rest.split_first_chunk()?;
        let (topic, rest) = split_c_string(rest)?;
        let (type_name, data) = split_c_string(rest)?;
        let [log_time, publish_time] = [*log_time, *publish_time].map(u64::from_le_bytes);
        Some(Message { topic, type_name, log_time, publish_time, sequence: u32::from_le_bytes(*sequence), data })
    }
}

fn split_c_string(bytes: &[u8]) -> Option<(&CStr, &[u8])> {
    let text = CStr::from_bytes_until_nul(bytes).ok()?;
    Some((text, &bytes[text.count_bytes() + 1..]))
}
