//! rmw/rmw.h: publishing. A message is serialized into shared memory, unless the user has already written its array
//! there (`shoal_publisher_lend_array`). Then only the other fields are serialized, around that array.

use std::ffi::c_void;

use shoal_rmw::cdr::BorrowedArray;
use shoal_rmw::{ArrayUse, LoanedBuffer, Publisher};

use crate::boundary::{Failure, In, InOut, exports};
use crate::in_place::{self, ArrayLoan};
use crate::message::{Serialized, Typed};
use crate::sys;
use crate::trace::{self, Traced};

exports! {
    /// Publishes a message.
    fn rmw_publish(
        publisher: *const sys::rmw_publisher_t,
        ros_message: *const c_void,
        allocation: *mut sys::rmw_publisher_allocation_t,
    ) -> sys::rmw_ret_t = publish;
    /// Publishes a message that the caller has serialized.
    fn rmw_publish_serialized_message(
        publisher: *const sys::rmw_publisher_t,
        serialized_message: *const sys::rmw_serialized_message_t,
        allocation: *mut sys::rmw_publisher_allocation_t,
    ) -> sys::rmw_ret_t = publish_serialized;
}

fn publish(
    publisher: In<sys::rmw_publisher_t>,
    message: In<c_void>,
    _allocation: InOut<sys::rmw_publisher_allocation_t>,
) -> Result<(), Failure> {
    if let Some(arrays) = in_place::arrays(message.pointer_or_null().cast()) {
        let sender = publisher.handle()?.publisher.get()?;
        // Zero-copy needs an array that this very publisher has lent, and has not sent yet.
        let own_loan = arrays.loan().and_then(|(loan, array)| Some((loan, loan.lent_by(&sender)?, array)));
        if let Some(own_loan) = own_loan {
            return publish_lent(publisher, &sender, message, own_loan);
        }
    }
    publish_copy(publisher, message)
}

/// Publishes a copy of the message, apart from buffers that stay on a device, and leaves the message unchanged.
#[inline(always)]
pub(super) fn publish_copy(publisher: In<sys::rmw_publisher_t>, message: In<c_void>) -> Result<(), Failure> {
    let data = publisher.handle()?;
    let traced = |stamp| trace::publish(publisher, message, stamp);
    let sender = data.publisher.get()?;
    let outgoing = Traced(Typed::new(&data.message.plan, message)?, traced);
    match &data.devices {
        None => sender.publish(&outgoing),
        Some(devices) => devices.publish(&sender, &data.message, &outgoing.0, &outgoing),
    }?;
    Ok(())
}

/// Publishes a message whose array the user has written into this publisher's shared memory. If the other fields do not
/// fit around the array, the message is copied. Afterwards the array is empty, unless `shoal_message_keep_array` was
/// called. If nothing was sent, the message keeps the array and can be published again.
#[inline(never)]
fn publish_lent(
    publisher: In<sys::rmw_publisher_t>,
    sender: &Publisher,
    message: In<c_void>,
    (loan, lent, array): (&ArrayLoan, LoanedBuffer, &BorrowedArray),
) -> Result<(), Failure> {
    let data = publisher.handle()?;
    let typed = Typed::new(&data.message.plan, message)?;
    let traced = |stamp| trace::publish(publisher, message, stamp);
    let (size, other_fields) = typed.around(array)?;
    let written = match other_fields {
        Some(other_fields) => {
            // Remember the sizes of the other fields, so that the next loan leaves enough room for them.
            data.margins.record(other_fields);
            typed.write_around(size, other_fields, loan)?
        }
        None => None,
    };
    sender.set_array_use(if written.is_some() { ArrayUse::ZeroCopy } else { ArrayUse::FellBack });
    let sent = match written {
        Some(body) => sender.publish_buffer(lent, body, &traced),
        None => sender.publish(&Traced(typed, traced)),
    };
    // Unless the user keeps the array, take it out of the message once it is sent, or once its loan has ended.
    if sent.is_ok() && loan.is_kept() {
        loan.mark_sent();
    } else if sent.is_ok() || !sender.is_on_loan(lent) {
        // SAFETY: the message is initialized, and only this call uses it.
        drop(unsafe { in_place::take_out(message.pointer()?.cast()) });
    }
    sent?;
    Ok(())
}

fn publish_serialized(
    publisher: In<sys::rmw_publisher_t>,
    message: In<sys::rmw_serialized_message_t>,
    _allocation: InOut<sys::rmw_publisher_allocation_t>,
) -> Result<(), Failure> {
    let traced = |stamp| trace::publish(publisher, message.cast(), stamp);
    publisher.handle()?.publisher.get()?.publish(&Traced(Serialized::new(message)?, traced))?;
    Ok(())
}
