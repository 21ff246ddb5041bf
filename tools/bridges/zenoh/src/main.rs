//! The program `shoal-bridge`, which `shoal bridge` starts.
#![forbid(unsafe_code)]

use shoal_bridge::{Bridge, Error, Options, Settings, Stop};
use shoal_bridge_core::program::{self, Exit, Failure, Program};
use shoal_rmw::network::BridgeKind;

struct Zenoh(Bridge);

impl Program for Zenoh {
    const KIND: BridgeKind = BridgeKind::Zenoh;
    const ABOUT: &'static str =
        "Connect this domain with other computers over Eclipse Zenoh, in the format of rmw_zenoh_cpp";
    const HIDDEN: &'static [&'static str] = &Settings::DDS_ONLY;

    fn options(settings: Settings, domain_id: usize) -> Result<Options, Failure> {
        Ok(settings.options(domain_id)?)
    }

    fn start(options: Options) -> Result<Self, Failure> {
        Ok(Self(Bridge::start(options)?))
    }

    fn stopper(&self) -> Stop {
        self.0.stopper()
    }

    fn run(mut self, heartbeat: fn()) -> Result<Exit, Failure> {
        let outcome = self.0.run(heartbeat);
        self.0.close();
        match outcome {
            Ok(()) => Ok(Exit::Stopped),
            Err(Error::Outlived(reason)) => Ok(Exit::Restart(reason)),
            Err(reason) => Err(reason.into()),
        }
    }
}

fn main() -> std::process::ExitCode {
    program::main::<Zenoh>()
}
