//! Atomics, locks and threads for the protocols of this crate: those of std, or those of loom.
//!
//! loom is a model checker. It runs a small test, a *model*, in every interleaving of its threads, and with every value
//! that the memory orders allow a load to see. A build with `--cfg loom` uses loom's atomics everywhere in this crate,
//! so the models check the real code instead of a copy.
//!
//! Protocols take their words as `&AtomicU64`, `&AtomicU32` or slices of them. So the same code runs in mapped memory,
//! on the heap, and under loom. A loom atomic cannot be in mapped memory: there [`words_at`] and [`address`] return
//! `None`, and only heap memory works.
//!
//! `SeqCst` is used for fences only, because loom treats other `SeqCst` operations as weaker ones.
//!
//! Start at `atomics`, which chooses between std and loom, and at `model`, which has the macro for models.

mod atomics;
mod backoff;
mod cached_flags;
mod model;
pub(crate) mod mutex;

pub use atomics::*;
pub use backoff::Backoff;
pub use cached_flags::CachedFlags;
pub use model::{Model, Twin};
pub use mutex::{SelfDeadlock, is_real_time_thread_blocked};
