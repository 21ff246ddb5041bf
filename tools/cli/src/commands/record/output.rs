//! The output during a recording: a line for each event and, in a terminal, a status line with the progress.

use crate::format::{bytes, count};
use crate::status_line::StatusLine;
use serde_json::{Value, json};
use shoal_bags::{End, Event, Progress, Report};
use shoal_client::quoted;

/// Prints the recorder's events. If the terminal is gone, recording continues.
pub struct Reporter {
    quiet: bool,
    line: StatusLine,
    previous: Progress,
}

impl Reporter {
    pub fn new(quiet: bool) -> Reporter {
        Reporter { quiet, line: StatusLine::new(), previous: Progress::default() }
    }

    pub fn on_event(&mut self, event: &Event) {
        match event {
            Event::TopicFailed { topic, reason } => self.print(&format!("{topic} is not recorded: {reason}")),
            Event::NoServices(reason) => self.print(&format!("the recorder has no services: {reason}")),
            Event::Warning(text) => self.print(text),
            Event::Dropping { topic } => self.print(&format!("{topic} is losing messages; the bag has their count")),
            Event::TimeWentBack { is_simulated } => {
                let clock = if *is_simulated { "/clock" } else { "the wall clock" };
                self.print(&format!("{clock} went back, so later messages go to another file"));
            }
            Event::Saved { path, reason } => self.print(&format!("saved {} because {reason}", path.display())),
            _ if self.quiet => {}
            Event::Joined { topic, type_name } => self.print(&format!("records {topic} ({type_name})")),
            Event::Removed(path) => self.print(&format!("removed {}", path.display())),
            Event::File(path) => self.print(&format!("writes to {}", path.display())),
            Event::Snapshot(path, messages) => {
                self.print(&format!("wrote {} to {}", count(*messages as usize, "message"), path.display()));
            }
            Event::Paused => self.print("paused; SIGUSR2 resumes"),
            Event::Resumed => self.print("resumed"),
            Event::Progress(now) => self.show(*now),
        }
    }

    /// Reports a recording that got nothing, unless a failure or a full disk explains that.
    pub fn advise(&self, report: &Report, domain: &str, writes_only_snapshots: bool) {
        if !matches!(report.end, End::Stopped) {
            return;
        }
        match report.messages {
            0 if writes_only_snapshots && report.files == 0 => {
                self.print("nothing was written: no snapshot was asked for")
            }
            0 => self.print(&format!("nothing was recorded in domain {domain}; `shoal ls` shows its topics")),
            _ => {}
        }
    }

    /// Prints the summary after the recording has ended: options without effect, missing topics, lost messages and
    /// totals.
    pub fn close(&mut self, report: &Report) {
        for note in &report.notes {
            self.print(note);
        }
        for topic in &report.missing {
            self.print(&match topic.strip_suffix("/_service_event") {
                Some(service) => format!("{topic} had no publisher; turn introspection on in the nodes of {service}"),
                None => format!("{topic} had no publisher; `shoal why {}` says what is there", quoted(topic)),
            });
        }
        for (topic, dropped) in &report.losses.dropped {
            let lost = count(*dropped as usize, "message");
            self.print(&format!(
                "{topic} lost {lost}: the recorder, its disk or a bridge was too slow, or shared memory was short; \
                 try --buffer, --compression or fewer topics"
            ));
        }
        if !self.quiet {
            let size = bytes(report.bytes);
            let what = format!("{} in {}, {size}", messages(report.messages), count(report.files, "file"));
            let state = if matches!(report.end, End::Failed(_)) { "not all of it is whole" } else { "closed" };
            self.print(&format!("{}: {what}; {state}", report.folder.display()));
        }
    }

    fn print(&self, text: &str) {
        self.line.print(text);
    }

    fn show(&mut self, now: Progress) {
        self.line.show(&progress(self.previous, now));
        self.previous = now;
    }
}

/// The summary of a recording, for programs.
pub fn as_json(report: &Report) -> Value {
    json!({
        "bag": report.folder.to_string_lossy(),
        "end": match report.end {
            End::Stopped => "stopped",
            End::DiskFull(_) => "disk_full",
            End::Failed(_) => "failed",
        },
        "complete": report.is_complete && matches!(report.end, End::Stopped),
        "files": report.files,
        "messages": report.messages,
        "bytes": report.bytes,
        "dropped": report.losses.dropped,
        "not_recorded": report.losses.failed,
        "without_publisher": report.missing,
        "notes": report.notes,
    })
}

fn messages(n: u64) -> String {
    count(n as usize, "message")
}

fn progress(previous: Progress, now: Progress) -> String {
    let seconds = (now.elapsed - previous.elapsed).as_secs_f64().max(0.001);
    let rate = |now: u64, previous: u64| now.saturating_sub(previous) as f64 / seconds;
    let (minutes, second) = (now.elapsed.as_secs() / 60, now.elapsed.as_secs() % 60);
    let dropped = if now.dropped == 0 { String::new() } else { format!("   {} dropped", now.dropped) };
    format!(
        "{minutes}:{second:02}{}   {}   {}, {:.0}/s   {}, {}/s{dropped}",
        if now.paused { " paused" } else { "" },
        count(now.topics, "topic"),
        messages(now.messages),
        rate(now.messages, previous.messages),
        bytes(now.bytes),
        bytes(rate(now.bytes, previous.bytes) as u64),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn the_progress_has_rates_size_and_drops() {
        let at = |seconds, messages, bytes, dropped| Progress {
            elapsed: Duration::from_secs(seconds),
            topics: 3,
            messages,
            bytes,
            dropped,
            paused: false,
        };
        let line = progress(at(60, 1000, 1 << 20, 0), at(62, 1500, 5 << 20, 7));
        assert_eq!(line, "1:02   3 topics   1500 messages, 250/s   5.0M, 2.0M/s   7 dropped");
    }
}
