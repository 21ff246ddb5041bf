//! Who takes part in which row.

use std::path::PathBuf;

use shoal_bench::peer::Setup;

use crate::figures::BASELINE;
use crate::work::Work;

/// The name of native iceoryx2 in the results.
pub const ICEORYX2: &str = "iceoryx2";

/// One column of the results.
pub enum Contender {
    Rmw(Setup),
    /// The program of bench/iceoryx2.
    Iceoryx2(PathBuf),
    Baseline,
}

impl Contender {
    /// The name in the results: "fastrtps" or "fastrtps-tuned" for `librmw_fastrtps_cpp.so`.
    pub fn name(&self) -> String {
        match self {
            Contender::Rmw(setup) => setup.name().trim_start_matches("rmw_").replace("_cpp", ""),
            Contender::Iceoryx2(_) => ICEORYX2.into(),
            Contender::Baseline => BASELINE.into(),
        }
    }

    /// Whether to measure this work in this round.
    pub fn takes_part(&self, work: Work, round: usize) -> bool {
        let setup = match self {
            Contender::Rmw(setup) => setup,
            Contender::Iceoryx2(_) => return matches!(work, Work::Headline(_)),
            Contender::Baseline => return true,
        };
        match work {
            _ if setup.is_for_start_up => work.starts_many_nodes(),
            // The other RMWs do not poll in a wait.
            Work::Headline(traffic) if traffic.rate.is_none() => setup.is_shoal(),
            Work::Headline(traffic) => !traffic.loaned || setup.is_shoal() || setup.needs_fixed_size,
            Work::NodeImages { loaned: true, .. } => setup.is_shoal() || setup.needs_fixed_size,
            _ if setup.needs_fixed_size => false,
            // Only rmw_shoal has zero-copy images, and loans a type that has only an introspection type support.
            Work::Loan(_)
            | Work::ImageTrip { .. }
            | Work::Images { in_place: true, .. }
            | Work::ImageFan { in_place: true }
            | Work::Held { in_place: true } => setup.is_shoal(),
            // Large segments would only slow the start.
            Work::BringUp(_) | Work::NodeStartUp(_) | Work::NodeRing(..) => !setup.is_tuned(),
            Work::Idle => round == 0,
            _ => true,
        }
    }
}
