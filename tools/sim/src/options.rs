//! The command line.

use crate::error::Error;
use crate::point::{Hold, Point};
use crate::protocol::{Operation, SECOND};
use crate::times::{format_exact, parse_time};
use clap::Parser;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// The options of `shoal sim`. Times are in nanoseconds.
#[derive(clap::Parser)]
pub struct Options {
    /// Decides the random numbers, and where threads are switched and delayed. Seed 0, the default, delays nothing. With
    /// --seeds, this is the first seed (default: 1)
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Use the random numbers and the addresses of this seed, without its switches and delays
    #[arg(long, value_name = "N", conflicts_with_all = ["seed", "seeds"])]
    pub(crate) random_seed: Option<u64>,
    /// Search for races: run so many seeds, and print the command that repeats each failure
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(conflicts_with_all = ["check", "debug", "trace", "timeline"])]
    pub(crate) seeds: Option<u64>,
    /// How many seeds run at a time (default: the number of CPUs)
    #[arg(long, short, value_name = "N", requires = "seeds")]
    pub(crate) jobs: Option<std::num::NonZeroUsize>,
    /// Start no more seeds after the first failure
    #[arg(long, requires = "seeds")]
    pub(crate) fail_fast: bool,
    /// Reduce a failing --seed, or the first cause of --seeds, to the fewest switches and delays that fail in the same
    /// way. Shows their source lines, and prints a command that repeats them. This runs the command dozens of times
    #[arg(long, conflicts_with_all = ["check", "debug", "trace", "timeline", "random_seed"])]
    pub(crate) shrink: bool,
    /// Run twice, and name the first difference
    #[arg(long, conflicts_with_all = ["debug", "trace", "timeline"])]
    pub(crate) check: bool,
    /// Start a node or a program late, such as listener=1.1s, or delay one of its actions, such as
    /// listener:take:/scan#3=50ms. The page "Simulation" lists the actions. Can be repeated
    #[arg(long, value_name = "WHAT=TIME", value_parser = delay)]
    pub(crate) delay: Vec<Delay>,
    /// Let the other threads run first when a thread reaches an action or a line of Python, such as
    /// planner:at:planner.py:42#1. That takes no virtual time. Can be repeated
    #[arg(long, value_name = "WHAT", value_parser = switch)]
    pub(crate) switch: Vec<Delay>,
    /// Send SIGINT to all processes after so much virtual time, such as 90s
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) duration: Option<u64>,
    /// Fail with status 124 after so much virtual time (default with --seeds and --shrink: by an undisturbed run)
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) timeout: Option<u64>,
    /// Like --timeout, for the CPU time of the command
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) cpu_timeout: Option<u64>,
    /// Let each callback of a topic or service take so much virtual time, such as /scan=30ms. Can be repeated
    #[arg(long, value_name = "NAME=TIME", value_parser = cost)]
    pub(crate) cost: Vec<Target>,
    /// Send SIGKILL to the process of a node at a virtual time, such as planner@12s. If no node has the name, it names a
    /// program or script, such as planner.py. Can be repeated
    #[arg(long, value_name = "NODE@TIME", value_parser = target)]
    pub(crate) kill: Vec<Target>,
    /// Pause the run at a virtual time, until a debugger has attached to the process of a node or to a program
    #[arg(long, value_name = "NODE@TIME", value_parser = target)]
    pub(crate) debug: Option<Target>,
    /// The longest time for which a seed stalls a thread
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "1s")]
    pub(crate) max_stall: u64,
    /// The longest time by which a seed delays the start of a program, together with the programs that have started it
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "3s")]
    pub(crate) max_start_delay: u64,
    /// After so much CPU time without a system call, a thread counts as spinning, and the others run beside it
    #[arg(long, value_name = "TIME", value_parser = parse_time, default_value = "10s")]
    pub(crate) spin_limit: u64,
    /// Which network the command uses (default: own with --seeds, until a seed needs the outside; otherwise host)
    #[arg(long, value_name = "NETWORK")]
    pub(crate) network: Option<NetworkChoice>,
    /// Write the nodes' actions, the turns of the threads and the delays to a JSON file that opens in ui.perfetto.dev
    #[arg(long, value_name = "FILE")]
    pub(crate) timeline: Option<PathBuf>,
    /// Write the schedule to a file, with a line for each call, action and delay
    #[arg(long, value_name = "FILE")]
    pub(crate) trace: Option<PathBuf>,
    /// Print no progress
    #[arg(long, short)]
    pub(crate) quiet: bool,
    /// The script, launch file or test to run, with its arguments
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum NetworkChoice {
    /// Only a loopback interface that no other process shares
    Own,
    /// The network of this computer
    Host,
}

/// What `shoal sim` needs to know of the middleware.
pub struct Host {
    /// The directory in which each run gets its own `SHOAL_DIR`.
    pub domains: PathBuf,
    /// Lists the running nodes below a `SHOAL_DIR`: the full name and the PID of each.
    pub find_nodes: fn(&Path) -> Vec<(String, u32)>,
}

/// A `--delay` or a `--switch`.
#[derive(Clone, Debug, PartialEq)]
pub struct Delay {
    pub pattern: Point,
    pub hold: Hold,
}

/// What an option names, with its time: the moment of a `--kill` or `--debug`, or the length of a `--cost`.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    pub name: String,
    pub time: u64,
}

impl Options {
    pub(crate) fn delays(&self) -> impl Iterator<Item = &Delay> {
        self.delay.iter().chain(&self.switch)
    }

    /// `ros2 launch` ends with status 0 even if a node has crashed.
    pub(crate) fn is_ros2_launch(&self) -> bool {
        matches!(&self.command[..], [program, verb, ..] if Path::new(program).ends_with("ros2") && verb == "launch")
    }

    /// The longest time for which a seed may delay this operation.
    pub(crate) fn longest_delay(&self, operation: Operation) -> u64 {
        if operation == Operation::Start { self.max_start_delay.max(self.max_stall) } else { self.max_stall }
    }

    /// The options that run one seed.
    pub(crate) fn of_seed(&self, seed: u64) -> Vec<String> {
        let mut words = vec![format!("--seed={seed}")];
        if seed != 0 {
            words.push(format!("--max-stall={}", format_exact(self.max_stall)));
            words.push(format!("--max-start-delay={}", format_exact(self.max_start_delay)));
        }
        words
    }

    /// The command line that repeats a single run: `words`, followed by the options that affect every run.
    pub(crate) fn command_line(&self, mut words: Vec<String>) -> String {
        words.extend(self.delays().map(Delay::to_string));
        words.extend(self.cost.iter().map(|cost| format!("--cost={}={}", cost.name, format_exact(cost.time))));
        words.extend(self.kill.iter().map(|kill| format!("--kill={}@{}", kill.name, format_exact(kill.time))));
        if self.spin_limit != 10 * SECOND {
            words.push(format!("--spin-limit={}", format_exact(self.spin_limit)));
        }
        words.push("--".into());
        words.extend(self.command.iter().map(|word| word.to_string_lossy().into_owned()));
        format!("shoal sim {}", shoal_client::command_line(words))
    }

    /// Parses a [`command_line`](Self::command_line) as a shell and `shoal` would.
    pub(crate) fn parse_own(&self, line: &str) -> Result<Self, Error> {
        let parsed = Self::try_parse_from(shlex::split(line).into_iter().flatten().skip(1));
        let parsed = parsed.map_err(|error| Error::Target { option: line.into(), problem: error.to_string() })?;
        Ok(Self { quiet: self.quiet, ..parsed })
    }
}

impl std::fmt::Display for Delay {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        match self.hold {
            Hold::Switch => write!(f, "--switch={}", self.pattern),
            Hold::Stall(length) => write!(f, "--delay={}={}", self.pattern, format_exact(length)),
        }
    }
}

fn cost(text: &str) -> Result<Target, String> {
    match text.rsplit_once('=') {
        Some((name, length)) if !name.is_empty() => {
            Ok(Target { name: format!("/{}", name.trim_start_matches('/')), time: parse_time(length)? })
        }
        _ => Err("give a topic or service and a time, such as /scan=30ms".into()),
    }
}

fn delay(text: &str) -> Result<Delay, String> {
    let (pattern, length) = text.rsplit_once('=').ok_or("give a node or program and a time, such as listener=1.1s")?;
    Ok(Delay { pattern: Point::parse(pattern)?, hold: Hold::Stall(parse_time(length)?) })
}

fn switch(text: &str) -> Result<Delay, String> {
    Ok(Delay { pattern: Point::parse(text)?, hold: Hold::Switch })
}

fn target(text: &str) -> Result<Target, String> {
    match text.rsplit_once('@') {
        Some((name, moment)) if !name.is_empty() => Ok(Target { name: name.into(), time: parse_time(moment)? }),
        _ => Err("give a node or program and a time, such as planner@12s".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_units() {
        let times = ["30ms", "1.5", "2min", "7us"].map(parse_time);
        assert_eq!(times, [30_000_000, 1_500_000_000, 120 * SECOND, 7000].map(Ok));
        for wrong in ["", "ms", "5m", "nan", "-1s", "9000h"] {
            assert!(parse_time(wrong).is_err_and(|text| text.contains(wrong)), "{wrong}");
        }
        assert_eq!(cost("scan=1s"), Ok(Target { name: "/scan".into(), time: SECOND }));
        assert!(cost("=1s").is_err() && cost("/scan").is_err() && target("@1s").is_err() && target("amcl").is_err());
    }

    #[test]
    fn the_printed_command_has_the_same_options() {
        let line = "sim --seeds 9 --cost /a=33ms --kill b@0.1 --max-stall 7us \
                    --switch 'c:at:<string>:3#1' --delay 'c:take:/a#2=1ms' -- sh -c 'echo \"$X\"' ''";
        let first = Options::parse_from(shlex::split(line).unwrap());
        let second = first.parse_own(&first.command_line(first.of_seed(4))).unwrap();
        assert!(first.delays().eq(second.delays()));
        assert_eq!((second.seed, second.seeds, second.max_stall), (Some(4), None, first.max_stall));
        assert_eq!((first.cost, first.kill, first.command), (second.cost, second.kill, second.command));
        let plain = Options::parse_from(["sim", "true"]);
        assert_eq!(plain.command_line(plain.of_seed(0)), "shoal sim --seed=0 -- true");
    }
}
