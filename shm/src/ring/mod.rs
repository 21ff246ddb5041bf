//! The ring: where a writer publishes its samples, and where its readers find them, both the live ones and the history.
//!
//! Each writer has one ring, in memory that it owns. It writes each sample once, however many readers there are. A
//! reader in another process copies the sample out, or reads it without a copy. The writer never waits for readers
//! here, and a reader never writes into the ring.
//!
//! # Example
//! ```
//! use shoal_shm::arena::Arena;
//! use shoal_shm::hazard::{scan, HazardTable};
//! use shoal_shm::ring::{read, InlineBuf, ReadError, SlotMeta, Writer};
//! use std::sync::atomic::AtomicU64;
//!
//! // The writer's memory, and the two words by which readers find its ring. In the product these are shared memory.
//! let mut arena = Arena::heap();
//! let (head, desc) = (AtomicU64::new(0), AtomicU64::new(0));
//! // The words in which the reader announces the chunk that it is reading.
//! let table: Vec<AtomicU64> = (0..8).map(|_| AtomicU64::new(0)).collect();
//!
//! // Context 7 publishes into slots of 128 bytes, and keeps the last two samples.
//! let mut writer = Writer::new(7, 128, 2);
//! for body in [b"one", b"two", b"six"] {
//!     let room = writer.reserve(&mut arena, body.len())?;
//!     writer.commit(&mut arena, room, SlotMeta::default(), body, &head, &desc, &mut |id| scan(&table, id))?;
//! }
//!
//! let hazards = HazardTable::new(&table);
//! let hazard = hazards.acquire().expect("a free word");
//! let mut buf = InlineBuf::new();
//! let mut copy = |sequence| read(&arena, &desc, 7, sequence, &hazard, &mut buf, |_, body| body.to_vec());
//! assert_eq!(copy(3), Ok(b"six".to_vec()));
//! assert_eq!(copy(1), Err(ReadError::Lapped), "the writer keeps two");
//! assert_eq!(copy(4), Err(ReadError::NotYet));
//! # Ok::<(), shoal_shm::arena::AllocError>(())
//! ```
//!
//! # Terms
//! Samples have sequence numbers, from 1 on, and sample n is in slot `n & (capacity - 1)`. The memory that holds all
//! slots is the ring's *region*. A ring that grows moves to a larger region. The ring's descriptor ([`RingDesc`]) says
//! where the region is and how large it is, or is 0 if there is no ring yet.
//!
//! The writer keeps a window of its newest samples, and retires older ones. The body of a short sample is inline: it is
//! in the slot. A long body is in a chunk of its own.
//!
//! Head and descriptor are in the writer's cell of the registry, where every process can read them.
//!
//! # A slot
//! A slot has `stride` bytes, a multiple of 64. Its words are relaxed atomics. The state word makes the slot a
//! seqlock: a reader loads the state before and after copying the other words. If the state has changed, the reader
//! discards the copy.
//!
//! | byte | word |
//! |---|---|
//! | 0 | state: 0 never used; `n<<1 \| 1` being written; `n<<1` committed; `1<<63 \| n<<1` retired; with bit 0: no header |
//! | 8 | source timestamp, i64 nanoseconds since 1970 |
//! | 16 | size of the body u32 (low), encapsulation header u32 (high) |
//! | 24 | 0: the body is inline; else [`ChunkRef`] `{skip:16 \| segment:16 \| valid:1 \| offset/64:31}` |
//! | 32 | related: a word that the ring passes on without interpreting it |
//! | 40 | when it was sent, u64 nanoseconds of CLOCK_MONOTONIC |
//! | 48 | inline body, the last word padded with zeros |
//!
//! # Rules
//! 1. Only the writer's process writes slots, regions, chunks, head and descriptor, and it does so under the lock
//!    around its [`Writer`]. The [`Writer`] remembers on the ordinary heap what is where. It never trusts the contents
//!    of the slots, and reads them only to copy them when the ring grows.
//! 2. To commit sample n, the writer makes the state odd, executes a fence, writes header and body, makes the state
//!    even, and stores n as the head. Only a successful commit uses up a sequence number.
//! 3. After commit n the writer retires sample n - window. Before a commit that would overwrite a sample inside the
//!    window, the ring grows.
//! 4. A reader reads samples only up to a head that it has loaded with Acquire. It loads the descriptor, checks that
//!    the state says "n committed", copies the words, executes a fence, and checks that descriptor and state are
//!    unchanged. A state of a later sample, or "n retired", means Lapped: the sample is gone permanently. Any other
//!    state means NotYet, and the reader tries the same sample again later.
//! 5. A reader reads a chunk only under a hazard ([`crate::hazard`]). It announces the chunk, executes a fence, and
//!    checks that descriptor and state are unchanged. From then on the writer neither changes nor frees the chunk,
//!    until the hazard is cleared.
//! 6. The writer frees a chunk only when its slot is retired and, after a fence, no hazard names it. Until then the
//!    chunk waits in the writer's limbo list. No reader can validate it any more.
//! 7. To grow, the writer prepares the new region completely: it copies the slots of kept samples and marks the others
//!    as retired or never used. Then it stores the descriptor, executes a fence, and frees the old region. A reader
//!    that was reading the old region finds the descriptor changed, and checks again. A ring shrinks in the same way.
//! 8. The one exception to rule 1: another process may retire a sample that the writer has [offered](crate::offer).
//!
//! # When the writer's process dies
//! - Before the state is even: the slot stays odd forever. The head says n - 1, so nobody asks for n.
//! - After the state is even, but before the head is stored: readers see the same as above. The sample was never
//!   published.
//! - After the head is stored: the sample is published.
//! - Before a sample is retired or a chunk is freed: some memory stays in use until another process removes the dead
//!   context.
//! - While growing: see `grow.rs`.
//!
//! # Models
//! `models/` has one file for each group of edges: `slots` (`ring.slot`, `ring.head`, `ring.join`, `ring.move`),
//! `delivery` (all of them, from the publication to the take), `cut` (`ring.cut`) and `memory` (`hazard.reuse`,
//! `hazard.clear`, and an arena that grows and gives back).
//!
//! # Where to start
//! Read `slot` first. Then `commit` shows how the writer publishes a sample, and `reader` how a reader gets it.

mod commit;
mod desc;
mod grow;
mod heads;
mod memory;
mod offering;
mod payload;
mod reader;
mod region;
mod reservation;
mod retire;
mod slot;
mod strength;
mod writer;

pub use desc::{ChunkRef, MAX_STRIDE, RingDesc};
pub use heads::{clamp_head, generation_after_commit, head_after_registering, heads_at_once, newest};
pub use memory::BlockAllocator;
pub(crate) use offering::retire_for_owner;
pub use payload::{InlineBuf, Loan, Payload};
pub use reader::{Preview, ReadError, Segments, copy_start, preview, read, read_loan, read_meta, read_size};
pub use reservation::{Body, Reservation};
pub use slot::{HEADER, MAX_SEQUENCE, SlotMeta};
pub use strength::{Full, Strength};
pub use writer::{MAX_WINDOW, Writer};

#[cfg(test)]
mod models;
#[cfg(test)]
#[cfg_attr(loom, expect(dead_code, reason = "models use half of it"))]
pub(crate) mod testing;
#[cfg(all(test, not(loom)))]
mod tests;
