//! What has ended stays within one budget, and readers count what goes. Each test has room for 25 ended processes.

use shoal_rmw::{Durability, Outcome, Qos, Reliability};

use super::shortage::{SIZE, in_small_memory, numbers, process};
use crate::common::events::lost;
use crate::common::queues::keep_all;
use crate::common::services::request;
use crate::common::*;
use shoal_test_support::sized;

/// A process that publishes one message and ends.
fn run_command(domain: usize, topic: &str, qos: Qos, body: Vec<u8>) {
    send(&publisher(&process(domain), topic, qos), body);
}

fn run_commands(domain: usize, count: usize) {
    for number in 0..count {
        run_command(
            domain,
            "/events",
            Qos { durability: Durability::TransientLocal, ..keep_all() },
            vec![number as u8],
        );
    }
}

#[test]
fn ended_processes_take_the_same_memory_however_many_they_were() {
    in_small_memory(|domain| {
        let idle = process(domain);
        let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(1000) };
        let readers =
            [depth(1000), latched(1000), best_effort, keep_all()].map(|qos| subscription(&idle, "/events", qos));
        let (shallow, deep) = (subscription(&idle, "/events", depth(3)), subscription(&idle, "/events", depth(100)));
        for _ in 0..4 {
            run_commands(domain, 200);
            assert!(usage(domain) < SIZE as u64 / 4, "{} bytes", usage(domain));
        }
        for reader in readers {
            let taken = numbers(&reader);
            assert_eq!((taken.last(), taken.len() as u64 + lost(&reader)), (Some(&199), 800));
            assert!(taken.len() >= 25 && taken.is_sorted(), "{taken:?}");
        }
        assert_eq!((numbers(&shallow), lost(&shallow)), (vec![197, 198, 199], 0), "its depth has replaced the others");
        assert_eq!((numbers(&deep).last(), lost(&deep)), (Some(&199), 100), "no more than its depth");
    });
}

#[test]
fn a_reader_counts_only_what_it_has_not_read_of_a_dropped_publisher() {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/events", keep_all());
        let driver = publisher(&process(domain), "/events", keep_all());
        for number in 0..50 {
            send(&driver, [number]);
        }
        for _ in 0..43 {
            assert!(take(&reader).is_some());
        }
        drop(driver);
        run_commands(domain, 200);
        assert_eq!(numbers(&reader).len() as u64 + lost(&reader), 7 + 200);
    });
}

#[test]
fn a_reader_counts_nothing_of_the_publishers_that_had_ended_before_it_joined() {
    in_small_memory(|domain| {
        let _idle = subscription(&process(domain), "/events", keep_all());
        run_commands(domain, 100);
        let late = subscription(&process(domain), "/events", latched(1000));
        run_commands(domain, 200);
        assert_eq!(numbers(&late).len() as u64 + lost(&late), 200);
    });
}

#[test]
fn a_dropped_publisher_counts_although_an_older_one_fills_the_depth() {
    in_small_memory(|domain| {
        let idle = process(domain);
        let (maps, _scans) = (subscription(&idle, "/map", depth(2)), subscription(&idle, "/scan", depth(1)));
        let older = publisher(&process(domain), "/map", depth(2));
        send(&older, [1]);
        send(&older, [2]);
        drop(older);
        run_command(domain, "/map", depth(2), vec![3; SIZE / 3]);
        run_command(domain, "/scan", depth(1), vec![4; SIZE / 4]);
        shoal_test_support::until("a sweep", || {
            process(domain);
            maps.has_data() && lost(&maps) > 0
        });
        assert_eq!(numbers(&maps), [1, 2]);
    });
}

#[test]
fn a_topic_with_many_ended_processes_leaves_the_message_of_another_topic() {
    in_small_memory(|domain| {
        let idle = process(domain);
        let (_events, goals) = (subscription(&idle, "/events", keep_all()), subscription(&idle, "/goal", depth(1)));
        run_command(domain, "/goal", depth(1), vec![7]);
        run_commands(domain, 200);
        assert_eq!((numbers(&goals), lost(&goals)), (vec![7], 0));
    });
}

#[test]
fn ended_processes_with_large_messages_leave_room_for_new_ones() {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/maps", keep_all());
        reader.streams().watch();
        for number in 0..100 {
            run_command(domain, "/maps", keep_all(), vec![number; 100_000]);
        }
        assert_eq!(numbers(&reader).len() as u64 + lost(&reader), 100);
        let events = std::iter::from_fn(|| reader.streams().take_event().expect("no error"));
        assert_eq!(events.last().map(|event| event.outcome), Some(Outcome::Broken), "the topic is not complete");
    });
}

/// Sends a map and a last short message, and waits to be killed.
#[test]
#[ignore = "role"]
fn mapper() {
    let node = process(parent_domain());
    let (map, status) = (publisher(&node, "/map", latched(1)), publisher(&node, "/status", depth(10)));
    send(&map, vec![1; SIZE * 9 / 32]);
    send(&status, [7]);
    shoal_test_support::say("sent");
    shoal_test_support::listen();
}

#[test]
fn the_maps_of_killed_nodes_do_not_push_out_their_last_messages_whether_or_not_they_are_wanted() {
    in_small_memory(|domain| {
        for has_viewer in [false, true] {
            let monitor = subscription(&process(domain), "/status", depth(10));
            let viewer = has_viewer.then(|| subscription(&process(domain), "/map", depth(10)));
            for _ in 0..3 {
                let mut mapper = start_child("ended::mapper", domain);
                mapper.hears("sent");
                mapper.kill();
                // The second sweep sees what the first has left.
                for _ in 0..2 {
                    shoal_client::Deaths::sweep(monitor.context()).expect("the context lives");
                }
            }
            assert_eq!((numbers(&monitor), lost(&monitor)), (vec![7; 3], 0), "{has_viewer}");
            if let Some(viewer) = viewer {
                assert_eq!(numbers(&viewer).len() as u64 + lost(&viewer), 3);
            }
        }
    });
}

#[test]
fn destroyed_publishers_of_a_live_process_have_the_same_budget() {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/events", keep_all());
        let node = process(domain);
        let count = sized(200, 1000);
        for _ in 0..count {
            send(&publisher(&node, "/events", keep_all()), [1]);
        }
        assert_eq!((numbers(&reader).len(), lost(&reader)), (100, count - 100));
    });
}

#[test]
fn a_service_counts_the_requests_of_dropped_clients() {
    in_small_memory(|domain| {
        let node = process(domain);
        let server = service(&node, "/s");
        for _ in 0..200 {
            client(&process(domain), "/s").send(&Bytes(vec![1])).expect("it is sent");
        }
        let taken = std::iter::from_fn(|| request(&server)).count() as u64;
        let entries = shoal_rmw::graph::entries(node.context()).expect("the graph");
        let entry = entries.iter().find(|entry| entry.name == "/s").expect("the service");
        assert!(taken < 200);
        assert_eq!(shoal_client::counts::lost_by(node.context(), entry), 200 - taken);
    });
}

#[test]
fn ended_processes_give_way_to_a_new_one_in_a_full_file_system() {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/events", keep_all());
        run_commands(domain, 24);
        // This writes until the file system is full.
        assert!(std::fs::write(shoal_test_support::domain_root().join("other"), vec![1; SIZE]).is_err());
        let nodes: Vec<_> = (0..12).map(|_| process(domain)).collect();
        let listener = subscription(&nodes[0], "/t", depth(1));
        send(&publisher(&nodes[1], "/t", depth(1)), [5]);
        assert_eq!(numbers(&listener), [5]);
        assert_eq!(numbers(&reader).len() as u64 + lost(&reader), 24);
    });
}

#[test]
fn a_reader_counts_exactly_although_many_publishers_that_it_has_read_are_beyond_the_budget() {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/events", keep_all());
        let node = process(domain);
        let known: Vec<_> = (0..60).map(|_| publisher(&node, "/events", keep_all())).collect();
        for publisher in known.iter().cycle().take(600) {
            send(publisher, [1]);
        }
        assert_eq!(numbers(&reader).len(), 600);
        for publisher in known {
            send(&publisher, [2]);
        }
        for _ in 0..300 {
            send(&publisher(&node, "/events", keep_all()), [3]);
        }
        assert_eq!(numbers(&reader).len() as u64 + lost(&reader), 360);
    });
}

#[test]
fn newer_publishers_replace_ended_ones_with_other_deadlines_unless_the_reader_has_a_deadline() {
    let domain = domain();
    let node = process(domain);
    let with_deadline = |seconds: i64| Qos { deadline: seconds * 1_000_000_000, ..depth(3) };
    let (plain, strict) =
        (subscription(&node, "/plain", depth(3)), subscription(&node, "/strict", with_deadline(1000)));
    for number in 0..100 {
        send(&publisher(&node, "/strict", with_deadline(1000 + i64::from(number))), [number]);
    }
    let before = usage(domain);
    for number in (0..100).cycle().take(500) {
        send(&publisher(&node, "/plain", with_deadline(1000 + i64::from(number))), vec![number; 8 << 10]);
    }
    assert!(usage(domain) < before + (1 << 20), "{} bytes stay", usage(domain) - before);
    assert_eq!((numbers(&plain), numbers(&strict)), (vec![97, 98, 99], vec![0]));
}
