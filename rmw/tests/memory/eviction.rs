//! A publisher that needs memory takes it from idle, stopped and killed owners. Each test has a file system with room
//! for ten images.

use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use shoal_rmw::tools::Relay;
use shoal_rmw::{Error, Node, Qos};
use shoal_test_support::{listen, say, until};

use super::shortage::{IMAGE, SIZE, film, in_small_memory, numbers, process};
use crate::common::events::lost;
use crate::common::loans::{borrower, lender, send_loan, take_loan};
use crate::common::queues::{acknowledge, claim, keep_all, worker};
use crate::common::services::{echo, request, response};
use crate::common::*;

/// A message that fits only if nearly nothing else is in the file system.
const MAP: usize = SIZE - IMAGE;

/// Publishes on an unrelated topic of another context, and checks that the message arrives.
fn an_unrelated_message_arrives(domain: usize, size: usize) {
    let reader = subscription(&process(domain), "/unrelated", depth(1));
    let writer = publisher(&process(domain), "/unrelated", depth(1));
    send(&writer, vec![7; size]);
    assert!(take_all(&reader) == [vec![7; size]]);
}

#[test]
fn idle_publishers_lose_what_was_read_and_go_on_later() {
    for qos in [depth(1), keep_all()] {
        let domain = domain();
        let camera = publisher(&process(domain), "/image", qos);
        let viewer = subscription(&process(domain), "/image", qos);
        for number in 1..=3 {
            film(&camera, number..=number);
            assert!(take_all(&viewer) == [vec![number; IMAGE]]);
            context(domain).free_unneeded_memory(Duration::ZERO);
            assert!(usage(domain) < IMAGE as u64, "{} bytes", usage(domain));
        }
        assert_eq!(lost(&viewer), 0);
    }
}

#[test]
fn many_idle_publishers_leave_room_for_a_map() {
    in_small_memory(|domain| {
        let viewer = subscription(&process(domain), "/tile", depth(1));
        let tiles: Vec<_> = (0..30).map(|_| publisher(&process(domain), "/tile", depth(1))).collect();
        for tile in &tiles {
            send(tile, vec![1; 450_000]);
            assert_eq!(numbers(&viewer), [1]);
        }
        an_unrelated_message_arrives(domain, SIZE * 3 / 4);
        assert_eq!(lost(&viewer), 0);
    });
}

/// A camera that sends three images whenever it is told to.
#[test]
#[ignore = "role"]
fn camera() {
    let camera = publisher(&process(parent_domain()), "/image", depth(5));
    while listen().is_some() {
        film(&camera, 1..=3);
        say("sent");
    }
}

#[test]
fn a_stopped_publisher_loses_its_unread_images_and_goes_on_later() {
    in_small_memory(|domain| {
        let viewer = subscription(&process(domain), "/image", depth(10));
        let camera = start_child("eviction::camera", domain);
        let pid = Pid::from_raw(camera.id() as i32);
        camera.ask("film");
        kill(pid, Signal::SIGSTOP).expect("our child");
        an_unrelated_message_arrives(domain, MAP);
        assert_eq!((numbers(&viewer), lost(&viewer)), (vec![], 3));
        kill(pid, Signal::SIGCONT).expect("our child");
        camera.ask("film");
        let images = take_all(&viewer);
        assert!(images.last() == Some(&vec![3; IMAGE]) && images.len() as u64 + lost(&viewer) == 6);
    });
}

#[test]
fn the_last_images_of_a_killed_publisher_count_as_lost() {
    in_small_memory(|domain| {
        let viewer = subscription(&process(domain), "/image", depth(10));
        let mut camera = start_child("eviction::camera", domain);
        camera.ask("film");
        camera.kill();
        an_unrelated_message_arrives(domain, MAP);
        assert_eq!((numbers(&viewer), lost(&viewer)), (vec![], 3));
    });
}

#[test]
fn a_node_that_dies_before_it_was_seen_counts_as_a_death() {
    let domain = domain();
    let observer = context(domain);
    let mut deaths = shoal_client::Deaths::default();
    deaths.check_graph(&observer).expect("the context lives");
    assert_eq!(deaths.since(), None);
    let mut camera = start_child("eviction::camera", domain);
    camera.ask("film");
    camera.kill();
    until("the death", || {
        deaths.check_graph(&observer).expect("the context lives");
        deaths.since().is_some()
    });
}

#[test]
fn the_longest_queue_pays_for_a_new_message() {
    in_small_memory(|domain| {
        let (scanner, camera) =
            (publisher(&process(domain), "/scan", depth(5)), publisher(&process(domain), "/image", depth(5)));
        let [scans, images] = ["/scan", "/image"].map(|topic| subscription(&process(domain), topic, depth(10)));
        send(&scanner, vec![9; 100_000]);
        film(&camera, 1..=3);
        an_unrelated_message_arrives(domain, SIZE - 2 * IMAGE);
        assert_eq!((numbers(&scans), numbers(&images), lost(&images)), (vec![9], vec![3], 2));
    });
}

/// The first three images are promised to the reader, whatever others need.
fn promised_images_stay(qos: Qos) {
    in_small_memory(|domain| {
        let camera = publisher(&process(domain), "/image", qos);
        let reader = subscription(&process(domain), "/image", qos);
        film(&camera, 1..=3);
        let refused = publisher(&process(domain), "/map", depth(1)).publish(&Bytes(vec![1; MAP]));
        assert!(matches!(refused, Err(Error::Alloc { .. })), "{refused:?}");
        assert!(take_all(&reader) == [1, 2, 3].map(|number| vec![number; IMAGE]));
    });
}

#[test]
fn a_keep_all_history_is_not_evicted() {
    promised_images_stay(Qos { durability: shoal_rmw::Durability::TransientLocal, ..keep_all() });
}

#[test]
fn what_a_reliable_keep_all_reader_has_not_read_is_not_evicted() {
    promised_images_stay(keep_all());
}

#[test]
fn history_whose_lifespan_has_ended_is_evicted_and_is_no_loss() {
    in_small_memory(|domain| {
        let mapper = publisher(&process(domain), "/image", Qos { lifespan: 1, ..latched(3) });
        film(&mapper, 1..=3);
        an_unrelated_message_arrives(domain, MAP);
        let late = subscription(&process(domain), "/image", latched(3));
        assert_eq!((numbers(&late), lost(&late)), (vec![], 0));
    });
}

#[test]
fn expired_history_of_small_messages_stays_within_its_share_and_is_no_loss() {
    in_small_memory(|domain| {
        let logger = publisher(&process(domain), "/log", Qos { lifespan: 1, ..latched(1000) });
        let slow = subscription(&process(domain), "/log", latched(1000));
        for _ in 0..1000 {
            send(&logger, vec![1; 20_000]);
        }
        an_unrelated_message_arrives(domain, SIZE / 2);
        let late = subscription(&process(domain), "/log", latched(1000));
        for reader in [slow, late] {
            assert_eq!((numbers(&reader), lost(&reader)), (vec![], 0));
        }
    });
}

#[test]
fn a_history_of_scans_that_expires_while_its_publisher_is_idle_is_evicted_and_is_no_loss() {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/scan", Qos { lifespan: 1_000_000_000, ..latched(700) });
        let slow = subscription(&process(domain), "/scan", latched(700));
        for _ in 0..700 {
            send(&lidar, vec![1; 20_000]);
        }
        let sent_at = Instant::now();
        until("the end of the lifespan", || sent_at.elapsed() > Duration::from_secs(1));
        an_unrelated_message_arrives(domain, SIZE / 2);
        assert_eq!((numbers(&slow), lost(&slow)), (vec![], 0));
        send(&lidar, vec![2; 20_000]);
    });
}

#[test]
fn history_stays_expired_when_its_ring_grows() {
    in_small_memory(|domain| {
        let mapper = publisher(&process(domain), "/image", Qos { lifespan: 1_000_000_000, ..latched(100) });
        film(&mapper, 1..=3);
        let sent_at = Instant::now();
        until("the end of the lifespan", || sent_at.elapsed() > Duration::from_secs(1));
        for _ in 0..64 {
            send(&mapper, vec![0; 8]);
        }
        an_unrelated_message_arrives(domain, SIZE - 2 * IMAGE);
    });
}

#[test]
fn a_keep_all_reader_whose_publisher_restarts_stops_nobody_and_counts_its_losses() {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/image", keep_all());
        for number in 1..=20 {
            film(&publisher(&process(domain), "/image", keep_all()), number..=number);
        }
        an_unrelated_message_arrives(domain, SIZE / 2);
        let kept = numbers(&reader);
        assert!(!kept.is_empty() && kept.is_sorted(), "{kept:?}");
        assert_eq!(kept.len() as u64 + lost(&reader), 20);
    });
}

/// Sixty publishers of the nodes that `node_of` returns send short messages and end.
fn many_ended_publishers_leave_room_for_a_map(node_of: fn(usize, &Arc<Node>) -> Arc<Node>) {
    in_small_memory(|domain| {
        let reader = subscription(&process(domain), "/job", depth(10_000));
        let worker = process(domain);
        for _ in 0..60 {
            let job = publisher(&node_of(domain, &worker), "/job", depth(10));
            for _ in 0..8 {
                send(&job, vec![1; 20_000]);
            }
        }
        send(&publisher(&worker, "/map", depth(1)), vec![1; SIZE * 3 / 4]);
        assert_eq!(take_all(&reader).len() as u64 + lost(&reader), 480);
    });
}

#[test]
fn the_short_messages_of_many_destroyed_publishers_leave_room_for_a_map() {
    many_ended_publishers_leave_room_for_a_map(|_, worker| worker.clone());
}

#[test]
fn the_short_messages_of_many_ended_processes_leave_room_for_a_map() {
    many_ended_publishers_leave_room_for_a_map(|domain, _| process(domain));
}

#[test]
fn a_held_image_is_not_evicted_before_it_is_returned() {
    in_small_memory(|domain| {
        let camera = lender(&process(domain), "/image", IMAGE, depth(1));
        let viewer = borrower(&process(domain), "/image", IMAGE, depth(1));
        send_loan(&camera, 1, IMAGE);
        let image = take_loan(&viewer, IMAGE).expect("the image");
        assert!(publisher(&process(domain), "/map", depth(1)).publish(&Bytes(vec![1; MAP])).is_err());
        assert!(!image.private && image.is_unchanged());
        viewer.return_loan(image.at).expect("it was on loan");
        an_unrelated_message_arrives(domain, MAP);
    });
}

/// Three reliable KEEP_ALL readers take nothing. Their publishers time out, and go on when the readers do.
fn keep_all_readers_hold_up_only_their_publishers(size: usize) {
    in_small_memory(|domain| {
        let blocked = ["/a", "/b", "/c"].map(|topic| {
            let writer = publisher(&process(domain), topic, keep_all());
            let reader = subscription(&process(domain), topic, keep_all());
            let refusal = std::iter::repeat_with(|| writer.publish(&Bytes(vec![1; size]))).enumerate();
            let (sent, refusal) =
                refusal.filter_map(|(sent, result)| Some((sent, result.err()?))).next().expect("it ends");
            assert!(matches!(&refusal, Error::Timeout(why) if why.contains("share")), "{refusal}");
            (writer, reader, sent)
        });
        an_unrelated_message_arrives(domain, SIZE / 4);
        for (writer, reader, sent) in blocked {
            assert_eq!((take_all(&reader).len(), lost(&reader)), (sent, 0));
            send(&writer, vec![1; size]);
        }
    });
}

#[test]
fn keep_all_readers_of_images_hold_up_only_their_publishers() {
    keep_all_readers_hold_up_only_their_publishers(IMAGE / 2);
}

#[test]
fn keep_all_readers_of_short_messages_hold_up_only_their_publishers() {
    keep_all_readers_hold_up_only_their_publishers(8);
}

#[test]
fn a_ring_shrinks_when_other_publishers_need_the_memory() {
    in_small_memory(|domain| {
        let talker = publisher(&process(domain), "/text", depth(5));
        let recorder = subscription(&process(domain), "/text", depth(65_536));
        for number in 0..10_000_u32 {
            assert!(send(&talker, number.to_le_bytes()) > 0);
        }
        let map = publisher(&process(domain), "/map", latched(1));
        send(&map, vec![1; SIZE / 2]);
        send(&talker, 10_000_u32.to_le_bytes());
        let other = context(domain);
        until("the old ring to be free", || {
            other.free_unneeded_memory(Duration::ZERO);
            usage(domain) < (SIZE / 2 + IMAGE) as u64
        });
        let kept = take_all(&recorder);
        let expected = (10_001 - kept.len() as u32..=10_000).map(|number| number.to_le_bytes().to_vec());
        assert!(!kept.is_empty() && kept.iter().cloned().eq(expected));
        assert_eq!(kept.len() as u64 + lost(&recorder), 10_001);
    });
}

/// A client asks for more responses than fit, and takes none until another topic has sent.
fn a_paused_client_stops_nobody(size: usize, calls: usize) {
    in_small_memory(|domain| {
        logged::listen();
        let (server, caller) = (service(&process(domain), "/map"), client(&process(domain), "/map"));
        for _ in 0..calls {
            caller.send(&Bytes(vec![1])).expect("there is room");
            let (_, asked) = request(&server).expect("a request");
            server.respond(asked.client, asked.sequence, &Bytes(vec![5; size])).expect("the server goes on");
        }
        an_unrelated_message_arrives(domain, SIZE / 2);
        let answers: Vec<_> = std::iter::from_fn(|| response(&caller)).collect();
        assert!(answers.iter().all(|(body, _)| *body == vec![5; size]));
        assert_eq!(answers.last().map(|(_, sequence)| *sequence), Some(calls as i64));
        let said = |text: &str| logged::said().iter().filter(|line| line.contains(text)).count();
        assert_eq!((said("the server of /map drops"), said("a client of /map has lost responses")), (1, 1));
    });
}

#[test]
fn a_paused_client_of_maps_stops_nobody() {
    a_paused_client_stops_nobody(IMAGE, 12);
}

#[test]
fn a_paused_client_of_short_responses_stops_nobody() {
    a_paused_client_stops_nobody(8_000, 2_500);
}

#[test]
fn an_idle_service_and_an_idle_client_leave_room_for_a_map() {
    in_small_memory(|domain| {
        let (server, caller) = (service(&process(domain), "/echo"), client(&process(domain), "/echo"));
        for _ in 0..2 {
            caller.send(&Bytes(vec![3; SIZE / 3])).expect("there is room");
            assert_eq!(echo(&server), 1);
            assert!(response(&caller).is_some_and(|(body, _)| body == vec![3; SIZE / 3]));
            an_unrelated_message_arrives(domain, MAP);
        }
    });
}

#[test]
fn unread_requests_leave_room_for_a_map_and_the_server_logs_their_loss() {
    in_small_memory(|domain| {
        logged::listen();
        let (server, caller) = (service(&process(domain), "/detect"), client(&process(domain), "/detect"));
        for _ in 0..6 {
            assert!(caller.send(&Bytes(vec![1; IMAGE])).is_ok());
        }
        an_unrelated_message_arrives(domain, MAP);
        assert!(request(&server).is_none());
        assert!(logged::said().iter().any(|line| line.contains("the server of /detect has lost requests")));
    });
}

#[test]
fn idle_publishers_of_another_domain_leave_room_for_a_map() {
    in_small_memory(|own| {
        let other = domain();
        let viewer = subscription(&process(other), "/cloud", depth(1));
        let lidar = publisher(&process(other), "/cloud", depth(1));
        send(&lidar, vec![1; SIZE / 2]);
        assert_eq!(numbers(&viewer), [1]);
        an_unrelated_message_arrives(own, MAP);
    });
}

#[test]
fn a_user_who_never_returns_loans_leaves_the_reserve() {
    in_small_memory(|domain| {
        let camera = lender(&process(domain), "/image", IMAGE, depth(1));
        let refusal = std::iter::repeat_with(|| camera.borrow_loan()).find_map(Result::err).expect("it ends");
        assert!(refusal.to_string().contains("publish or return them"), "{refusal}");
        an_unrelated_message_arrives(domain, SIZE / 4 - 100_000);
    });
}

#[test]
fn a_work_queue_waits_at_its_share_for_its_consumers() {
    in_small_memory(|domain| {
        let producer = publisher(&process(domain), "/t", keep_all());
        producer.stream().make_queue(64, Duration::from_secs(3600)).expect("a queue");
        let consumer = worker(&context(domain));
        for round in 0..4 {
            film(&producer, round * 3..=round * 3 + 2);
            let refusal = producer.publish(&Bytes(vec![0; IMAGE]));
            assert!(matches!(refusal, Err(Error::Timeout(_))), "{refusal:?}");
            for number in round * 3..=round * 3 + 2 {
                let (body, item) = claim(&consumer).expect("an item");
                assert!(body == vec![number; IMAGE] && acknowledge(&consumer, &item));
            }
        }
        an_unrelated_message_arrives(domain, SIZE / 2);
    });
}

#[test]
fn the_items_of_an_idle_work_queue_are_evicted_only_once_they_are_acknowledged() {
    in_small_memory(|domain| {
        let producer = publisher(&process(domain), "/t", keep_all());
        producer.stream().make_queue(64, Duration::from_secs(3600)).expect("a queue");
        for _ in 0..2 {
            film(&producer, 1..=3);
            assert!(publisher(&process(domain), "/map", depth(1)).publish(&Bytes(vec![1; MAP])).is_err());
            let consumer = worker(&context(domain));
            for number in 1..=3 {
                let (body, item) = claim(&consumer).expect("an item");
                assert!(body == vec![number; IMAGE] && acknowledge(&consumer, &item));
            }
            an_unrelated_message_arrives(domain, MAP);
            assert_eq!(lost(&consumer), 0);
        }
    });
}

#[test]
fn a_message_that_cannot_fit_evicts_no_live_queue_beside_a_killed_publisher() {
    in_small_memory(|domain| {
        let history = publisher(&process(domain), "/history", latched(1));
        film(&history, 1..=1);
        let _viewer = subscription(&process(domain), "/image", depth(10));
        let mut camera = start_child("eviction::camera", domain);
        camera.ask("film");
        let scanner = publisher(&process(domain), "/scan", depth(1));
        let scans = subscription(&process(domain), "/scan", depth(1));
        film(&scanner, 9..=9);
        camera.kill();
        assert!(publisher(&process(domain), "/map", depth(1)).publish(&Bytes(vec![1; MAP])).is_err());
        assert_eq!((numbers(&scans), lost(&scans)), (vec![9], 0));
    });
}

fn relay(domain: usize) -> Relay {
    let node = Node::new_remote(&context(domain), "far", "/", 5).expect("a node can be created");
    Relay::new(&node, "/t", &bytes_type(), depth(10)).expect("a relay")
}

/// The oldest sample that a relay finds.
fn oldest(relay: &mut Relay) -> Option<u64> {
    let progress = relay.poll().expect("the context lives").pop().expect("the publisher");
    let found = relay.peek(progress.slot, 1..=progress.head, &mut Vec::new()).expect("the context lives");
    found.map(|sample| sample.sequence)
}

#[test]
fn a_relay_finds_the_small_samples_between_evicted_ones() {
    in_small_memory(|domain| {
        let writer = publisher(&process(domain), "/t", depth(10));
        let mut far = relay(domain);
        for size in [IMAGE, 8, IMAGE, IMAGE, 8] {
            send(&writer, vec![1; size]);
        }
        an_unrelated_message_arrives(domain, MAP);
        assert_eq!(oldest(&mut far), Some(2));
    });
}

#[test]
fn the_backlog_of_an_ended_bridge_stays_without_a_shortage() {
    let domain = domain();
    let (writer, bridge) = (publisher(&process(domain), "/t", depth(1)), context(domain));
    let node = Node::new_remote(&bridge, "far", "/", 5).expect("a node can be created");
    let first = Relay::new(&node, "/t", &bytes_type(), depth(10)).expect("a relay");
    for _ in 0..3 {
        send(&writer, vec![1; 100_000]);
    }
    bridge.shutdown().expect("it is no fork");
    drop((first, node));
    context(domain).free_unneeded_memory(Duration::ZERO);
    assert_eq!(oldest(&mut relay(domain)), Some(1));
}
