//! Topics with keys: the depth of a subscription and of a history counts for each key.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use crate::common::events::lost;
use crate::common::*;
use shoal_client::{FirstMessages, Tap, TapOptions};
use shoal_message::idl::parse_definition;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::tools::{MAX_KEYS, Relay, Start};
use shoal_rmw::{
    Callback, History, Incoming, KeyFields, Node, Publisher, Qos, Reliability, Subscription, SubscriptionOptions,
    TypeInfo,
};
use shoal_test_support::{Rng, sized};

pub fn keyed_publisher(node: &Arc<Node>, qos: Qos) -> Arc<Publisher> {
    let idl = "module test { module msg { struct Bytes { @key uint32 key; uint32 value; }; }; };";
    let fields = KeyFields::of(parse_definition("test/msg/Bytes", idl).expect("a type")).expect("a key");
    let publisher = publisher(node, "/t", qos);
    publisher.keep_by_key(Arc::new(fields)).expect("nothing was sent");
    publisher
}

pub fn send_pair(publisher: &Publisher, (key, value): (u32, u32), padding: usize) {
    send(publisher, [&key.to_le_bytes()[..], &value.to_le_bytes(), &vec![value as u8; padding]].concat());
}

fn send_all(publisher: &Publisher, pairs: &[(u32, u32)]) {
    for pair in pairs {
        send_pair(publisher, *pair, 0);
    }
}

fn pair(body: &[u8]) -> (u32, u32) {
    let [key, value] = [0, 4].map(|at| u32::from_le_bytes(*body[at..].first_chunk().expect("two numbers")));
    assert!(body[8..].iter().all(|byte| *byte == value as u8), "message {value} is damaged");
    (key, value)
}

pub fn take_pairs(subscription: &Subscription) -> Vec<(u32, u32)> {
    take_all(subscription).iter().map(|body| pair(body)).collect()
}

/// Removes all but the newest `depth` messages of each key.
fn keep_newest(messages: &mut Vec<(u32, u32)>, depth: u32) {
    let mut later = HashMap::new();
    messages.reverse();
    messages.retain(|(key, _)| *later.entry(*key).and_modify(|count| *count += 1).or_insert(1) <= depth);
    messages.reverse();
}

#[test]
fn a_frequent_key_does_not_replace_a_rare_one() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let (publisher, early) = (keyed_publisher(&publishing, latched(1)), subscription(&reading, "/t", depth(2)));
    send_all(&publisher, &[(1, 0)]);
    for value in 1..=5000 {
        send_all(&publisher, &[(2, value)]);
    }
    let late = subscription(&reading, "/t", latched(10));
    assert_eq!(take_pairs(&late), [(1, 0), (2, 5000)]);
    assert_eq!(take_pairs(&early), [(1, 0), (2, 4999), (2, 5000)]);
    assert_eq!([lost(&early), lost(&late)], [0, 0]);
    assert_eq!(take_pairs(&subscription(&reading, "/t", depth(10))), [], "a volatile subscription has no history");
}

#[test]
fn a_tap_with_a_short_queue_gets_each_key_of_a_new_publisher() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let first_messages = FirstMessages::keep_for(&reading, None).expect("a slot");
    let publisher = keyed_publisher(&publishing, latched(1));
    let pairs: Vec<(u32, u32)> = (0..500).map(|key| (key, 0)).collect();
    send_all(&publisher, &pairs);
    let found = first_messages.publishers().expect("the graph");
    let detail = &found[0].detail;
    let ty = TypeInfo { name: detail.type_name.clone(), hash: detail.type_hash, fixed_size: None, loanable_size: None };
    let since = Some(first_messages.since());
    let options = TapOptions { start: Start::Oldest, since, depth: 101, reliability: Reliability::Reliable };
    let mut tap = Tap::new(&reading, "/t", ty, options);
    tap.cover(&found).expect("a subscription");
    assert_eq!(take_pairs(&tap.subscriptions()[0]), pairs);
    assert_eq!(tap.lost(), 0);
}

#[test]
fn subscriptions_get_what_a_queue_for_each_key_would_give_them() {
    for seed in 0..sized(4, 20) {
        let (domain, mut rng) = (domain(), Rng::with_seed(seed));
        let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
        let history = rng.u32(1..4);
        let mut publishers: Vec<_> =
            (0..rng.usize(1..3)).map(|_| (keyed_publisher(&publishing, latched(history)), Vec::new())).collect();
        let mut readers: Vec<(Arc<Subscription>, u32, Vec<_>)> = Vec::new();
        for value in 0..600 {
            match rng.usize(..20) {
                0 if readers.len() < 4 => {
                    let (kept, is_latched) = (rng.u32(1..5), rng.bool());
                    let histories = publishers.iter().filter(|_| is_latched).flat_map(|(_, history)| history);
                    let mut queue: Vec<(u32, u32)> = histories.copied().collect();
                    queue.sort_by_key(|(_, value)| *value);
                    keep_newest(&mut queue, kept);
                    let qos = if is_latched { latched(kept) } else { depth(kept) };
                    readers.push((subscription(&reading, "/t", qos), kept, queue));
                }
                1 if !readers.is_empty() => drop(readers.swap_remove(rng.usize(..readers.len()))),
                2..6 if !readers.is_empty() => {
                    let chosen = rng.usize(..readers.len());
                    let (reader, _, queue) = &mut readers[chosen];
                    for _ in 0..rng.usize(1..12) {
                        let expected = (!queue.is_empty()).then(|| queue.remove(0));
                        assert_eq!(take(reader).map(|(body, _)| pair(&body)), expected, "seed {seed}, step {value}");
                    }
                    assert_eq!(lost(reader), 0, "seed {seed}");
                }
                _ => {
                    let (message, chosen) = ((rng.u32(..3) * rng.u32(..5), value), rng.usize(..publishers.len()));
                    let (publisher, kept) = &mut publishers[chosen];
                    send_pair(publisher, message, [0, 0, 190, 3000][rng.usize(..4)]);
                    let queues = readers.iter_mut().map(|(_, depth, queue)| (queue, *depth));
                    for (queue, depth) in queues.chain([(kept, history)]) {
                        queue.push(message);
                        keep_newest(queue, depth);
                    }
                }
            }
        }
    }
}

#[test]
fn readers_beside_a_running_publisher_get_each_key_in_order_and_its_last_value() {
    const KEYS: u32 = 300;
    const ROUNDS: u32 = 60;
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), latched(1));
    let is_done = AtomicBool::new(false);
    let read = |reader: Arc<Subscription>| {
        let mut last = HashMap::new();
        loop {
            let was_done = is_done.load(Ordering::Acquire);
            for (key, value) in take_pairs(&reader) {
                assert!(last.insert(key, value).is_none_or(|before| before < value), "key {key} went back to {value}");
            }
            if was_done {
                break;
            }
            std::thread::yield_now();
        }
        assert_eq!(last, (0..KEYS).map(|key| (key, key % ROUNDS)).collect());
        assert_eq!(lost(&reader), 0);
    };
    std::thread::scope(|scope| {
        for round in 0..ROUNDS {
            if round % 25 == 0 {
                scope.spawn(|| read(subscription(&node(&context(domain), "r"), "/t", latched(1))));
            }
            for key in (0..KEYS).filter(|key| round <= key % ROUNDS) {
                send_pair(&publisher, (key, round), key as usize % 2 * 500);
            }
        }
        is_done.store(true, Ordering::Release);
    });
}

#[test]
fn keys_beyond_the_limit_replace_the_oldest_ones_which_count_as_lost() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let (publisher, stopped) = (keyed_publisher(&publishing, latched(1)), subscription(&reading, "/t", depth(1)));
    let sent = MAX_KEYS as u32 + 100;
    for key in 0..sent {
        send_all(&publisher, &[(key, 0)]);
    }
    for reader in [stopped, subscription(&reading, "/t", latched(1))] {
        let keys: Vec<_> = take_pairs(&reader).into_iter().map(|(key, _)| key).collect();
        // The publisher's share of a small `/dev/shm` may have room for fewer keys.
        let dropped = keys[0];
        assert!(dropped >= 100 && keys.into_iter().eq(dropped..sent));
        assert_eq!(lost(&reader), u64::from(dropped));
    }
}

#[test]
fn keys_that_were_read_take_no_memory_on_a_volatile_topic() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), depth(10));
    let reader = subscription(&node(&context(domain), "r"), "/t", depth(10));
    let exchange = |keys: std::ops::Range<u32>| {
        for key in keys {
            send_pair(&publisher, (key, 7), 1000);
            assert_eq!(take_pairs(&reader), [(key, 7)]);
        }
        usage(domain)
    };
    assert_eq!(exchange(0..100), exchange(100..3000));
}

#[test]
fn a_subscription_that_keeps_all_gets_the_history_by_key_and_then_every_message() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), latched(2));
    send_all(&publisher, &[(1, 0), (2, 1), (2, 2), (2, 3), (2, 4), (3, 5)]);
    let reader = subscription(&node(&context(domain), "r"), "/t", Qos { history: History::KeepAll, ..latched(1) });
    assert_eq!(take(&reader).map(|(body, _)| pair(&body)), Some((1, 0)));
    send_all(&publisher, &[(3, 6), (3, 7), (3, 8), (3, 9)]);
    assert_eq!(take_pairs(&reader), [(2, 3), (2, 4), (3, 5), (3, 6), (3, 7), (3, 8), (3, 9)]);
    assert_eq!(lost(&reader), 0);
}

#[test]
fn newer_messages_do_not_replace_the_unread_history_of_a_subscription_that_keeps_all() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), latched(1));
    send_all(&publisher, &[(1, 0), (1, 1), (2, 2), (3, 3)]);
    let reader = subscription(&node(&context(domain), "r"), "/t", Qos { history: History::KeepAll, ..latched(1) });
    send_all(&publisher, &[(1, 4), (1, 5), (2, 6)]);
    assert_eq!(take_pairs(&reader), [(1, 1), (2, 2), (3, 3), (1, 4), (1, 5), (2, 6)]);
}

#[test]
fn the_unread_keys_of_a_publisher_outlive_it() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let reader = subscription(&reading, "/t", depth(1));
    send_all(&keyed_publisher(&publishing, depth(1)), &[(1, 0), (2, 1), (2, 2), (3, 3)]);
    assert_eq!(take_pairs(&reader), [(1, 0), (2, 2), (3, 3)]);
}

#[test]
fn short_lived_publishers_replace_only_their_own_keys() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let reader = subscription(&reading, "/t", depth(1));
    let pairs: Vec<(u32, u32)> = (0..40).map(|value| (value % 30, value)).collect();
    for pair in &pairs {
        send_all(&keyed_publisher(&publishing, depth(1)), &[*pair]);
    }
    assert_eq!(take_pairs(&reader), pairs[10..]);
}

#[test]
fn a_publisher_without_keys_on_the_same_topic_has_the_plain_depth() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let (keyed, plain) = (keyed_publisher(&publishing, depth(1)), publisher(&publishing, "/t", depth(1)));
    let reader = subscription(&reading, "/t", depth(1));
    send_all(&plain, &[(8, 0), (9, 1)]);
    send_all(&keyed, &[(1, 2), (2, 3), (2, 4)]);
    assert_eq!(take_pairs(&reader), [(9, 1), (1, 2), (2, 4)]);
}

#[derive(Debug)]
struct EvenValues;

impl SampleFilter for EvenValues {
    fn accepts(&self, sample: Incoming) -> bool {
        pair(&bytes(sample)).1.is_multiple_of(2)
    }
}

#[test]
fn a_filtered_subscription_keeps_its_depth_of_the_messages_of_each_key_that_pass() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), latched(1));
    send_all(&publisher, &[(7, 0), (8, 1)]);
    let options = SubscriptionOptions { filter: Some(Arc::new(EvenValues)), ..SubscriptionOptions::default() };
    let reader = Subscription::new(&node(&context(domain), "r"), "/t", bytes_type(), latched(1), options);
    send_all(&publisher, &[(1, 2), (1, 4), (1, 5)]);
    for value in 10..=501 {
        send_all(&publisher, &[(2, value)]);
    }
    assert_eq!(take_pairs(&reader.expect("a subscription")), [(7, 0), (1, 4), (2, 500)]);
}

#[test]
fn a_filter_that_runs_beside_the_publisher_keeps_every_key() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), depth(1));
    let options = SubscriptionOptions { filter: Some(Arc::new(EvenValues)), ..SubscriptionOptions::default() };
    let reader = Subscription::new(&node(&context(domain), "r"), "/t", bytes_type(), depth(1), options);
    let reader = reader.expect("a subscription");
    let pairs: Vec<(u32, u32)> = (0..500).map(|key| (key, 0)).collect();
    std::thread::scope(|scope| {
        let sender = scope.spawn(|| send_all(&publisher, &pairs));
        while !sender.is_finished() {
            reader.has_data();
        }
    });
    assert_eq!(take_pairs(&reader), pairs);
}

#[test]
fn a_callback_is_told_of_one_message_for_each_key_of_the_history() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), latched(1));
    for value in 0..50 {
        send_all(&publisher, &[(value % 5, value)]);
    }
    let reader = subscription(&node(&context(domain), "r"), "/t", latched(1));
    let announced = Arc::new(AtomicUsize::new(0));
    let counter = announced.clone();
    let callback: Callback = Arc::new(move |count| _ = counter.fetch_add(count, Ordering::Relaxed));
    reader.on_new_message(Some(callback)).expect("the context lives");
    assert_eq!((announced.load(Ordering::Relaxed), take_pairs(&reader).len()), (5, 5));
}

#[test]
fn a_relay_finds_the_newest_samples_of_each_key() {
    let domain = domain();
    let publisher = keyed_publisher(&node(&context(domain), "p"), latched(2));
    send_all(&publisher, &[(1, 1), (1, 2), (1, 3)]);
    for value in 4..=100 {
        send_all(&publisher, &[(2, value)]);
    }
    let far = Node::new_remote(&context(domain), "far", "/", 5).expect("a node");
    let mut relay = Relay::new(&far, "/t", &bytes_type(), latched(2)).expect("a relay");
    let progress = relay.poll().expect("the context lives").pop().expect("the publisher");
    assert!(progress.is_keyed);
    for (kept, expected) in [(1, &[3, 100][..]), (2, &[2, 3, 99, 100])] {
        let (mut after, mut found) = (0, Vec::new());
        while after < 100 {
            let replaced = relay.replaced(progress.slot, after, 100, kept).expect("the context lives");
            let peeked = relay.peek(progress.slot, replaced.last + 1..=100, &mut Vec::new());
            after = peeked.expect("the context lives").expect("a sample").sequence;
            found.push(after);
        }
        assert_eq!(found, expected);
    }
}

#[test]
fn a_publisher_with_keys_and_a_journal_warns_that_late_joiners_may_miss_keys() {
    shoal_test_support::isolated(|| {
        logged::listen();
        let folder = shoal_test_support::TempDir::on_disk();
        let publisher = keyed_publisher(&node(&context(domain()), "p"), latched(1));
        let options = shoal_rmw::JournalOptions { folder: folder.join("journal"), ..Default::default() };
        publisher.stream().make_journal(&options).expect("the folder can be written");
        let said = logged::said();
        assert!(said.iter().any(|line| line.contains("/t has keys and a journal")), "{said:?}");
    });
}
