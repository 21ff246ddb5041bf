//! Joining publishers again: one that has shed the reader, or all publishers of several readers at one instant.
//!
//! The reader is in the registry all the time, so each commit is followed by a mark, or finds one that is set. The
//! reader first puts the publisher's class into the draining word, and then loads the head. A sample above that head is
//! committed later, and its mark finds a reader that will look. A sample whose mark was taken before lies at or below
//! the head.

use shoal_registry::{gid, HotCell, Kind, SlotId};
use shoal_shm::sync::MutexGuard;
use shoal_shm::{ring, unread};

use super::state::State;
use super::DataReader;
use crate::domain::marks::{class_bit, hot_cell};
use crate::values::error::{Error, Result};

/// How often to look at the heads of one process's publishers until none of them moves in between.
const INSTANT_LOOKS: usize = 100_000;

/// One source of one of several readers.
struct Place {
    context_id: u64,
    reader: usize,
    source: usize,
}

impl DataReader {
    /// Joins a publisher again, and returns the bound between history and live samples. `None`: the reader does not
    /// know the publisher, or never reads it.
    pub(crate) fn rejoin(&self, publisher: &[u8; 16]) -> Result<Option<u64>> {
        let _using = self.context.using()?;
        let hot = hot_cell(self.context.registry(), self.slot)?;
        let state = &mut *self.state.lock();
        self.scan_if_moved(state);
        let found = state
            .sources
            .iter()
            .position(|source| !source.muted && gid(source.context_id, Kind::Publisher, source.endpoint) == *publisher);
        let Some(index) = found else { return Ok(None) };
        let slot = state.sources[index].slot;
        let Some(data_writer) = self.context.registry().hot(slot.index) else { return Ok(None) };
        unread::keep(hot.draining(), class_bit(slot));
        let head = ring::head_after_registering(data_writer.head());
        self.begin_at(state, index, data_writer, head);
        Ok(Some(state.sources[index].bound))
    }

    /// Reads a source as if the reader had joined it when the head of its ring was `head`. Its class is in the draining
    /// word.
    fn begin_at(&self, state: &mut State, index: usize, data_writer: &HotCell, head: u64) {
        let slot = state.sources[index].slot;
        self.forget_passed(slot);
        let start = self.start_at(data_writer.qos(), head, state.reach);
        self.begin_source(state, index, start, head, None);
        self.acknowledge(state, index);
    }

    /// Makes each of the readers join all of its publishers again. For the publishers of one process that happens at
    /// one instant.
    ///
    /// # Errors
    /// A process published so fast that no such instant was found; then no reader has joined again. A context was shut
    /// down.
    pub(crate) fn join_many(data_readers: &[&DataReader]) -> Result<()> {
        let mut data_readers = data_readers.to_vec();
        // Lock the readers in a fixed order, so that two calls do not wait for each other. Lock each reader only once.
        data_readers.sort_by_key(|data_reader| std::ptr::from_ref(*data_reader).addr());
        data_readers.dedup_by_key(|data_reader| std::ptr::from_ref(*data_reader).addr());
        let _using = data_readers.iter().map(|data_reader| data_reader.context.using()).collect::<Result<Vec<_>>>()?;
        let mut states: Vec<_> = data_readers.iter().map(|data_reader| data_reader.state.lock()).collect();
        let places = places(&data_readers, &mut states)?;
        let mut heads = Vec::new();
        for of_process in places.chunk_by(|one, next| one.context_id == next.context_id) {
            heads.extend(heads_of(&data_readers, &states, of_process)?);
        }
        for (place, head) in places.iter().zip(heads) {
            let (data_reader, state) = (data_readers[place.reader], &mut *states[place.reader]);
            if let Some(data_writer) = data_reader.context.registry().hot(state.sources[place.source].slot.index) {
                data_reader.begin_at(state, place.source, data_writer, head);
            }
        }
        Ok(())
    }

    /// Forgets samples that passed a filter and were not taken: they are history now.
    fn forget_passed(&self, slot: SlotId) {
        self.filtering.lock().forget(slot);
    }
}

/// The sources that are read, sorted by the process that writes them. The class of each is in the draining word of its
/// reader.
fn places(data_readers: &[&DataReader], states: &mut [MutexGuard<'_, State>]) -> Result<Vec<Place>> {
    let mut places = Vec::new();
    for (reader, (data_reader, state)) in data_readers.iter().zip(states).enumerate() {
        data_reader.scan_if_moved(state);
        let hot = hot_cell(data_reader.context.registry(), data_reader.slot)?;
        let State { sources, active, .. } = &mut **state;
        for (source, known) in sources.iter().enumerate().filter(|(_, known)| !known.muted && !known.is_left()) {
            *active |= class_bit(known.slot);
            places.push(Place { context_id: known.context_id, reader, source });
        }
        unread::keep(hot.draining(), state.active);
    }
    places.sort_by_key(|place| place.context_id);
    Ok(places)
}

/// The heads of one process's publishers at one instant.
fn heads_of(data_readers: &[&DataReader], states: &[MutexGuard<'_, State>], places: &[Place]) -> Result<Vec<u64>> {
    let cells = places.iter().filter_map(|place| {
        let slot = states[place.reader].sources[place.source].slot;
        data_readers[place.reader].context.registry().hot(slot.index).map(HotCell::head)
    });
    let cells: Vec<_> = cells.collect();
    let found = (0..INSTANT_LOOKS).find_map(|_| ring::heads_at_once(&cells));
    found.ok_or_else(|| {
        let count = cells.len();
        Error::Timeout(format!(
            "{count} publishers of one process did not stand still for a moment in {INSTANT_LOOKS} looks; join again, or fewer \
             topics at once"
        ))
    })
}
