//! The program as it is built for ROS 2 Humble: it prints the help and the status, and explains why it cannot run.
//!
//! The bridge needs the type hashes, the discovery options and the matched events of `rmw_fastrtps_cpp`, which Humble
//! lacks.

use shoal_bridge_core::member::Stop;
use shoal_bridge_core::options::Options;
use shoal_bridge_core::program::{Exit, Failure, Program};
use shoal_bridge_core::settings::Settings;
use shoal_rmw::network::BridgeKind;
// Only the other distributions use these crates. Cargo would warn of them.
use {cxx as _, libloading as _};

const REFUSAL: &str = "the DDS bridge does not run on ROS 2 Humble. Run `shoal bridge --dds --humble` in a container \
                       with Jazzy or newer that shares /dev/shm and the network with this one. It connects the Humble \
                       nodes of this domain, too";

/// A bridge that cannot exist.
pub(crate) enum NoBridge {}

impl Program for NoBridge {
    const KIND: BridgeKind = BridgeKind::Dds;
    const ABOUT: &'static str = REFUSAL;
    const HIDDEN: &'static [&'static str] = &Settings::ZENOH_ONLY;

    fn options(_: Settings, _: usize) -> Result<Options, Failure> {
        Err(REFUSAL.into())
    }

    fn start(_: Options) -> Result<Self, Failure> {
        Err(REFUSAL.into())
    }

    fn stopper(&self) -> Stop {
        match *self {}
    }

    fn run(self, _: fn()) -> Result<Exit, Failure> {
        match self {}
    }
}
