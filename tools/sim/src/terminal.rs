//! Messages and progress on the standard error.

use parking_lot::{Mutex, MutexGuard};
use std::fmt::Display;
use std::io::{IsTerminal, Write, stderr};
use std::time::{Duration, Instant};

/// What the last line of the terminal holds.
#[derive(PartialEq)]
enum LastLine {
    Nothing,
    Progress,
    /// The command has not finished this line yet.
    Output,
}

static LAST_LINE: Mutex<LastLine> = Mutex::new(LastLine::Nothing);

fn without_progress() -> MutexGuard<'static, LastLine> {
    let mut line = LAST_LINE.lock();
    if *line == LastLine::Progress {
        let _ = stderr().write_all(b"\r\x1b[K");
        *line = LastLine::Nothing;
    }
    line
}

pub fn erase_progress() {
    drop(without_progress());
}

/// Prints a message of `shoal sim`.
pub fn print(text: impl Display) {
    let _line = without_progress();
    let _ = stderr().write_all(format!("shoal sim: {text}\n").as_bytes());
}

/// Prints output of the command.
pub fn print_output(to: &mut dyn Write, bytes: &[u8]) -> std::io::Result<()> {
    *without_progress() = if bytes.ends_with(b"\n") { LastLine::Nothing } else { LastLine::Output };
    to.write_all(bytes).and_then(|()| to.flush())
}

/// Shows progress: in one line that changes on a terminal, and otherwise in a new line every ten seconds.
pub struct Progress {
    is_terminal: bool,
    /// `None` if no progress is wanted.
    next: Option<Instant>,
}

impl Progress {
    pub fn new(is_wanted: bool) -> Self {
        let is_terminal = stderr().is_terminal();
        Self { is_terminal, next: is_wanted.then(|| Instant::now() + Self::period(is_terminal)) }
    }

    fn period(is_terminal: bool) -> Duration {
        Duration::from_millis(if is_terminal { 500 } else { 10_000 })
    }

    pub fn update(&mut self, text: impl FnOnce() -> String) {
        if self.next.is_none_or(|next| Instant::now() < next) {
            return;
        }
        self.next = Some(Instant::now() + Self::period(self.is_terminal));
        if !self.is_terminal {
            return print(text());
        }
        let mut line = without_progress();
        if *line == LastLine::Nothing {
            // Wrapping is switched off, because only one line can be erased.
            let _ = write!(stderr(), "\x1b[?7lshoal sim: {}\x1b[?7h", text());
            *line = LastLine::Progress;
        }
    }
}
