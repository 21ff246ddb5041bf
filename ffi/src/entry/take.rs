//! rmw/rmw.h: taking messages.

use std::ffi::c_void;

use shoal_rmw::{ArrayUse, Holder, Incoming, MessageInfo};

use super::endpoints::to_gid;
use crate::boundary::{Failure, In, InOut, exports};
use crate::handle::SubscriptionData;
use crate::message::{Bytes, Target};
use crate::{in_place, log, sys, trace};

exports! {
    /// Takes the next message.
    fn rmw_take(
        subscription: *const sys::rmw_subscription_t,
        ros_message: *mut c_void,
        taken: *mut bool,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take;
    /// Takes the next message with its message info.
    fn rmw_take_with_info(
        subscription: *const sys::rmw_subscription_t,
        ros_message: *mut c_void,
        taken: *mut bool,
        message_info: *mut sys::rmw_message_info_t,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take_with_info;
    /// Takes up to `count` messages, without waiting.
    fn rmw_take_sequence(
        subscription: *const sys::rmw_subscription_t,
        count: usize,
        message_sequence: *mut sys::rmw_message_sequence_t,
        message_info_sequence: *mut sys::rmw_message_info_sequence_t,
        taken: *mut usize,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take_sequence;
    /// Takes the next message in serialized form.
    fn rmw_take_serialized_message(
        subscription: *const sys::rmw_subscription_t,
        serialized_message: *mut sys::rmw_serialized_message_t,
        taken: *mut bool,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take_serialized;
    /// Takes the next message in serialized form with its message info.
    fn rmw_take_serialized_message_with_info(
        subscription: *const sys::rmw_subscription_t,
        serialized_message: *mut sys::rmw_serialized_message_t,
        taken: *mut bool,
        message_info: *mut sys::rmw_message_info_t,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take_serialized_with_info;
}

type Allocation<'call> = InOut<'call, sys::rmw_subscription_allocation_t>;

fn to_info(info: &MessageInfo) -> sys::rmw_message_info_t {
    sys::rmw_message_info_t {
        source_timestamp: info.source_timestamp,
        received_timestamp: info.received_timestamp,
        publication_sequence_number: info.publication_sequence,
        reception_sequence_number: info.reception_sequence,
        publisher_gid: to_gid(info.gid),
        // This flag is for the client library's own intra-process delivery, which does not use the RMW. So it is always
        // false here.
        from_intra_process: false,
    }
}

#[inline(always)]
fn take_typed(
    subscription: In<sys::rmw_subscription_t>,
    data: &SubscriptionData,
    target: &Target<'_>,
) -> Result<Option<MessageInfo>, Failure> {
    if target.accepts_in_place() {
        return take_in_place(subscription, data, target);
    }
    let receiver = data.subscription.get()?;
    let taken = match &data.devices {
        None => receiver.take_decoded(&mut |incoming, buffer| match buffer {
            Some(buffer) => target.fill_from(&data.message, incoming, buffer),
            None => target.fill(incoming),
        }),
        Some(devices) => devices.take(&receiver, target),
    }?;
    trace::take(subscription, target.address(), taken.as_ref());
    Ok(taken)
}

/// As [`take_typed`], but leaves long arrays in the publisher's shared memory.
pub(super) fn take_in_place(
    subscription: In<sys::rmw_subscription_t>,
    data: &SubscriptionData,
    target: &Target<'_>,
) -> Result<Option<MessageInfo>, Failure> {
    let mut is_zero_copy = false;
    let holder: Holder = &mut |incoming, held| {
        target.fill_in_place(&data.message, incoming, held).map(|left_in_place| is_zero_copy = left_in_place)
    };
    let receiver = data.subscription.get()?;
    let taken = match &data.devices {
        None => receiver.take_held(in_place::MIN_ARRAY_BYTES, holder),
        Some(devices) => devices.take_bytes(&receiver, Some(in_place::MIN_ARRAY_BYTES), holder),
    }?;
    if taken.is_some() {
        receiver.set_array_use(if is_zero_copy { ArrayUse::ZeroCopy } else { ArrayUse::FellBack });
    }
    trace::take(subscription, target.address(), taken.as_ref());
    Ok(taken)
}

/// Takes a message into a byte array. If the array cannot grow, this returns the allocation error, instead of the
/// general error that `sink` reports to the take.
fn take_bytes(
    subscription: In<sys::rmw_subscription_t>,
    data: &SubscriptionData,
    bytes: Bytes<'_>,
) -> Result<Option<MessageInfo>, Failure> {
    let mut failed = None;
    let mut sink = |incoming: Incoming| {
        bytes.fill(incoming).map_err(|failure| {
            failed = Some(failure);
            shoal_rmw::Error::Other("the message could not be copied out".into())
        })
    };
    let receiver = data.subscription.get()?;
    let taken = match &data.devices {
        None => receiver.take(&mut sink),
        Some(devices) => devices.take_bytes(&receiver, None, &mut |incoming, _| sink(incoming)),
    };
    if let Some(failure) = failed {
        return Err(failure);
    }
    let taken = taken?;
    trace::take(subscription, bytes.address(), taken.as_ref());
    Ok(taken)
}

/// Writes whether a message was taken, and its message info if the caller has asked for it.
#[inline(always)]
pub(super) fn report(
    outcome: Option<MessageInfo>,
    taken: InOut<bool>,
    info: Option<InOut<sys::rmw_message_info_t>>,
) -> Result<(), Failure> {
    if let (Some(found), Some(out)) = (&outcome, info) {
        out.write(to_info(found))?;
    }
    taken.write(outcome.is_some())
}

fn take(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<c_void>,
    taken: InOut<bool>,
    _: Allocation,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let target = Target::new(&data.message.plan, message)?;
    taken.write(false)?;
    report(take_typed(subscription, data, &target)?, taken, None)
}

fn take_with_info(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<c_void>,
    taken: InOut<bool>,
    info: InOut<sys::rmw_message_info_t>,
    _: Allocation,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let target = Target::new(&data.message.plan, message)?;
    info.pointer()?;
    taken.write(false)?;
    report(take_typed(subscription, data, &target)?, taken, Some(info))
}

fn take_serialized(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<sys::rmw_serialized_message_t>,
    taken: InOut<bool>,
    _: Allocation,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let bytes = Bytes::new(message)?;
    taken.write(false)?;
    report(take_bytes(subscription, data, bytes)?, taken, None)
}

fn take_serialized_with_info(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<sys::rmw_serialized_message_t>,
    taken: InOut<bool>,
    info: InOut<sys::rmw_message_info_t>,
    _: Allocation,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let bytes = Bytes::new(message)?;
    info.pointer()?;
    taken.write(false)?;
    report(take_bytes(subscription, data, bytes)?, taken, Some(info))
}

fn take_sequence(
    subscription: In<sys::rmw_subscription_t>,
    count: usize,
    messages: InOut<sys::rmw_message_sequence_t>,
    infos: InOut<sys::rmw_message_info_sequence_t>,
    taken: InOut<usize>,
    _: Allocation,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let (mut message_sequence, mut info_sequence) = (messages.read()?, infos.read()?);
    taken.pointer()?;
    check_room(count, message_sequence.capacity, messages.shared().name())?;
    check_room(count, info_sequence.capacity, infos.shared().name())?;
    taken.write(0)?;
    let (messages_at, infos_at) = (message_sequence.data, info_sequence.data);
    // SAFETY: both sequences are initialized with at least `count` entries. The entries of the first are messages of
    // the subscription's type, which this call may write.
    let taken_count = unsafe { fill_sequence(subscription, data, count, messages_at, infos_at) }?;
    if taken_count > 0 {
        message_sequence.size = taken_count;
        info_sequence.size = taken_count;
        messages.write(message_sequence)?;
        infos.write(info_sequence)?;
    }
    taken.write(taken_count)
}

fn check_room(count: usize, capacity: usize, name: &str) -> Result<(), Failure> {
    match count {
        0 => Err(Failure::invalid("count is 0; ask for at least one message")),
        _ if capacity < count => {
            Err(Failure::invalid(format!("{name} holds {capacity} entries, but count is {count}")))
        }
        _ => Ok(()),
    }
}

/// Takes up to `count` messages, and returns how many were taken.
///
/// # Safety
/// `messages` points to `count` messages of the subscription's type, and `infos` to `count` infos.
unsafe fn fill_sequence(
    subscription: In<sys::rmw_subscription_t>,
    data: &SubscriptionData,
    count: usize,
    messages: *mut *mut c_void,
    infos: *mut sys::rmw_message_info_t,
) -> Result<usize, Failure> {
    for index in 0..count {
        // SAFETY: `index` is less than `count`.
        let (message, info) = unsafe { (*messages.add(index), infos.add(index)) };
        // SAFETY: NULL, or a message of the subscription's type.
        let target = unsafe { Target::from_raw(&data.message.plan, message) }?;
        let found = match take_typed(subscription, data, &target) {
            Ok(Some(found)) => found,
            Ok(None) => return Ok(index),
            // The earlier messages of the sequence are already taken, so the call must succeed to deliver them.
            Err(failure) if index > 0 => {
                log::warn(&format!("rmw_take_sequence: {}", failure.message().unwrap_or_default()));
                return Ok(index);
            }
            Err(failure) => return Err(failure),
        };
        // SAFETY: `info` points to an entry of the caller's sequence, which this call may write.
        unsafe { info.write(to_info(&found)) };
    }
    Ok(count)
}
