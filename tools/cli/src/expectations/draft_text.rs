//! `doctor --write-expectations`: measures a [`Draft`], and turns it into the text of a file with loose limits. A stream
//! gets a table, and any other interface one line. All times are in ns.

use super::check::check;
use super::draft::{Draft, InterfaceDraft, Sent, Taken};
use super::file::{Id, Part};
use super::meter::Meter;
use super::syntax::parse;
use crate::diagnosis::names::is_builtin;
use crate::format::{distinct, latency, rate, span};
use crate::place;
use crate::problem::Problem;
use serde_json::json;
use shoal_rmw::action_names::is_of_action;
use std::time::Duration;

/// Margins for a busier computer: `min-rate` and `max-rate` are these multiples of the lowest and the highest rate.
const MIN_RATE_FACTOR: f64 = 0.7;
const MAX_RATE_FACTOR: f64 = 1.5;
/// Below this rate, ten seconds show too few messages, and a timer that skips a period halves the rate. So both margins
/// apply twice.
const SLOW_RATE: f64 = 1.5;
/// Time limits are this multiple of the longest time, but at least `MIN_SECONDS`.
const TIME_FACTOR: f64 = 3.0;
const MIN_SECONDS: f64 = 0.5;

const MAX_LINE: usize = 120;

/// A key with its value, and the measured figure.
struct Key(String, Option<String>);

/// Watches the robot in the domain that `place` selects for this long, and returns the text of the file.
pub fn draft(place: &place::Options, time: Duration) -> Result<String, Problem> {
    // Fails with the reason if the domain cannot be read.
    place.observe()?;
    let is_wanted = |(part, name): &Id| *part != Part::Topic || !(is_builtin(name) || is_of_action(name));
    let mut meter = Meter::new(place, is_wanted)?;
    let mut window = meter.next_window()?;
    let (start, mut draft) = (window.start(), Draft::of(window));
    while window.end() - start < time.as_nanos() as u64 {
        window = meter.next_window()?;
        draft.add(Draft::of(window), window.end() - start);
    }
    if draft.nodes.is_empty() {
        return Err(Problem::Usage(format!("no node of a robot runs in domain {}; start it first", place.domain())));
    }
    draft.warn();
    let text = text(&draft, window.end() - start);
    for fault in check(&parse(&text).map_err(Problem::Usage)?, window).violations.values() {
        log::warn!("this fault fails the check: {}; {}", fault.what, fault.advice);
    }
    for fault in distinct(window.faults().filter(|it| it.is_about_header).map(|it| it.finding.what.clone())) {
        log::warn!("tf2 cannot use a header: {fault}");
    }
    Ok(text)
}

/// The text for a measurement that has lasted for `time`.
pub(super) fn text(draft: &Draft, time: u64) -> String {
    let mut text = format!(
        "# Measured for {}. Delete the nodes that run on demand, and the rates and gaps of such topics.\nnodes = [\n",
        span(time)
    );
    for (name, node) in &draft.nodes {
        let keys = node.was_inactive.then(|| Key("active = false".into(), None));
        let comment = if node.is_remote { "  # remote" } else { "" };
        text += &format!("    {},{comment}\n", entry(name, node.count, keys));
    }
    text.extend(draft.passing.iter().map(|name| format!("    # {name:?},  # it did not run all the time\n")));
    text += "]\n";
    for part in [Part::Topic, Part::Service, Part::Action] {
        let (section, mut lines, mut tables) = (format!("{}s", part.word()), String::new(), String::new());
        for ((_, name), interface) in draft.interfaces.iter().filter(|((of, _), _)| *of == part) {
            // Only a steady stream gets limits: no gap may exceed a third of the measurement.
            let printer = Printer { part, interface, steady: time / 3 };
            let (keys, transforms) = (printer.keys(name), printer.transforms(name));
            let line = format!("{name:?} = {}", inline(&keys));
            let comment = if printer.has_paused() { "  # no limits: it has paused, or is slow" } else { "" };
            if line.len() <= MAX_LINE && keys.iter().all(|key| key.1.is_none()) && transforms.is_empty() {
                lines += &format!("{line}{comment}\n");
                continue;
            }
            tables += &format!("\n[{section}.{name:?}]{comment}\n{}", key_lines(&keys));
            if !transforms.is_empty() {
                tables += &format!(
                    "\n[{section}.{name:?}.transforms]  # the longest gap of each\n{}",
                    key_lines(&transforms)
                );
            }
        }
        text += &tables;
        if !lines.is_empty() {
            text += &format!("\n[{section}]\n{lines}");
        }
    }
    text
}

fn key_lines(keys: &[Key]) -> String {
    let line = |Key(key, measured): &Key| match measured {
        Some(measured) => format!("{key}  # measured: {measured}\n"),
        None => format!("{key}\n"),
    };
    keys.iter().map(line).collect()
}

fn inline(keys: &[Key]) -> String {
    format!("{{ {} }}", Vec::from_iter(keys.iter().map(|key| key.0.as_str())).join(", "))
}

/// A node in a list: its name, or a table if it has further keys.
fn entry(name: &str, count: usize, keys: impl IntoIterator<Item = Key>) -> String {
    let mut all = vec![Key(format!("name = {name:?}"), None)];
    all.extend((count > 1).then(|| Key(format!("count = {count}"), None)));
    all.extend(keys);
    if all.len() == 1 { format!("{name:?}") } else { inline(&all) }
}

fn array(key: &str, items: &[String]) -> Key {
    let line = format!("{key} = [{}]", items.join(", "));
    let lines = || format!("{key} = [\n{}]", String::from_iter(items.iter().map(|item| format!("    {item},\n"))));
    Key(if line.len() <= MAX_LINE { line } else { lines() }, None)
}

fn time_limit(key: &str, measured: u64) -> Key {
    // Add the margin, and round up to a tenth of a second (1e8 ns).
    let tenths = (measured as f64 / 1e8 * TIME_FACTOR).ceil();
    Key(format!("{key} = {}", (tenths / 10.0).max(MIN_SECONDS)), Some(latency(measured)))
}

fn rate_limit(key: &str, measured: f64, factor: f64) -> Key {
    let factor = if measured < SLOW_RATE { factor * factor } else { factor };
    // Round to two significant digits.
    let limit: f64 = format!("{:.1e}", measured * factor).parse().unwrap_or(measured);
    Key(format!("{key} = {limit}"), Some(rate(measured)))
}

struct Printer<'a> {
    part: Part,
    interface: &'a InterfaceDraft,
    /// The longest gap of a steady stream.
    steady: u64,
}

impl Printer<'_> {
    fn is_stream(&self, sent: &Sent) -> bool {
        self.interface.is_needed && sent.gap <= self.steady && sent.lowest_rate.is_finite()
    }

    /// Whether a topic has had messages for the robot, but gets no limits.
    fn has_paused(&self) -> bool {
        let InterfaceDraft { sent, is_needed, .. } = self.interface;
        self.part == Part::Topic && *is_needed && sent.gap < u64::MAX && !sent.is_latched && !self.is_stream(sent)
    }

    fn keys(&self, name: &str) -> Vec<Key> {
        let InterfaceDraft { senders, readers, sent, transforms, is_needed } = self.interface;
        // Each of several senders has its own limits, so that no other one can hide its silence.
        let has_several = senders.len() > 1;
        let own_limits = |sent| if has_several { self.sender_limits(sent) } else { Vec::new() };
        let listed = Vec::from_iter(senders.iter().map(|(node, (count, sent))| entry(node, *count, own_limits(sent))));
        let mut keys = Vec::new();
        // Without this key, a topic would need a publisher.
        keys.extend(
            (self.part == Part::Topic || !listed.is_empty())
                .then(|| array(&format!("{}s", self.part.sender()), &listed)),
        );
        let listed = Vec::from_iter(readers.iter().map(|(node, it)| entry(node, it.count, self.reader_limit(it))));
        keys.extend((!listed.is_empty()).then(|| array(&format!("{}s", self.part.reader()), &listed)));
        if !has_several {
            keys.extend(self.sender_limits(sent));
        }
        let ages = readers.values().filter(|reader| !self.reads_on_demand(reader)).filter_map(|reader| reader.age);
        keys.extend(
            ages.max().filter(|age| self.is_stream(sent) && *age <= self.steady).map(|age| time_limit("max-age", age)),
        );
        if name.ends_with("/tf_static") && *is_needed && !transforms.is_empty() {
            keys.push(array("transforms", &Vec::from_iter(transforms.keys().map(|name| json!(name).to_string()))));
        }
        keys
    }

    fn sender_limits(&self, sent: &Sent) -> Vec<Key> {
        let mut keys = Vec::new();
        let only_frame = sent.frames.first().filter(|_| sent.frames.len() == 1);
        let frame = only_frame.map(|frame| Key(format!("frame = {}", json!(frame)), None));
        if self.is_stream(sent) {
            keys.push(rate_limit("min-rate", sent.lowest_rate, MIN_RATE_FACTOR));
            keys.push(rate_limit("max-rate", sent.highest_rate.max(sent.lowest_rate), MAX_RATE_FACTOR));
            keys.extend(frame);
            let offset = sent.stamp_offset.filter(|offset| !sent.has_bad_stamp && *offset <= self.steady);
            keys.extend(offset.map(|offset| time_limit("max-stamp-offset", offset)));
            keys.push(time_limit("max-gap", sent.gap));
        } else if sent.is_latched && self.interface.is_needed && self.part == Part::Topic {
            keys.push(Key("latched = true".into(), None));
            keys.extend(frame);
        }
        keys
    }

    /// Whether the takes of a reader cannot be checked. Its age may then grow without bound.
    fn reads_on_demand(&self, reader: &Taken) -> bool {
        let sent = &self.interface.sent;
        if self.is_stream(sent) {
            (reader.skips && reader.lowest_rate < 1.0) || reader.wait > Some(self.steady)
        } else {
            // A volatile subscription gets a latched message only if it starts first.
            sent.is_latched && self.interface.is_needed && !reader.gets_latched
        }
    }

    fn reader_limit(&self, reader: &Taken) -> Option<Key> {
        if self.reads_on_demand(reader) {
            return Some(Key("min-rate = 0".into(), None));
        }
        let has_own_rate = reader.skips && self.is_stream(&self.interface.sent);
        has_own_rate.then(|| rate_limit("min-rate", reader.lowest_rate, MIN_RATE_FACTOR))
    }

    /// The transforms that are sent periodically. JSON quotes a name as TOML does.
    fn transforms(&self, name: &str) -> Vec<Key> {
        let is_checked = self.interface.is_needed && !name.ends_with("/tf_static");
        let periodic = self.interface.transforms.iter().filter(|(_, gap)| is_checked && **gap <= self.steady);
        periodic.map(|(name, gap)| time_limit(&json!(name).to_string(), *gap)).collect()
    }
}
