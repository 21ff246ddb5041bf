//! `shoal play`: runs the player of `shoal-bags`, and passes on the signals and keys that control it.
//!
//! Start at [`run`]. `options` is the command line, and `output` prints the events and the summary.

mod options;
mod output;

pub use options::Options;

use crate::format::plain_json;
use crate::problem::Problem;
use crate::{place, ros2_compat};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};
use nix::unistd::{getpgrp, read, tcgetpgrp};
use output::Reporter;
use parking_lot::Mutex;
use shoal_bags::{PlayControl, PlayEnd, PlayEvent, PlayReport, Player, Undelivered};
use shoal_client::ending_signals;
use signal_hook::consts::{SIGCONT, SIGUSR2};
use signal_hook::iterator::Signals;
use std::io::{IsTerminal, Write, stdin};
use std::time::Duration;

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    ros2_compat::explain_dash_d(Some(place.domain()));
    let mut player = Player::new(options.resolve(place.joinable()?)?)?;
    let keyboard = if options.disable_keyboard_controls { None } else { Keyboard::open(&player.control()) };
    forward_signals(player.control())?;
    let reporter = Reporter::new(options.is_quiet());
    let mut warnings = ros2_compat::option_warnings();
    let report = player.run(&mut |event| {
        reporter.on_event(&event);
        if let PlayEvent::Warning(text) = event {
            warnings.push(text);
        }
    })?;
    reporter.close(&report);
    drop(keyboard);
    let outcome = outcome_of(&report);
    if report.end != PlayEnd::Finished {
        player.abandon(outcome.is_ok());
    }
    if options.json {
        // A closed pipe must not turn a loss into success.
        let _ = writeln!(std::io::stdout(), "{}", plain_json(&output::summary(&report, &warnings)));
    }
    outcome
}

fn outcome_of(report: &PlayReport) -> Result<(), Problem> {
    if report.end == PlayEnd::Failed {
        Err(Problem::RunFailed)
    } else if report.end == PlayEnd::Incomplete || report.behind > 0 || !report.unsent.is_empty() {
        Err(Problem::NotAllPlayed)
    } else if report.unmatched > 0 || report.undelivered.iter().any(Undelivered::is_loss) {
        Err(Problem::NotAllDelivered)
    } else if report.end == PlayEnd::Finished && report.messages == 0 {
        Err(Problem::NothingPlayed)
    } else {
        Ok(())
    }
}

/// Starts a thread that turns signals into requests to the player.
fn forward_signals(control: PlayControl) -> std::io::Result<()> {
    let mut signals = Signals::new(ending_signals().into_iter().chain([SIGCONT, SIGUSR2]))?;
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever() {
            match signal {
                // The shell may have changed the terminal's settings while the player was stopped.
                SIGCONT => reapply_settings(),
                SIGUSR2 => control.toggle_pause(),
                _ => control.stop(),
            }
        }
    })?;
    Ok(())
}

/// One key press changes the rate by this factor.
const RATE_STEP: f64 = 1.1;

/// A player in the background checks this often whether it is in the foreground again.
const POLL_PERIOD: Duration = Duration::from_millis(500);

/// The terminal settings for reading keys, which `reapply_settings` restores after a SIGCONT.
static KEY_SETTINGS: Mutex<Option<Termios>> = Mutex::new(None);

/// The keyboard controls of `ros2 bag play`. The terminal is set to deliver each key at once, without echo; Ctrl-C,
/// Ctrl-Z and output work as usual. Dropping this restores the terminal's settings.
struct Keyboard {
    original: Termios,
}

impl Keyboard {
    /// Starts a thread that reads keys. `None`: the input is not a terminal, or the player runs in the background.
    fn open(control: &PlayControl) -> Option<Keyboard> {
        if !stdin().is_terminal() || !is_in_foreground() {
            return None;
        }
        let original = tcgetattr(stdin()).ok()?;
        let mut settings = original.clone();
        settings.local_flags.remove(LocalFlags::ICANON | LocalFlags::ECHO);
        *KEY_SETTINGS.lock() = Some(settings);
        let keyboard = Keyboard { original };
        reapply_settings();
        let control = control.clone();
        std::thread::Builder::new().name("keys".into()).spawn(move || listen(&control)).ok()?;
        Some(keyboard)
    }
}

impl Drop for Keyboard {
    fn drop(&mut self) {
        *KEY_SETTINGS.lock() = None;
        if is_in_foreground() {
            let _ = tcsetattr(stdin(), SetArg::TCSANOW, &self.original);
        }
    }
}

/// Sets the terminal up again after the program was stopped.
fn reapply_settings() {
    let settings = KEY_SETTINGS.lock();
    if let Some(settings) = settings.as_ref().filter(|_| is_in_foreground()) {
        let _ = tcsetattr(stdin(), SetArg::TCSANOW, settings);
    }
}

fn is_in_foreground() -> bool {
    tcgetpgrp(stdin()).is_ok_and(|group| group == getpgrp())
}

fn listen(control: &PlayControl) {
    // A read from the background raises SIGTTIN, which stops the program. With the signal blocked, the read just fails.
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

/// Handles space and the arrow keys. An arrow is an escape sequence that ends in `A` (up), `B` (down) or `C` (right).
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
