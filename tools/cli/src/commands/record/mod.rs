//! `shoal record`: runs the recorder of `shoal-bags`, and passes on the signals and commands that control it.
//!
//! Start at [`run`]. `options` is the command line, and `output` prints the events and the summary.

mod options;
mod output;

pub use options::Options;

use crate::commands::tail::name;
use crate::format::plain_json;
use crate::problem::Problem;
use crate::seconds::from_zero;
use crate::{frames, parent, place, ros2_compat};
use output::Reporter;
use parking_lot::{Condvar, Mutex};
use serde_json::json;
use shoal_bags::{Control, End, Error, Recorder};
use shoal_client::ending_signals;
use shoal_rmw::Outcome;
use signal_hook::consts::{SIGURG, SIGUSR1, SIGUSR2};
use signal_hook::iterator::Signals;
use std::io::{Write, stdin, stdout};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::time::Duration;

pub fn run(place: &place::Options, options: &Options, matches: &clap::ArgMatches) -> Result<(), Problem> {
    // A parent program reports each line that we print as a warning, so print no advice for it.
    let is_for_a_program = options.frames.is_some();
    if is_for_a_program {
        parent::drop_inherited_state()?;
    } else {
        ros2_compat::explain_dash_d(Some(place.domain()));
    }
    let record_options = options.resolve(place.joinable()?, matches)?;
    let has_snapshots = record_options.has_snapshots();
    let writes_only_snapshots = record_options.snapshots.is_some();
    let is_black_box = record_options.black_box.is_some();
    let recorder = Recorder::new(record_options).map_err(|error| match error {
        Error::DiskFull { path, free } => Problem::DiskFull { folder: path, free },
        error => error.into(),
    })?;
    forward_signals(recorder.control())?;
    if is_black_box {
        // The error is ignored: a service manager that misses the notification reports its own time-out.
        let _ = report_ready();
    }
    let pending = Arc::new(PendingCommand::default());
    if options.commands {
        Commands { control: recorder.control(), has_snapshots, in_frames: options.frames.is_some() }
            .spawn(Arc::clone(&pending))?;
    }
    let mut reporter = Reporter::new(options.is_quiet());
    let report = recorder.run(&mut |event| reporter.on_event(&event));
    if !is_for_a_program {
        reporter.advise(&report, place.domain(), writes_only_snapshots);
    }
    reporter.close(&report);
    pending.wait();
    if options.json {
        writeln!(stdout(), "{}", plain_json(&output::as_json(&report)))?;
    }
    match report.end {
        End::Stopped if !report.is_complete => Err(Problem::NotAllRecorded),
        End::Stopped => Ok(()),
        End::DiskFull(free) => Err(Problem::DiskFull { folder: report.folder, free }),
        End::Failed(error) => Err(error.into()),
    }
}

/// Starts a thread that turns signals into requests to the recorder. `docker stop` sends SIGTERM, and closing a
/// terminal sends SIGHUP.
fn forward_signals(control: Control) -> std::io::Result<()> {
    let mut signals = Signals::new(ending_signals().into_iter().chain([SIGURG, SIGUSR1, SIGUSR2]))?;
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever() {
            match signal {
                // SIGURG is ignored by default, so it cannot kill a recorder that has no handler yet.
                SIGURG => control.report_failed_node(),
                SIGUSR1 => control.snapshot(),
                SIGUSR2 => control.toggle_pause(),
                _ => control.stop(),
            }
        }
    })?;
    Ok(())
}

/// Sends the message of `sd_notify(3)`, if this process is a service with `Type=notify`. The services that systemd
/// starts after the recorder then lose none of their first messages.
fn report_ready() -> std::io::Result<()> {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return Ok(()) };
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(&socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address).map(drop)
}

/// How long the process waits at its exit for the parent program to read the last answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a command has not been answered yet.
#[derive(Default)]
struct PendingCommand(Mutex<bool>, Condvar);

impl PendingCommand {
    fn set(&self, is_pending: bool) {
        *self.0.lock() = is_pending;
        self.1.notify_all();
    }

    /// Waits for the answer, so that the process does not end before the client has the reason why its command failed.
    fn wait(&self) {
        self.1.wait_while_for(&mut self.0.lock(), |is_pending| *is_pending, ANSWER_TIMEOUT);
    }
}

/// Commands from the program that has started the recorder. Each is one line, and is answered once it is carried out.
struct Commands {
    control: Control,
    has_snapshots: bool,
    /// The answers are frames (`crate::frames`), and not lines of JSON.
    in_frames: bool,
}

impl Commands {
    /// Starts a thread that carries out the commands from the standard input. At end of input, the recording stops.
    fn spawn(self, pending: Arc<PendingCommand>) -> std::io::Result<()> {
        std::thread::Builder::new().name("commands".into()).spawn(move || {
            let _ = stdin().lines().map_while(Result::ok).try_for_each(|line| {
                pending.set(true);
                let answered = self.answer(&line);
                pending.set(false);
                answered
            });
            self.control.stop();
        })?;
        Ok(())
    }

    fn answer(&self, line: &str) -> std::io::Result<()> {
        let mut answer = match self.run(line).map(name) {
            answer if self.in_frames => return frames::end(&mut stdout().lock(), answer),
            Ok(outcome) => json!({ "outcome": outcome }),
            Err(error) => json!({ "error": error }),
        };
        let losses = self.control.losses();
        if !losses.dropped.is_empty() {
            answer["dropped"] = json!(losses.dropped);
        }
        if !losses.failed.is_empty() {
            answer["not_recorded"] = json!(losses.failed);
        }
        writeln!(stdout(), "{}", plain_json(&answer))
    }

    fn run(&self, line: &str) -> Result<Outcome, String> {
        if let Some(budget) = line.strip_prefix("flush ") {
            return self.control.flush(from_zero(budget)?).map_err(|error| error.to_string());
        }
        match (line, self.has_snapshots) {
            ("join", _) => {}
            ("pause", _) => self.control.pause(),
            ("resume", _) => self.control.resume(),
            ("snapshot", true) => self.control.confirmed_snapshot().map_err(|error| error.to_string())?,
            ("snapshot", false) => {
                return Err("this recorder keeps no snapshot; start it with --snapshot SECONDS".into());
            }
            ("split", false) => self.control.split(),
            ("split", true) => {
                return Err("with --snapshot or --black-box there is no file to split; ask for a snapshot".into());
            }
            _ => {
                return Err(format!(
                    "'{line}' is no command; say: flush SECONDS, pause, resume, snapshot, split or join"
                ));
            }
        }
        self.control.confirm().map(|()| Outcome::Ready).map_err(|error| error.to_string())
    }
}
