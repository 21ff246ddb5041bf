//! The program `shoal-bridge-dds`, which `shoal bridge --dds` starts. It connects a domain in shared memory with DDS.
//!
//! Each local node and endpoint gets a *mirror* on DDS, and each node and endpoint on DDS gets a *stand-in* in the
//! domain. A module imports only from the modules that come earlier in this list.
//! - `entity`, `payload`, `announcement`, `environment`: plain data
//! - `fast_dds`: the installed `rmw_fastrtps_cpp`
//! - `discovery`: the graph on DDS
//! - `events`: what other threads send to the main loop
//! - `outward`, `inward`: topics, to DDS and from DDS
//! - `requests`, `calls`: services, called from DDS and called from the domain
//! - `exports`, `imports`: which mirrors and which stand-ins should exist
//! - `session`: creates and removes the mirrors and stand-ins
//! - `bridge`: the main loop
//!
//! Rules, quotas, settings, the status and the supervisor are in the crate `shoal-bridge-core`.
#![deny(unsafe_code)]

mod announcement;
mod bridge;
mod calls;
mod discovery;
mod entity;
mod environment;
mod error;
mod events;
mod exports;
mod fast_dds;
mod imports;
mod inward;
mod outward;
mod payload;
mod requests;
mod session;

fn main() -> std::process::ExitCode {
    fast_dds::prepare_environment();
    shoal_bridge_core::program::main::<bridge::Bridge>()
}
