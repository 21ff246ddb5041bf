//! Reading a sample into a message that may get what was [read ahead](crate::domain::read_ahead).

use super::sources::{Source, Sources};
use crate::domain::read_ahead::subscriber::Subscriber;
use crate::domain::wakeup::adaptive_spin::may_poll;
use crate::values::error::Result;
use crate::values::messages::message::{BufferSink, Incoming};

/// Passes a long sample to the sink, with the subscription's buffer if it may read ahead.
#[cold]
pub(super) fn read_long(
    sources: &Sources,
    source: &Source,
    sequence: u64,
    message: Incoming<'_>,
    sink: BufferSink<'_>,
) -> Result<()> {
    // A filter may reject the next message.
    let publisher = source.id.slot().filter(|_| !sources.own_cell().qos().has_filter() && may_poll());
    let Some(publisher) = publisher else { return sink(message, None) };
    let (setup, context) = (&sources.setup, &sources.setup.context);
    let subscriber = setup.read_ahead.get_or_init(|| {
        let subscriber = Subscriber::new(setup.slot, context.peers().clone());
        context.read_ahead().add(&subscriber);
        subscriber
    });
    let result =
        subscriber.take(&sources.registry, (publisher, source.in_ring(sequence)), |buffer| sink(message, buffer));
    context.read_ahead().expire_at(subscriber.free_if_idle());
    result
}
