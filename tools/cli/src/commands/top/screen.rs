//! Draws coloured lines on the terminal, and restores the terminal after a key, an error, a panic or a signal.

use crate::format::width_of;
use crossterm::cursor::{Hide, MoveTo, Show};
use crossterm::event::{Event, KeyEvent, KeyEventKind, poll, read};
use crossterm::style::{Attribute, Color, SetAttribute, SetForegroundColor};
use crossterm::terminal::{
    BeginSynchronizedUpdate, Clear, ClearType, DisableLineWrap, EnableLineWrap, EndSynchronizedUpdate,
    EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode, size,
};
use crossterm::{execute, queue};
use nix::sys::signal::{Signal, raise};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::Signals;
use std::fs::File;
use std::io::{Result, Write, stdout};
use std::os::fd::AsFd;
use std::time::Instant;

/// The colour of a line, by its meaning.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Tone {
    Plain,
    Heading,
    /// A problem: messages do not arrive.
    Bad,
    /// Something may become a problem.
    Warning,
    /// A topic or node without traffic, or a hint.
    Faint,
}

#[derive(Clone, Debug)]
pub struct Line {
    pub text: String,
    pub tone: Tone,
}

impl Line {
    pub fn new(text: impl Into<String>, tone: Tone) -> Line {
        Line { text: text.into(), tone }
    }

    /// The text with the escape sequences for its tone. With `NO_COLOR`, problems are only bold.
    pub fn coloured(&self) -> String {
        let colours = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let colour = |colour: Color| if colours { SetForegroundColor(colour).to_string() } else { String::new() };
        let bold = SetAttribute(Attribute::Bold).to_string();
        let begin = match self.tone {
            Tone::Plain => return self.text.clone(),
            Tone::Heading => bold,
            Tone::Bad => colour(Color::Red) + &bold,
            Tone::Warning => colour(Color::Yellow),
            Tone::Faint => SetAttribute(Attribute::Dim).to_string(),
        };
        format!("{begin}{}{}", self.text, SetAttribute(Attribute::Reset))
    }
}

pub fn can_move_cursor() -> bool {
    std::env::var_os("TERM").is_some_and(|name| !name.is_empty() && name != "dumb")
}

/// The terminal in raw mode with the alternate screen. Dropping this value restores the terminal.
pub struct Screen;

/// The result of a wait for input.
pub enum Input {
    /// The wait has timed out.
    Nothing,
    Key(KeyEvent),
    Resized,
}

impl Screen {
    pub fn open() -> Result<Screen> {
        end_on_signals()?;
        // Restore the terminal before a panic prints its message. The message would disappear with the alternate
        // screen.
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            restore();
            print(info);
        }));
        take_over()?;
        Ok(Screen)
    }

    /// The number of columns and rows.
    pub fn size(&self) -> (usize, usize) {
        size().map_or((80, 24), |(width, height)| (width.into(), height.into()))
    }

    pub fn draw(&self, lines: &[Line]) -> Result<()> {
        let (width, _) = self.size();
        let mut out = stdout().lock();
        queue!(out, BeginSynchronizedUpdate)?;
        for (row, line) in (0..).zip(lines) {
            queue!(out, MoveTo(0, row))?;
            write!(out, "{}", line.coloured())?;
            // After a full line the cursor is on the last character, which clearing would remove.
            if width_of(&line.text) < width {
                queue!(out, Clear(ClearType::UntilNewLine))?;
            }
        }
        if let Ok(below) = u16::try_from(lines.len()) {
            queue!(out, MoveTo(0, below))?;
        }
        if lines.len() < self.size().1 {
            queue!(out, Clear(ClearType::FromCursorDown))?;
        }
        queue!(out, EndSynchronizedUpdate)?;
        out.flush()
    }

    /// Waits for a key or a change of size, at most until `until`.
    pub fn wait(&self, until: Instant) -> Result<Input> {
        while poll(until.saturating_duration_since(Instant::now()))? {
            match read()? {
                Event::Key(key) if key.kind != KeyEventKind::Release => return Ok(Input::Key(key)),
                Event::Resize(..) => return Ok(Input::Resized),
                _ => {}
            }
        }
        Ok(Input::Nothing)
    }

    /// Restores the terminal and stops the process, as Ctrl-Z does. Takes the terminal over again after `fg`.
    pub fn suspend(&self) -> Result<()> {
        restore();
        raise(Signal::SIGTSTP)?;
        take_over()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore();
    }
}

fn take_over() -> Result<()> {
    enable_raw_mode()?;
    execute!(stdout(), EnterAlternateScreen, Hide, DisableLineWrap)
}

/// Restores the terminal. Errors are ignored, because the terminal may be closed already.
fn restore() {
    // Write without the lock of the standard output: the thread that holds it may be waiting for the terminal.
    if let Ok(out) = stdout().as_fd().try_clone_to_owned() {
        let mut out = File::from(out);
        let _ = execute!(out, EnableLineWrap, Show, LeaveAlternateScreen);
    }
    let _ = disable_raw_mode();
}

/// Starts a thread that restores the terminal and exits when a signal arrives. The main thread cannot do that, because
/// it may be blocked on a terminal that is closed.
fn end_on_signals() -> Result<()> {
    let mut signals = Signals::new([SIGHUP, SIGINT, SIGQUIT, SIGTERM])?;
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever() {
            restore();
            let _ = signal_hook::low_level::emulate_default_handler(signal);
        }
    })?;
    Ok(())
}
