//! Signals that control the player.

use super::keys;
use shoal_bags::PlayControl;
use shoal_client::ending_signals;
use signal_hook::consts::{SIGCONT, SIGUSR2};
use signal_hook::iterator::Signals;

/// Starts a thread that turns signals into requests to the player.
pub fn forward_signals(control: PlayControl) -> std::io::Result<()> {
    let mut signals = Signals::new(ending_signals().into_iter().chain([SIGCONT, SIGUSR2]))?;
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever() {
            match signal {
                // The shell may have changed the terminal's settings while the player was stopped.
                SIGCONT => keys::reapply_settings(),
                SIGUSR2 => control.toggle_pause(),
                _ => control.stop(),
            }
        }
    })?;
    Ok(())
}
