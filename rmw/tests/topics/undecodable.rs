//! A sample that cannot be deserialized is dropped and counted as lost, and the take goes on to the next one.

use std::sync::Arc;

use crate::common::events::lost;
use crate::common::queues;
use crate::common::services::*;
use crate::common::*;
use shoal_rmw::cdr::DecodeError;
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{Incoming, Result};

const NOISE: u8 = 0xee;
const SENT: [u8; 5] = [NOISE, 1, NOISE, NOISE, 2];

/// Stands for the deserializer of a type that has one byte.
fn decode(sample: Incoming) -> Result<u8> {
    let byte = bytes(sample)[0];
    if byte == NOISE {
        return Err(DecodeError::Value { field: "data".into(), value: NOISE.into() }.into());
    }
    Ok(byte)
}

/// Calls `take` until it finds nothing, and returns what it has decoded.
fn decoded_by(mut take: impl FnMut(&mut dyn FnMut(Incoming) -> Result<()>) -> Result<bool>) -> Vec<u8> {
    let mut got = Vec::new();
    while take(&mut |sample| decode(sample).map(|byte| got.push(byte))).expect("no take fails") {}
    got
}

#[derive(Debug)]
struct All;

impl SampleFilter for All {
    fn accepts(&self, _: Incoming) -> bool {
        true
    }
}

#[test]
fn every_kind_of_take_drops_and_counts_it() {
    let context = context(domain());
    let node = node(&context, "n");
    let publisher = publisher(&node, "/t", depth(10));
    let [plain, filtered, held] = [(); 3].map(|()| subscription(&node, "/t", depth(10)));
    filtered.set_filter(Some(Arc::new(All))).expect("a filter");
    for byte in SENT.into_iter().chain([NOISE]) {
        send(&publisher, vec![byte; 5000]);
    }
    for reader in [&plain, &filtered] {
        assert_eq!(decoded_by(|sink| Ok(reader.take(sink)?.is_some())), [1, 2]);
    }
    assert_eq!(decoded_by(|sink| Ok(held.take_held(4096, &mut |sample, _| sink(sample))?.is_some())), [1, 2]);
    for reader in [plain, filtered, held] {
        assert_eq!((lost(&reader), reader.has_data()), (4, false));
    }
}

#[test]
fn a_worker_goes_on_and_no_other_worker_gets_the_item() {
    let context = context(domain());
    let queue = queues::queue(&context, queues::LONG);
    let (worker, other) = (queues::worker(&context), queues::worker(&context));
    for byte in &SENT[..3] {
        send(&queue, [*byte]);
    }
    assert_eq!(decoded_by(|sink| Ok(worker.work_queue().claim(sink)?.is_some())), [1]);
    assert_eq!((lost(&worker), other.has_data()), (2, false));
}

#[test]
fn a_server_and_a_client_go_on() {
    let context = context(domain());
    let node = node(&context, "n");
    let (service, client) = (service(&node, "/echo"), client(&node, "/echo"));
    let send_all = || SENT.map(|byte| client.send(&Bytes(vec![byte])).expect("sent"));
    send_all();
    assert_eq!(decoded_by(|sink| Ok(service.take(sink)?.is_some())), [1, 2]);
    send_all();
    assert_eq!(echo(&service), SENT.len());
    assert_eq!(decoded_by(|sink| Ok(client.take(sink)?.is_some())), [1, 2]);
}
