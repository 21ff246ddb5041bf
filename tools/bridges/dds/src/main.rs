//! The program `shoal-bridge-dds`, which `shoal bridge --dds` starts. It connects a domain in shared memory with DDS.
//!
//! Each local node and endpoint gets a *mirror* on DDS, and each node and endpoint on DDS gets a *proxy* in the
//! domain. A module imports only from the modules that come earlier in this list.
//! - `entity`, `payload`, `announcement`, `environment`, `checkpoint`, `warnings`: plain data
//! - `overflows`: the datagrams that the kernel has dropped
//! - `send_queue`: the order in which datagrams leave
//! - `acknowledgements`, `deliveries`: what the bridge learns from datagrams
//! - `writer`, `fast_dds`: what the bridge needs from DDS, and the installed `rmw_fastrtps_cpp`
//! - `discovery`, `views`: the graph on DDS
//! - `events`: what other threads send to the main loop
//! - `outward`, `inward`: topics, to DDS and from DDS
//! - `action_calls`, `sent`: what the bridge records about calls for its successor
//! - `requests`, `calls`, `callers`: services, called from DDS and called from the domain
//! - `exports`, `imports`: which mirrors and which proxies should exist
//! - `failover`: what DDS carries while a Zenoh link is silent
//! - `interruptions`: the calls and messages that a restart of the bridge may have cost
//! - `participants`, `nodes`: the bridge's DDS participants, and which of them has each node
//! - `humble`: the peers that run ROS 2 Humble
//! - `routes`, `mirrors`, `proxies`, `session`: create and remove them
//! - `bridge`: the main loop
//! - `on_humble`: replaces all of these on ROS 2 Humble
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
