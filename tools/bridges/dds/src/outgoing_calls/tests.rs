//! The calls of local clients, with a real domain but without DDS.

use super::*;
use crate::testing::{at, checkpoint, endpoint, nodes, payload};
use shoal_rmw::{GuardCondition, Kind, Qos};
use shoal_test_fixtures::actions::list_goals;
use shoal_test_fixtures::services::response;
use shoal_test_fixtures::{Bytes, client};
use std::cell::RefCell;
use std::rc::Rc;

const QUOTA: usize = 16 << 20;

/// The bodies of the requests that were sent.
type Sent = Rc<RefCell<Vec<Vec<u8>>>>;

struct FakeCaller(Sent, Time);

impl Caller for FakeCaller {
    fn ready_at(&self) -> Time {
        self.1
    }

    fn send(&mut self, request: Payload) -> Result<i64> {
        self.0.borrow_mut().push(request.body().to_vec());
        Ok(100 + self.0.borrow().len() as i64)
    }
}

fn start(remote: &Node, checkpoint: Checkpoint) -> OutgoingCalls {
    let (inbox, _) = Inbox::new(GuardCondition::new(remote.context()));
    OutgoingCalls::new(at(0), remote.context(), 0, checkpoint, inbox, QUOTA, Arc::default())
}

fn offer(calls: &mut OutgoingCalls, now: Time, remote: &Arc<Node>, name: &str) {
    let service = Endpoint { name: name.into(), ..endpoint(Kind::Service, Qos::DEFAULT) };
    calls.add_service(now, Guid([0; 16]), remote, &service).expect("a proxy");
}

fn calls_with_services(remote: &Arc<Node>, count: u8) -> OutgoingCalls {
    let mut calls = start(remote, checkpoint(remote));
    for number in 0..count {
        calls.add_service(at(0), Guid([number; 16]), remote, &endpoint(Kind::Service, Qos::DEFAULT)).expect("a proxy");
    }
    calls
}

#[test]
fn a_request_waits_for_its_mirror_is_sent_once_and_is_answered_after_the_first_service_has_left() {
    let (local, remote) = nodes();
    let (mut calls, client, sent) = (calls_with_services(&remote, 2), client(&local, "/t"), Sent::default());
    let sequence = client.send(&Bytes(vec![1])).expect("sent");
    calls.take_requests(at(0), "/t");
    assert_eq!(calls.send_requests(at(0)), None);
    calls.add_client(client.gid(), Box::new(FakeCaller(sent.clone(), at(200))));
    assert_eq!(calls.send_requests(at(100)), Some(at(200)));
    assert!(sent.borrow().is_empty());
    calls.send_requests(at(200));
    calls.remove_service(at(300), Guid([0; 16]), "/t");
    calls.take_requests(at(300), "/t");
    calls.send_requests(at(300));
    assert_eq!(*sent.borrow(), [[1]]);
    calls.forward_response(at(400), client.gid(), 101, payload(2));
    calls.forward_response(at(400), client.gid(), 101, payload(3));
    assert_eq!([response(&client), response(&client)], [Some((vec![2], sequence)), None]);
}

#[test]
fn a_response_beyond_the_quota_ends_its_call_and_is_counted() {
    let (local, remote) = nodes();
    let mut calls = calls_with_services(&remote, 1);
    let client = client(&local, "/t");
    client.send(&Bytes(vec![1])).expect("sent");
    calls.take_requests(at(0), "/t");
    calls.add_client(client.gid(), Box::new(FakeCaller(Sent::default(), at(0))));
    calls.send_requests(at(200));
    let mut long = payload(2);
    long.0.resize(QUOTA + 1, 0);
    calls.forward_response(at(400), client.gid(), 101, long);
    assert!(response(&client).is_none());
    assert_eq!((calls.open.services.open_calls().count(), calls.rejections.all().len()), (0, 1));
}

#[test]
fn the_request_of_a_client_that_has_left_is_sent_and_its_mirror_goes_later() {
    let (local, remote) = nodes();
    let (mut calls, client, sent) = (calls_with_services(&remote, 1), client(&local, "/t"), Sent::default());
    let gid = client.gid();
    client.send(&Bytes(vec![1])).expect("sent");
    calls.take_requests(at(0), "/t");
    drop(client);
    assert_eq!(Vec::from_iter(calls.clients_without_mirror()), [(gid, "/t".into())]);
    calls.add_client(gid, Box::new(FakeCaller(sent.clone(), at(200))));
    calls.remove_client(at(0), &gid);
    calls.expire(at(200));
    calls.send_requests(at(200));
    assert_eq!(*sent.borrow(), [[1]]);
    calls.expire(at(0) + LINGER);
    assert_eq!((calls.mirrors.len(), calls.open.services.open_calls().count()), (0, 0));
}

/// One request is sent before an interruption, and one is made during it. Returns the requests that DDS gets in all, and
/// the first byte of a response that the bridge has made.
fn across_an_interruption(name: &str, is_restart: bool) -> (Vec<u8>, Option<u8>) {
    let (local, remote) = nodes();
    let (checkpoint, client, sent) = (checkpoint(&remote), client(&local, name), Sent::default());
    let start = || {
        let mut calls = start(&remote, checkpoint.clone());
        calls.add_client(client.gid(), Box::new(FakeCaller(sent.clone(), at(0))));
        calls
    };
    let mut calls = start();
    offer(&mut calls, at(0), &remote, name);
    client.send(&Bytes(vec![1])).expect("sent");
    calls.take_requests(at(0), name);
    calls.send_requests(at(0));
    calls.expire(at(0));
    if is_restart {
        calls = start();
    } else {
        calls.remove_service(at(0), Guid([0; 16]), name);
    }
    client.send(&Bytes(vec![2])).expect("sent");
    assert!(!calls.has_unsent());
    offer(&mut calls, at(100), &remote, name);
    calls.take_requests(at(100), name);
    calls.send_requests(at(100) + REMATCH_DELAY);
    (sent.take().concat(), response(&client).map(|(body, _)| body[0]))
}

#[test]
fn the_next_bridge_sends_what_was_never_sent_and_repeats_only_what_changes_nothing() {
    assert_eq!(across_an_interruption("/stop", true), (vec![1, 2], None));
    assert_eq!(across_an_interruption("/a/_action/send_goal", true), (vec![1, 2], None));
    assert_eq!(across_an_interruption("/a/_action/get_result", true), (vec![1, 1, 2], None));
}

#[test]
fn the_calls_of_an_action_continue_when_its_server_returns() {
    assert_eq!(across_an_interruption("/stop", false), (vec![1], None));
    assert_eq!(across_an_interruption("/a/_action/send_goal", false), (vec![1], None));
    assert_eq!(across_an_interruption("/a/_action/get_result", false), (vec![1, 1, 2], None));
}

#[test]
fn when_a_server_leaves_a_goal_gets_the_response_of_another_or_is_accepted_once_it_is_listed() {
    const NAME: &str = "/a/_action/send_goal";
    let (local, remote) = nodes();
    let (mut calls, client) = (start(&remote, checkpoint(&remote)), client(&local, NAME));
    let service = Endpoint { name: NAME.into(), ..endpoint(Kind::Service, Qos::DEFAULT) };
    for number in 0..2 {
        calls.add_service(at(0), Guid([number; 16]), &remote, &service).expect("a proxy");
    }
    calls.add_client(client.gid(), Box::new(FakeCaller(Sent::default(), at(0))));
    let [rejected, listed, _unlisted] = [1, 2, 3].map(|goal| client.send(&Bytes(vec![goal; 16])).expect("sent"));
    calls.take_requests(at(0), NAME);
    calls.send_requests(at(0));
    calls.remove_service(at(0), Guid([0; 16]), NAME);
    calls.send_requests(at(0));
    calls.forward_response(at(100), client.gid(), 101, payload(0));
    assert_eq!([response(&client), response(&client)], [Some((vec![0], rejected)), None]);
    let mut check = |now| {
        calls.expire(now);
        calls.send_requests(now);
        (response(&client).map(|(body, sequence)| (body[0], sequence)), calls.open.services.open_calls().count())
    };
    assert_eq!(check(at(0) + RESEND_DELAY), (None, 2));
    let _status = list_goals(&remote, "/a", &[2]);
    assert_eq!(check(at(1000) + RESEND_DELAY), (Some((1, listed)), 1));
    assert_eq!(check(at(0) + RESEND_DELAY + action::LISTING_TIMEOUT), (None, 0));
}
