//! Checks that the judge finds each kind of fault, and reports none if there is none.

use super::crossing::{Crossing, LastSamples};
use super::droppable::Droppable;
use super::pair::{ReceiverLog, SenderLog};
use crate::containers::CONTAINERS;
use crate::note::{Event, Record, Span, without_cut_record};

/// A writer that sends a sample at 100, 200, …, each in 10 ns.
fn writer(samples: u64) -> SenderLog {
    let sent = (1..=samples).map(|n| Span { begin: 100 * n, end: 100 * n + 10 }).collect();
    SenderLog { sent, ..SenderLog::default() }
}

/// A reader that joins at 0 and reads until 1000.
fn reader() -> ReceiverLog {
    ReceiverLog { joined: Span { begin: 1, end: 2 }, history: 0, leaving: Some(1000), left: Some(1001) }
}

impl ReceiverLog {
    /// Whether these samples are right if memory was never short.
    fn accepts(&self, writer: &SenderLog, numbers: &[u64]) -> bool {
        self.judge(writer, numbers, |_| false) == Ok(0)
    }
}

#[test]
fn the_record_after_one_that_a_kill_has_cut_is_read() {
    let whole = r#"{"life":6,"what":{"Left":{"at":8}}}"#;
    for cut in ["", "{", r#"{"life":8,"what":{"Got":{"topic":"/latched","fro"#] {
        assert_eq!(without_cut_record(&format!("{cut}{whole}")), whole);
    }
}

#[test]
fn everything_once_and_in_order_is_right_and_nothing_else() {
    assert!(reader().accepts(&writer(3), &[1, 2, 3]));
    for wrong in [&[][..], &[1, 2], &[2, 3], &[1, 3], &[1, 2, 2, 3], &[1, 3, 2], &[1, 2, 3, 4]] {
        assert!(!reader().accepts(&writer(3), wrong), "{wrong:?}");
    }
}

#[test]
fn who_joins_late_gets_the_history_and_what_comes_after() {
    let late = |history| ReceiverLog { joined: Span { begin: 250, end: 260 }, history, ..reader() };
    assert!(late(0).accepts(&writer(4), &[3, 4]));
    assert!(!late(0).accepts(&writer(4), &[2, 3, 4]));
    assert!(late(1).accepts(&writer(4), &[2, 3, 4]));
    assert!(!late(1).accepts(&writer(4), &[3, 4]));
    assert!(!late(1).accepts(&writer(2), &[]));
    // The reader joined while the sample was sent.
    let at_once = ReceiverLog { joined: Span { begin: 205, end: 215 }, ..reader() };
    assert!(at_once.accepts(&writer(3), &[2, 3]));
    assert!(at_once.accepts(&writer(3), &[3]));
}

#[test]
fn the_killed_are_read_to_their_end_and_may_have_sent_one_more() {
    let killed = SenderLog { killed: true, ended: Some(350), gone: Some(400), ..writer(3) };
    assert!(reader().accepts(&killed, &[1, 2, 3]));
    assert!(reader().accepts(&killed, &[1, 2, 3, 4]));
    assert!(!reader().accepts(&killed, &[1, 2]));
    let later = |at| ReceiverLog { joined: Span { begin: at, end: at + 1 }, history: 1, ..reader() };
    assert!(later(360).accepts(&killed, &[]));
    assert!(later(360).accepts(&killed, &[3]));
    assert!(later(500).accepts(&killed, &[]));
    assert!(!later(500).accepts(&killed, &[3]), "a ghost");
}

#[test]
fn of_a_killed_reader_only_what_it_got_is_judged() {
    let killed = ReceiverLog { leaving: None, left: None, ..reader() };
    assert!(killed.accepts(&writer(3), &[]));
    assert!(killed.accepts(&writer(3), &[1, 2]));
    assert!(!killed.accepts(&writer(3), &[2]));
}

#[test]
fn questions_whose_asker_is_gone_may_stay_unread() {
    let asker = |ended| SenderLog { may_drop_at_exit: true, ended: Some(ended), ..writer(3) };
    assert!(reader().accepts(&asker(900), &[1]));
    assert!(!reader().accepts(&asker(900), &[1, 3]));
    assert!(!reader().accepts(&asker(1100), &[1]));
}

/// The records of a node that sends six samples, receives `numbers`, and counts `lost`.
fn records(topic: &str, numbers: &[u64], lost: u64) -> String {
    let topic = || topic.to_owned();
    let mut events = vec![Event::Joined { topic: topic(), history: 0, during: reader().joined }];
    for (number, during) in (1..).zip(writer(6).sent) {
        events.push(Event::Sent { topic: topic(), number, during });
    }
    events.extend(numbers.iter().map(|&number| Event::Got { topic: topic(), from: 7, number }));
    events.extend([Event::Lost { topic: topic(), total: lost }, Event::Leaving { at: 1000 }, Event::Left { at: 1001 }]);
    events
        .into_iter()
        .map(|what| serde_json::to_string(&Record { life: 7, what }).expect("plain data") + "\n")
        .collect()
}

#[test]
fn only_what_was_sent_in_the_shortage_may_be_missing_and_the_count_is_exact() {
    let third_and_fourth = Span { begin: 250, end: 450 };
    for (numbers, lost, is_right) in [
        (&[1, 2, 5, 6][..], 2, true),
        (&[1, 2, 5, 6], 0, false),
        (&[1, 2, 5, 6], 1, false),
        (&[1, 2, 5, 6], 3, false),
        (&[1, 2, 3, 4, 5, 6], 0, true),
        (&[1, 2, 3, 4, 5, 6], 1, false),
        (&[1, 3, 4, 5, 6], 1, false),
        (&[1, 2, 3, 4, 6], 1, false),
        (&[1, 2, 4, 4, 5, 6], 1, false),
        (&[1, 2, 4, 3, 5, 6], 1, false),
    ] {
        for topic in ["/flow", "/load", "answers"] {
            let mut records = records(topic, numbers, lost);
            let droppable = Droppable::sent_during(third_and_fourth, records.lines());
            let case = format!("{numbers:?} and {lost} lost on {topic}");
            assert_eq!(
                Crossing::allowing(&records, &droppable, &LastSamples::default()).faults.is_empty(),
                is_right,
                "{case}"
            );
            records += "[WARN] the server of /load has lost requests, because shared memory was short";
            let faults = super::judge(&[(&CONTAINERS[0], records)], &[], third_and_fourth, &droppable).faults;
            let has_fault = faults.iter().any(|fault| fault.contains(&format!("on {topic}")));
            assert_eq!(!has_fault, is_right, "{case}: {faults:?}");
        }
    }
}

#[test]
fn the_budget_of_ended_processes_excuses_no_wrong_count_and_no_message_of_a_live_publisher() {
    let is_right = |numbers: &[u64], lost| {
        let born = Record { life: 7, what: Event::Born { domain: 0, node: 0, at: 0 } };
        let mut records = records("/flow", numbers, lost) + &serde_json::to_string(&born).expect("plain data");
        records += "\n[WARN] /flow has lost messages, because too many of their senders had ended";
        let never = Span { begin: 0, end: 0 };
        let faults = super::judge(&[(&CONTAINERS[0], records)], &[], never, &Droppable::default()).faults;
        !faults.iter().any(|fault| fault.contains("/flow"))
    };
    assert!(is_right(&[1, 2, 3, 4, 5, 6], 0));
    assert!(!is_right(&[1, 2, 3, 4, 5, 6], 1));
    assert!(!is_right(&[1, 2, 3, 4, 6], 1));
}
