//! What an observer learns of a subscription without joining its domain.

use crate::common::*;
use shoal_client::peek::Peek;
use shoal_registry::{Kind, Observer, TakeCounts};
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::tools::DomainLocation;
use shoal_rmw::{Incoming, Subscription, SubscriptionOptions};
use std::sync::Arc;

/// The counts of the domain's only subscription.
fn take_counts(domain: usize) -> TakeCounts {
    let DomainLocation { root, access } = DomainLocation::from_environment().expect("a place");
    let observer = Observer::open(&root, access, &domain.to_string()).expect("somebody is there");
    let slots = observer.slots();
    let reader = slots.iter().find(|slot| slot.kind == Kind::Subscription).expect("a subscription");
    observer.stats(reader).expect("its statistics").take_counts
}

#[test]
fn a_slow_subscription_shows_how_many_samples_it_took_and_missed() {
    let domain = domain();
    let context = context(domain);
    let node = node(&context, "n");
    let (publisher, reader) = (publisher(&node, "/t", depth(10)), subscription(&node, "/t", depth(2)));
    for _ in 0..5 {
        send(&publisher, [1]);
    }
    assert_eq!(take_counts(domain), TakeCounts { taken: 0, missed: 0 }, "it has not looked yet");
    assert_eq!(take_all(&reader).len(), 2);
    assert_eq!(take_counts(domain), TakeCounts { taken: 2, missed: 3 });
    send(&publisher, [1]);
    take_all(&reader);
    assert_eq!(take_counts(domain), TakeCounts { taken: 3, missed: 3 }, "one that keeps up misses no more");
}

/// Passes samples that begin with this byte.
#[derive(Debug)]
struct Only(u8);

impl SampleFilter for Only {
    fn accepts(&self, sample: Incoming) -> bool {
        bytes(sample)[0] == self.0
    }
}

#[test]
fn what_a_filter_rejected_and_how_old_the_newest_samples_are_can_be_seen() {
    let domain = domain();
    let context = context(domain);
    let node = node(&context, "n");
    let options = SubscriptionOptions { filter: Some(Arc::new(Only(1))), ..SubscriptionOptions::default() };
    let reader = Subscription::new(&node, "/t", bytes_type(), depth(5), options).expect("a subscription");
    let publisher = publisher(&node, "/t", depth(5));
    let DomainLocation { root, access } = DomainLocation::from_environment().expect("a place");
    let observer = Observer::open(&root, access, &domain.to_string()).expect("somebody is there");
    let slots = observer.slots();
    let of = |kind| slots.iter().find(|slot| slot.kind == kind).expect("an endpoint");
    let peek = Peek::new(observer.dir());
    assert_eq!(peek.newest(&observer, of(Kind::Publisher)), None, "nothing was sent");
    for first in [1, 2, 3] {
        send(&publisher, [first, 0, 0, 0, 0, 0, 0, 9]);
    }
    assert_eq!(take_all(&reader).len(), 1);
    let newest = peek.newest(&observer, of(Kind::Publisher)).expect("a sample");
    assert_eq!((newest.size, newest.start), (8, Some([3, 0, 0, 0, 0, 0, 0, 9])));
    assert!(newest.gap.is_some_and(|gap| gap > 0), "{newest:?}");
    assert!(newest.source_timestamp.abs_diff(newest.sent_by_our_clock()) < 1_000_000_000);
    let story = observer.stats(of(Kind::Subscription)).expect("its record");
    assert_eq!(story.rejected, 2);
    assert!(story.since < story.newest_taken && story.newest_taken < newest.sent_at);
}
