//! The check on made-up readings of a lidar and a mapper. Times are in ms.

use super::check::check;
use super::draft::Draft;
use super::draft_text::text;
use super::file::Part;
use super::reading::{End, Node, Reader, Reading, Sender, Side};
use super::sends::Sends;
use super::syntax::parse;
use super::window::Window;
use crate::diagnosis::observe::Stamp;
use crate::diagnosis::role::Role;
use shoal_client::peek::SendTimes;
use shoal_rmw::Gid;
use std::rc::Rc;

const MS: u64 = 1_000_000;

fn node(name: &str) -> Rc<Node> {
    let lasting_name = (!name.starts_with("/_")).then(|| name.replace("_1234", "_*"));
    Rc::new(Node { name: name.into(), lasting_name, role: Role::of_name(name), is_remote: false, is_inactive: false })
}

fn every(period: usize) -> Vec<u64> {
    (1..9000).step_by(period).collect()
}

struct Robot {
    /// The node of each publisher of `/scan`, and when it sends.
    publishers: Vec<(&'static str, Vec<u64>)>,
    /// How many send times a ring keeps.
    kept: usize,
    /// How many messages the mapper takes between two readings.
    taken: u64,
}

impl Robot {
    fn lidar(times: Vec<u64>) -> Robot {
        Robot { publishers: vec![("/lidar", times)], kept: 16, taken: 1000 }
    }

    /// A reading every 250 ms, with a poll every 10 ms.
    fn readings(&self) -> Vec<Reading> {
        let mut all_sends = vec![Sends::default(); self.publishers.len()];
        let mut readings = Vec::new();
        for now in (1000..9000).step_by(10) {
            for ((_, times), sends) in self.publishers.iter().zip(&mut all_sends) {
                let sent = &times[..times.partition_point(|time| *time <= now)];
                let times = sent.iter().rev().take(self.kept).map(|time| time * MS).collect();
                sends.add(&SendTimes { newest: sent.len() as u64, times }, (now - 10) * MS);
            }
            if now % 250 == 0 {
                readings.push(self.reading(now, &mut all_sends));
            }
        }
        readings
    }

    fn reading(&self, now: u64, all_sends: &mut [Sends]) -> Reading {
        let sender = |sends: &mut Sends| Side::Sender(Sender { sends: sends.take(), ..Sender::default() });
        let reader = Side::Reader(Reader { taken: self.taken, is_matched: true, ..Reader::default() });
        let senders = self.publishers.iter().map(|(name, _)| *name).zip(all_sends.iter_mut().map(sender));
        let mut reading = Reading { at: now * MS, ..Reading::default() };
        for (number, (name, side)) in senders.chain([("/mapper", reader)]).enumerate() {
            let end = End { gid: Gid([number as u8; 16]), context: 0, node: node(name), is_latched: false, side };
            reading.nodes.insert((number as u64, 0, 0), node(name));
            reading.ends.entry((Part::Topic, "/scan".into())).or_default().push(end);
        }
        reading
    }

    /// For each window of two seconds, its violations.
    fn violations(&self, file: &str) -> Vec<String> {
        let expectations = parse(file).expect(file);
        let of_window = |readings| {
            let report = check(&expectations, Window(readings));
            Vec::from_iter(report.violations.into_values().map(|finding| finding.what)).join("; ")
        };
        self.readings().windows(9).map(of_window).collect()
    }

    fn always(&self, file: &str, expected: &str) {
        assert_eq!(self.violations(file), [expected; 24]);
    }
}

#[test]
fn a_steady_stream_meets_its_exact_limits_whatever_the_ring_keeps() {
    for (period, kept) in [(1, 4), (20, 4), (20, 16), (400, 4), (2500, 4)] {
        let rate = 1000.0 / period as f64;
        let (min, max) = (rate * 0.999, rate * 1.001);
        let file = format!("[topics.scan]\nmin-rate = {min}\nmax-rate = {max}\nmax-gap = '{period}ms'");
        Robot { kept, ..Robot::lidar(every(period)) }.always(&file, "");
    }
}

#[test]
fn a_rate_outside_of_its_limits_fails_each_window() {
    let file = "[topics.scan]\nmin-rate = 0.9\nmax-rate = 1.5\nmax-gap = 3";
    Robot::lidar(every(1250)).always(file, "/scan has 0.8 messages per second (min-rate: 0.9)");
    Robot::lidar(every(500)).always(file, "/scan has 2 messages per second (max-rate: 1.5)");
    Robot::lidar(Vec::new()).always("[topics.scan]\nmin-rate = 0.01", "/scan has had no message yet");
}

#[test]
fn neither_bursts_nor_one_late_message_lower_the_rate() {
    let bursts = Vec::from_iter((0..120).map(|number| number / 20 * 1500 + 240 + number % 20));
    Robot::lidar(bursts).always("[topics.scan]\nmin-rate = 13\nmax-gap = 1.5", "");
    let late = Vec::from_iter((0..900).map(|number| number * 10 + if number == 399 { 9 } else { 0 }));
    Robot::lidar(late).always("[topics.scan]\nmin-rate = 99", "");
}

#[test]
fn one_long_interval_of_a_slow_topic_does_not_fail_its_rate() {
    let times = vec![1, 1000, 2000, 3000, 4000, 5000, 7200, 8200];
    Robot::lidar(times).always("[topics.scan]\nmin-rate = 0.7\nmax-gap = 6", "");
}

#[test]
fn a_gap_fails_only_the_windows_that_it_touches() {
    let paused = Vec::from_iter(every(20).into_iter().filter(|time| !(4042..4220).contains(time)));
    let found = Robot::lidar(paused.clone()).violations("[topics.scan]\nmax-gap = 0.1");
    assert_eq!(found[5..13], ["/scan had no message for 180 ms (max-gap: 100 ms)"; 8]);
    assert!(found[..5].iter().chain(&found[13..]).all(String::is_empty), "{found:?}");

    let robot = Robot { publishers: vec![("/lidar", paused), ("/spare", vec![4130])], ..Robot::lidar(Vec::new()) };
    robot.always("[topics.scan]\nmax-gap = 0.1", "");
    let found = robot.violations("[topics.scan]\npublishers = [{ name = '/lidar', max-gap = 0.1 }, '/spare']");
    assert_eq!(found[5], "/scan had no message from /lidar for 180 ms (max-gap: 100 ms)");
}

#[test]
fn the_wiring_has_to_be_that_of_the_file() {
    let file = "nodes = ['/lidar']\n[topics.scan]\npublishers = ['/lidar']\nsubscribers = ['/mapper']\nmin-rate = 7";
    let with = |second| Robot { publishers: vec![("/lidar", every(100)), second], ..Robot::lidar(Vec::new()) };
    with(("/rviz2", every(100))).always(file, "");
    with(("/idle", Vec::new())).always(file, "");
    with(("/other", every(100))).always(file, "/other is a publisher of /scan, which the file does not list");
    with(("/lidar", every(100)))
        .always(file, "the node /lidar runs 2 times (count: 1); /lidar has 2 publishers of /scan (count: 1)");
    Robot::lidar(every(100)).always(&file.replace("/mapper", "/safety"), "/safety is no subscriber of /scan");
    with(("/lidar_2", Vec::new())).always("nodes = ['/lidar', '/lidar_*']", "");
}

#[test]
fn a_listed_subscriber_has_to_take_the_rate_of_its_topic_or_its_own() {
    let slow = Robot { taken: 1, ..Robot::lidar(every(100)) };
    let file = |subscriber| format!("[topics.scan]\nmin-rate = 7\nsubscribers = [{subscriber}]");
    slow.always(&file("'/mapper'"), "/mapper takes 4 messages of /scan per second (min-rate: 7)");
    slow.always(&file("{ name = '/mapper', min-rate = 3 }"), "");
    Robot { taken: 0, ..slow }.always(&file("{ name = '/mapper', min-rate = 0 }"), "");
}

#[test]
fn a_publisher_without_a_name_counts_as_a_listed_one() {
    let robot = Robot { publishers: vec![("/lidar", Vec::new()), ("/_bare", every(100))], ..Robot::lidar(Vec::new()) };
    robot.always("[topics.scan]\npublishers = ['/lidar']\nmin-rate = 7", "");
}

#[test]
fn the_nodes_of_one_process_that_share_a_name_count_once() {
    let mut readings = Robot::lidar(every(100)).readings();
    for reading in &mut readings {
        reading.nodes.insert((0, 1, 0), node("/lidar"));
    }
    assert!(check(&parse("nodes = ['/lidar']").expect("a file"), Window(&readings)).violations.is_empty());
}

fn senders(readings: &mut [Reading]) -> impl Iterator<Item = &mut Sender> {
    let ends = readings.iter_mut().flat_map(|reading| reading.ends.values_mut()).flatten();
    ends.filter_map(|end| if let Side::Sender(sender) = &mut end.side { Some(sender) } else { None })
}

fn written(readings: &[Reading]) -> String {
    text(&Draft::of(Window(readings)), 8000 * MS)
}

#[test]
fn a_written_file_lacks_the_topics_below_a_generated_name() {
    let mut readings = Robot { publishers: vec![("/lidar_1234", every(100))], ..Robot::lidar(Vec::new()) }.readings();
    assert!(written(&readings).contains("publishers = [\"/lidar_*\"]"));
    for reading in &mut readings {
        let (_, ends) = reading.ends.pop_first().expect("the scan");
        reading.ends.insert((Part::Topic, "/lidar_1234/scan".into()), ends);
    }
    assert!(!written(&readings).contains("scan"));
}

#[test]
fn a_written_file_limits_only_stamps_that_follow_the_clock() {
    for (age, is_limited) in [(100, true), (100_000, false)] {
        let mut readings = Robot::lidar(every(100)).readings();
        for sender in senders(&mut readings) {
            sender.stamp = Some(Stamp::new(1, 0, (age * MS).cast_signed(), None));
        }
        assert_eq!(written(&readings).contains("max-stamp-offset"), is_limited);
    }
}

#[test]
fn a_header_that_cannot_be_read_does_not_hold() {
    let mut readings = Robot::lidar(every(100)).readings();
    for sender in senders(&mut readings) {
        sender.lacks_header = true;
    }
    let report = check(&parse("[topics.scan]\nframe = 'laser'").expect("a file"), Window(&readings));
    let found = Vec::from_iter(report.violations.into_values().map(|finding| finding.what));
    assert_eq!(found, ["shoal knows no header in the type of /scan"]);
}

#[test]
fn the_written_rates_of_a_slow_topic_allow_a_skipped_period() {
    for (measured, later) in [(1000, 2000), (2000, 1000)] {
        let file = text(&Draft::of(Window(&Robot::lidar(every(measured)).readings())), 10_000 * MS);
        Robot::lidar(every(later)).always(&file, "");
    }
}

#[test]
fn a_written_file_marks_a_stream_that_has_ended() {
    assert!(written(&Robot::lidar(vec![1, 100, 200]).readings()).contains("# no limits"));
    assert!(!written(&Robot::lidar(every(100)).readings()).contains("# no limits"));
}
