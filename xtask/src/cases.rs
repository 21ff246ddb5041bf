//! Runs the suites of tests/ros through their driver, run.py. `cargo xtask cases` runs the suite `cases`: rclpy
//! processes on the plugin, each case with shared memory of its own.

use crate::built::Built;
use crate::desktop::User;
use crate::env::python;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, Failure};
use crate::{env, paths, plugin, python as tools};
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Which cases to run, and on what.
#[derive(clap::Args)]
pub struct Args {
    /// Run only tests whose name contains one of these words, separated by commas (default: all)
    #[arg(long, default_value = "")]
    only: String,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
    /// Use the prefix's own RMW instead of the plugin, to see how another middleware does
    #[arg(long)]
    control: bool,
    /// Use the full numbers of rounds. Cases with a target for a time run alone, and have to meet it
    #[arg(long)]
    long: bool,
}

/// `cargo xtask cases`.
pub fn run_chosen(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(args.distro)?;
    let is_wanted = |case: &Case| is_chosen(&case.name, &args.only);
    if args.control {
        // Run one case at a time: with another middleware, nodes of parallel cases would discover each other on the
        // network.
        return jobs::run_serially(matching(Suite::new("cases", &prefix, None).long(args.long), is_wanted)?)?.close();
    }
    let mut suite = on_plugin(&prefix, &plugin::build(&prefix)?, &plugin::build_cli()?).long(args.long);
    suite.command.envs(plugin::bridge_of_tests().map(|bridge| ("SHOAL_BRIDGE", bridge)));
    jobs::run(matching(suite, is_wanted)?)?.close()
}

/// The cases of the stage `rclcpp`. They need packages that no wheel has, and compile for minutes.
pub const WITH_RCLCPP: &str = "rclcpp,message_filters";

/// The cases that use nothing that Humble lacks.
const ON_HUMBLE: &str = "smoke,an_image_arrives,completion_,credit_,work_is_shared,echo_waits";

/// The stage `cases`: those that need nothing but the plugin and `shoal`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if built.prefix.distro == Distro::Humble {
        let mut jobs = chosen(built, &built.prefix, built.plugin()?, ON_HUMBLE)?;
        jobs.push(Job::skip("all other cases", "they are written for Jazzy and newer"));
        return Ok(jobs);
    }
    let suite = on_plugin(&built.prefix, built.plugin()?, built.shoal()?).long(built.is_long()).by(built.user()?);
    matching(suite, |case| !case.is_interop && !is_chosen(&case.name, WITH_RCLCPP))
}

/// The stage `desktop`: the cases that check `shoal doctor` on the desktop, and the desktop itself.
pub fn desktop_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if let Err(why) = built.desktop()? {
        return Ok(vec![Job::skip("desktop", why)]);
    }
    let mut suite = Suite::new("desktop", &built.prefix, Some(built.plugin()?)).by(built.user()?);
    suite.command.env("SHOAL_PROGRAM", built.shoal()?);
    suite.jobs("")
}

/// The stage `interop`: the cases that need the Zenoh bridge or third-party bag libraries.
pub fn interop_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut suite = on_plugin(&built.prefix, built.plugin()?, built.shoal()?).long(built.is_long());
    suite.command.env("SHOAL_BRIDGE", built.zenoh_bridge()?);
    matching(suite, |case| case.is_interop)
}

/// The cases whose name contains one of the comma-separated words of `only`.
pub fn chosen(built: &Built, prefix: &Prefix, lib: &Path, only: &str) -> Result<Vec<Job<'static>>, Failure> {
    let suite = on_plugin(prefix, lib, built.shoal()?).long(built.is_long());
    check_words(&suite.cases()?.into_iter().map(|case| case.name).collect::<Vec<_>>(), only)?;
    matching(suite, |case| is_chosen(&case.name, only))
}

fn on_plugin(prefix: &Prefix, lib: &Path, shoal: &Path) -> Suite {
    let mut suite = Suite::new("cases", prefix, Some(lib));
    suite.command.env("SHOAL_PROGRAM", shoal);
    suite
}

/// Installs the bag readers only if a wanted case needs them.
fn matching(mut suite: Suite, is_wanted: impl Fn(&Case) -> bool) -> Result<Vec<Job<'static>>, Failure> {
    let mut cases = suite.cases()?;
    cases.retain(|case| is_wanted(case) && (suite.is_long || !case.is_long));
    if cases.iter().any(|case| case.is_interop) {
        suite.command.env("SHOAL_READERS", readers()?);
    }
    Ok(cases.iter().map(|case| suite.job(case, &case.name)).collect())
}

/// The pinned versions of third-party Python packages that read bags.
const READERS: &str = include_str!("../pins/readers.txt");

/// Installs the third-party bag readers, and returns the Python interpreter that has them.
pub fn readers() -> Result<PathBuf, Failure> {
    let home = paths::target().join("readers");
    tools::ensure_tools(&home, READERS)?;
    Ok(home.join("bin/python"))
}

/// Runs rclpy nodes of two distributions in one domain, each on its own plugin, in both directions. Also starts each
/// distribution with the plugin of the other one, which has to refuse.
pub fn pairs(one: &Prefix, other: &Prefix, shoal: &Path) -> Result<Vec<Job<'static>>, Failure> {
    let mut jobs = Vec::new();
    for (first, second) in [(one, other), (other, one)] {
        let mut pair = Suite::new("distributions", first, None);
        pair.command.env("SHOAL_PROGRAM", shoal).args(neighbour(first)).arg("--").args(neighbour(second));
        let mut foreign = Suite::new("distributions", first, Some(&plugin::library(second)));
        foreign.command.arg(second.distro.name());
        for case in pair.cases()? {
            let suite = if case.name == "refuse_a_foreign_plugin" { &foreign } else { &pair };
            jobs.push(suite.job(&case, &format!("{}_and_{}_{}", first.distro, second.distro, case.name)));
        }
    }
    Ok(jobs)
}

/// The words of a command that runs `neighbour.py` in the environment of a prefix.
fn neighbour(prefix: &Prefix) -> Vec<OsString> {
    let mut words = vec![OsString::from("env")];
    for (name, value) in env::variables(prefix, Some(&plugin::library(prefix))) {
        words.push([OsStr::new(name), &value].join(OsStr::new("=")));
    }
    words.extend([prefix.python().into(), paths::ros_scripts().join("neighbour.py").into()]);
    words
}

/// Whether a name contains one of the comma-separated words of `only`. An empty `only` selects every name.
pub fn is_chosen(name: &str, only: &str) -> bool {
    only.is_empty() || only.split(',').any(|word| name.contains(word))
}

/// Fails if a word of `only` selects none of the names. A renamed test must not drop out of a stage.
pub fn check_words(names: &[String], only: &str) -> Result<(), Failure> {
    match only.split(',').find(|word| !names.iter().any(|name| name.contains(word))) {
        Some(word) => Err(Failure::Advice(format!("no test has '{word}' in its name, so nothing would check it"))),
        None => Ok(()),
    }
}

/// A suite of run.py.
pub struct Suite {
    name: &'static str,
    /// Takes the variables and the options that all its cases get.
    pub command: Command,
    logs: PathBuf,
    is_long: bool,
    user: User,
}

impl Suite {
    /// The suite at small sizes. Its nodes use the plugin `lib`, or else the prefix's own RMW.
    pub fn new(name: &'static str, prefix: &Prefix, lib: Option<&Path>) -> Suite {
        let logs = paths::target().join("ros-cases").join(prefix.distro.name());
        Suite { name, command: python(prefix, lib, "run.py"), logs, is_long: false, user: User::default() }
    }

    /// Chooses between the full sizes and the small ones.
    pub fn long(self, is_long: bool) -> Suite {
        Suite { is_long, ..self }
    }

    /// Chooses who runs the cases.
    pub fn by(self, user: User) -> Suite {
        Suite { user, ..self }
    }

    /// The command that runs one case.
    pub fn command_for(&self, case: &str) -> Command {
        let mut command = self.driver();
        command.arg(case).args(self.command.get_args().skip(1));
        command
    }

    /// Runs the case that has the name of the suite in the foreground, without a time limit.
    pub fn run(&self) -> Result<(), Failure> {
        run::run_as_is(&mut self.command_for(self.name))
    }

    /// All cases, those that wait most first, so that none of them runs by itself at the end.
    pub fn cases(&self) -> Result<Vec<Case>, Failure> {
        let mut cases = table(self.driver())?;
        cases.sort_by(|one, other| one.cores.total_cmp(&other.cores));
        Ok(cases)
    }

    /// The jobs of the cases whose name contains one of the comma-separated words of `only`.
    pub fn jobs(&self, only: &str) -> Result<Vec<Job<'static>>, Failure> {
        let chosen = self.cases()?.into_iter().filter(|case| is_chosen(&case.name, only));
        Ok(chosen.map(|case| self.job(&case, &case.name)).collect())
    }

    /// `title` names the test and its log.
    fn job(&self, case: &Case, title: &str) -> Job<'static> {
        let (command, log) = (self.command_for(&case.name), self.logs.join(format!("{title}.log")));
        let (title, limit, user) = (title.to_owned(), case.limit, self.user.clone());
        case.with_cores(Job::new(self.name, move || {
            user.test(command, |command| run_one(&title, command, limit, &log))
        }))
    }

    /// `run.py SUITE`, with the variables and without the options.
    fn driver(&self) -> Command {
        let mut driver = Command::new(self.command.get_program());
        driver.args(self.command.get_args().take(1)).arg(self.name);
        driver.env("SHOAL_TEST_LONG", if self.is_long { "1" } else { "" });
        for (name, value) in self.command.get_envs() {
            match value {
                Some(value) => driver.env(name, value),
                None => driver.env_remove(name),
            };
        }
        driver
    }
}

/// A line of `run.py --list`.
pub struct Case {
    pub name: String,
    pub limit: Duration,
    /// Infinite for a case that runs alone.
    cores: f64,
    /// Whether `cargo xtask test` runs it only with `--long`.
    pub is_long: bool,
    is_interop: bool,
}

impl Case {
    fn parse(line: &str) -> Option<Case> {
        let mut words = line.split(' ');
        let name = words.next()?.to_owned();
        let limit = Duration::try_from_secs_f64(words.next()?.parse().ok()?).ok()?;
        let cores = match words.next()? {
            "alone" => f64::INFINITY,
            number => number.parse().ok()?,
        };
        let marks: Vec<&str> = words.collect();
        Some(Case { name, limit, cores, is_long: marks.contains(&"long"), is_interop: marks.contains(&"interop") })
    }

    /// Declares the cores of this case for its job.
    pub fn with_cores<'a>(&self, job: Job<'a>) -> Job<'a> {
        if self.cores.is_finite() { job.cores(self.cores) } else { job.alone() }
    }
}

/// The cases of the script that the command `list` runs.
pub fn table(mut list: Command) -> Result<Vec<Case>, Failure> {
    // This run caches Python's compiled modules, so the cases do not each have to compile them.
    let listed = run::captured(list.arg("--list").env_remove("PYTHONDONTWRITEBYTECODE"))?;
    let cases: Option<Vec<Case>> = listed.lines().map(Case::parse).collect();
    cases.ok_or_else(|| {
        Failure::Advice(format!(
            "`{}` should print lines like `name seconds cores`, but printed: {listed}",
            run::command_line(&list)
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_word_has_to_select_a_test() {
        let names = ["take".to_owned(), "loaning".to_owned()];
        assert!(check_words(&names, "").is_ok() && check_words(&names, "take,loan").is_ok());
        assert!(check_words(&names, "take,loans").is_err_and(|why| why.to_string().contains("'loans'")));
    }

    #[test]
    fn only_an_installed_ros_gets_the_pythonpath_of_the_shell() {
        for wheels in [false, true] {
            let prefix = Prefix { distro: Distro::Jazzy, root: "/p".into(), wheels };
            let command = Suite::new("demo", &prefix, None).command_for("demo");
            assert_eq!(command.get_envs().any(|variable| variable == (OsStr::new("PYTHONPATH"), None)), wheels);
        }
    }

    #[test]
    fn the_list_of_cases_is_read() {
        let read =
            |line| Case::parse(line).map(|case| (case.limit.as_secs(), case.cores, case.is_long, case.is_interop));
        assert_eq!(read("waits 300 0.2 interop"), Some((300, 0.2, false, true)));
        assert_eq!(read("measures 600 alone long"), Some((600, f64::INFINITY, true, false)));
        assert_eq!(read("a warning"), None);
    }
}
