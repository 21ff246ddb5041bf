//! The program `shoal-bridge-dds`, which `shoal bridge --dds` starts. It connects a domain in shared memory with DDS.
//!
//! Each local node and endpoint gets a *mirror* on DDS, and each node and endpoint on DDS gets a proxy in the domain.
//!
//! Start with `bridge`, the main loop, and then read `session`, which compares the two graphs. `exports` and `imports`
//! decide which mirrors and proxies should exist, and `mirrors` and `proxies` create them. Messages cross in `outward`
//! (to DDS) and `inward` (from DDS), and service calls in `outgoing_calls` and `incoming_calls`. Below all these,
//! `fast_dds` wraps the installed `rmw_fastrtps_cpp`, whose datagrams leave through `send_queue`.
//!
//! The local side, rules, quotas, settings, the status and the supervisor are in the crate `shoal-bridge-core`.
#![deny(unsafe_code)]

cfg_if::cfg_if! {
    if #[cfg(ros_is_humble)] {
        mod on_humble;

        fn main() -> std::process::ExitCode {
            shoal_bridge_core::program::main::<on_humble::NoBridge>()
        }
    } else {
        mod acknowledgements;
        mod announcement;
        mod bridge;
        mod checkpoint;
        mod deliveries;
        mod discovery;
        mod entity;
        mod environment;
        mod error;
        mod events;
        mod explanations;
        mod exports;
        mod failover;
        mod fast_dds;
        mod humble;
        mod imports;
        mod incoming_calls;
        mod interruptions;
        mod inward;
        mod keys;
        mod mirrors;
        mod nodes;
        mod outgoing_calls;
        mod outward;
        mod participants;
        mod payload;
        mod proxies;
        mod reconnection;
        mod routes;
        mod send_queue;
        mod session;
        #[cfg(test)]
        mod testing;
        mod views;
        mod warnings;
        mod writer;

        fn main() -> std::process::ExitCode {
            fast_dds::prepare_environment();
            shoal_bridge_core::program::main::<bridge::Bridge>()
        }
    }
}
