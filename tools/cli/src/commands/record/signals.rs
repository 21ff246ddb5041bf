//! Signals that control the recorder. `docker stop` sends SIGTERM, and closing a terminal sends SIGHUP.

use shoal_bags::Control;
use shoal_client::ending_signals;
use signal_hook::consts::{SIGURG, SIGUSR1, SIGUSR2};
use signal_hook::iterator::Signals;

/// Starts a thread that turns signals into requests to the recorder.
pub fn forward_signals(control: Control) -> std::io::Result<()> {
    let mut signals = Signals::new(ending_signals().into_iter().chain([SIGURG, SIGUSR1, SIGUSR2]))?;
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever() {
            match signal {
                // A process ignores SIGURG by default, so it cannot kill a recorder that is still starting.
                SIGURG => control.report_failed_node(),
                SIGUSR1 => control.snapshot(),
                SIGUSR2 => control.toggle_pause(),
                _ => control.stop(),
            }
        }
    })?;
    Ok(())
}
