//! Under a cap, no history takes the room of other nodes, and a node starts while something can be evicted.

use shoal_rmw::{Durability, Node, Qos};
use shoal_test_support::domain_root;

use super::shortage::{IMAGE, SIZE, film, in_small_memory, numbers, process};
use crate::common::queues::keep_all;
use crate::common::*;

fn free_bytes(node: &Node) -> usize {
    node.context().dir().space().expect("a size").free as usize
}

#[test]
fn a_history_that_may_give_way_keeps_no_node_of_any_domain_from_starting() {
    in_small_memory(|own| {
        let node = process(own);
        let mapper = publisher(&node, "/tiles", latched(1000));
        for _ in 0..2 * SIZE / 100_000 {
            send(&mapper, vec![1; 100_000]);
        }
        for domain in [own, domain()] {
            // The contexts of both domains together would exceed the usual limit of open files.
            let mut started = Vec::new();
            for number in 0..40 {
                // Another program takes what the last start has left over.
                let other = domain_root().join(format!("other-program-{domain}-{number}"));
                let most = if number == 0 { SIZE } else { 64 << 10 };
                std::fs::write(other, vec![1; free_bytes(&node).min(most)]).expect("it fits");
                let talker = publisher(&process(domain), "/t", depth(1));
                send(&talker, [1]);
                started.push(talker);
            }
        }
    });
}

#[test]
fn a_keep_all_history_leaves_a_quarter_to_others_and_loses_nothing() {
    in_small_memory(|_| {
        for size in [230_000, 20_000, 1000] {
            let domain = domain();
            let (node, qos) = (process(domain), Qos { durability: Durability::TransientLocal, ..keep_all() });
            let slam = publisher(&node, "/key_frames", qos);
            let mut results = std::iter::repeat_with(|| slam.publish(&Bytes(vec![1; size]))).enumerate();
            let refused = results.by_ref().take(60_000).find_map(|(sent, result)| Some((sent, result.err()?)));
            let (sent, error) = refused.expect("a refusal");
            assert!(error.to_string().contains("KEEP_ALL history"), "{error}");
            assert!(free_bytes(&node) > SIZE / 5, "{size}: {}", free_bytes(&node));
            let camera = publisher(&process(domain), "/image", depth(1));
            let viewer = subscription(&process(domain), "/image", depth(1));
            film(&camera, 1..=5);
            assert_eq!(numbers(&viewer), [5]);
            assert_eq!(take_all(&subscription(&process(domain), "/key_frames", qos)).len(), sent);
        }
    });
}

#[test]
fn histories_of_small_messages_beside_stalled_queues_leave_room_for_other_programs() {
    in_small_memory(|domain| {
        let node = process(domain);
        let queues =
            ["/a", "/b", "/c"].map(|it| (publisher(&node, it, depth(100)), subscription(&node, it, depth(100))));
        for (camera, _) in &queues {
            for _ in 0..100 {
                send(camera, vec![1; IMAGE / 10]);
            }
        }
        let histories: Vec<_> = (0..20).map(|_| publisher(&node, "/scans", latched(10_000))).collect();
        for history in histories.iter().cycle().take(10_000) {
            send(history, vec![2; 8000]);
        }
        assert!(free_bytes(&node) > SIZE / 16, "{}", free_bytes(&node));
    });
}
