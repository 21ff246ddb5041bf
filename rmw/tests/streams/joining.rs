//! Subscriptions that have not joined completely: publishers know of them, but not from which sample on they read.

use std::sync::Arc;
use std::time::Duration;

use crate::common::queues::keep_all;
use crate::common::*;
use shoal_registry::{JoinOptions, Kind, Registration, Registry, SlotId};
use shoal_rmw::tools::DomainLocation;
use shoal_rmw::{Offered, Outcome, Publisher, Stream};

const WINDOW: usize = 4;

fn stream(publisher: &Arc<Publisher>) -> Stream {
    Stream::new(publisher, WINDOW, 8, &[]).expect("a stream")
}

fn offer(stream: &Stream) -> Offered {
    stream.offer(&[1]).expect("the context lives")
}

/// A reliable KEEP_ALL subscription of `/t` that has entered the registry and done nothing else.
struct Halfway {
    registry: Arc<Registry>,
    slot: SlotId,
}

impl Halfway {
    fn new(domain: usize) -> Halfway {
        let DomainLocation { root, access } = DomainLocation::from_environment().expect("a place");
        let options =
            JoinOptions { root, access, domain: domain.to_string(), enclave: "/".into(), scope: Default::default() };
        let registry = Registry::join(&options).expect("the domain can be joined");
        let ty = bytes_type();
        let registration = Registration {
            kind: Kind::Subscription,
            name: "/t",
            type_name: &ty.name,
            node: None,
            type_hash: ty.hash,
            qos: keep_all(),
            endpoint: 1,
            flags: 0,
            site: 0,
        };
        let slot = registry.slots().claim(&registration).expect("a slot");
        Halfway { registry, slot }
    }

    /// Lets the subscription finish joining.
    fn joined(&self) {
        self.registry.slots().publish(self.slot);
    }
}

#[test]
fn credit_begins_when_a_consumer_knows_where_it_starts() {
    let domain = domain();
    let stream = stream(&publisher(&node(&context(domain), "p"), "/t", keep_all()));
    let consumer = Halfway::new(domain);
    assert_eq!(offer(&stream), Offered::Full, "it would start behind this one");
    consumer.joined();
    assert_eq!(offer(&stream), Offered::Sent);
}

#[test]
fn a_stream_whose_last_consumer_leaves_waits_for_one_that_is_joining() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let stream = stream(&publisher(&node(&a, "p"), "/t", keep_all()));
    let first = subscription(&node(&b, "s"), "/t", keep_all());
    assert_eq!(offer(&stream), Offered::Sent);
    let (next, never) = (Halfway::new(domain), Halfway::new(domain));
    drop(first);
    assert_eq!(offer(&stream), Offered::Full, "nobody would get this one");
    next.joined();
    assert_eq!(offer(&stream), Offered::Sent);
    drop(next);
    assert_eq!(offer(&stream), Offered::Full);
    drop(never);
    assert_eq!(offer(&stream), Offered::Finished);
}

#[test]
fn a_joining_subscription_holds_up_nothing_that_was_sent_before() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", keep_all());
    let stream = stream(&publisher);
    let reader = subscription(&node(&b, "s"), "/t", keep_all());
    let publish_and_take = || {
        let sent = publisher.publish(&Bytes(vec![1]));
        take_all(&reader);
        sent
    };
    for number in 0..3 * WINDOW {
        assert!(publish_and_take().is_ok(), "{number}");
    }
    let _joining = Halfway::new(domain);
    assert_eq!(stream.state().expect("it lives").available, WINDOW as u64);
    // The subscription may still decide to read these.
    for number in 0..WINDOW {
        assert!(publish_and_take().is_ok(), "{number}");
    }
    assert!(publish_and_take().is_err(), "as for a subscription that reads nothing");
}

#[test]
fn a_flush_does_not_wait_for_a_subscription_that_is_still_joining() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "p"), "/t", depth(10));
    let joining = Halfway::new(domain);
    assert_eq!(send(&publisher, [1]), 1);
    assert_eq!(publisher.stream().lag().expect("it lives").len(), 0);
    let (outcome, late) = publisher.stream().flush(Some(Duration::ZERO)).expect("it lives");
    assert_eq!((outcome, late.len()), (Outcome::Ready, 0));
    joining.joined();
    assert_eq!(publisher.stream().lag().expect("it lives").len(), 1);
}
