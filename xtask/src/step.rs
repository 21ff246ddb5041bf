//! Runs a build of cargo as one [`Step`] of a brief run.

use crate::progress::{self, Step};
use crate::run::{self, Failure};
use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

/// The first words of the lines in which cargo reports its progress.
const PROGRESS: [&str; 7] = ["Blocking", "Building", "Compiling", "Downloaded", "Downloading", "Finished", "Updating"];

/// Runs a command that has to succeed, and returns its standard output. A brief run shows the title, and prints only
/// warnings and errors. The step leaves no line if cargo has found nothing to do.
pub fn run(title: &str, command: &mut Command) -> Result<String, Failure> {
    let what = run::shown(command);
    command.stdin(Stdio::null()).stdout(Stdio::piped());
    if progress::is_brief() {
        command.stderr(Stdio::piped()).env("CARGO_TERM_COLOR", "never");
        command.env("CARGO_TERM_PROGRESS_WHEN", "always").env("CARGO_TERM_PROGRESS_WIDTH", "80");
    }
    let step = Step::begin(title);
    let mut child = command.spawn().map_err(|source| Failure::Start { what: what.clone(), source })?;
    let errors = child.stderr.take();
    let (ended, has_compiled) = std::thread::scope(|scope| {
        let follower = scope.spawn(|| errors.is_some_and(|errors| follow(errors, &step)));
        (child.wait_with_output(), follower.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    let ended = ended.map_err(|source| Failure::Start { what: what.clone(), source })?;
    if !ended.status.success() {
        return Err(Failure::Status { what, status: ended.status });
    }
    if has_compiled {
        step.end("ok", "");
    }
    Ok(String::from_utf8_lossy(&ended.stdout).into_owned())
}

/// Reads the standard error of a command to its end. Returns whether cargo has compiled anything.
fn follow(errors: impl Read, step: &Step) -> bool {
    let mut has_compiled = false;
    // Cargo ends each picture of its bar with a carriage return.
    for part in BufReader::new(errors).split(b'\r').map_while(Result::ok) {
        for line in String::from_utf8_lossy(&part).replace("\x1b[K", "").lines() {
            match line.split_whitespace().next() {
                None => {}
                Some("Building") => {
                    if let Some((done, total)) = progress::counts_in(line) {
                        step.set(done, total);
                    }
                }
                // Another cargo, such as that of an editor, may keep the folder for minutes.
                Some("Blocking") if !line.contains("package cache") => progress::notice(line),
                Some(word) if PROGRESS.contains(&word) => {
                    has_compiled |= word == "Compiling";
                    progress::detail(line);
                }
                Some(_) => progress::notice(line),
            }
        }
    }
    has_compiled
}
