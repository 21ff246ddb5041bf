//! The domain, as one context sees it: the context's membership, the graph, the memory of other contexts, and how
//! threads are woken.
//!
//! Start with `context`, which owns the rest. Data writers and data readers use `matching` to find their peers,
//! `memory` to map and share the peers' memory, and `wakeup` to mark and wait.
//!
//! The sections below follow a sample across the layers. A tag such as `ring.join` names the memory-order edge in
//! `docs/internals/ordering.md` that a step relies on.
//!
//! # Refresh and run
//! In a *refresh*, an endpoint or a waiting thread computes and caches what stays the same for many messages. Each
//! publish, take or wait then *runs* with the cached results.
//! - A data writer caches its readers, the addresses of their hot cells, and how many samples it keeps for each reader.
//! - A data reader caches its sources and their addresses, which hooks its extensions need, and whether waits may use
//!   its watermarks.
//! - A waiting thread caches how it checks each entry of the wait set.
//!
//! `endpoint_lock` says when an endpoint's cache is stale. A data writer refreshes for each sample if the result
//! depends on the sample or on a reader's progress. That is the case with reliable KEEP_ALL, a stream, a work queue or
//! a journal. It is also the case if a reader's bounds can block the writer, or while a reader has a claim beyond its
//! depth.
//!
//! An endpoint frees its slot only when the endpoint is destroyed, and keeps its context in the domain until then. A
//! shutdown frees no slot by itself. So no call can write through a cached address into a slot that has another owner.
//!
//! # Publish
//! 1. Serialize a sample of up to about 2 KB into a buffer, and copy it into a chunk if it is too long for a slot. For
//!    a longer sample, reserve a chunk and serialize into it.
//! 2. Commit the slot, then store the head (`ring.slot`, `ring.head`). Now the sample is published.
//! 3. Fence. If the generation of the topic's readers has changed, look up the readers again (`ring.join`).
//! 4. Set the writer's bit in the unread mask of each reader. A bit that is set already needs no store (`drain.mark`).
//! 5. Fence. Each reader's hot cell lists the doorbells at which threads wait for that reader. Ring each listed
//!    doorbell that has PARKED set (`park.ring`).
//!
//! `writing/window.rs` says between which of these steps the old samples are retired.
//!
//! # Take
//! 1. Move the bits of the unread mask from `pending` to `draining` (`drain.cover`). Fence.
//! 2. Load the heads of the writers in the marked classes. Choose the sample that was sent first.
//! 3. Read the sample. If it is stored in a chunk, announce a hazard, fence, and check that the slot still refers to
//!    the chunk (`hazard.reuse`).
//! 4. Check that the slot still holds the sample (`ring.slot`). Advance this writer's watermark.
//! 5. Clear the bit of a class in `draining` once all its samples up to the heads of step 2 were read (`drain.finish`).

pub mod automatic_bridge;
pub(crate) mod callbacks;
pub(crate) mod context;
pub(crate) mod endpoint_lock;
pub(crate) mod extensions;
pub mod graph;
pub(crate) mod graph_cache;
pub(crate) mod lock_step;
pub(crate) mod losses;
pub(crate) mod matching;
pub(crate) mod memory;
pub mod neighbours;
pub(crate) mod notes;
pub(crate) mod place;
pub(crate) mod read_ahead;
pub(crate) mod wakeup;
