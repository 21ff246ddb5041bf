//! Keyboard controls of the player, as in `ros2 bag play`.
//!
//! The terminal is set to deliver each key at once, without echo. Ctrl-C, Ctrl-Z and output work as usual.

use nix::sys::signal::{SigSet, Signal};
use nix::sys::termios::{tcgetattr, tcsetattr, LocalFlags, SetArg, Termios};
use nix::unistd::{getpgrp, read, tcgetpgrp};
use shoal_bags::PlayControl;
use std::io::{stdin, IsTerminal};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// One key press changes the rate by this factor.
const RATE_STEP: f64 = 1.1;

/// A player in the background checks this often whether it is in the foreground again.
const POLL_PERIOD: Duration = Duration::from_millis(500);

/// The settings of the terminal while the program listens.
static LISTENING: Mutex<Option<Termios>> = Mutex::new(None);

/// Listens to the keyboard. Dropping this restores the terminal's settings.
pub struct Keyboard {
    before: Termios,
}

impl Keyboard {
    /// Starts a thread that reads keys. `None`: the input is not a terminal, or the player runs in the background.
    pub fn open(control: &PlayControl) -> Option<Keyboard> {
        if !stdin().is_terminal() || !is_in_foreground() {
            return None;
        }
        let before = tcgetattr(stdin()).ok()?;
        let mut listening = before.clone();
        listening.local_flags.remove(LocalFlags::ICANON | LocalFlags::ECHO);
        *LISTENING.lock().unwrap_or_else(PoisonError::into_inner) = Some(listening);
        let keyboard = Keyboard { before };
        reapply_settings();
        let control = control.clone();
        std::thread::Builder::new().name("keys".into()).spawn(move || listen(&control)).ok()?;
        Some(keyboard)
    }
}

impl Drop for Keyboard {
    fn drop(&mut self) {
        *LISTENING.lock().unwrap_or_else(PoisonError::into_inner) = None;
        if is_in_foreground() {
            let _ = tcsetattr(stdin(), SetArg::TCSANOW, &self.before);
        }
    }
}

/// Sets the terminal up again after the program was stopped.
pub fn reapply_settings() {
    let listening = LISTENING.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(listening) = listening.as_ref().filter(|_| is_in_foreground()) {
        let _ = tcsetattr(stdin(), SetArg::TCSANOW, listening);
    }
}

/// Whether the program runs in the foreground of its terminal.
fn is_in_foreground() -> bool {
    tcgetpgrp(stdin()).is_ok_and(|group| group == getpgrp())
}

fn listen(control: &PlayControl) {
    // Reading the terminal from the background would stop the program. With the signal blocked, reading fails.
    let _ = SigSet::from(Signal::SIGTTIN).thread_block();
    let mut keys = [0; 64];
    loop {
        match read(stdin(), &mut keys) {
            // The terminal is gone.
            Ok(0) => return,
            Ok(count) => handle_keys(&keys[..count], control),
            Err(_) if stdin().is_terminal() => std::thread::sleep(POLL_PERIOD),
            Err(_) => return,
        }
    }
}

/// A terminal sends an arrow as three bytes.
fn handle_keys(mut keys: &[u8], control: &PlayControl) {
    while let [first, rest @ ..] = keys {
        keys = rest;
        match (first, rest) {
            (b' ', _) => control.toggle_pause(),
            (0x1b, [b'[' | b'O', arrow, rest @ ..]) => {
                keys = rest;
                match arrow {
                    b'A' => control.change_rate(RATE_STEP),
                    b'B' => control.change_rate(1.0 / RATE_STEP),
                    b'C' => control.step(),
                    _ => {}
                }
            }
            _ => {}
        }
    }
}
