//! Commands from the program that has started a recorder. Each command is one line, and is answered once it is carried out.

use crate::commands::tail::name;
use crate::format::plain_json;
use crate::frames;
use crate::seconds::from_zero;
use serde_json::json;
use shoal_bags::Control;
use shoal_rmw::Outcome;
use std::io::{stdin, stdout, Write};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// How long a recorder that has ended waits for a program that does not read its answers.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a command has not been answered yet.
#[derive(Default)]
pub struct Pending(Mutex<bool>, Condvar);

impl Pending {
    fn set(&self, is_pending: bool) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = is_pending;
        self.1.notify_all();
    }

    /// Waits for the answer, so that the process does not end before the client has the reason why its command failed.
    pub fn wait(&self) {
        let is_pending = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        drop(self.1.wait_timeout_while(is_pending, ANSWER_TIMEOUT, |is_pending| *is_pending));
    }
}

pub struct Commands {
    pub control: Control,
    pub has_snapshots: bool,
    /// The answers are frames (`crate::frames`), and not lines of JSON.
    pub in_frames: bool,
}

impl Commands {
    /// Starts a thread that carries out the commands from the standard input. The recording ends with that input.
    pub fn spawn(self, pending: Arc<Pending>) -> std::io::Result<()> {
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
                return Err("this recorder keeps no snapshot; start it with --snapshot SECONDS".into())
            }
            ("split", false) => self.control.split(),
            ("split", true) => {
                return Err("with --snapshot or --black-box there is no file to split; ask for a snapshot".into())
            }
            _ => {
                return Err(format!(
                    "'{line}' is no command; say: flush SECONDS, pause, resume, snapshot, split or join"
                ))
            }
        }
        self.control.confirm().map(|()| Outcome::Ready).map_err(|error| error.to_string())
    }
}
