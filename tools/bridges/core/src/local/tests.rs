//! The local side in a real domain, with a time that the tests choose.

use super::client::{EarlyRequests, ProxyClient};
use super::cursor::{Cursor, End, Limits, STALE_AGE};
use super::graph::{MAX_PROXIES, TypeHashes, slots_for_proxies};
use super::leases::{Heartbeat, Leases};
use super::outbound::{LocalPublisher, Outbound, Sending};
use super::publisher::{Affected, ProxyPublisher, Unpublished};
use super::services::{Attempt, ProxyServices};
use crate::endpoint::{Endpoint, Serialized};
use crate::memory::{Account, MemoryQuotas};
use crate::rejections::Rejections;
use crate::time::Time;
use crate::traffic::Traffic;
use shoal_rmw::filter::{Portable, SampleFilter};
use shoal_rmw::tools::Relay;
use shoal_rmw::{Context, EventKind, History, Incoming, Kind, Liveliness, Node, Qos, Subscription, graph};
use shoal_test_fixtures::services::{echo, response};
use shoal_test_fixtures::{
    Bytes, bytes_type, client, context, depth, domain, latched, node, publisher, send, service, subscription, take_all,
};
use std::sync::Arc;
use std::time::Duration;

fn at(millis: u64) -> Time {
    Time::default() + Duration::from_millis(millis)
}

/// A local node, and the proxy of a remote node in another context.
fn nodes() -> (Arc<Node>, Arc<Node>) {
    let domain = domain();
    (node(&context(domain), "near"), remote(&context(domain), "far"))
}

fn remote(context: &Arc<Context>, name: &str) -> Arc<Node> {
    Node::new_remote(context, name, "/", 5).expect("a node")
}

fn endpoint(kind: Kind, qos: Qos) -> Endpoint {
    let type_info = bytes_type();
    Endpoint { kind, name: "/t".into(), type_name: type_info.name, type_hash: type_info.hash, qos }
}

fn serialized(bytes: &[u8]) -> Serialized<'_> {
    Serialized::new(bytes, None)
}

fn lost(subscription: &Subscription) -> u64 {
    subscription.has_data();
    subscription.event(EventKind::MessageLost).happened()
}

struct Publication(LocalPublisher<u8>);

impl Sending<u8> for Publication {
    fn new(publisher: LocalPublisher<u8>) -> Self {
        Self(publisher)
    }

    fn publisher(&mut self) -> &mut LocalPublisher<u8> {
        &mut self.0
    }
}

fn join(outbound: &mut Outbound<u8, Publication>, far: &Arc<Node>, reader: u8) {
    outbound.insert(reader, Relay::new(far, "/t", &bytes_type(), depth(10)).expect("a relay"));
}

fn new_matches(outbound: &mut Outbound<u8, Publication>) -> Vec<(u8, u64)> {
    let mut matches = Vec::new();
    outbound.poll(|reader, _, it| matches.push((reader, it.0.join_points[&reader]))).expect("the context is open");
    matches
}

#[test]
fn a_publisher_is_tracked_once_from_its_first_subscription_to_its_last() {
    let (near, far) = nodes();
    let talker = publisher(&near, "/t", depth(10));
    let mut outbound = Outbound::default();
    join(&mut outbound, &far, 1);
    send(&talker, [1]);
    join(&mut outbound, &far, 2);
    assert_eq!(new_matches(&mut outbound), [(1, 0), (2, 1)]);
    send(&talker, [2]);
    assert_eq!(new_matches(&mut outbound), []);
    assert_eq!(Vec::from_iter(outbound.publications.values().map(|it| it.0.progress.head)), [2]);
    assert_eq!([1, 2].map(|reader| outbound.remove(reader).len()), [0, 1]);
}

#[test]
fn a_cursor_skips_and_counts_what_the_limits_leave_out() {
    let (near, far) = nodes();
    let talker = publisher(&near, "/t", depth(10));
    let mut outbound = Outbound::default();
    join(&mut outbound, &far, 1);
    for number in 1..=5 {
        send(&talker, [number]);
    }
    drop(talker);
    new_matches(&mut outbound);
    let ring = outbound.publications.values().find_map(|it| it.0.ring(&outbound.relays)).expect("a publisher");
    let read = |limits: Limits| {
        let mut cursor = Cursor::without_days(0);
        let found = (0..5).filter_map(|_| cursor.message(&ring, &limits, &mut Vec::new()).expect("it can be read"));
        let numbers: Vec<_> = found.map(|found| found.sequence).collect();
        assert_eq!(std::iter::from_fn(|| cursor.end(&ring)).last(), Some(End::Left));
        (numbers, cursor.dropped)
    };
    let newest = Limits { newest: Some(2), ..Limits::default() };
    assert_eq!(read(newest), (vec![4, 5], 3));
    assert_eq!(read(Limits { burst: Some(Duration::MAX), ..newest }), (vec![1, 2, 3, 4, 5], 0));
    assert_eq!(read(Limits { burst: Some(Duration::ZERO), ..newest }), (vec![4, 5], 3));
    assert_eq!(read(Limits { max_age: Some(Duration::ZERO), ..Limits::default() }), (vec![], 5));
    let published = std::time::Instant::now();
    shoal_test_support::until("stale messages", || published.elapsed() > STALE_AGE);
    assert_eq!(read(Limits { offered: Some(1), ..newest }), (vec![5], 4));
    assert_eq!(read(Limits { offered: Some(3), ..Limits::default() }), (vec![3, 4, 5], 2));
}

#[test]
fn a_lease_is_renewed_four_times_within_its_duration() {
    let mut leases = Leases::default();
    leases.add("short", &Qos { lease: 400_000_000, ..Qos::DEFAULT });
    leases.add("infinite", &Qos::DEFAULT);
    let mut renewed = Vec::new();
    let due = [0, 99, 100].map(|now| leases.poll(at(now), |key, _| renewed.push((*key, now))));
    assert_eq!(renewed, [("short", 0), ("short", 100)]);
    assert_eq!(due, [100, 100, 200].map(|due| Some(at(due))));
}

#[test]
fn a_manual_publisher_is_reported_only_after_it_has_asserted_its_liveliness() {
    let (near, far) = nodes();
    let qos = Qos { liveliness: Liveliness::ManualByTopic, lease: 3_600_000_000_000, ..Qos::DEFAULT };
    let talker = publisher(&near, "/t", qos);
    let mut outbound = Outbound::default();
    join(&mut outbound, &far, 1);
    new_matches(&mut outbound);
    let ring = outbound.publications.values().find_map(|it| it.0.ring(&outbound.relays)).expect("a publisher");
    let [mut with_age, mut plain] = [(); 2].map(|()| Heartbeat::new(&qos).expect("it is manual"));
    assert_eq!((with_age.poll(at(0), &ring), plain.has_asserted(at(0), &ring)), (None, false));
    talker.assert_liveliness().expect("the context is open");
    assert_eq!((with_age.poll(at(1), &ring), plain.has_asserted(at(1), &ring)), (None, false), "no check is due");
    let later = at(600_000);
    assert_eq!((with_age.poll(later, &ring), plain.has_asserted(later, &ring)), (Some(Duration::ZERO), true));
}

fn proxy(far: &Arc<Node>, qos: Qos, rejections: &Arc<Rejections>) -> ProxyPublisher {
    let account = Account::new(&MemoryQuotas::new(1 << 30, None, 100, rejections.clone()), "peer", &qos);
    ProxyPublisher::new(far, endpoint(Kind::Publisher, qos), account, None).expect("a proxy")
}

#[test]
fn a_message_beyond_a_quota_is_lost_for_the_subscriptions_of_that_time_and_the_status_names_its_topic() {
    let (near, far) = nodes();
    let rejections = Arc::default();
    let reader = subscription(&near, "/t", depth(1));
    let mut proxy = proxy(&far, depth(1), &rejections);
    assert_eq!(proxy.publish_or_keep(at(0), &serialized(&[0; 101]), Affected::All), Traffic::dropped(1));
    let late = subscription(&near, "/t", depth(1));
    assert_eq!([lost(&reader), lost(&late)], [1, 0]);
    proxy.count_lost(3);
    drop(proxy);
    assert_eq!([lost(&reader), lost(&late)], [4, 3]);
    let [rejection] = &rejections.all()[..] else { panic!("one quota was exceeded") };
    assert_eq!((&*rejection.reason, rejection.topics.get("/t")), ("message", Some(&101)));
}

#[test]
fn a_late_joiner_counts_a_lost_message_while_it_is_part_of_the_history() {
    let (near, far) = nodes();
    let mut proxy = proxy(&far, latched(2), &Arc::default());
    let mut lost_after = |length| {
        proxy.publish_or_keep(at(0), &serialized(&vec![0; length]), Affected::All);
        [latched(10), depth(10)].map(|qos| lost(&subscription(&near, "/t", qos)))
    };
    assert_eq!([8, 101, 101, 101, 8, 8].map(&mut lost_after), [[0, 0], [1, 0], [2, 0], [2, 0], [1, 0], [0, 0]]);
}

#[test]
fn lost_history_counts_only_for_the_subscriptions_that_ask_for_it_and_do_not_know_of_it() {
    let (near, far) = nodes();
    let [asking, volatile] = [latched(10), depth(10)].map(|qos| subscription(&near, "/t", qos));
    let mut proxy = proxy(&far, latched(10), &Arc::default());
    proxy.count_lost_history(2, None);
    assert_eq!([lost(&asking), lost(&volatile)], [2, 0]);
    proxy.count_lost_history(3, Some(Duration::ZERO));
    assert_eq!([lost(&asking), lost(&subscription(&near, "/t", latched(10)))], [2, 5]);
}

#[test]
fn a_history_beyond_the_memory_quota_keeps_its_newest_messages_and_a_late_joiner_counts_the_others() {
    for qos in [latched(10), Qos { history: History::KeepAll, ..latched(10) }] {
        let (near, far) = nodes();
        let reader = subscription(&near, "/t", qos);
        let account = Account::new(&MemoryQuotas::new(1 << 30, Some(250_000), 1 << 20, Arc::default()), "peer", &qos);
        let mut proxy = ProxyPublisher::new(&far, endpoint(Kind::Publisher, qos), account, None).expect("a proxy");
        let numbers = |subscription: &Subscription| Vec::from_iter(take_all(subscription).iter().map(|body| body[0]));
        for number in 1..=5 {
            let bytes = [&[0, 1, 0, 0][..], &[number; 100_000]].concat();
            assert_eq!(proxy.publish_or_keep(at(0), &serialized(&bytes), Affected::All).messages, 1);
            assert_eq!(numbers(&reader), [number]);
        }
        let late = subscription(&near, "/t", qos);
        assert_eq!((numbers(&late), lost(&late), lost(&reader)), (vec![4, 5], 3, 0));
    }
}

#[test]
fn a_reliable_message_that_finds_no_room_is_published_when_there_is_room() {
    let (near, far) = nodes();
    let qos = Qos { history: History::KeepAll, ..Qos::DEFAULT };
    let reader = subscription(&near, "/t", qos);
    let mut proxy = proxy(&far, qos, &Arc::default());
    let mut published = 0;
    while proxy.publish(at(0), &serialized(&[0, 1, 0, 0, 0])) != Err(Unpublished::NoRoom) {
        published += 1;
    }
    for number in [1, 2] {
        assert_eq!(proxy.publish_or_keep(at(0), &serialized(&[0, 1, 0, 0, number]), Affected::All), Traffic::default());
    }
    assert_eq!(take_all(&reader).len(), published);
    assert_eq!(proxy.retry(at(60_000)).messages, 2);
    assert_eq!((take_all(&reader), lost(&reader)), (vec![vec![1], vec![2]], 0));
}

/// Accepts the messages that begin with a zero.
#[derive(Debug)]
struct Zero;

impl SampleFilter for Zero {
    fn accepts(&self, sample: Incoming) -> bool {
        shoal_test_fixtures::bytes(sample)[0] == 0
    }

    fn portable(&self) -> Option<Portable> {
        Some(Portable { expression: String::new(), parameters: Vec::new(), types: Vec::new() })
    }
}

#[test]
fn no_rejected_message_replaces_an_accepted_one_that_waits_for_room() {
    let (near, far) = nodes();
    let qos = Qos { history: History::KeepAll, ..Qos::DEFAULT };
    let (slow, filtered) = (subscription(&near, "/t", qos), subscription(&near, "/t", depth(1)));
    filtered.set_filter(Some(Arc::new(Zero))).expect("it takes messages");
    let mut proxy = proxy(&far, qos, &Arc::default());
    proxy.max_waiting = 1;
    while proxy.publish(at(0), &serialized(&[0, 1, 0, 0, 9])) != Err(Unpublished::NoRoom) {}
    for number in 0..5 {
        assert_eq!(proxy.publish_or_keep(at(0), &serialized(&[0, 1, 0, 0, number]), Affected::All), Traffic::default());
    }
    take_all(&slow);
    proxy.retry(at(60_000));
    assert_eq!((take_all(&filtered), lost(&filtered)), (vec![vec![0]], 0));
}

#[test]
fn the_lifespan_of_one_remote_subscription_hides_no_message_from_the_others() {
    let (near, far) = nodes();
    let talker = publisher(&near, "/t", depth(10));
    let mut outbound = Outbound::default();
    outbound
        .relays
        .insert(1, Relay::new(&far, "/t", &bytes_type(), Qos { lifespan: 1, ..depth(10) }).expect("a relay"));
    join(&mut outbound, &far, 2);
    send(&talker, [1]);
    new_matches(&mut outbound);
    let ring = outbound.publications.values().find_map(|it| it.0.ring(&outbound.relays)).expect("a publisher");
    let found = Cursor::without_days(0).message(&ring, &Limits::default(), &mut Vec::new());
    assert!(found.expect("it can be read").is_some());
}

#[test]
fn a_proxy_client_returns_one_response_for_each_request() {
    let (near, far) = nodes();
    let servers = [(); 2].map(|()| service(&near, "/t"));
    let mut proxy = ProxyClient::new(&far, &endpoint(Kind::Client, depth(10))).expect("a proxy");
    assert_eq!(proxy.send(&serialized(&[0, 1, 0, 0, 7]), "first"), Ok(()));
    assert_eq!(servers.each_ref().map(|server| echo(server)), [1, 1]);
    assert_eq!(proxy.send(&serialized(&[0, 1, 0, 0, 8]), "second"), Ok(()));
    let responses = std::iter::from_fn(|| proxy.take_response()).map(|response| (response.reply, response.bytes));
    assert_eq!(responses.collect::<Vec<_>>(), [("first", vec![0, 1, 0, 0, 7])]);
    assert_eq!(proxy.give_up(), ["second"]);
}

#[test]
fn an_early_request_waits_for_ten_seconds() {
    let mut early = EarlyRequests::default();
    early.push(at(0), 1);
    early.push(at(1), 2);
    early.expire(at(10_000));
    assert_eq!(early.take(), [(at(1), 2)]);
}

fn proxy_services(far: &Arc<Node>, count: u8) -> ProxyServices<u8> {
    let mut services = ProxyServices::default();
    for id in 0..count {
        services.add("key", id, far, &endpoint(Kind::Service, depth(10)), None).expect("a proxy");
    }
    services
}

/// Sends the calls, and returns the last bytes of the requests that were attempted.
fn attempts(services: &mut ProxyServices<u8>, outcome: impl Fn(u8) -> Attempt) -> Vec<u8> {
    let mut attempted = Vec::new();
    services.take_requests(at(0), "key");
    services.send(at(0), |_, call| {
        attempted.push(call.request[4]);
        outcome(call.request[4])
    });
    attempted.sort_unstable();
    attempted
}

#[test]
fn a_request_is_forwarded_once_and_the_next_proxy_passes_on_its_response() {
    let (near, far) = nodes();
    let mut services = proxy_services(&far, 2);
    let caller = client(&near, "/t");
    let [first, second] = [1, 2].map(|number| (caller.gid(), caller.send(&Bytes(vec![number])).expect("it is sent")));
    assert!(services.remove(at(0), "key", &0).is_empty());
    assert_eq!(attempts(&mut services, |_| Attempt::Sent), [1, 2]);
    for _ in 0..2 {
        services.respond(first, &serialized(&[0, 1, 0, 0, 9])).expect("there is room");
    }
    assert_eq!([response(&caller), response(&caller)], [Some((vec![9], first.1)), None]);
    assert_eq!(Vec::from_iter(services.remove(at(0), "key", &1).iter().map(|call| call.id())), [second]);
}

#[test]
fn a_request_that_has_to_wait_holds_back_only_the_later_ones_of_its_client() {
    let (near, far) = nodes();
    let mut services = proxy_services(&far, 1);
    let [one, other] = [(); 2].map(|()| client(&near, "/t"));
    for (caller, number) in [(&one, 1), (&one, 2), (&other, 3)] {
        caller.send(&Bytes(vec![number])).expect("it is sent");
    }
    assert_eq!(attempts(&mut services, |number| if number == 1 { Attempt::Later } else { Attempt::Sent }), [1, 3]);
    services.repeat((other.gid(), 1));
    assert_eq!(attempts(&mut services, |_| Attempt::Sent), [1, 2, 3]);
    services.tidy(|client| *client == one.gid());
    assert_eq!([services.oldest_of(one.gid()), services.oldest_of(other.gid())], [Some(1), None]);
}

#[test]
fn the_next_bridge_finds_the_requests_that_were_sent_while_there_was_no_proxy() {
    let (near, far) = nodes();
    let caller = client(&near, "/t");
    for number in 1..=3 {
        caller.send(&Bytes(vec![number; 10_000])).expect("it is sent");
    }
    let resumed = ProxyServices::default().resume(at(0), "key", 0, &far, &endpoint(Kind::Service, depth(10)), None);
    assert_eq!(Vec::from_iter(resumed.expect("a proxy").iter().map(|call| call.request[4])), [1, 2, 3]);
}

#[test]
fn the_bridges_of_a_domain_share_one_limit_on_slots() {
    let domain = domain();
    let contexts = [(); 3].map(|()| context(domain));
    let bridges = [remote(&contexts[0], "_shoal_bridge"), remote(&contexts[1], "_shoal_bridge_dds")];
    let _proxies = [publisher(&bridges[1], "/t", depth(1)), publisher(&node(&contexts[2], "local"), "/t", depth(1))];
    let entries = graph::entries(&contexts[2]).expect("the context is open");
    assert_eq!([0, 1].map(|own| MAX_PROXIES - slots_for_proxies(&entries, contexts[own].id())), [2, 1]);

    let mut hashes = TypeHashes::default();
    for entry in &entries {
        hashes.record(entry);
    }
    assert_eq!(hashes.get("/t", &bytes_type().name), Some(bytes_type().hash));
    assert_eq!(hashes.get("/other", &bytes_type().name), None);
}
