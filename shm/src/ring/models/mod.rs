//! Models of the ring. `slots`: one slot, one head, one move to a larger region. `cut`: the heads of several rings at
//! once. `delivery`: the whole way from the publication to the take. `memory`: the reuse of chunks. `cargo xtask loom`
//! runs them.

mod cut;
mod delivery;
mod memory;
mod slots;

use super::reader::read_with;
use super::testing::{Bench, Cell, OWNER, Peer, body};
use super::{InlineBuf, Payload, ReadError, Segments, SlotMeta, Strength};
use crate::hazard::HazardTable;
use crate::sync::{Ordering, fence};
use std::sync::Arc;

macro_rules! weakened {
    ($($name:ident: $step:ident => $weak:expr;)*) => {$(
        #[doc = concat!("The full protocol, but for `", stringify!($step), "`.")]
        struct $name;
        impl Strength for $name {
            fn $step() {
                $weak
            }
        }
    )*};
}

weakened! {
    NoSlotOpened: slot_opened => ();
    NoSlotRead: slot_read => ();
    NoMoved: moved => ();
    WeakPublished: published => fence(Ordering::AcqRel);
    WeakRegistered: registered => fence(Ordering::AcqRel);
    WeakAnnounced: announced => fence(Ordering::AcqRel);
    WeakRetired: retired => fence(Ordering::AcqRel);
}

/// A weakened protocol: the stores of a slot's committed state and of the head lack Release, so they do not make
/// earlier writes visible.
struct Unpublished;
impl Strength for Unpublished {
    const COMMITTED: Ordering = Ordering::Relaxed;
    const HEAD: Ordering = Ordering::Relaxed;
}

/// The state of a reader, which a model moves into the reader's thread.
struct ModelReader<P = Peer> {
    cell: Arc<Cell>,
    peer: P,
}

impl ModelReader {
    fn of<S: Strength>(bench: &Bench<S>) -> ModelReader {
        ModelReader { cell: bench.cell.clone(), peer: Peer::Heap(bench.pool.segment.clone()) }
    }
}

impl<P: Segments> ModelReader<P> {
    fn read<S: Strength, R>(&self, seq: u64, f: impl FnOnce(SlotMeta, Payload) -> R) -> Result<R, ReadError> {
        let hazards = HazardTable::new(&self.cell.table);
        let hazard = hazards.acquire().expect("a hazard");
        read_with::<S, R>(&self.peer, &self.cell.desc, OWNER, seq, &hazard, &mut InlineBuf::new(), f)
    }

    /// Reads an inline sample and checks every word of it.
    fn check<S: Strength>(&self, seq: u64) -> Result<(), ReadError> {
        self.read::<S, _>(seq, |meta, at| {
            let whole = meta.source_timestamp == seq as i64 && meta.related == !seq && at.to_vec() == body(seq, 8);
            assert!(whole, "{TORN}");
        })
    }
}

const TORN: &str = "a torn or wrong sample was read";
const NOT_THERE: &str = "what the head promises is not there";
