//! shoal.h: work queues, which give each message (item) of a publisher to the one subscription that claims it.

use std::ffi::c_void;

use shoal_rmw::{Incoming, MessageInfo, WorkItem};

use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::stored_gid;
use crate::entry::wait::duration;
use crate::handle::SubscriptionData;
use crate::message::{Bytes, Target};
use crate::{sys, trace};

exports! {
    /// Turns a publisher into a work queue, whose items are its messages.
    fn shoal_publisher_make_queue(
        publisher: *const sys::rmw_publisher_t,
        window: usize,
        lease: *const sys::rmw_time_t,
    ) -> sys::rmw_ret_t = make_queue;
    /// Makes a subscription a worker, which claims items instead of taking every message.
    fn shoal_subscription_share_work(subscription: *const sys::rmw_subscription_t) -> sys::rmw_ret_t = share;
    /// Claims the oldest free item.
    fn shoal_subscription_claim(
        subscription: *const sys::rmw_subscription_t,
        ros_message: *mut c_void,
        item: *mut sys::shoal_work_item_t,
        claimed: *mut bool,
    ) -> sys::rmw_ret_t = claim;
    /// Claims the oldest free item, and gives its message in serialized form.
    fn shoal_subscription_claim_serialized(
        subscription: *const sys::rmw_subscription_t,
        serialized_message: *mut sys::rmw_serialized_message_t,
        item: *mut sys::shoal_work_item_t,
        claimed: *mut bool,
    ) -> sys::rmw_ret_t = claim_serialized;
    /// Acknowledges a claimed item as done, so that no subscription gets it again. If the subscription has lost its
    /// claim, this changes nothing and sets `current` to false.
    fn shoal_subscription_acknowledge(
        subscription: *const sys::rmw_subscription_t,
        item: *const sys::shoal_work_item_t,
        current: *mut bool,
    ) -> sys::rmw_ret_t = acknowledge;
    /// Gives an item back, for any subscription to claim.
    fn shoal_subscription_give_back(
        subscription: *const sys::rmw_subscription_t,
        item: *const sys::shoal_work_item_t,
        current: *mut bool,
    ) -> sys::rmw_ret_t = give_back;
}

fn make_queue(publisher: In<sys::rmw_publisher_t>, window: usize, lease: In<sys::rmw_time_t>) -> Result<(), Failure> {
    let publisher = publisher.handle()?;
    let time = *lease.get()?;
    let lease =
        duration(lease).ok_or_else(|| Failure::invalid(format!("lease is {} s; give 1 ms to 49 days", time.sec)))?;
    Ok(publisher.publisher.get()?.stream().make_queue(window, lease)?)
}

fn share(subscription: In<sys::rmw_subscription_t>) -> Result<(), Failure> {
    Ok(subscription.handle()?.subscription.get()?.work_queue().share()?)
}

fn claim(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<c_void>,
    item: InOut<sys::shoal_work_item_t>,
    claimed: InOut<bool>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let target = Target::new(&data.message.plan, message)?;
    item.pointer()?;
    claimed.write(false)?;
    let found = data.subscription.get()?.work_queue().claim(&mut |incoming| target.fill(incoming))?;
    trace::take(subscription, target.address(), found.as_ref().map(|(info, _)| info));
    report(found, item, claimed)
}

fn claim_serialized(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<sys::rmw_serialized_message_t>,
    item: InOut<sys::shoal_work_item_t>,
    claimed: InOut<bool>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let bytes = Bytes::new(message)?;
    item.pointer()?;
    claimed.write(false)?;
    let found = claim_bytes(data, bytes)?;
    trace::take(subscription, bytes.address(), found.as_ref().map(|(info, _)| info));
    report(found, item, claimed)
}

/// Claims an item into a byte array. If the array cannot grow, this gives the item back and returns the allocation
/// error, instead of the general error that `sink` reports to the claim.
fn claim_bytes(subscription: &SubscriptionData, bytes: Bytes<'_>) -> Result<Option<(MessageInfo, WorkItem)>, Failure> {
    let mut failed = None;
    let mut sink = |incoming: Incoming| {
        bytes.fill(incoming).map_err(|failure| {
            failed = Some(failure);
            shoal_rmw::Error::Other("the item could not be copied out".into())
        })
    };
    let claimed = subscription.subscription.get()?.work_queue().claim(&mut sink);
    match failed {
        Some(failure) => Err(failure),
        None => Ok(claimed?),
    }
}

fn report(
    found: Option<(MessageInfo, WorkItem)>,
    item: InOut<sys::shoal_work_item_t>,
    claimed: InOut<bool>,
) -> Result<(), Failure> {
    if let Some((info, found)) = found {
        let WorkItem { publisher: (index, incarnation), sequence, claim } = found;
        item.write(sys::shoal_work_item_t {
            publisher_gid: stored_gid(info.gid),
            sequence,
            // Opaque to the user; `from_c` unpacks it.
            private_data: [(u64::from(index) << 32) | u64::from(incarnation), claim],
        })?;
        claimed.write(true)?;
    }
    Ok(())
}

fn from_c(item: &sys::shoal_work_item_t) -> WorkItem {
    let [publisher, claim] = item.private_data;
    WorkItem { publisher: ((publisher >> 32) as u32, publisher as u32), sequence: item.sequence, claim }
}

fn acknowledge(
    subscription: In<sys::rmw_subscription_t>,
    item: In<sys::shoal_work_item_t>,
    current: InOut<bool>,
) -> Result<(), Failure> {
    let subscription = subscription.handle()?;
    current.write(false)?;
    current.write(subscription.subscription.get()?.work_queue().acknowledge(&from_c(item.get()?))?)
}

fn give_back(
    subscription: In<sys::rmw_subscription_t>,
    item: In<sys::shoal_work_item_t>,
    current: InOut<bool>,
) -> Result<(), Failure> {
    let subscription = subscription.handle()?;
    current.write(false)?;
    current.write(subscription.subscription.get()?.work_queue().give_back(&from_c(item.get()?))?)
}
