use std::sync::Barrier;

use shoal_test_support::TempDir;

use super::lane::EVENTS;
use super::writer::MAX_LANES;
use super::*;
use crate::segment::{Access, DomainDir};

const CONTEXT: u64 = 7;

fn timeline_in(root: &TempDir) -> (DomainDir, Timeline) {
    let dir = DomainDir::open_or_create(root, Access::Owner, "0").expect("a directory");
    let timeline = Timeline::default();
    timeline.create_file(&dir, CONTEXT).expect("a file");
    (dir, timeline)
}

fn follower(dir: &DomainDir) -> TimelineReader {
    let mut follower = TimelineReader::default();
    follower.open(dir, CONTEXT);
    follower
}

#[test]
fn a_follower_gets_each_event_once_and_knows_of_a_gap() {
    let root = TempDir::in_shared_memory();
    let (dir, timeline) = timeline_in(&root);
    timeline.record(Step::Take, 3, 2048);
    let mut follower = follower(&dir);
    let [first] = &follower.read()[..] else { panic!("one thread") };
    assert_eq!(first.events, [Event { step: Step::Take, subject: 3, time: 2048 }]);
    assert!(!first.follows_gap && follower.read().is_empty());
    for subject in 0..1000 {
        timeline.record(Step::Send, subject, 4096);
    }
    let [later] = &follower.read()[..] else { panic!("one thread") };
    let subjects: Vec<u64> = later.events.iter().map(|event| event.subject.into()).collect();
    assert!(later.follows_gap);
    assert_eq!(subjects, Vec::from_iter(1001 - EVENTS..1000));
}

#[test]
fn each_thread_has_its_own_lane_until_there_are_too_many() {
    let root = TempDir::in_shared_memory();
    let (dir, timeline) = timeline_in(&root);
    let all_run = Barrier::new(MAX_LANES + 2);
    std::thread::scope(|scope| {
        for _ in 0..MAX_LANES + 2 {
            scope.spawn(|| {
                timeline.record(Step::Take, 1, 0);
                all_run.wait();
                timeline.record_trigger(2);
            });
        }
    });
    let lanes = follower(&dir).read();
    assert_eq!(lanes.len(), MAX_LANES);
    for lane in lanes {
        assert_eq!(Vec::from_iter(lane.events.iter().map(|event| event.step)), [Step::Take, Step::Trigger]);
    }
}

#[test]
fn a_trigger_claims_no_lane() {
    let root = TempDir::in_shared_memory();
    let (dir, timeline) = timeline_in(&root);
    timeline.record_trigger(2);
    assert_eq!(dir.bytes_of_files(""), 0);
}

#[test]
fn a_time_is_right_on_a_computer_that_has_run_for_years() {
    let time = 1000 * 86_400 * 1_000_000_000 / 1024 * 1024;
    let event = Event { step: Step::Wait, subject: 9, time };
    assert_eq!(Event::of_word(event.word(), time + 5_000_000_000), Some(event));
    assert_eq!(Event::of_word(0, time), None);
}

#[test]
fn a_thread_that_continues_a_lane_marks_that() {
    let root = TempDir::in_shared_memory();
    let (dir, timeline) = timeline_in(&root);
    // The C library gives the handle of a joined thread to a later one.
    let work = || {
        timeline.check_thread();
        timeline.record(Step::Wait, 1, 0);
        timeline.check_thread();
    };
    for _ in 0..MAX_LANES {
        std::thread::scope(|scope| scope.spawn(work).join().expect("a thread"));
    }
    let lanes = follower(&dir).read();
    assert!(lanes.len() < MAX_LANES, "no handle was used again");
    for lane in lanes {
        let steps = Vec::from_iter(lane.events.iter().map(|event| event.step));
        assert!(steps[1..].chunks(2).all(|pair| pair == [Step::Inherit, Step::Wait]), "{steps:?}");
    }
}

#[test]
fn the_last_stall_outlasts_the_events_and_a_long_wait_is_none() {
    const MS: u64 = 1 << 20;
    let root = TempDir::in_shared_memory();
    let (dir, timeline) = timeline_in(&root);
    timeline.record(Step::Take, 3, 64 * MS);
    timeline.record(Step::Send, 4, 66 * MS);
    timeline.record(Step::Find, 1, 0);
    timeline.record(Step::Take, 5, 1568 * MS);
    for round in 0..EVENTS {
        timeline.record(Step::Wait, 1, 1570 * MS + round);
    }
    timeline.record(Step::Both, 0, 0);
    timeline.record(Step::Take, 5, 5000 * MS);
    let stall = follower(&dir).read()[0].stall;
    assert_eq!(stall, Some(Stall { after_take: Some(3), begin: 64 * MS, length: 1500 * MS }));
}
