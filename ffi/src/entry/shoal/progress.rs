//! shoal.h: how far subscriptions lag behind a publisher, waiting until they catch up, and where they joined.

use std::time::Duration;

use shoal_rmw::{Gid, ReaderLag};

use super::wait::code;
use crate::boundary::{Failure, In, InOut, exports};
use crate::distribution::{StoredGid, gid_in, stored_gid};
use crate::sys;

exports! {
    /// Reports how far each matched subscription lags behind a publisher.
    fn shoal_publisher_lag(
        publisher: *const sys::rmw_publisher_t,
        lags: *mut sys::shoal_reader_lag_t,
        capacity: usize,
        count: *mut usize,
    ) -> sys::rmw_ret_t = lag;
    /// Waits until each matched reliable subscription has taken everything that was sent.
    fn shoal_publisher_flush(
        publisher: *const sys::rmw_publisher_t,
        budget: *const sys::rmw_time_t,
        late: *mut sys::shoal_reader_lag_t,
        capacity: usize,
        count: *mut usize,
        outcome: *mut sys::shoal_outcome_t,
    ) -> sys::rmw_ret_t = flush;
    /// The publisher's sequence number when the subscription joined it.
    fn shoal_subscription_join_bound(
        subscription: *const sys::rmw_subscription_t,
        publisher_gid: *const u8,
        sequence: *mut u64,
    ) -> sys::rmw_ret_t = join_bound;
}

fn lag(
    publisher: In<sys::rmw_publisher_t>,
    lags: InOut<sys::shoal_reader_lag_t>,
    capacity: usize,
    count: InOut<usize>,
) -> Result<(), Failure> {
    let publisher = publisher.handle()?;
    count.pointer()?;
    report(&publisher.publisher.get()?.stream().lag()?, lags, capacity, count)
}

fn flush(
    publisher: In<sys::rmw_publisher_t>,
    budget: In<sys::rmw_time_t>,
    late: InOut<sys::shoal_reader_lag_t>,
    capacity: usize,
    count: InOut<usize>,
    outcome: InOut<sys::shoal_outcome_t>,
) -> Result<(), Failure> {
    let publisher = publisher.handle()?;
    count.pointer()?;
    outcome.pointer()?;
    let budget: Option<Duration> = crate::entry::wait::duration(budget);
    let (result, readers) = publisher.publisher.get()?.stream().flush(budget)?;
    report(&readers, late, capacity, count)?;
    outcome.write(code(result))
}

/// Writes as many entries as the caller's array can hold, and the total number of entries.
fn report(
    readers: &[ReaderLag],
    lags: InOut<sys::shoal_reader_lag_t>,
    capacity: usize,
    count: InOut<usize>,
) -> Result<(), Failure> {
    lags.write_array(readers.iter().take(capacity).map(to_c))?;
    count.write(readers.len())
}

fn to_c(lag: &ReaderLag) -> sys::shoal_reader_lag_t {
    sys::shoal_reader_lag_t {
        subscription_gid: stored_gid(lag.gid),
        reliable: lag.reliable,
        known: lag.messages.is_some(),
        messages: lag.messages.unwrap_or(0),
        bytes: lag.bytes,
    }
}

fn join_bound(
    subscription: In<sys::rmw_subscription_t>,
    publisher_gid: In<u8>,
    sequence: InOut<u64>,
) -> Result<(), Failure> {
    let subscription = subscription.handle()?;
    sequence.pointer()?;
    let gid = gid_of(publisher_gid)?;
    sequence.write(subscription.subscription.get()?.bounds().join_bound(&gid)?)
}

pub(super) fn gid_of(given: In<u8>) -> Result<Gid, Failure> {
    let mut gid = StoredGid::default();
    let given = given.array(gid.len())?;
    gid.copy_from_slice(given);
    Ok(gid_in(&gid))
}
