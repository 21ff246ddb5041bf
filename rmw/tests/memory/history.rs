//! A KEEP_LAST history gives way before a publish fails: oldest first, and never its newest message.

use std::sync::Arc;

use shoal_rmw::{Error, KEEP_ALL_DEPTH, Publisher, Qos, Reliability, Subscription};
use shoal_test_support::{Rng, sized, until};

use super::shortage::{IMAGE, SIZE, film, in_small_memory, numbers, process};
use crate::common::events::lost;
use crate::common::*;

/// A latched topic, and what is known to be true of it.
struct Topic {
    name: String,
    publisher: Arc<Publisher>,
    viewer: Option<Arc<Subscription>>,
    depth: u32,
    size: usize,
    sent: u32,
}

impl Topic {
    /// A viewer that keeps up gets every message.
    fn publish(&mut self) {
        self.sent += 1;
        let mut body = vec![0; self.size];
        body[..4].copy_from_slice(&self.sent.to_le_bytes());
        send(&self.publisher, body);
        if let Some(viewer) = &self.viewer {
            assert_eq!((sequences(viewer), lost(viewer)), (vec![self.sent], 0), "{}", self.name);
        }
    }

    /// A late joiner gets the newest part of the history and counts the rest, of which the publisher has warned.
    fn judge(self, domain: usize) {
        let late = subscription(&process(domain), &self.name, latched(self.depth));
        let (got, owed) = (sequences(&late), self.sent.min(self.depth));
        let missing = owed - got.len() as u32;
        assert!(!got.is_empty() && got.iter().copied().eq(self.sent + 1 - got.len() as u32..=self.sent), "{got:?}");
        assert_eq!(lost(&late), u64::from(missing), "{}", self.name);
        drop(self.publisher);
        let line = format!("a publisher of {} drops the oldest of its {} latched", self.name, self.depth);
        if missing > 0 {
            until(&line, || logged::said().iter().any(|said| said.starts_with(&line)));
        }
    }
}

fn sequences(subscription: &Subscription) -> Vec<u32> {
    take_all(subscription).iter().map(|body| u32::from_le_bytes(*body.first_chunk().expect("a number"))).collect()
}

#[test]
fn histories_of_any_size_and_depth_stop_no_publisher() {
    in_small_memory(|domain| {
        logged::listen();
        for seed in 0..sized(6, 40) {
            let mut rng = Rng::with_seed(seed);
            let mut topics = Vec::new();
            for number in 0..rng.usize(1..=3) {
                let (name, size) = (format!("/map{seed}_{number}"), rng.usize(50_000..SIZE / 8));
                let depth = (SIZE / size) as u32 * rng.u32(1..=6) / 4;
                let publisher = publisher(&process(domain), &name, latched(depth));
                let viewer = rng.bool().then(|| subscription(&process(domain), &name, latched(1)));
                topics.push(Topic { name, publisher, viewer, depth, size, sent: 0 });
            }
            let mut turns: Vec<usize> = Vec::new();
            for (index, topic) in topics.iter().enumerate() {
                turns.extend(std::iter::repeat_n(index, topic.depth as usize * rng.usize(1..=2)));
            }
            if rng.bool() {
                rng.shuffle(&mut turns);
            }
            for turn in turns {
                topics[turn].publish();
            }
            for topic in topics {
                topic.judge(domain);
            }
        }
    });
}

#[test]
fn a_history_of_small_messages_gives_way_to_its_own_publisher() {
    in_small_memory(|domain| {
        logged::listen();
        let (name, depth, size) = ("/scan".to_owned(), 2000, 20_000);
        let publisher = publisher(&process(domain), &name, latched(depth));
        let late_node = process(domain);
        let mut topic = Topic { name, publisher, viewer: None, depth, size, sent: 0 };
        for _ in 0..SIZE / size + 20 {
            topic.publish();
        }
        let late = subscription(&late_node, "/scan", latched(depth));
        let got = sequences(&late);
        assert_eq!((got.last(), got.len() as u64 + lost(&late)), (Some(&topic.sent), topic.sent.into()));
        until("the warning", || logged::said().iter().any(|said| said.starts_with("a publisher of /scan drops")));
    });
}

#[test]
fn an_idle_history_of_small_messages_leaves_most_of_the_memory_to_others() {
    in_small_memory(|domain| {
        logged::listen();
        for sizes in [[100, 100], [3000, 3000], [20_000, 20_000], [30_000, 40_000]] {
            let (name, depth) = (format!("/keyframes{}", sizes[0]), (SIZE / sizes[0]).min(60_000) as u32);
            let publisher = publisher(&process(domain), &name, latched(depth));
            let mut topic = Topic { name, publisher, viewer: None, depth, size: 0, sent: 0 };
            for size in sizes.into_iter().cycle().take(depth as usize) {
                topic.size = size;
                topic.publish();
            }
            if sizes[1] < 32_000 {
                let late = subscription(&process(domain), &topic.name, latched(depth));
                assert!(sequences(&late).len() * (sizes[0] + 200) > SIZE / 8, "{sizes:?} has lost too much");
            }
            send(&crate::common::publisher(&process(domain), "/cloud", Qos::default()), vec![1; SIZE * 5 / 8]);
            topic.judge(domain);
        }
    });
}

#[test]
fn a_history_of_small_messages_stays_beside_memory_that_can_be_evicted() {
    in_small_memory(|domain| {
        let maps = publisher(&process(domain), "/map", latched(7));
        film(&maps, 1..=7);
        let markers = publisher(&process(domain), "/markers", latched(100));
        for _ in 0..100 {
            send(&markers, vec![1; 20_000]);
        }
        assert_eq!(numbers(&subscription(&process(domain), "/markers", latched(100))).len(), 100);
    });
}

#[test]
fn a_history_that_nobody_waits_for_gives_way_before_unread_messages() {
    in_small_memory(|domain| {
        let viewer = subscription(&process(domain), "/image", depth(10));
        let camera = publisher(&process(domain), "/image", depth(10));
        film(&camera, 1..=3);
        let mapper = publisher(&process(domain), "/map", latched(20));
        film(&mapper, 1..=20);
        assert_eq!((numbers(&viewer), lost(&viewer)), (vec![1, 2, 3], 0));
    });
}

#[test]
fn a_message_that_cannot_fit_beside_the_newest_one_costs_no_history() {
    in_small_memory(|domain| {
        let mapper = publisher(&process(domain), "/map", latched(5));
        film(&mapper, 1..=3);
        for sender in [&mapper, &publisher(&process(domain), "/other", Qos::default())] {
            let refused = sender.publish(&Bytes(vec![1; SIZE - IMAGE]));
            assert!(matches!(refused, Err(Error::Alloc { .. })), "{refused:?}");
        }
        assert_eq!(numbers(&subscription(&process(domain), "/map", latched(5))), [1, 2, 3]);
    });
}

/// What a viewer has lost of three bursts of a camera, which begins after a mapper has published twelve maps.
fn losses_beside_history(domain: usize, history: u32, map: usize, image: usize, burst: u32) -> u64 {
    let mapper = publisher(&process(domain), "/map", latched(history));
    for _ in 0..12 {
        send(&mapper, vec![1; map]);
    }
    let viewer = subscription(&process(domain), "/image", depth(10));
    let camera = publisher(&process(domain), "/image", depth(10));
    for _ in 0..3 {
        for _ in 0..burst {
            send(&camera, vec![2; image]);
        }
        take_all(&viewer);
    }
    lost(&viewer)
}

#[test]
fn old_messages_of_a_history_cost_a_shorter_queue_nothing() {
    in_small_memory(|domain| {
        for seed in 0..sized(6, 40) {
            let mut rng = Rng::with_seed(seed);
            let (map, image, burst) = (rng.usize(SIZE / 20..SIZE / 6), rng.usize(40_000..SIZE / 48), rng.u32(2..=6));
            let losses = [1, 10].map(|history| losses_beside_history(domain, history, map, image, burst));
            assert_eq!(losses, [0, 0], "maps of {map} bytes, and bursts of {burst} images of {image} bytes");
        }
    });
}

#[test]
fn a_history_stays_unless_its_memory_saves_a_message_that_a_subscription_waits_for() {
    let (stalled, keeps_up) = (Some(depth(KEEP_ALL_DEPTH)), Some(depth(100)));
    let best_effort = Qos { reliability: Reliability::BestEffort, ..depth(100) };
    let cases = [
        ("another history", latched(20), None, None, 100_000),
        ("expendable messages", depth(1), stalled, None, 100_000),
        ("expendable messages beside a subscription that keeps up", depth(1), stalled, keeps_up, 100_000),
        ("the messages of a best-effort subscription", depth(1), Some(best_effort), None, 100_000),
        ("a depth that the memory cannot hold", depth(1), Some(depth(1000)), None, 100_000),
        ("small messages, while the reserve is free", depth(1), Some(depth(1000)), None, 8000),
    ];
    in_small_memory(|domain| {
        let other_program = shoal_test_support::domain_root().join("other");
        std::fs::write(other_program, vec![1; SIZE * 2 / 5]).expect("there is room");
        for (name, offered, stalled, keeps_up, size) in cases {
            let mapper = publisher(&process(domain), "/map", latched(3));
            film(&mapper, 1..=3);
            let [_stalled, viewer] = [stalled, keeps_up].map(|qos| Some(subscription(&process(domain), "/t", qos?)));
            let sender = publisher(&process(domain), "/t", offered);
            // The viewer stays one message behind.
            send(&sender, vec![2; size]);
            for _ in 0..100 {
                send(&sender, vec![2; size]);
                viewer.as_deref().map(take);
            }
            assert_eq!(numbers(&subscription(&process(domain), "/map", latched(3))), [1, 2, 3], "{name}");
        }
    });
}
