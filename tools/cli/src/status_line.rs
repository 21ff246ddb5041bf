//! Prints to the standard error: ordinary lines, warnings and, in a terminal, a status line that is overwritten.

use crate::format::{fit, plain_lines, width};
use crate::frames;
use nix::sys::signal::Signal;
use nix::unistd::{getpgrp, tcgetpgrp};
use std::io::{IsTerminal, Write, stderr};

/// The status line. Write errors are ignored, so the program continues if the terminal is gone.
pub struct StatusLine {
    in_terminal: bool,
}

impl StatusLine {
    pub fn new() -> StatusLine {
        StatusLine { in_terminal: stderr().is_terminal() && !frames::has_client() && !is_background_job_of_a_script() }
    }

    /// Prints a permanent line above the status line.
    pub fn print(&self, text: &str) {
        self.show("");
        frames::warn(text);
    }

    /// Overwrites the status line, unless another job is in the foreground of the terminal.
    pub fn show(&self, text: &str) {
        if self.in_terminal && tcgetpgrp(stderr()) == Ok(getpgrp()) {
            let _ = write!(stderr(), "\r\x1b[K{}", fit(text, width() - 1));
        }
    }
}

/// Prints the warnings of the middleware, which a ROS node would log: for example, that the domain's files were removed.
struct Warnings;

impl log::Log for Warnings {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target().starts_with("shoal")
    }

    fn log(&self, record: &log::Record<'_>) {
        if self.enabled(record.metadata()) {
            StatusLine::new().print(&format!("warning: {}", plain_lines(&record.args().to_string())));
        }
    }

    fn flush(&self) {}
}

pub fn show_warnings() {
    if log::set_logger(&Warnings).is_ok() {
        log::set_max_level(log::LevelFilter::Warn);
    }
}

/// A shell without job control keeps `command &` in its own process group, but starts the command with SIGQUIT ignored.
fn is_background_job_of_a_script() -> bool {
    shoal_shm::procfs::ignores_signal(Signal::SIGQUIT as i32) && !std::io::stdin().is_terminal()
}
