//! Other processes can evict few small messages, so all their queues together leave the reserve.

use std::time::Duration;

use shoal_test_support::domain_root;

use super::shortage::{SIZE, film, in_small_memory, numbers, process};
use crate::common::events::lost;
use crate::common::queues::keep_all;
use crate::common::services::request;
use crate::common::*;

/// A topic keeps ten messages of `size` bytes for its reader.
fn a_queue_has_its_depth(domain: usize, size: usize) {
    let node = process(domain);
    let reader = subscription(&node, "/ordinary", depth(10));
    let writer = publisher(&node, "/ordinary", depth(10));
    for number in 0..30 {
        send(&writer, vec![number; size]);
    }
    assert_eq!((numbers(&reader), lost(&reader)), (Vec::from_iter(20..30), 0));
}

fn other_topics_work(domain: usize) {
    a_queue_has_its_depth(domain, 100);
    send(&publisher(&process(domain), "/map", depth(1)), vec![1; SIZE / 4]);
}

/// Each topic sends one message while memory is free. Then each in turn sends `count` more, which stay unread.
fn idle_topics_leave_the_reserve(topics: usize, sizes: &[usize], count: usize) {
    in_small_memory(|domain| {
        let node = process(domain);
        let names = (0..topics).map(|number| format!("/t{number}"));
        let readers: Vec<_> = names.clone().map(|name| subscription(&node, &name, depth(10_000))).collect();
        let writers: Vec<_> = names.map(|name| publisher(&node, &name, depth(10))).collect();
        for writer in &writers {
            send(writer, [1]);
        }
        for writer in &writers {
            for size in sizes.iter().cycle().take(count) {
                send(writer, vec![1; *size]);
            }
        }
        other_topics_work(domain);
        for reader in [&readers[0], &readers[topics - 1]] {
            assert_eq!(take_all(reader).len() + lost(reader) as usize, count + 1);
        }
    });
}

#[test]
fn idle_queues_of_scans_leave_the_reserve() {
    idle_topics_leave_the_reserve(75, &[20_000], 100);
}

#[test]
fn idle_queues_of_short_messages_leave_the_reserve() {
    idle_topics_leave_the_reserve(250, &[2_000], 40);
}

#[test]
fn idle_queues_of_messages_within_the_ring_leave_the_reserve() {
    idle_topics_leave_the_reserve(250, &[8], 130);
}

#[test]
fn idle_keep_all_queues_whose_messages_were_read_leave_the_reserve() {
    in_small_memory(|domain| {
        let node = process(domain);
        let burst = |number| {
            let reader = subscription(&node, &format!("/t{number}"), keep_all());
            let writer = publisher(&node, &format!("/t{number}"), keep_all());
            let sent = (0..30).take_while(|_| writer.publish(&Bytes(vec![1; 8_000])).is_ok()).count();
            assert_eq!((take_all(&reader).len(), lost(&reader)), (sent, 0));
            (reader, writer)
        };
        let _topics: Vec<_> = (0..55).map(burst).collect();
        other_topics_work(domain);
    });
}

/// The bursts would not fit into the memory together.
#[test]
fn a_burst_is_kept_when_the_bursts_of_other_topics_have_been_read() {
    const BURST: usize = 25;
    /// A publisher may keep the buffers that it has used within this time.
    const RECENT: Duration = Duration::from_secs(1);
    in_small_memory(|domain| {
        let (listener, mut topics) = (process(domain), Vec::new());
        for number in 0..30 {
            if number > 0 && number % 5 == 0 {
                std::thread::sleep(RECENT);
            }
            let reader = subscription(&listener, &format!("/t{number}"), depth(1000));
            let writer = publisher(&process(domain), &format!("/t{number}"), depth(1000));
            for _ in 0..BURST {
                send(&writer, vec![1; 16 << 10]);
            }
            assert_eq!((take_all(&reader).len(), lost(&reader)), (BURST, 0), "on topic {number}");
            topics.push((reader, writer));
        }
    });
}

#[test]
fn the_history_of_a_destroyed_publisher_leaves_the_reserve() {
    in_small_memory(|domain| {
        let node = process(domain);
        let reader = subscription(&node, "/scan", latched(700));
        let writer = publisher(&node, "/scan", latched(700));
        for _ in 0..700 {
            send(&writer, vec![1; 20_000]);
        }
        drop(writer);
        other_topics_work(domain);
        assert_eq!(take_all(&reader).len() + lost(&reader) as usize, 700);
    });
}

#[test]
fn responses_to_many_paused_clients_leave_the_reserve() {
    in_small_memory(|domain| {
        let node = process(domain);
        let server = service(&node, "/s");
        let callers: Vec<_> = (0..150).map(|_| client(&node, "/s")).collect();
        for caller in &callers {
            for _ in 0..50 {
                caller.send(&Bytes(vec![1])).expect("there is room");
                let (_, asked) = request(&server).expect("a request");
                server.respond(asked.client, asked.sequence, &Bytes(vec![5; 4_000])).expect("there is room");
            }
        }
        other_topics_work(domain);
    });
}

#[test]
fn a_small_queue_keeps_its_depth_when_images_or_other_programs_use_the_reserve() {
    in_small_memory(|domain| {
        let file = domain_root().join("other");
        std::fs::write(&file, vec![1; SIZE * 4 / 5]).expect("there is room");
        a_queue_has_its_depth(domain, 2_000);
        std::fs::remove_file(file).expect("ours");
        for qos in [latched(1), depth(1)] {
            let node = process(domain);
            let _viewer = subscription(&node, "/image", depth(10));
            let cameras = [(); 9].map(|()| publisher(&node, "/image", qos));
            for camera in &cameras {
                film(camera, 1..=1);
            }
            a_queue_has_its_depth(domain, 2_000);
        }
    });
}
