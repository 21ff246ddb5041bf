//! A reliable KEEP_ALL client and service lose nothing: a request or response is kept, or sending it fails.

use std::sync::Arc;

use shoal_rmw::{Client, Error, KEEP_ALL_DEPTH, Qos, Result, Service};

use crate::common::queues::keep_all;
use crate::common::services::*;
use crate::common::*;

pub fn pair(domain: usize, qos: Qos) -> (Arc<Service>, Arc<Client>) {
    let service = Service::new(&node(&context(domain), "s"), "/echo", bytes_type(), qos).expect("a service");
    let client = Client::new(&node(&context(domain), "c"), "/echo", bytes_type(), qos).expect("a client");
    (service, client)
}

/// Calls `send` with 1, 2, ... until it times out. Returns how many calls have succeeded.
pub fn until_timeout<T>(mut send: impl FnMut(i64) -> Result<T>) -> i64 {
    for number in 1..=2 * i64::from(KEEP_ALL_DEPTH) {
        match send(number) {
            Ok(_) => {}
            Err(Error::Timeout(_)) => return number - 1,
            Err(other) => panic!("number {number}: {other}"),
        }
    }
    panic!("no call has failed");
}

pub fn requests(service: &Service) -> impl Iterator<Item = i64> {
    std::iter::from_fn(|| request(service)).map(|(_, info)| info.sequence)
}

pub fn responses(client: &Client) -> impl Iterator<Item = i64> {
    std::iter::from_fn(|| response(client)).map(|(_, sequence)| sequence)
}

#[test]
fn a_request_is_kept_or_refused() {
    let (service, client) = pair(domain(), keep_all());
    let sent = until_timeout(|_| client.send(&Bytes(vec![1])));
    assert_eq!(sent, i64::from(KEEP_ALL_DEPTH));
    assert!(requests(&service).take(10).eq(1..=10));
    assert_eq!(until_timeout(|_| client.send(&Bytes(vec![1]))), 10, "each take makes room for one request");
    assert!(requests(&service).eq(11..=sent + 10));
}

#[test]
fn a_response_is_kept_or_refused() {
    let (service, client) = pair(domain(), keep_all());
    client.send(&Bytes(vec![1])).expect("sent");
    let gid = request(&service).expect("the request").1.client;
    let sent = until_timeout(|number| service.respond(gid, number, &Bytes(vec![1])));
    assert_eq!(sent, i64::from(KEEP_ALL_DEPTH));
    assert!(responses(&client).take(10).eq(1..=10));
    let more = until_timeout(|number| service.respond(gid, sent + number, &Bytes(vec![1])));
    assert_eq!(more, 10, "each take makes room for one response");
    assert!(responses(&client).eq(11..=sent + 10));
}

#[test]
fn a_client_does_not_wait_for_a_service_that_has_left() {
    let (service, client) = pair(domain(), keep_all());
    until_timeout(|_| client.send(&Bytes(vec![1])));
    drop(service);
    client.send(&Bytes(vec![1])).expect("no service is behind");
}

#[test]
fn a_depth_beyond_the_default_limit_is_kept() {
    let (service, client) = pair(domain(), Qos { depth: 5_000, ..Qos::default() });
    for _ in 0..5_000 {
        client.send(&Bytes(vec![1])).expect("sent");
    }
    assert_eq!(echo(&service), 5_000);
    assert!(responses(&client).eq(1..=5_000));
}
