//! A publisher with keys stays within its share of shared memory.

use std::time::{Duration, Instant};

use super::shortage::{IMAGE, SIZE, film, in_small_memory, process};
use crate::common::events::lost;
use crate::common::*;
use crate::topics::keys::{keyed_publisher, send_pair, take_pairs};

#[test]
fn ever_new_keys_leave_room_for_other_topics_and_the_oldest_ones_count_as_lost() {
    in_small_memory(|domain| {
        for (sent, padding) in [(10_000, 0), (100, 300_000)] {
            let publisher = keyed_publisher(&process(domain), latched(1));
            let stopped = subscription(&process(domain), "/t", depth(1));
            for key in 0..sent {
                send_pair(&publisher, (key, 1), padding);
            }
            assert!(usage(domain) < SIZE as u64 * 2 / 3, "{} bytes", usage(domain));
            film(&crate::common::publisher(&process(domain), "/image", depth(1)), 1..=3);
            for reader in [stopped, subscription(&process(domain), "/t", latched(1))] {
                let keys: Vec<_> = take_pairs(&reader).into_iter().map(|(key, _)| key).collect();
                let dropped = keys[0];
                assert!(dropped > 0 && keys.len() > 5 && keys.into_iter().eq(dropped..sent));
                assert_eq!(lost(&reader), u64::from(dropped));
            }
        }
    });
}

#[test]
fn a_deep_reader_of_a_frequent_key_does_not_cost_a_rare_key_its_history() {
    in_small_memory(|domain| {
        let publisher = keyed_publisher(&process(domain), latched(1));
        let stopped = subscription(&process(domain), "/t", depth(100));
        send_pair(&publisher, (1, 0), 300_000);
        for value in 1..=100 {
            send_pair(&publisher, (2, value), 300_000);
        }
        let taken = take_pairs(&stopped);
        assert_eq!((taken[0], taken.last(), taken.len() as u64 + lost(&stopped)), ((1, 0), Some(&(2, 100)), 101));
        assert_eq!(take_pairs(&subscription(&process(domain), "/t", latched(1))), [(1, 0), (2, 100)]);
    });
}

#[test]
fn the_backlog_of_a_stopped_reader_leaves_room_for_the_history_of_new_keys() {
    in_small_memory(|domain| {
        let publisher = keyed_publisher(&process(domain), latched(1));
        send_pair(&publisher, (0, 0), 100_000);
        let _stopped = subscription(&process(domain), "/t", depth(1000));
        for key in [1; 300].into_iter().chain([2, 3]) {
            send_pair(&publisher, (key, 0), 100_000);
        }
        assert_eq!(take_pairs(&subscription(&process(domain), "/t", latched(1))), [(0, 0), (1, 0), (2, 0), (3, 0)]);
    });
}

#[test]
fn the_evicted_messages_of_an_ended_publisher_count_as_lost() {
    in_small_memory(|domain| {
        for has_own_process in [false, true] {
            let reader = subscription(&process(domain), "/t", depth(10));
            let worker = process(domain);
            let node = if has_own_process { process(domain) } else { worker.clone() };
            let ended = keyed_publisher(&node, depth(10));
            for key in 0..4 {
                send_pair(&ended, (key, 1), 500_000);
            }
            drop((ended, node));
            send(&publisher(&worker, "/map", depth(1)), vec![1; SIZE - IMAGE]);
            assert_eq!(take_pairs(&reader).len() as u64 + lost(&reader), 4);
        }
    });
}

#[test]
fn an_idle_publisher_whose_messages_were_read_leaves_room_for_a_map() {
    in_small_memory(|domain| {
        let idle = keyed_publisher(&process(domain), depth(1));
        let viewer = subscription(&process(domain), "/t", depth(1));
        for value in 1..=2 {
            send_pair(&idle, (1, value), SIZE / 4);
            assert_eq!(take_pairs(&viewer), [(1, value)]);
            send(&publisher(&process(domain), "/map", depth(1)), vec![1; SIZE - IMAGE]);
        }
        assert_eq!(lost(&viewer), 0);
    });
}

#[test]
fn a_history_takes_the_memory_of_an_idle_publisher_before_it_drops_keys() {
    in_small_memory(|domain| {
        let viewer = subscription(&process(domain), "/cloud", depth(1));
        let lidar = publisher(&process(domain), "/cloud", depth(1));
        send(&lidar, vec![1; SIZE * 3 / 4]);
        assert_eq!(take_all(&viewer).len(), 1);
        let read_at = Instant::now();
        shoal_test_support::until("an idle lidar", || read_at.elapsed() > Duration::from_millis(1100));
        let sensors = keyed_publisher(&process(domain), latched(1));
        for key in 0..300 {
            send_pair(&sensors, (key, 1), 0);
        }
        let late = subscription(&process(domain), "/t", latched(1));
        assert_eq!((take_pairs(&late).len(), lost(&late)), (300, 0));
    });
}

#[test]
fn the_keys_of_ended_publishers_beyond_their_budget_count_as_lost() {
    in_small_memory(|domain| {
        let (viewer, sensors) = (subscription(&process(domain), "/t", depth(1)), process(domain));
        for key in 0..300 {
            send_pair(&keyed_publisher(&sensors, depth(1)), (key, 1), 0);
        }
        let newest: Vec<_> = (200..300).map(|key| (key, 1)).collect();
        assert_eq!((take_pairs(&viewer), lost(&viewer)), (newest, 200));
    });
}
