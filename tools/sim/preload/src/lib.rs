//! The part of `shoal sim` that runs inside each process, through `LD_PRELOAD`. `tools/sim/build.rs` compiles it.
//!
//! The library serves the clocks from the page that it shares with the supervisor. A thread that slept in the kernel
//! would wake up out of turn. So the library turns each call that could sleep into a loop: try without waiting; if
//! nothing came, report to the supervisor that this thread is idle; try again when the supervisor answers. Start at
//! `start`, the constructor, and at `idle`, which has that loop.
//!
//! The library also reports the `operations` of nodes, and counts the hits of the `preemption` points at which a seed
//! can hold a thread. `heap` and `python_hashes` keep the order of callbacks independent of addresses.
//!
//! The exported functions replace those of other libraries, and have the same contracts. Those that may run in signal
//! handlers, after `fork` or before the C library is initialized never allocate or lock.
#![no_std]
#![allow(suspicious_runtime_symbol_definitions, reason = "addresses are `usize`, which is passed like a pointer")]

mod callers;
mod clock;
#[cfg(target_arch = "x86_64")]
mod cycles;
mod descriptor_set;
mod descriptors;
mod file_times;
mod handlers;
mod heap;
mod idle;
mod interpose;
mod isolation;
mod kinds;
mod locks;
mod operations;
mod peers;
mod preemption;
mod programs;
#[allow(dead_code, reason = "the supervisor uses the rest")]
#[path = "../../src/protocol/mod.rs"]
mod protocol;
mod python;
mod python_hashes;
mod sockets;
mod stack;
mod start;
mod supervisor;
mod system;
mod tcp;
mod terminals;
mod transfer;
mod waits;

/// Other CPUs cannot trap their cycle counter.
#[cfg(not(target_arch = "x86_64"))]
mod cycles {
    pub fn trap() {}

    pub fn untrapped<T>(work: impl FnOnce() -> T) -> T {
        work()
    }
}

#[cfg(panic = "abort")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo) -> ! {
    system::kill_self()
}
