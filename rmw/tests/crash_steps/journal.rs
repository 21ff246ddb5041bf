//! Publishers with a journal that die after a message is on disk and before it is in the ring.

use std::path::PathBuf;

use shoal_rmw::{History, JournalOptions, Publisher, Qos};
use shoal_test_support::TempDir;

use super::scene::Scene;
use super::victim::Stage;
use crate::common::{context, latched, node, publisher, send, subscription, take};

fn make_journal(publisher: &Publisher, folder: PathBuf) {
    let options = JournalOptions { folder, ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("the folder can be written");
}

/// A victim that sends two messages, and dies while it sends the next one.
pub fn keep(stage: &Stage) {
    let folder = stage.hear();
    let context = context(stage.domain);
    let publisher = publisher(&node(&context, "victim"), "/t", latched(1));
    make_journal(&publisher, folder.into());
    for number in 1..=2_u8 {
        assert_eq!(send(&publisher, [number]), u64::from(number));
    }
    stage.say("sent");
    stage.hear();
    stage.arm();
    send(&publisher, [3]);
}

#[test]
fn a_message_that_only_the_journal_has_comes_once_with_the_next_publisher() {
    for step in ["ring.slot_opened", "ring.slot_committed"] {
        let scene = Scene::new();
        let folder = TempDir::on_disk();
        let all = Qos { history: History::KeepAll, ..latched(1) };
        let subscriptions = [all, Qos::default()].map(|qos| subscription(&scene.node, "/t", qos));
        let mut victim = scene.start("journal keeper", step);
        victim.tell(folder.to_str().expect("text"));
        victim.expect("sent");
        victim.tell("on");
        victim.dies();
        scene.sweep_dead_processes();
        let numbers = |subscription| {
            std::iter::from_fn(move || take(subscription)).map(|(body, info)| (info.publication_sequence, body))
        };
        for subscription in &subscriptions {
            assert!(numbers(subscription).eq([(1, vec![1]), (2, vec![2])]), "{step}: the last one was never published");
        }
        let successor = publisher(&scene.node, "/t", latched(1));
        make_journal(&successor, folder.to_path_buf());
        for subscription in &subscriptions {
            assert!(subscription.has_data() && numbers(subscription).eq([(3, vec![3])]), "{step}");
        }
        assert_eq!(send(&successor, [4]), 4);
        for subscription in &subscriptions {
            assert!(numbers(subscription).eq([(4, vec![4])]), "{step}");
        }
        let late = crate::common::subscription(&scene.node, "/t", all);
        assert_eq!(numbers(&late).count(), 4, "{step}");
    }
}
