//! Runs the middlewares that rmw_shoal is compared with (the peers): with their defaults or tuned, in namespaces of
//! their own, and with their daemons. Start reading at [`Setup`].

mod daemon;
mod evidence;
pub mod namespace;
mod setup;

pub use setup::{Goal, Setup};

use std::path::{Path, PathBuf};

/// The options that choose how the peers run.
#[derive(clap::Args, Clone, Debug, Default)]
#[group(skip)]
pub struct Options {
    /// The configurations in which the other RMWs run
    #[arg(long, value_enum, default_value = "both")]
    pub peers: Configurations,
    /// The program `rmw_zenohd` (default: the one in the prefix of `rmw_zenoh_cpp`)
    #[arg(long)]
    pub router: Option<PathBuf>,
}

/// Which configurations of a peer to measure.
#[derive(clap::ValueEnum, Clone, Copy, Debug, Default, PartialEq)]
pub enum Configurations {
    /// As after installation
    Defaults,
    /// With the files of bench/peers. An RMW that has none there runs with its defaults
    Tuned,
    /// Each of the two
    #[default]
    Both,
}

impl Options {
    /// An RMW with its default configuration.
    pub fn defaults(&self, library: &Path) -> Setup {
        Setup::defaults(library, self.router.as_deref())
    }

    /// The chosen setups of an RMW. There is at least one.
    pub fn setups(&self, library: &Path, goal: Goal) -> Vec<Setup> {
        let defaults = self.defaults(library);
        let tuned = defaults.tuned(goal);
        match self.peers {
            Configurations::Tuned if !tuned.is_empty() => tuned,
            Configurations::Both => [vec![defaults], tuned].concat(),
            _ => vec![defaults],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(library: &str, peers: Configurations, goal: Goal) -> Vec<String> {
        Options { peers, router: None }.setups(Path::new(library), goal).iter().map(Setup::name).collect()
    }

    #[test]
    fn a_tuned_setup_has_a_name_of_its_own() {
        assert_eq!(
            names("/ros/lib/librmw_fastrtps_cpp.so", Configurations::Both, Goal::Messages),
            ["rmw_fastrtps_cpp", "rmw_fastrtps_cpp-tuned", "rmw_fastrtps_cpp-fixed"]
        );
        assert_eq!(
            names("librmw_cyclonedds_cpp.so", Configurations::Tuned, Goal::StartUp),
            ["rmw_cyclonedds_cpp-start-up"]
        );
    }

    #[test]
    fn an_rmw_without_a_configuration_is_not_called_tuned() {
        assert_eq!(names("librmw_other.so", Configurations::Tuned, Goal::StartUp), ["rmw_other"]);
        assert_eq!(names("/zenoh/librmw_shoal.so", Configurations::Both, Goal::Messages), ["rmw_shoal"]);
    }

    #[test]
    fn a_process_without_the_shared_memory_of_its_setup_is_reported() {
        for library in ["librmw_fastrtps_cpp.so", "librmw_cyclonedds_cpp.so", "librmw_zenoh_cpp.so"] {
            for setup in Setup::defaults(Path::new(library), None).tuned(Goal::Messages) {
                let error = setup.verify(std::process::id(), 0).expect_err("this process uses no middleware");
                assert!(error.to_string().contains("has not taken effect"), "{error}");
            }
        }
    }
}
