//! The exported functions: one file for each group of the rmw headers, and `shoal/` for those of shoal.h.
//!
//! The `exports!` block at the top of a file names the Rust function behind each C function. To follow a
//! message, start at `publish.rs` and `take.rs`.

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
