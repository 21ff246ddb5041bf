//! Each sample meets exactly one fate.

use std::cell::OnceCell;
use std::sync::Arc;

use super::filters::Multiples;
use crate::common::queues::keep_all;
use crate::common::*;
use shoal_rmw::{CDR_LITTLE_ENDIAN, Encapsulation, Fates, Node, Outgoing, Qos, Reliability, Result, Subscription};
use shoal_test_support::{Rng, sized, until};

fn sum(fates: Fates) -> u64 {
    let Fates { delivered, replaced, expired, rejected, duplicate, not_expected, lost, queued, unfiltered } = fates;
    assert_eq!((queued, unfiltered), (0, 0), "the subscription has taken everything");
    delivered + replaced + expired + rejected + duplicate + not_expected + lost
}

#[test]
fn the_fates_of_a_subscription_add_up_to_what_was_sent() {
    let domain = domain();
    let (near, far) = (node(&context(domain), "near"), node(&context(domain), "far"));
    for seed in 0..sized(20, 200) {
        let (mut random, topic) = (Rng::with_seed(seed), format!("/t{seed}"));
        let history = [depth(1), depth(7), depth(100), keep_all()][random.usize(..4)];
        let lifespan = [Qos::INFINITE, 100_000][random.usize(..2)];
        let reader = subscription(&near, &topic, Qos { reliability: Reliability::BestEffort, ..history });
        let offers = (0..random.usize(1..4)).map(|_| Qos { lifespan, ..depth(5) });
        let publishers: Vec<_> = offers.map(|qos| publisher(&far, &topic, qos)).collect();
        let (mut sent, mut taken) = (0, 0);
        for _ in 0..300 {
            match random.usize(..20) {
                0 => reader.set_filter(None).expect("it takes"),
                1 => reader.set_filter(Some(Multiples::of(random.u8(1..9)) as Arc<_>)).expect("it takes"),
                2..5 => taken += u64::from(take(&reader).is_some()),
                _ => {
                    send(&publishers[random.usize(..publishers.len())], [random.u8(..)]);
                    sent += 1;
                }
            }
        }
        taken += take_all(&reader).len() as u64;
        let fates = reader.fates();
        assert_eq!((sum(fates), fates.delivered), (sent, taken), "seed {seed}: {fates:?}");
    }
}

/// A message of nines. A late joiner subscribes after the publisher has decided which samples stay.
struct Interrupted {
    size: usize,
    node: Arc<Node>,
    joiner: OnceCell<Arc<Subscription>>,
}

impl Outgoing for Interrupted {
    fn size(&self) -> Result<usize> {
        Ok(self.size)
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.fill(9);
        Ok(out.len())
    }

    fn stamped(&self, _: shoal_rmw::Stamp) {
        self.joiner.get_or_init(|| subscription(&self.node, "/t", latched(10)));
    }
}

#[test]
fn a_subscription_that_joins_during_a_publish_loses_none_of_its_history() {
    let cases = [(1, 4, &[3, 9][..]), (2, 4, &[2, 3, 9]), (1, 100_000, &[3, 9]), (u32::MAX, 4, &[1, 2, 3, 9])];
    for (history, size, expected) in cases {
        let domain = domain();
        let publisher = publisher(&node(&context(domain), "p"), "/t", latched(history));
        for number in 1..=3 {
            send(&publisher, vec![number; size]);
        }
        let message = Interrupted { size, node: node(&context(domain), "s"), joiner: OnceCell::new() };
        publisher.publish(&message).expect("there is room");
        let joiner = message.joiner.get().expect("the message was stamped");
        let taken: Vec<u8> = take_all(joiner).iter().map(|body| body[0]).collect();
        assert_eq!((&taken[..], joiner.fates().lost), (expected, 0), "a history of {history}, {size} bytes");
    }
}

#[test]
fn a_subscription_may_shorten_the_lifespan() {
    let node = node(&context(domain()), "n");
    let publisher = publisher(&node, "/t", latched(5));
    send(&publisher, [1]);
    let (brief, patient) = (Qos { lifespan: 1, ..latched(5) }, Qos { lifespan: i64::MAX - 1, ..latched(5) });
    let (brief, patient) = (subscription(&node, "/t", brief), subscription(&node, "/t", patient));
    send(&publisher, [2]);
    assert_eq!((take_all(&brief).len(), take_all(&patient).len()), (0, 2));
    assert_eq!(brief.fates(), Fates { not_expected: 1, expired: 1, ..Fates::default() });
}

#[test]
fn no_expired_message_is_taken_after_more_messages_than_the_depth() {
    let node = node(&context(domain()), "n");
    let brief = Qos { lifespan: 1, ..depth(10) };
    let (reader, publisher) = (subscription(&node, "/t", brief), publisher(&node, "/t", brief));
    for number in 0..100 {
        send(&publisher, [number]);
    }
    assert_eq!(take(&reader), None);
    assert_eq!(reader.fates(), Fates { expired: 100, ..Fates::default() });
}

#[test]
fn a_late_joiner_whose_depth_leaves_out_publishers_is_told_the_depth_that_it_needs() {
    shoal_test_support::isolated(|| {
        logged::listen();
        let warnings = || logged::said().iter().filter(|it| it.contains("Use a depth of 16 ")).count();
        let node = node(&context(domain()), "n");
        let broadcasters: Vec<_> = (0..16).map(|_| publisher(&node, "/tf_static", latched(1))).collect();
        for broadcaster in &broadcasters {
            send(broadcaster, [2]);
        }
        assert_eq!((take_all(&subscription(&node, "/tf_static", latched(16))).len(), warnings()), (16, 0));
        assert_eq!((take_all(&subscription(&node, "/tf_static", latched(5))).len(), warnings()), (5, 1));
        let filtered = subscription(&node, "/tf_static", latched(5));
        filtered.set_filter(Some(Multiples::of(2))).expect("it takes");
        assert_eq!(take_all(&filtered).len(), 5);
        // The filter may run in the background, and another thread then logs for it.
        until("the second warning", || warnings() == 2);

        let volatile = subscription(&node, "/tf_static", depth(5));
        for broadcaster in &broadcasters {
            send(broadcaster, [2]);
        }
        assert_eq!((take_all(&volatile).len(), warnings()), (5, 2), "KEEP_LAST replaces live messages silently");
    });
}
