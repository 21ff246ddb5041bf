//! Commands from the program that has started a recorder. Each is a line, and gets its answer when it is done.

use crate::seconds::from_zero;
use crate::tail::name;
use crate::{frames, plain};
use serde_json::json;
use shoal_capture::Control;
use shoal_rmw::Outcome;
use std::io::{stdin, stdout, Write};

pub struct Commands {
    pub control: Control,
    pub has_snapshots: bool,
    /// The answers are frames for the plugin, and not lines of JSON.
    pub in_frames: bool,
}

impl Commands {
    /// Has a thread of its own obey the standard input. Where that ends, the program has gone, and the recording ends.
    pub fn obey(self) -> std::io::Result<()> {
        std::thread::Builder::new().name("commands".into()).spawn(move || {
            let _ = stdin().lines().map_while(Result::ok).try_for_each(|line| self.answer(&line));
            self.control.stop();
        })?;
        Ok(())
    }

    fn answer(&self, line: &str) -> std::io::Result<()> {
        let answer = match self.run(line).map(name) {
            answer if self.in_frames => return frames::end(&mut stdout(), answer),
            Ok(outcome) => json!({ "outcome": outcome }),
            Err(error) => json!({ "error": error }),
        };
        writeln!(stdout(), "{}", plain::json(&answer))
    }

    fn run(&self, line: &str) -> Result<Outcome, String> {
        if let Some(budget) = line.strip_prefix("flush ") {
            return self.control.flush(from_zero(budget)?).map_err(|error| error.to_string());
        }
        match (line, self.has_snapshots) {
            ("join", _) => {}
            ("pause", _) => self.control.pause(),
            ("resume", _) => self.control.resume(),
            ("snapshot", true) => self.control.snapshot(),
            ("snapshot", false) => {
                return Err("this recorder keeps no snapshot; start it with --snapshot SECONDS".into())
            }
            ("split", false) => self.control.split(),
            ("split", true) => return Err("with --snapshot there is no file to split; ask for a snapshot".into()),
            _ => {
                return Err(format!(
                    "'{line}' is no command; say: flush SECONDS, pause, resume, snapshot, split or join"
                ))
            }
        }
        self.control.confirm().map(|()| Outcome::Ready).map_err(|error| error.to_string())
    }
}
