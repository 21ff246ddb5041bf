//! The options of a run with containers, and the programs that it needs.

use crate::counts::Counts;
use crate::logged::run_one;
use crate::paths;
use crate::prefix::Prefix;
use crate::run::Failure;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// How much longer than the requested seconds a whole run may take.
const TIMEOUT_MARGIN: Duration = Duration::from_mins(15);

/// What to run, and for how long.
#[derive(clap::Args)]
pub struct Args {
    /// How many seconds to pause and kill containers
    #[arg(long, default_value_t = 30)]
    pub seconds: u32,
    /// How many times to repeat this
    #[arg(long, default_value_t = 1)]
    pub runs: u32,
    /// How many nodes each of the eight larger containers has
    #[arg(long, default_value_t = 17)]
    pub nodes: u32,
    /// The seed of the random numbers (default: the time; it is printed)
    #[arg(long)]
    pub seed: Option<u64>,
    /// The base image (default: the official one of ROS 2, or one made from Debian packages if it cannot be pulled)
    #[arg(long)]
    pub base: Option<String>,
    /// Only build an image with the plugin, give it this name and keep it
    #[arg(long)]
    pub image: Option<String>,
    /// Leave out the second host, and do not build the bridge
    #[arg(long)]
    pub one_host: bool,
}

/// The built programs that the containers need.
pub struct Built {
    pub prefix: Prefix,
    pub plugin: PathBuf,
    /// The program `shoal-bridge`, if there is a second host.
    pub bridge: Option<PathBuf>,
    /// The programs `containers` and `shoal`.
    pub programs: [PathBuf; 2],
}

impl Built {
    /// Runs the program that starts, pauses and kills containers and checks the results. `options` are extra arguments
    /// for that program.
    pub fn storm(&self, engine: &str, args: &Args, options: &[&str]) -> Result<Counts, Failure> {
        let now = || SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_millis() as u64);
        let mut storm = Command::new(&self.programs[0]);
        let out = paths::target().join("containers").join(engine);
        storm.arg("storm").arg("--out").arg(&out).args(options);
        storm.args(["--seconds", &args.seconds.to_string(), "--nodes", &args.nodes.to_string()]);
        let seed = args.seed.unwrap_or_else(now);
        storm.args(["--seed", &seed.to_string()]);
        if let Some(bridge) = &self.bridge {
            storm.arg("--second-host").env("SHOAL_BRIDGE", bridge);
        }
        let plugin = self.plugin.parent().map(PathBuf::from);
        let folders = plugin.into_iter().chain(self.prefix.library_dirs());
        storm.env("LD_LIBRARY_PATH", std::env::join_paths(folders).unwrap_or_default()).env_remove("LD_PRELOAD");
        let limit = TIMEOUT_MARGIN + Duration::from_secs(args.seconds.into());
        run_one(
            &format!("containers in {engine}, seed {seed}"),
            storm,
            limit,
            &out.with_extension(format!("{seed}.log")),
        )
    }
}
