//! rmw/rmw.h: loaned messages, which the user writes or reads directly in shared memory.
//!
//! Only types whose memory layout equals their CDR can be loaned. After a shutdown, a publisher lends heap memory
//! instead, so that the program does not fail before it notices the shutdown. Such messages are never sent.

use std::ffi::c_void;
use std::ptr::null;
use std::sync::Arc;

use shoal_rmw::{Error, Incoming, MessageInfo};

use super::endpoints;
use super::take::report;
use crate::boundary::{Failure, In, InOut, exports};
use crate::handle::{PublisherData, SubscriptionData};
use crate::message::Target;
use crate::typesupport::MessageType;
use crate::{sys, trace};

exports! {
    /// Lends a message in shared memory, which the caller fills and then publishes or returns. A large message is only
    /// partly initialized; see `MessageType::init`.
    fn rmw_borrow_loaned_message(
        publisher: *const sys::rmw_publisher_t,
        type_support: *const sys::rosidl_message_type_support_t,
        ros_message: *mut *mut c_void,
    ) -> sys::rmw_ret_t = borrow;
    /// Takes a lent message back without publishing it.
    fn rmw_return_loaned_message_from_publisher(
        publisher: *const sys::rmw_publisher_t,
        loaned_message: *mut c_void,
    ) -> sys::rmw_ret_t = return_from_publisher;
    /// Publishes a lent message without copying it. The caller must not use the message afterwards.
    fn rmw_publish_loaned_message(
        publisher: *const sys::rmw_publisher_t,
        ros_message: *mut c_void,
        allocation: *mut sys::rmw_publisher_allocation_t,
    ) -> sys::rmw_ret_t = publish;
    /// Takes the next message without copying it. If the caller writes into it, other subscriptions do not see the
    /// change.
    fn rmw_take_loaned_message(
        subscription: *const sys::rmw_subscription_t,
        loaned_message: *mut *mut c_void,
        taken: *mut bool,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take;
    /// Takes the next message without copying it, with its message info. See `rmw_take_loaned_message`.
    fn rmw_take_loaned_message_with_info(
        subscription: *const sys::rmw_subscription_t,
        loaned_message: *mut *mut c_void,
        taken: *mut bool,
        message_info: *mut sys::rmw_message_info_t,
        allocation: *mut sys::rmw_subscription_allocation_t,
    ) -> sys::rmw_ret_t = take_with_info;
    /// Takes back a message that a subscription has lent.
    fn rmw_return_loaned_message_from_subscription(
        subscription: *const sys::rmw_subscription_t,
        loaned_message: *mut c_void,
    ) -> sys::rmw_ret_t = return_from_subscription;
}

/// Checks that the output pointer of a loan is NULL, so that no earlier loan is overwritten and lost.
#[inline(always)]
fn check_output_is_null(out: InOut<*mut c_void>) -> Result<(), Failure> {
    if out.read()?.is_null() {
        Ok(())
    } else {
        Err(Failure::invalid(format!(
            "{} already points to a message; return that one and set the pointer to NULL first",
            out.shared().name()
        )))
    }
}

/// Checks that the type support is that of the publisher's type, because the memory that is lent has the size of that
/// type.
fn check_type(publisher: &PublisherData, type_support: In<sys::rosidl_message_type_support_t>) -> Result<(), Failure> {
    if std::ptr::eq(type_support.pointer()?, publisher.type_support) {
        return Ok(());
    }
    let given = endpoints::message_type(type_support)?;
    let own = &publisher.message;
    if Arc::ptr_eq(&given, own) || (&given.name, given.hash, given.size_of) == (&own.name, own.hash, own.size_of) {
        Ok(())
    } else {
        Err(Failure::invalid(format!(
            "{} is that of {}, but the publisher's type is {}",
            type_support.name(),
            given.name,
            own.name
        )))
    }
}

#[inline(always)]
fn check_loanable(message: &MessageType) -> Result<(), Failure> {
    if message.loanable_size().is_some() {
        return Ok(());
    }
    explain_unloanable(message)
}

#[cold]
fn explain_unloanable(message: &MessageType) -> Result<(), Failure> {
    Ok(shoal_rmw::check_loanable(&endpoints::message_info(message))?)
}

fn borrow(
    publisher: In<sys::rmw_publisher_t>,
    type_support: In<sys::rosidl_message_type_support_t>,
    out: InOut<*mut c_void>,
) -> Result<(), Failure> {
    let data = publisher.handle()?;
    check_loanable(&data.message)?;
    type_support.pointer()?;
    check_output_is_null(out)?;
    check_type(data, type_support)?;
    let message = match data.publisher.get().and_then(|publisher| publisher.borrow_loan()) {
        Err(Error::ShutDown) if data.message.loanable_size().is_some() => {
            data.loans_after_shutdown.lend(data.message.size_of)
        }
        lent => lent?,
    };
    // SAFETY: the memory was lent for one message of this type. It is long enough and aligned, and nothing else uses it
    // yet.
    unsafe { data.message.init(message) };
    out.write(message.as_ptr().cast())
}

fn return_from_publisher(publisher: In<sys::rmw_publisher_t>, message: InOut<c_void>) -> Result<(), Failure> {
    let data = publisher.handle()?;
    check_loanable(&data.message)?;
    let message = message.pointer()?.cast();
    if data.loans_after_shutdown.take_back(message) {
        return Ok(());
    }
    Ok(data.publisher.get()?.return_loan(message)?)
}

fn publish(
    publisher: In<sys::rmw_publisher_t>,
    message: InOut<c_void>,
    _allocation: InOut<sys::rmw_publisher_allocation_t>,
) -> Result<(), Failure> {
    let data = publisher.handle()?;
    check_loanable(&data.message)?;
    let address = message.pointer()?.cast();
    let stamped = |stamp| trace::publish(publisher, message.shared(), stamp);
    // Publishing a heap loan from after the shutdown only frees it, and counts as a success.
    match data.publisher.get().and_then(|sender| sender.publish_loan_stamped(address, &stamped)) {
        Err(error) if !data.loans_after_shutdown.take_back(address) => Err(error.into()),
        _ => Ok(()),
    }
}

/// Makes a private copy of a sample that cannot be lent from shared memory.
fn private_copy(message: &MessageType, sample: Incoming) -> shoal_rmw::Result<Box<[u64]>> {
    let mut words = vec![0_u64; message.size_of.div_ceil(8)].into_boxed_slice();
    // SAFETY: the memory is large enough and aligned. The type has no pointers, so all zeros are a valid message.
    let target = unsafe { Target::from_raw(&message.plan, words.as_mut_ptr().cast()) };
    target.map_err(|_| shoal_rmw::Error::Other("the copy of a message has no address".into()))?.fill(sample)?;
    Ok(words)
}

#[inline(always)]
fn take_loan(
    subscription: In<sys::rmw_subscription_t>,
    data: &SubscriptionData,
    out: InOut<*mut c_void>,
    taken: InOut<bool>,
) -> Result<Option<MessageInfo>, Failure> {
    let message = &data.message;
    taken.write(false)?;
    let in_place = message.plan.readable_in_place();
    let loan = data.subscription.get()?.take_loan(in_place, &mut |sample| private_copy(message, sample))?;
    let (address, info) = loan.unzip();
    if let Some(address) = address {
        out.write(address.cast_mut().cast())?;
    }
    trace::take(subscription, address.map_or(null(), <*const u8>::cast), info.as_ref());
    Ok(info)
}

fn take(
    subscription: In<sys::rmw_subscription_t>,
    out: InOut<*mut c_void>,
    taken: InOut<bool>,
    _allocation: InOut<sys::rmw_subscription_allocation_t>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    check_loanable(&data.message)?;
    check_output_is_null(out)?;
    report(take_loan(subscription, data, out, taken)?, taken, None)
}

fn take_with_info(
    subscription: In<sys::rmw_subscription_t>,
    out: InOut<*mut c_void>,
    taken: InOut<bool>,
    info: InOut<sys::rmw_message_info_t>,
    _allocation: InOut<sys::rmw_subscription_allocation_t>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    check_loanable(&data.message)?;
    check_output_is_null(out)?;
    taken.pointer()?;
    info.pointer()?;
    report(take_loan(subscription, data, out, taken)?, taken, Some(info))
}

fn return_from_subscription(subscription: In<sys::rmw_subscription_t>, message: InOut<c_void>) -> Result<(), Failure> {
    let subscription = subscription.handle()?;
    check_loanable(&subscription.message)?;
    Ok(subscription.subscription.get()?.return_loan(message.pointer()?.cast())?)
}
