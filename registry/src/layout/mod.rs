//! The layout of the registry file, and checked access to it. Only this module has raw pointers into the file.
//!
//! ```text
//! header 4 KiB | buckets 2048 x 16 B | counters 1024 x 8 B | life words 4096 x 4 B | 128 blocks
//! block: directory 512 x 8 B | contexts 32 x 1 KiB | hot 512 x 64 B | details 512 x 1,280 B
//! ```
//! Each block holds a part of all four tables, so that a small domain has a short file.
//!
//! The file ends after the last reserved detail, so it has no holes. (A process that locks its memory would make the
//! kernel fill them.) Every process maps the longest possible registry, so a slot that one process adds is mapped in
//! all others at once. The header counts the entries that have pages, and no process accesses an entry beyond those.
//! Words are little endian, and every field is on an 8-byte grid.
//!
//! Start at `sizes`, which has the offsets of all tables, and at `map`, which finds their entries by index. Most other
//! files have the struct of one kind of entry (`words`). `word` and `seqlock` explain how a slot is reused while others
//! read it.

pub(crate) mod bitmap;
mod context;
mod detail;
mod dropped;
mod end;
mod header;
mod hot;
mod known;
mod map;
mod reader_state;
mod record;
mod release;
pub(crate) mod seqlock;
mod sizes;
mod sys;
mod word;
mod words;
mod writer_state;

pub(crate) use context::{ContextEntry, ContextState};
pub(crate) use detail::{DetailWords, MAX_NAME, pack_detail};
pub use dropped::{Dropped, Position};
pub use end::End;
pub(crate) use header::{Header, Identity};
pub use hot::HotCell;
pub use known::{KnownCell, KnownSlot, SlotWords};
pub(crate) use map::{Map, generation_index};
pub use reader_state::ReaderState;
pub use record::Gone;
pub use release::Release;
pub(crate) use sizes::{
    BLOCK, CONTEXT_BATCH, COUNTERS, DETAIL_LEN, FILE, GENERATIONS, HEADER_LEN, HOT_LEN, LOCK, MAX_CONTEXTS, MAX_SLOTS,
    PRESENCE, REGISTRY_LEN, SLOT_BATCH,
};
pub(crate) use sys::{effective_uid, exit_status, open_process, random_u64};
pub use word::SlotState;
pub(crate) use word::Word;
pub(crate) use words::Words;
pub use writer_state::{ProxyLosses, WriterState};
