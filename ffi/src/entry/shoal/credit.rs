//! shoal.h: streams, which send a large body of bytes as chunks, with credit-based flow control. At most `window`
//! chunks are in flight: sending one uses a credit, and taking it returns the credit. See [`shoal_rmw::Stream`].

use std::ffi::c_void;

use shoal_rmw::{Offered, Stream};

use crate::boundary::{Failure, In, InOut, exports};
use crate::handle::{PublisherData, StreamData};
use crate::sys;

exports! {
    /// Makes a publisher carry a stream.
    fn shoal_stream_create(
        publisher: *const sys::rmw_publisher_t,
        window: usize,
        chunk_bytes: usize,
    ) -> *mut sys::shoal_stream_t = create;
    /// Destroys a stream. Its publisher continues as an ordinary publisher.
    fn shoal_stream_destroy(stream: *mut sys::shoal_stream_t) -> sys::rmw_ret_t = destroy;
    /// Sends one chunk if there is credit for it.
    fn shoal_stream_offer(
        stream: *const sys::shoal_stream_t,
        data: *const c_void,
        length: usize,
        offered: *mut sys::shoal_offered_t,
    ) -> sys::rmw_ret_t = offer;
    /// Sends `data` from offset `at` on, in pieces of `chunk` bytes, while there is credit. `reached` is the end.
    fn shoal_stream_write(
        stream: *const sys::shoal_stream_t,
        data: *const c_void,
        length: usize,
        at: usize,
        chunk: usize,
        reached: *mut usize,
    ) -> sys::rmw_ret_t = write;
    /// Finishes the stream.
    fn shoal_stream_finish(stream: *const sys::shoal_stream_t) -> sys::rmw_ret_t = finish;
    /// Reports the current state of the stream.
    fn shoal_stream_get_state(
        stream: *const sys::shoal_stream_t,
        state: *mut sys::shoal_stream_state_t,
    ) -> sys::rmw_ret_t = get_state;
    /// The guard condition that is set while there is credit.
    fn shoal_stream_credit(stream: *const sys::shoal_stream_t) -> *const sys::rmw_guard_condition_t = credit;
    /// From now on, taking a sample does not return its credit to the publisher; `shoal_subscription_consumed` does.
    fn shoal_subscription_hold_credit(subscription: *const sys::rmw_subscription_t) -> sys::rmw_ret_t = hold;
    /// Gives back the credit of the `count` oldest samples that were taken.
    fn shoal_subscription_consumed(subscription: *const sys::rmw_subscription_t, count: usize) -> sys::rmw_ret_t
        = consumed;
}

fn create(
    publisher: In<sys::rmw_publisher_t>,
    window: usize,
    chunk_bytes: usize,
) -> Result<*mut sys::shoal_stream_t, Failure> {
    let publisher = publisher.handle()?;
    let prefix = prefix(publisher, chunk_bytes)?;
    let stream = Stream::new(&publisher.publisher.get()?, window, chunk_bytes, &prefix)?;
    Ok(StreamData::expose(stream, &publisher.publisher, publisher.context))
}

/// The serialized bytes with which each chunk begins: all fields of the message except the last one.
fn prefix(publisher: &PublisherData, chunk_bytes: usize) -> Result<Vec<u8>, Failure> {
    let name = &publisher.message.name;
    let found = publisher.message.chunk_prefix().map_err(|e| Failure::error(e.to_string()))?;
    match found {
        Some((prefix, max_bytes)) if chunk_bytes <= max_bytes => Ok(prefix),
        Some((_, max_bytes)) => {
            Err(Failure::invalid(format!("chunk_bytes is {chunk_bytes}, but {name} holds at most {max_bytes} bytes")))
        }
        None => Err(Failure::invalid(format!(
            "{name} does not end with a sequence of bytes that is empty by default; use a type like \
             std_msgs/msg/UInt8MultiArray"
        ))),
    }
}

fn destroy(stream: InOut<sys::shoal_stream_t>) -> Result<(), Failure> {
    drop(stream.reclaim()?);
    Ok(())
}

fn offer(
    stream: In<sys::shoal_stream_t>,
    data: In<c_void>,
    length: usize,
    offered: InOut<sys::shoal_offered_t>,
) -> Result<(), Failure> {
    let stream = stream.handle()?;
    // The result if the context was shut down, in which case the call succeeds without sending.
    offered.write(sys::SHOAL_FINISHED)?;
    offered.write(match stream.stream.get()?.offer(data.cast::<u8>().array(length)?)? {
        Offered::Sent => sys::SHOAL_SENT,
        Offered::Full => sys::SHOAL_FULL,
        Offered::Finished => sys::SHOAL_FINISHED,
    })
}

fn write(
    stream: In<sys::shoal_stream_t>,
    data: In<c_void>,
    length: usize,
    at: usize,
    chunk: usize,
    reached: InOut<usize>,
) -> Result<(), Failure> {
    let stream = stream.handle()?;
    reached.write(at)?;
    reached.write(stream.stream.get()?.write(data.cast::<u8>().array(length)?, at, chunk)?)
}

fn finish(stream: In<sys::shoal_stream_t>) -> Result<(), Failure> {
    Ok(stream.handle()?.stream.get()?.finish()?)
}

fn get_state(stream: In<sys::shoal_stream_t>, state: InOut<sys::shoal_stream_state_t>) -> Result<(), Failure> {
    let stream = stream.handle()?;
    state.pointer()?;
    let now = stream.stream.get()?.state()?;
    state.write(sys::shoal_stream_state_t {
        window: now.window,
        available: now.available,
        in_flight: now.in_flight,
        peak: now.peak,
        over: now.over,
    })
}

fn credit(stream: In<sys::shoal_stream_t>) -> Result<*const sys::rmw_guard_condition_t, Failure> {
    Ok(stream.handle()?.credit())
}

fn hold(subscription: In<sys::rmw_subscription_t>) -> Result<(), Failure> {
    Ok(subscription.handle()?.subscription.get()?.streams().hold_credit()?)
}

fn consumed(subscription: In<sys::rmw_subscription_t>, count: usize) -> Result<(), Failure> {
    Ok(subscription.handle()?.subscription.get()?.streams().consumed(count as u64)?)
}
