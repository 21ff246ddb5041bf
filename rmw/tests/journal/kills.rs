//! Publishers and joiners that are killed at random. `SHOAL_ROUNDS=1000 cargo test -p shoal-rmw --test journal kills`
//! does it a thousand times.

use std::collections::HashMap;
use std::time::Duration;

use shoal_rmw::{Subscription, Waitable, wait};
use shoal_test_support::{Process, Rng, parameter, rounds, say};

use crate::common::*;
use crate::disk::{BOUND, everything, everything_new, member, new_domain, reader};

const TOPIC: &str = "/bounded";
/// Bytes of a message on disk, without and with a file of its own.
const SIZES: [u64; 2] = [56, 200];
/// How many messages the journal keeps at least: a file goes when there is more than the bound, and no file has more
/// than a quarter of it.
const KEPT: u64 = BOUND * 3 / 4 / SIZES[1];

/// A message: who sent it, and which of that publisher's messages it is.
fn message(publisher: u64, count: u64) -> String {
    format!("{publisher} {count}")
}

/// Publishes until it is killed, and says which message got which number.
#[test]
#[ignore = "role"]
fn publish() {
    let (_context, node) = member(parent_domain());
    let publisher = publisher(&node, TOPIC, everything());
    // Process ids come again.
    let own = Rng::new().u64(..);
    let mut random = Rng::with_seed(1);
    for count in 1..u64::MAX {
        let number = send(&publisher, message(own, count));
        say(format!("{number} {}", message(own, count)));
        std::thread::sleep(Duration::from_micros(random.u64(..100)));
    }
}

/// Joins, and reads until it is killed. Says so if something is missing or comes twice.
#[test]
#[ignore = "role"]
fn join() {
    std::panic::set_hook(Box::new(|panic| say(format!("wrong: {}", panic.to_string().replace('\n', " ")))));
    let (context, node) = member(parent_domain());
    let known: u64 = parameter("SHOAL_TEST_KNOWN");
    let subscription = reader(&node, TOPIC, everything());
    let mut seen = Seen::default();
    loop {
        seen.drain(&subscription);
        if let Some(first) = seen.first {
            assert!(first <= known.saturating_sub(KEPT).max(1), "it begins at {first}, but {known} was published");
        }
        wait(&context, &[Waitable::Subscription(&subscription)], &mut [false], None).expect("the context lives");
    }
}

/// What one subscription got: each number once and in order, and each publisher's messages in order, too.
#[derive(Default)]
struct Seen {
    first: Option<u64>,
    last: u64,
    /// The last message of each publisher.
    of: HashMap<u64, u64>,
    said: HashMap<u64, String>,
}

impl Seen {
    fn drain(&mut self, subscription: &Subscription) {
        while let Some((body, info)) = take(subscription) {
            let (number, text) = (info.publication_sequence, String::from_utf8(body).expect("text"));
            let follows = self.first.is_none() || number == self.last + 1;
            if !follows {
                // The publisher removes old files while this reads them.
                let unread: u64 = subscription.bounds().lag().expect("it lives").iter().map(|of| of.messages).sum();
                let is_old = number > self.last && KEPT <= unread;
                assert!(is_old, "{number} '{text}' after {}, with {unread} more to come", self.last);
            }
            let (publisher, count) = text.split_once(' ').expect("two numbers");
            let (publisher, count) = (publisher.parse().expect("a number"), count.parse::<u64>().expect("a number"));
            let before = self.of.insert(publisher, count);
            let next = before.map_or(1, |before| before + 1);
            assert!(self.first.is_none() || !follows || count == next, "{number} '{text}' after {before:?}");
            self.first.get_or_insert(number);
            self.last = number;
            self.said.insert(number, text);
        }
    }
}

/// A process that is killed, and the lines that it said before.
struct Doomed {
    child: Process,
    first: Option<String>,
}

impl Doomed {
    fn start(role: &str, domain: usize, known: u64) -> Doomed {
        let child = Process::start(child_process(role, domain).env("SHOAL_TEST_KNOWN", known.to_string()));
        Doomed { child, first: None }
    }

    /// Waits until it has published something.
    fn begins(&mut self) {
        self.first.get_or_insert_with(|| self.child.hear().expect("it publishes"));
    }

    fn die(mut self) -> Vec<(u64, String)> {
        let status = self.child.kill();
        assert_eq!(status.code(), None, "it ended by itself: {status}");
        let said = self.first.into_iter().chain(std::iter::from_fn(|| self.child.hear()));
        let said = said.inspect(|line| assert!(!line.starts_with("wrong"), "{line}"));
        said.filter_map(|line| line.split_once(' ').map(|(number, text)| (number.parse().expect("whole"), text.into())))
            .collect()
    }
}

#[test]
fn each_number_comes_once_and_in_order_while_publishers_and_joiners_are_killed() {
    let domain = new_domain();
    let (_context, node) = member(domain);
    let subscriptions = [reader(&node, TOPIC, everything()), reader(&node, TOPIC, everything_new())];
    let mut seen = [Seen::default(), Seen::default()];
    let (mut publisher, mut joiner) = (None, None);
    let mut published = HashMap::new();
    let mut known = 0;
    let (rounds, mut random) = (rounds(20), Rng::with_seed(1));
    for _ in 0..rounds {
        watchdog();
        let sender = publisher.get_or_insert_with(|| Doomed::start("kills::publish", domain, known));
        joiner.get_or_insert_with(|| Doomed::start("kills::join", domain, known));
        // Half of them are killed while they begin, and half while they publish.
        if random.u64(..2) == 0 {
            sender.begins();
        }
        std::thread::sleep(Duration::from_micros(random.u64(..20_000)));
        if random.u64(..3) > 0 {
            published.extend(publisher.take().into_iter().flat_map(Doomed::die));
        }
        if random.u64(..3) > 0 {
            joiner.take().map(Doomed::die);
        }
        for (seen, subscription) in seen.iter_mut().zip(&subscriptions) {
            seen.drain(subscription);
        }
        known = known.max(seen[0].last);
    }
    published.extend(publisher.take().into_iter().flat_map(Doomed::die));
    joiner.take().map(Doomed::die);
    // The last one may have died between journal and ring. Its successor brings the message.
    let last = crate::common::publisher(&node, TOPIC, everything());
    let number = send(&last, message(0, 1));
    for (seen, subscription) in seen.iter_mut().zip(&subscriptions) {
        seen.drain(subscription);
        assert_eq!((seen.first, seen.last), (Some(1), number));
        for (number, text) in &published {
            assert_eq!(seen.said.get(number), Some(text), "{number}");
        }
    }
    let mut late = Seen::default();
    late.drain(&reader(&node, TOPIC, everything()));
    assert_eq!(late.last, number);
    let first = late.first.expect("some");
    assert!(first > 1 || number * SIZES[0] < BOUND, "{number} messages, and all are kept");
    eprintln!("{rounds} rounds, {number} messages, the journal begins at {first}");
}
