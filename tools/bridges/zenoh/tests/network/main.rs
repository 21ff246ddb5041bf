//! Bridges on loopback: between domains of this process, and with a peer that speaks as `rmw_zenoh_cpp` does.

mod ages;
mod bad_links;
mod cable;
mod calls;
mod commands;
mod distributions;
mod domains;
mod fleet;
mod killed;
mod pair;
mod peer;
mod program;
mod quotas;
mod releases;
mod running;
mod scene;
mod services;
mod streams;
mod supervisor;
mod tls;
mod topics;
mod wanted;

use shoal_test_fixtures as common;
