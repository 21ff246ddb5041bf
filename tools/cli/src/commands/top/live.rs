//! The main loop of `top` in a terminal: measures, draws and handles keys until the user quits.

use super::meter::{MemoryHistory, Meter, Reading};
use super::page;
use super::screen::{Input, Line, Screen, Tone};
use super::view::{Next, View};
use crate::diagnosis::observe::POLL_PERIOD;
use crate::place;
use crate::problem::Problem;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// The first interval is at most this long, so that the table appears soon.
const FIRST_INTERVAL: Duration = Duration::from_millis(300);

pub fn run(place: &place::Options, mut view: View, interval: Duration) -> Result<(), Problem> {
    // Measure before the screen is opened, so that an immediate error is printed in the normal way.
    let mut meter = Meter::new(place)?;
    let mut reading = meter.measure()?;
    let screen = Screen::open()?;
    let (mut memory, mut growing) = (MemoryHistory::default(), HashMap::new());
    loop {
        let measured = Instant::now();
        let pause = if matches!(reading, Reading::First) { interval.min(FIRST_INTERVAL) } else { interval };
        if let Reading::Traffic(traffic) = &reading {
            growing = memory.add(measured, traffic);
        }
        loop {
            let size = screen.size();
            screen.draw(&match &reading {
                Reading::Traffic(traffic) => page::screen(traffic, &mut view, &growing, size),
                Reading::NoDomain(sentences) => waiting(sentences, size.0),
                Reading::First => Vec::new(),
            })?;
            let next = match wait(&screen, &mut meter, measured + pause)? {
                Input::Nothing => break,
                Input::Resized => Next::Draw,
                Input::Key(key) => view.press(key),
            };
            match next {
                Next::Draw => {}
                Next::Quit => return Ok(()),
                Next::Suspend => screen.suspend()?,
            }
        }
        reading = meter.measure()?;
    }
}

/// Waits for input until the next measurement, and collects the events of the nodes meanwhile.
fn wait(screen: &Screen, meter: &mut Meter<'_>, until: Instant) -> std::io::Result<Input> {
    loop {
        let input = screen.wait(until.min(Instant::now() + POLL_PERIOD))?;
        meter.monitor.poll();
        if !matches!(input, Input::Nothing) || Instant::now() >= until {
            return Ok(input);
        }
    }
}

fn waiting(sentences: &[String], width: usize) -> Vec<Line> {
    let mut lines = page::nobody(sentences, width);
    lines.push(Line::new("This changes when a node starts. q quit", Tone::Faint));
    lines
}
