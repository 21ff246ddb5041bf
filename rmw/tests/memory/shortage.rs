//! No KEEP_LAST reader makes a publish fail. Each test has a file system with room for ten images.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use shoal_rmw::{KEEP_ALL_DEPTH, Node, Publisher, Qos, Reliability, Subscription};
use shoal_test_support::{domain_root, listen, mount, privileged, say, until};

use crate::common::events::lost;
use crate::common::loans::{borrower, lender, send_loan, take_loan};
use crate::common::queues::keep_all;
use crate::common::*;

const MIB: usize = 1 << 20;
pub const SIZE: usize = 16 * MIB;
pub const IMAGE: usize = 3 * MIB / 2;

/// Runs a test with a domain in a small file system.
pub fn in_small_memory(test: impl FnOnce(usize)) {
    privileged(|| {
        let domain = domain();
        mount("tmpfs", domain_root(), 0, &format!("size={SIZE}")).expect("a small file system");
        test(domain);
    });
}

/// A node in a context of its own.
pub fn process(domain: usize) -> Arc<Node> {
    node(&context(domain), "n")
}

pub fn film(camera: &Publisher, numbers: std::ops::RangeInclusive<u8>) {
    for number in numbers {
        assert!(send(camera, vec![number; IMAGE]) > 0);
    }
}

/// The first byte of each message that can be taken.
pub fn numbers(subscription: &Subscription) -> Vec<u8> {
    take_all(subscription).iter().map(|body| body[0]).collect()
}

#[test]
fn a_slow_reader_gets_the_newest_images_and_counts_the_others_as_lost() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", depth(10));
        let detector = subscription(&process(domain), "/image", depth(10));
        film(&camera, 1..=30);
        assert_eq!((numbers(&detector), lost(&detector)), (vec![28, 29, 30], 7));
    });
}

#[test]
fn a_reader_that_never_takes_leaves_room_for_the_publishers_of_other_processes() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", depth(5));
        let _viewer = subscription(&process(domain), "/image", depth(1000));
        film(&camera, 1..=30);
        send(&publisher(&process(domain), "/cloud", depth(5)), vec![1; SIZE / 2]);
    });
}

#[test]
fn busy_publishers_without_subscriptions_take_no_room_from_a_queue() {
    in_small_memory(|domain| {
        let unheard = ["/a", "/b"].map(|topic| publisher(&process(domain), topic, depth(10)));
        let camera = publisher(&process(domain), "/image", depth(10));
        let detector = subscription(&process(domain), "/image", depth(10));
        for number in 1..=3 {
            for publisher in &unheard {
                send(publisher, vec![0; SIZE / 3]);
            }
            film(&camera, number..=number);
        }
        assert_eq!((numbers(&detector), lost(&detector)), (vec![1, 2, 3], 0));
    });
}

/// A subscription of this depth that has not taken the messages of an idle publisher for a second.
fn stalled(domain: usize, length: u32, count: u8) -> (Arc<Publisher>, Arc<Subscription>) {
    let camera = publisher(&process(domain), "/image", depth(1));
    let subscription = subscription(&process(domain), "/image", depth(length));
    for _ in 0..count {
        send(&camera, vec![1; MIB / 4]);
    }
    let sent_at = Instant::now();
    until("the backlog is a second old", || sent_at.elapsed() > Duration::from_millis(1100));
    (camera, subscription)
}

fn a_backlog_gives_way_to_a_shorter_queue(length: u32, qos: Qos) {
    in_small_memory(|domain| {
        let (_camera, recorder) = stalled(domain, length, 30);
        let lidar = publisher(&process(domain), "/scan", qos);
        let mapper = subscription(&process(domain), "/scan", qos);
        for _ in 0..14 {
            assert!(send(&lidar, vec![1; MIB / 4]) > 0);
        }
        assert_eq!(numbers(&mapper).len(), 14);
        let recorded = numbers(&recorder).len() as u64;
        assert!(recorded >= 13 && recorded + lost(&recorder) == 30, "{recorded}");
    });
}

#[test]
fn the_backlog_of_a_stalled_recorder_gives_way_to_a_shorter_queue() {
    a_backlog_gives_way_to_a_shorter_queue(KEEP_ALL_DEPTH, keep_all());
}

#[test]
fn the_backlog_of_any_reader_whose_depth_cannot_fit_gives_way_to_a_shorter_queue() {
    a_backlog_gives_way_to_a_shorter_queue(1000, depth(14));
}

/// How many messages a KEEP_ALL publisher sends to a reader that takes none. Before that, a recorder that takes none
/// has subscribed to these topics.
fn room_of_keep_all_beside_a_recorder(domain: usize, topics: &[&str]) -> usize {
    let camera = publisher(&process(domain), "/image", depth(1));
    let lidar = publisher(&process(domain), "/scan", keep_all());
    let mapper = subscription(&process(domain), "/scan", keep_all());
    let recorder = process(domain);
    let _recorded: Vec<_> = topics.iter().map(|topic| subscription(&recorder, topic, depth(KEEP_ALL_DEPTH))).collect();
    for _ in 0..5 {
        film(&camera, 1..=1);
        send(&lidar, vec![1; IMAGE]);
        assert_eq!(numbers(&mapper), [1]);
    }
    let sent = (0..20).take_while(|_| lidar.publish(&Bytes(vec![2; IMAGE])).is_ok()).count();
    assert_eq!((numbers(&mapper).len(), lost(&mapper)), (sent, 0));
    sent
}

#[test]
fn a_stalled_recorder_takes_no_room_from_a_keep_all_publisher() {
    in_small_memory(|domain| {
        let recorded: [&[&str]; 4] = [&[], &["/image"], &["/scan"], &["/image", "/scan"]];
        assert_eq!(recorded.map(|topics| room_of_keep_all_beside_a_recorder(domain, topics)), [3; 4]);
    });
}

#[test]
fn small_messages_for_a_stalled_recorder_leave_other_queues_half_of_their_room() {
    in_small_memory(|domain| {
        for (topics, size) in [(6, 12_000), (30, 800), (10, 40)] {
            let (robot, recorder) = (process(domain), process(domain));
            let names: Vec<_> = (0..topics).map(|number| format!("/recorded{number}")).collect();
            let talkers: Vec<_> = names.iter().map(|name| publisher(&robot, name, depth(10))).collect();
            let recorded: Vec<_> =
                names.iter().map(|name| subscription(&recorder, name, depth(KEEP_ALL_DEPTH))).collect();
            let count = (2 * SIZE / topics / size).min(20_000);
            for talker in talkers.iter().cycle().take(count * topics) {
                send(talker, vec![1; size]);
            }
            let lidar = publisher(&process(domain), "/scan", depth(1));
            let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(140) };
            let mapper = subscription(&process(domain), "/scan", best_effort);
            for _ in 0..140 {
                send(&lidar, vec![1; 12_000]);
            }
            assert_eq!((numbers(&mapper).len(), lost(&mapper)), (140, 0), "beside messages of {size} bytes");
            for subscription in &recorded {
                assert_eq!(numbers(subscription).len() as u64 + lost(subscription), count as u64);
            }
        }
    });
}

#[test]
fn a_queue_of_small_messages_keeps_its_depth_beside_a_stalled_recorder_of_its_topic() {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/scan", depth(1));
        let [mapper, _recorder] =
            [220, KEEP_ALL_DEPTH].map(|length| subscription(&process(domain), "/scan", depth(length)));
        for size in [vec![2000; 1500], vec![12_000; 220]].concat() {
            send(&lidar, vec![1; size]);
        }
        assert_eq!((numbers(&mapper).len(), lost(&mapper)), (220, 0));
    });
}

#[test]
fn the_backlog_of_a_reliable_worker_does_not_give_way_to_another_queue() {
    in_small_memory(|domain| {
        let (_camera, worker) = stalled(domain, 20, 20);
        let lidar = publisher(&process(domain), "/scan", depth(1));
        let _viewer = subscription(&process(domain), "/scan", depth(16));
        for _ in 0..16 {
            send(&lidar, vec![1; MIB / 4]);
        }
        assert_eq!((numbers(&worker).len(), lost(&worker)), (20, 0));
    });
}

#[test]
fn a_queue_shrinks_when_other_publishers_need_the_memory() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", depth(5));
        let viewer = subscription(&process(domain), "/image", depth(2));
        film(&camera, 1..=5);
        let map = publisher(&process(domain), "/map", latched(1));
        send(&map, vec![1; SIZE / 2]);
        film(&camera, 6..=6);
        assert_eq!(numbers(&viewer), [6]);
        assert!(usage(domain) < (SIZE * 3 / 4) as u64, "{} bytes leave no reserve", usage(domain));
    });
}

#[test]
fn short_messages_for_a_reader_that_never_takes_do_not_fill_the_memory() {
    in_small_memory(|domain| {
        let talker = publisher(&process(domain), "/text", depth(5));
        let recorder = subscription(&process(domain), "/text", depth(65_536));
        for number in 0..70_000_u32 {
            assert!(send(&talker, number.to_le_bytes()) > 0);
        }
        assert!(usage(domain) < (SIZE * 3 / 4) as u64, "{} bytes leave no reserve", usage(domain));
        let kept = take_all(&recorder);
        assert_eq!(kept.last(), Some(&69_999_u32.to_le_bytes().to_vec()));
        assert_eq!(kept.len() as u64 + lost(&recorder), 65_536);
    });
}

#[test]
fn a_message_that_fits_only_once_replaces_the_unread_one() {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/cloud", depth(5));
        let viewer = subscription(&process(domain), "/cloud", depth(5));
        for number in 1..=3 {
            assert!(send(&lidar, vec![number; SIZE * 5 / 8]) > 0);
        }
        assert_eq!((numbers(&viewer), lost(&viewer)), (vec![3], 2));
    });
}

#[test]
fn a_message_that_cannot_fit_costs_no_unread_one() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", depth(5));
        let viewer = subscription(&process(domain), "/image", depth(5));
        film(&camera, 1..=2);
        let refused = camera.publish(&Bytes(vec![3; 2 * SIZE])).expect_err("it is larger than the file system");
        assert!(refused.to_string().contains("no room"), "{refused}");
        assert_eq!(numbers(&viewer), [1, 2]);
    });
}

/// Publishes until a publish fails, which it must after `most` images. The reader gets every image that was accepted.
fn nothing_is_dropped(qos: Qos, most: usize) {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", qos);
        let reader = subscription(&process(domain), "/image", qos);
        let fits = |number: &u8| camera.publish(&Bytes(vec![*number; IMAGE])).is_ok();
        let sent: Vec<u8> = (1..=20).take_while(fits).collect();
        assert_eq!((sent.len(), numbers(&reader), lost(&reader)), (most, sent, 0));
    });
}

#[test]
fn a_keep_all_history_is_never_dropped() {
    nothing_is_dropped(Qos { durability: shoal_rmw::Durability::TransientLocal, ..keep_all() }, 7);
}

#[test]
fn what_a_reliable_keep_all_reader_has_not_read_is_never_dropped() {
    nothing_is_dropped(keep_all(), 3);
}

#[test]
fn a_keep_last_reader_does_not_stop_a_keep_all_publisher() {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", keep_all());
        let [recorder, _viewer] = [keep_all(), depth(100)].map(|qos| subscription(&process(domain), "/image", qos));
        // Three images fill the publisher's share.
        for first in (1..30).step_by(3) {
            film(&camera, first..=first + 2);
            assert_eq!(numbers(&recorder), Vec::from_iter(first..first + 3));
        }
    });
}

#[test]
fn takes_copy_while_held_images_use_up_the_memory() {
    in_small_memory(|domain| {
        let camera = lender(&process(domain), "/image", IMAGE, depth(1));
        let synchronizer = borrower(&process(domain), "/image", IMAGE, depth(1));
        let next = |number| {
            send_loan(&camera, number, IMAGE);
            take_loan(&synchronizer, IMAGE).expect("the image")
        };
        let held: VecDeque<_> = (0..12).map(next).collect();
        let copies: Vec<bool> = held.iter().map(|image| image.private).collect();
        assert!(!copies[0] && copies[6..] == [true; 6], "{copies:?}");
        for (number, image) in (0..).zip(held) {
            assert!(image.is_unchanged() && image.then[0] == number);
            synchronizer.return_loan(image.at).expect("it was on loan");
        }
        assert!(!next(12).private, "there is room again");
    });
}

#[test]
fn cameras_that_end_with_unread_images_leave_room_for_the_next_one() {
    in_small_memory(|domain| {
        let viewer = subscription(&process(domain), "/image", depth(100));
        let restarting = process(domain);
        for number in 1..=12 {
            film(&publisher(&restarting, "/image", depth(5)), number..=number);
        }
        drop(restarting);
        for number in 13..=24 {
            film(&publisher(&process(domain), "/image", depth(5)), number..=number);
        }
        let taken = numbers(&viewer);
        assert_eq!((taken.last(), taken.len() as u64 + lost(&viewer)), (Some(&24), 24));
    });
}

/// A publisher sends a burst that its reader does not take, and ends. Then another topic needs nearly all memory.
fn the_last_messages_count_as_lost(size: usize, ends_with_its_context: bool) {
    in_small_memory(|domain| {
        let (robot, count) = (process(domain), 3 * IMAGE / size);
        let viewer = subscription(&process(domain), "/image", depth(10_000));
        let camera = publisher(&robot, "/image", depth(5));
        for _ in 0..count {
            assert!(send(&camera, vec![1; size]) > 0);
        }
        drop(camera);
        let _robot = (!ends_with_its_context).then_some(robot);
        send(&publisher(&process(domain), "/map", depth(1)), vec![1; SIZE - IMAGE]);
        assert_eq!((numbers(&viewer), lost(&viewer)), (vec![], count as u64));
    });
}

#[test]
fn the_last_images_of_a_destroyed_publisher_count_as_lost() {
    the_last_messages_count_as_lost(IMAGE, false);
}

#[test]
fn the_last_images_of_an_ended_process_count_as_lost() {
    the_last_messages_count_as_lost(IMAGE, true);
}

#[test]
fn the_last_short_messages_of_an_ended_process_count_as_lost() {
    the_last_messages_count_as_lost(4096, true);
}

#[test]
fn topics_without_subscriptions_do_not_fill_the_memory() {
    in_small_memory(|domain| {
        let driver = process(domain);
        let topics: Vec<_> = (0..30).map(|number| publisher(&driver, &format!("/image{number}"), depth(5))).collect();
        for _ in 0..2 {
            for topic in &topics {
                film(topic, 1..=1);
            }
        }
    });
}

/// A reader with a deep queue, which takes nothing.
#[test]
#[ignore = "role"]
fn viewer() {
    let _viewer = subscription(&process(parent_domain()), "/image", depth(100));
    say("joined");
    listen();
}

#[test]
fn a_publisher_finds_out_by_itself_that_its_reader_was_killed() {
    let domain = domain();
    let camera = publisher(&process(domain), "/image", depth(5));
    let mut viewer = start_child("shortage::viewer", domain);
    viewer.hears("joined");
    film(&camera, 1..=2);
    viewer.kill();
    // A domain looks for the dead at most once in 100 ms, so images come at 100 Hz and not in one burst.
    for number in 3..=60 {
        film(&camera, number..=number);
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    assert!(usage(domain) < 6 * IMAGE as u64, "{} bytes are kept for a dead reader", usage(domain));
}

/// A node that fills most of the memory with a latched map.
#[test]
#[ignore = "role"]
fn map_server() {
    let map = publisher(&process(parent_domain()), "/map", latched(1));
    send(&map, vec![1; SIZE * 3 / 4]);
    say("sent");
    listen();
}

/// No process queries the graph. `map_domain` gives the domain of the killed node.
fn the_memory_of_a_killed_node_goes_before_unread_messages(size: usize, map_domain: fn(usize) -> usize) {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/scan", depth(100));
        let mapper = subscription(&process(domain), "/scan", depth(100));
        let mut server = start_child("shortage::map_server", map_domain(domain));
        server.hears("sent");
        server.kill();
        let count = IMAGE / size;
        for _ in 0..count {
            send(&lidar, vec![1; size]);
        }
        assert_eq!((numbers(&mapper).len(), lost(&mapper)), (count, 0));
    });
}

#[test]
fn the_memory_of_a_killed_node_goes_before_short_messages() {
    the_memory_of_a_killed_node_goes_before_unread_messages(16 << 10, |own| own);
}

#[test]
fn the_memory_of_a_killed_node_goes_before_long_messages() {
    the_memory_of_a_killed_node_goes_before_unread_messages(300 << 10, |own| own);
}

/// The publisher learns its small share with the first message, when none is unread.
#[test]
fn the_memory_of_a_killed_node_goes_before_a_burst_that_follows_a_pause() {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/scan", latched(1));
        let mapper = subscription(&process(domain), "/scan", depth(10));
        let burst = |count| {
            for number in 0..count {
                send(&lidar, vec![number; 150_000]);
            }
            (numbers(&mapper).len(), lost(&mapper))
        };
        assert_eq!(burst(1), (1, 0));
        let mut server = start_child("shortage::map_server", domain);
        server.hears("sent");
        server.kill();
        assert_eq!(burst(10), (10, 0));
    });
}

/// The sender has just searched for killed processes, and has found none.
#[test]
fn the_memory_of_a_killed_node_goes_before_a_burst_that_follows_a_search() {
    in_small_memory(|domain| {
        let driver = process(domain);
        let lidar = publisher(&driver, "/scan", depth(1));
        let mapper = subscription(&process(domain), "/scan", depth(10));
        let mut server = start_child("shortage::map_server", domain);
        server.hears("sent");
        driver.context().free_unneeded_memory(Duration::ZERO);
        server.kill();
        for number in 0..10 {
            send(&lidar, vec![number; 150_000]);
        }
        assert_eq!((numbers(&mapper).len(), lost(&mapper)), (10, 0));
    });
}

#[test]
fn the_memory_of_a_killed_node_of_another_domain_goes_before_unread_messages() {
    the_memory_of_a_killed_node_goes_before_unread_messages(16 << 10, |_| domain());
}
