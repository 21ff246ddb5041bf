//! What a run prints while it works.
//!
//! By default that is every line of every build and test. After [`set_brief`], a terminal shows a bar for each running
//! step, a step that has ended leaves one line, and only failures have details.

use crate::paths;
use crate::run::{self, Failure};
use indicatif::{MultiProgress, ProgressBar, ProgressStyle};
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// Exists in a brief run.
static SCREEN: OnceLock<Screen> = OnceLock::new();

struct Screen {
    bars: MultiProgress,
    log: Option<File>,
}

/// The file that gets the lines which a brief run does not print.
pub fn log() -> PathBuf {
    paths::target().join("xtask.log")
}

/// Makes the rest of this run brief.
pub fn set_brief() {
    SCREEN.get_or_init(|| Screen { bars: MultiProgress::new(), log: File::create(log()).ok() });
}

/// Whether [`set_brief`] was called.
pub fn is_brief() -> bool {
    SCREEN.get().is_some()
}

/// Prints a line that the user always has to see.
pub fn notice(line: &str) {
    match SCREEN.get() {
        Some(screen) => screen.bars.suspend(|| println!("{line}")),
        None => println!("{line}"),
    }
}

/// Prints a line, or in a brief run writes it to the [`log`].
pub fn detail(line: &str) {
    match SCREEN.get() {
        // A run does not fail for its log.
        Some(screen) => drop(screen.log.as_ref().map(|mut log| log.write_all(format!("{line}\n").as_bytes()))),
        None => println!("{line}"),
    }
}

/// Work that takes a while. It is shown only in a brief run.
pub struct Step {
    title: String,
    start: Instant,
    bar: ProgressBar,
}

impl Step {
    /// Shows the title and the time until the step is dropped.
    pub fn begin(title: &str) -> Step {
        let mut bar = ProgressBar::hidden();
        if let Some(screen) = SCREEN.get() {
            bar = screen.bars.add(ProgressBar::no_length().with_style(style("")).with_prefix(title.to_owned()));
            bar.enable_steady_tick(Duration::from_millis(500));
        }
        Step { title: title.to_owned(), start: Instant::now(), bar }
    }

    /// Shows how much of the work is done.
    pub fn set(&self, done: u64, total: u64) {
        if self.bar.length().is_none() {
            self.bar.set_style(style(" [{bar:24}] {pos}/{len}"));
        }
        self.bar.set_length(total);
        self.bar.set_position(done);
    }

    /// Removes the bar, and leaves a line with the `verdict` and the `result`.
    pub fn end(&self, verdict: &str, result: &str) {
        self.bar.finish_and_clear();
        if is_brief() {
            notice(&format!("{verdict:4} {:4} s  {}{result}", self.start.elapsed().as_secs(), self.title));
        }
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn style(counts: &str) -> ProgressStyle {
    let template = format!("     {{elapsed:>6}}  {{prefix:28}}{counts}");
    ProgressStyle::with_template(&template).expect("the template is valid").progress_chars("=> ")
}

/// The counts in a line of cargo's progress bar: the first word like `12/345`.
pub fn counts_in(line: &str) -> Option<(u64, u64)> {
    line.split([' ', ':']).find_map(|word| {
        let (done, total) = word.split_once('/')?;
        Some((done.parse().ok()?, total.parse().ok()?))
    })
}

/// The first words of the lines in which cargo reports its progress.
const PROGRESS: [&str; 7] = ["Blocking", "Building", "Compiling", "Downloaded", "Downloading", "Finished", "Updating"];

/// Runs a build that has to succeed as one [`Step`], and returns its standard output. A brief run shows the title, and
/// prints only warnings and errors. The step leaves no line if cargo has found nothing to do.
pub fn run_cargo(title: &str, command: &mut Command) -> Result<String, Failure> {
    let what = run::command_line(command);
    command.stdin(Stdio::null()).stdout(Stdio::piped());
    if is_brief() {
        command.stderr(Stdio::piped()).env("CARGO_TERM_COLOR", "never");
        command.env("CARGO_TERM_PROGRESS_WHEN", "always").env("CARGO_TERM_PROGRESS_WIDTH", "80");
    }
    let step = Step::begin(title);
    let mut child = command.spawn().map_err(|source| Failure::Start { what: what.clone(), source })?;
    let errors = child.stderr.take();
    let (ended, has_compiled) = std::thread::scope(|scope| {
        let reader = scope.spawn(|| errors.is_some_and(|errors| show_progress(errors, &step)));
        (child.wait_with_output(), reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    let ended = ended.map_err(|source| Failure::Start { what: what.clone(), source })?;
    if !ended.status.success() {
        return Err(Failure::Status { what, status: ended.status });
    }
    if has_compiled {
        step.end("ok", "");
    }
    Ok(String::from_utf8_lossy_owned(ended.stdout))
}

/// Reads the standard error of a command to its end. Returns whether cargo has compiled anything.
fn show_progress(errors: impl Read, step: &Step) -> bool {
    let mut has_compiled = false;
    // Cargo ends each picture of its bar with a carriage return.
    for part in BufReader::new(errors).split(b'\r').map_while(Result::ok) {
        for line in String::from_utf8_lossy(&part).replace("\x1b[K", "").lines() {
            match line.split_whitespace().next() {
                None => {}
                Some("Building") => {
                    if let Some((done, total)) = counts_in(line) {
                        step.set(done, total);
                    }
                }
                // Another cargo, such as that of an editor, may keep the folder for minutes.
                Some("Blocking") if !line.contains("package cache") => notice(line),
                Some(word) if PROGRESS.contains(&word) => {
                    has_compiled |= word == "Compiling";
                    detail(line);
                }
                Some(_) => notice(line),
            }
        }
    }
    has_compiled
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counts_of_cargo_are_read() {
        assert_eq!(counts_in("    Building [==>     ] 12/345: syn, shoal-shm(build)"), Some((12, 345)));
        assert_eq!(counts_in("   Compiling xtask v0.4.0 (/home/a/xtask)"), None);
    }
}
