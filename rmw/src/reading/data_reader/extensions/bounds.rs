//! Limits on how far a reader may lag, and joining its publishers again.

use std::sync::Arc;

use shoal_registry::Gid;

use super::streams::ReaderStreams;
use crate::reading::data_reader::bounds::{self, SourceLag};
use crate::reading::data_reader::sources::Overflow;
use crate::reading::data_reader::{rejoining, DataReader};
use crate::values::error::Result;
use crate::values::options::bounds::Limits;

pub(crate) struct ReaderBounds<'a>(pub(crate) &'a DataReader);

impl ReaderBounds<'_> {
    pub(crate) fn set_limits(&self, limits: Limits) -> Result<()> {
        if limits.sheds {
            // The user learns from a stream event that the reader was *shed*: disconnected from a publisher for
            // exceeding the limits.
            ReaderStreams(self.0).watch();
        }
        self.0.locked(|state| {
            state.queue.bounds.set(&mut state.queue.sources, limits, Overflow::Shed);
            if limits.waits {
                // Publishers wait for this reader, so create the shared table in which it reports how far it has read.
                state.queue.sources.enable_acks();
                state.queue.sources.rebuild_acks();
            }
            state.update_window();
            Ok(())
        })
    }

    /// How far the reader is behind each publisher that it reads.
    pub(crate) fn lag(&self) -> Result<Vec<SourceLag>> {
        self.0.scanned(|queue| {
            bounds::leave_rejoining_to_user(&mut queue.sources);
            bounds::lag(&queue.sources, &mut queue.samples)
        })
    }

    /// The publisher's newest sample when the reader joined. `None`: the reader does not read this publisher.
    pub(crate) fn join_bound(&self, publisher: &Gid) -> Result<Option<u64>> {
        self.0.scanned(|queue| rejoining::find(&queue.sources, publisher).map(|index| queue.sources[index].bound))
    }

    /// Joins a publisher again. Returns the new [`join_bound`](Self::join_bound).
    pub(crate) fn rejoin(&self, publisher: &Gid) -> Result<Option<u64>> {
        self.0.locked(|state| {
            let bound = rejoining::rejoin(state.for_joining(), publisher);
            state.announce_history();
            Ok(bound)
        })
    }

    /// Makes each reader join all of its publishers again. For the publishers of one process that happens at one
    /// instant.
    pub(crate) fn join_many(mut readers: Vec<&DataReader>) -> Result<()> {
        // All calls lock the readers in the same order, so that two calls cannot deadlock.
        readers.sort_by_key(|reader| Arc::as_ptr(&reader.state));
        readers.dedup_by_key(|reader| Arc::as_ptr(&reader.state));
        readers.iter().try_for_each(|reader| reader.context().check())?;
        let mut states: Vec<_> = readers.iter().map(|reader| reader.state.lock()).collect();
        rejoining::join_many(states.iter_mut().map(|state| state.for_joining()).collect())?;
        for state in &mut states {
            state.announce_history();
        }
        Ok(())
    }
}
