//! The check on made-up readings of a lidar and a mapper. Times are in ms.

use super::check::check;
use super::file::Part;
use super::reading::{End, Node, Reader, Reading, Sender, Side};
use super::sends::Sends;
use super::syntax::parse;
use super::window::Window;
use crate::diagnosis::role::Role;
use shoal_client::peek::SendTimes;
use shoal_rmw::Gid;
use std::rc::Rc;

const MS: u64 = 1_000_000;

fn node(name: &str) -> Rc<Node> {
    let lasting_name = Some(name.to_owned());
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
