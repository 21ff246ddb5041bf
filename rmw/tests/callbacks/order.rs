//! Callbacks report messages, requests and responses in the order in which one thread has sent them.

use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};

use shoal_rmw::Callback;
use shoal_test_support::{patience, sized, Rng};

use crate::common::callbacks::set;
use crate::common::services::echo;
use crate::common::*;

const TOPICS: usize = 2;
const RESPONSE: usize = TOPICS;
const REQUEST: usize = TOPICS + 1;

/// In half of the rounds the callback thread is held up while a burst is sent. In the others it races with the burst.
#[test]
fn reports_have_the_order_of_sending() {
    let domain = domain();
    let (here, there) = (node(&context(domain), "here"), node(&context(domain), "there"));
    let (tell, reports) = channel();
    let hold = Arc::new(Mutex::new(()));
    let callback = |entity: usize| -> Option<Callback> {
        let (tell, hold) = (tell.clone(), hold.clone());
        Some(Arc::new(move |count| {
            let _held = hold.lock();
            (0..count).for_each(|_| tell.send(entity).expect("the test listens"));
        }))
    };
    let topic = |index| format!("/t{index}");
    let publishers: Vec<_> = (0..TOPICS).map(|index| publisher(&there, &topic(index), depth(20))).collect();
    let subscriptions: Vec<_> = (0..TOPICS).map(|index| subscription(&here, &topic(index), depth(20))).collect();
    let (own_client, their_service) = (client(&here, "/goal"), service(&there, "/goal"));
    let (own_service, their_client) = (service(&here, "/other"), client(&there, "/other"));
    for (index, subscription) in subscriptions.iter().enumerate() {
        set(subscription, callback(index));
    }
    own_client.on_new_response(callback(RESPONSE)).expect("a callback can be set");
    own_service.on_new_request(callback(REQUEST)).expect("a callback can be set");
    let mut random = Rng::with_seed(1);
    for round in 0..sized(200, 3000) {
        let sent: Vec<usize> = (0..random.usize(2..12)).map(|_| random.usize(..=REQUEST)).collect();
        let held = (round % 2 == 0).then(|| hold.lock());
        for entity in &sent {
            match *entity {
                RESPONSE => {
                    own_client.send(&Bytes(vec![])).expect("sending works");
                    assert_eq!(echo(&their_service), 1);
                }
                REQUEST => _ = their_client.send(&Bytes(vec![])).expect("sending works"),
                topic => _ = send(&publishers[topic], *b"x"),
            }
        }
        drop(held);
        let reported: Vec<_> = sent.iter().map(|_| reports.recv_timeout(patience()).expect("a report")).collect();
        assert_eq!(reported, sent, "round {round}");
        for subscription in &subscriptions {
            take_all(subscription);
        }
        while own_client.take(&mut |_| Ok(())).expect("taking works").is_some() {}
        while own_service.take(&mut |_| Ok(())).expect("taking works").is_some() {}
    }
}
