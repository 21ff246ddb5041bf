//! What the user sees while a bag is played.

use crate::format::count;
use crate::status_line::StatusLine;
use serde_json::{Value, json};
use shoal_bags::{PlayEnd, PlayEvent, PlayProgress, PlayReport, Undelivered};
use shoal_shm::arena::MAX_IDLE_BYTES;
use std::time::Duration;

pub struct Reporter {
    quiet: bool,
    line: StatusLine,
}

impl Reporter {
    pub fn new(quiet: bool) -> Reporter {
        Reporter { quiet, line: StatusLine::new() }
    }

    pub fn on_event(&self, event: &PlayEvent) {
        match event {
            PlayEvent::Warning(text) => self.line.print(text),
            _ if self.quiet => {}
            PlayEvent::Remark(text) => self.line.print(text),
            PlayEvent::Offered { topic, type_name } => self.line.print(&format!("plays {topic} ({type_name})")),
            PlayEvent::InLockStep(nodes) if nodes.is_empty() => self.line.print("in lock-step, but no node spins"),
            PlayEvent::InLockStep(nodes) => self.line.print(&format!("in lock-step with {}", nodes.join("; "))),
            PlayEvent::Again => self.line.print("restarted from the beginning"),
            PlayEvent::Paused => self.line.print("paused; space or SIGUSR2 resumes, the right arrow plays one message"),
            PlayEvent::Resumed => self.line.print("resumed"),
            PlayEvent::Progress(now) => self.line.show(&progress(now)),
        }
    }

    /// Prints the summary after playback has ended.
    pub fn close(&self, report: &PlayReport) {
        for (topic, messages, reason) in &report.unsent {
            let messages = count(*messages as usize, "message");
            self.line.print(&format!("{messages} of {topic} could not be sent: {reason}"));
        }
        for reader in &report.undelivered {
            // With `--quiet`, report unread messages only if they are at risk. Up to `MAX_IDLE_BYTES` bytes are never evicted
            // after the player exits.
            if reader.is_loss() || reader.topic_bytes > MAX_IDLE_BYTES || !self.quiet {
                self.line.print(&undelivered(reader));
            }
        }
        if report.behind > 0 {
            let behind = count(report.behind, "subscription");
            self.line.print(&format!("{behind} did not take everything in time; increase --wait-for-all-acked"));
        }
        if !self.quiet {
            let how = if report.end == PlayEnd::Stopped { "stopped after" } else { "played" };
            self.line.print(&format!("{how} {}", count(report.messages as usize, "message")));
        }
    }
}

fn undelivered(reader: &Undelivered) -> String {
    let Undelivered { topic, node, lost, possibly_lost, .. } = reader;
    if !reader.is_loss() {
        return format!(
            "{node} has not taken all messages of {topic} yet; they stay readable unless shared memory gets short, \
             and --wait-for-all-acked waits for them"
        );
    }
    let amount = if *possibly_lost > 0 { "up to " } else { "" };
    let messages = count((lost + possibly_lost) as usize, "message");
    let cause = if reader.is_memory_short {
        "shared memory is short; allow more (`shoal doctor -v` shows its limit), or"
    } else {
        "more were waiting than a queue can hold;"
    };
    format!("{node} has lost {amount}{messages} of {topic}: {cause} use a lower --rate or --lock-step")
}

/// The summary as JSON. `warnings` are those of the command line and of the playback.
pub fn summary(report: &PlayReport, warnings: &[String]) -> Value {
    let end = match report.end {
        PlayEnd::Finished => "finished",
        PlayEnd::Incomplete | PlayEnd::Failed => "incomplete",
        PlayEnd::Stopped => "stopped",
    };
    let unsent =
        report.unsent.iter().map(|(topic, count, reason)| json!({"topic": topic, "messages": count, "reason": reason}));
    let undelivered = report.undelivered.iter().map(|reader| {
        json!({
            "topic": reader.topic,
            "node": reader.node,
            "lost": reader.lost,
            "possibly_lost": reader.possibly_lost,
            "behind": reader.is_behind,
        })
    });
    json!({
        "end": end,
        "messages": report.messages,
        "unsent": unsent.collect::<Vec<_>>(),
        "undelivered": undelivered.collect::<Vec<_>>(),
        "warnings": warnings,
    })
}

fn progress(now: &PlayProgress) -> String {
    let clock = |time: Duration| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60);
    let rate = if now.rate == 1.0 { String::new() } else { format!("   rate {:.2}", now.rate) };
    let paused = if now.paused { "   paused" } else { "" };
    let messages = count(now.messages as usize, "message");
    format!("{} of {}   {messages}{rate}{paused}", clock(now.position), clock(now.length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_progress_has_the_position_and_what_is_unusual() {
        let (position, length) = (Duration::from_secs(65), Duration::from_secs(600));
        let now = PlayProgress { position, length, rate: 1.0, messages: 1, paused: false };
        assert_eq!(progress(&now), "1:05 of 10:00   1 message");
        assert_eq!(
            progress(&PlayProgress { rate: 0.5, paused: true, ..now }),
            "1:05 of 10:00   1 message   rate 0.50   paused"
        );
    }
}
