//! `shoal play`: publishes the messages of a bag again.
//!
//! - `number`, `options`: the command line
//! - `line`: the output during playback
//! - `keys`, `signals`: how the user stops, pauses or steps the player

mod keys;
mod line;
mod number;
mod options;
mod signals;

pub use options::Options;

use crate::format::plain_json;
use crate::problem::Problem;
use crate::{place, ros2_bag};
use keys::Keyboard;
use line::Reporter;
use shoal_bags::{PlayEnd, PlayEvent, PlayReport, Player, Undelivered};
use std::io::Write;

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    ros2_bag::explain_dash_d(Some(place.domain()));
    let mut player = Player::new(options.resolve(place.joinable()?)?)?;
    let keyboard = if options.disable_keyboard_controls { None } else { Keyboard::open(&player.control()) };
    signals::forward_signals(player.control())?;
    let reporter = Reporter::new(options.is_quiet());
    let mut warnings = ros2_bag::option_warnings();
    let report = player.run(&mut |event| {
        reporter.on_event(&event);
        if let PlayEvent::Note(text) = event {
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
        let _ = writeln!(std::io::stdout(), "{}", plain_json(&line::summary(&report, &warnings)));
    }
    outcome
}

fn outcome_of(report: &PlayReport) -> Result<(), Problem> {
    if report.end == PlayEnd::Failed {
        Err(Problem::RunFailed)
    } else if report.end == PlayEnd::Incomplete || report.behind > 0 || !report.unsent.is_empty() {
        Err(Problem::NotAllPlayed)
    } else if report.undelivered.iter().any(Undelivered::is_loss) {
        Err(Problem::NotAllDelivered)
    } else if report.end == PlayEnd::Finished && report.messages == 0 {
        Err(Problem::NothingPlayed)
    } else {
        Ok(())
    }
}
