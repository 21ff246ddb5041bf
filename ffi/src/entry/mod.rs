//! The exported functions: one file for each group of the rmw headers, and `shoal/` for those of shoal.h.
//!
//! The `exports!` block at the top of a file names the Rust function behind each C function. To follow a
//! message, start at `publish.rs` and `take.rs`.
//!
//! # Adding an `rmw_*` function
//! 1. Add its header to `HEADERS` in `ffi/build.rs`, or to `NEWER_HEADERS` if only some distributions have it.
//! 2. Write the function in the `exports!` block of a file in this folder. The macro checks the signature against the
//!    header, catches panics and reports errors. If the file is new, add its `EXPORTS` here.
//! 3. Add the function's name to the sorted `ffi/tests/exported_symbols.txt`. If only some distributions have the
//!    function, add its header after the name.
//! 4. If NULL is allowed, or no argument is a handle, say so in the lists of `ffi/tests/api/boundary.rs`.
//! 5. Call it in a program of `tests/c/rmw`: once with success, and once for each error that its header documents.
//! 6. Describe its behaviour in `docs/reference/ros-semantics.md`.
//! 7. If the plugin always refuses it, add it with the reason to `ffi/src/entry/refusals.txt`.

mod callbacks;
mod client;
mod endpoints;
mod event;
mod features;
mod graph;
#[cfg(ros_has = "rmw_get_clients_info_by_service")]
mod graph_services;
mod init;
mod init_options;
mod loans;
mod node;
mod publish;
mod publisher;
mod serialization;
mod service;
mod shoal;
mod subscription;
mod take;
pub mod unsupported;
mod wait;
mod wait_arrays;

/// For tests: every exported function.
#[cfg(feature = "test-hooks")]
pub fn exports() -> Vec<&'static crate::boundary::hooks::Export> {
    let groups = [
        callbacks::EXPORTS,
        client::EXPORTS,
        endpoints::EXPORTS,
        event::EXPORTS,
        features::EXPORTS,
        graph::EXPORTS,
        #[cfg(ros_has = "rmw_get_clients_info_by_service")]
        graph_services::EXPORTS,
        init::EXPORTS,
        init_options::EXPORTS,
        loans::EXPORTS,
        node::EXPORTS,
        publish::EXPORTS,
        publisher::EXPORTS,
        serialization::EXPORTS,
        service::EXPORTS,
        shoal::bounds::EXPORTS,
        shoal::captures::EXPORTS,
        shoal::counters::EXPORTS,
        shoal::credit::EXPORTS,
        shoal::in_place::EXPORTS,
        shoal::progress::EXPORTS,
        shoal::streams::EXPORTS,
        shoal::wait::EXPORTS,
        shoal::work::EXPORTS,
        subscription::EXPORTS,
        take::EXPORTS,
        unsupported::EXPORTS,
        wait::EXPORTS,
    ];
    groups.into_iter().flatten().collect()
}
