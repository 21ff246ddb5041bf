//! `cargo xtask mixed`: runs nodes of this work tree and of the oldest compatible release in one domain.
//!
//! The rclpy cases are those of the old release, because both plugins have to keep its promises. Their processes use
//! the two plugins in turn (tests/c/two_plugins.c). Each case runs twice, so each process runs once on each plugin.

use crate::counts::Counts;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, at, Failure};
use crate::{cases, paths, plugin};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The oldest commit whose nodes can share a domain with those of this work tree.
const OLDEST: &str = "42232c2";

/// The cases of the old release that cannot pass with both plugins, each with the reason.
const LEFT_OUT: [(&str, &str); 1] =
    [("completion_of_joining_is_a_bound_between_history_and_live", "it expects the old wording of an error")];

/// Which cases to run.
#[derive(clap::Args)]
pub struct Choice {
    /// Run only cases whose name contains one of these words, separated by commas (default: all)
    #[arg(long, default_value = "")]
    only: String,
}

/// One of the two releases, built.
struct Release {
    name: &'static str,
    source: PathBuf,
    /// The plugin, under a name that the Python package `shoal` does not take for the loaded plugin.
    plugin: PathBuf,
    programs: PathBuf,
}

/// Builds both releases and runs the cases. Their logs are in target/mixed/logs.
pub fn run(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    if !prefix.wheels || std::env::consts::ARCH != "x86_64" {
        return Err(Failure::Advice("this task needs ROS 2 from PyPI, on x86-64: use a shell without ROS 2".into()));
    }
    let old = Release::build("old", check_out()?, "shoal-rmw/crash-steps", &prefix)?;
    let features = "shoal-rmw/crash-steps,shoal-registry/test-capability";
    let new = Release::build("new", paths::workspace().into(), features, &prefix)?;
    let mix = Mix { prefix: &prefix, switch: build_switch(&old)?, only: &choice.only };
    at(used(), std::fs::write(used(), ""))?;
    let mut jobs = mix.jobs(&new, "releases.py", [&old, &new])?;
    jobs.extend(mix.jobs(&old, "run.py", [&old, &new])?);
    jobs.extend(mix.jobs(&old, "run.py", [&new, &old])?);
    let mut counts = jobs::run(jobs)?;
    counts += both_were_used([&old, &new])?;
    counts.close()
}

fn home() -> PathBuf {
    paths::target().join("mixed")
}

/// The file that has a line for each context: the path of its plugin.
fn used() -> PathBuf {
    home().join("used.txt")
}

/// Unpacks the source of [`OLDEST`], and returns its folder.
fn check_out() -> Result<PathBuf, Failure> {
    let (source, archive) = (home().join(OLDEST), home().join("old.tar"));
    at(&source, std::fs::create_dir_all(&source))?;
    let mut git = Command::new("git");
    git.current_dir(paths::workspace()).arg("archive").arg("--output").arg(&archive).arg(OLDEST);
    run::run(&mut git).map_err(|failure| {
        Failure::Advice(format!("{failure}. This task needs a clone with commit {OLDEST}: `git fetch --unshallow`"))
    })?;
    // The files get the time of the commit, so cargo does not compile them again.
    run::run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&source))?;
    Ok(source)
}

impl Release {
    fn build(name: &'static str, source: PathBuf, features: &str, prefix: &Prefix) -> Result<Release, Failure> {
        let target = home().join(name);
        let mut cargo = run::cargo();
        cargo.current_dir(&source).args(["build", "--locked", "--features", features, "--target-dir"]).arg(&target);
        cargo.args(["rmw_shoal", "shoal-cli", "shoal-rmw", "shoal-registry"].map(|name| format!("--package={name}")));
        plugin::with_prefix(&mut cargo, prefix)?;
        run::run(&mut cargo)?;
        let (programs, plugin) = (target.join("debug"), home().join(format!("{name}.so")));
        at(&plugin, std::fs::copy(programs.join("librmw_shoal.so"), &plugin))?;
        Ok(Release { name, source, plugin, programs })
    }
}

/// Builds the library that passes each function of the old release on to one of the plugins.
fn build_switch(old: &Release) -> Result<PathBuf, Failure> {
    let mut nm = Command::new("nm");
    let symbols = run::output(nm.args(["--dynamic", "--defined-only"]).arg(&old.plugin))
        .ok_or_else(|| Failure::Advice(format!("`{}` has failed: install binutils", run::shown(&nm))))?;
    let names = symbols.lines().filter_map(|line| Some(line.split_once(" T ")?.1)).filter(|name| *name != "rmw_init");
    let lines: Vec<_> = names.map(|name| format!("FUNCTION({name})\n")).collect();
    let (list, switch) = (home().join("functions.inc"), home().join("librmw_shoal.so"));
    at(&list, std::fs::write(&list, lines.concat()))?;
    let mut gcc = Command::new("gcc");
    gcc.env_remove("LD_PRELOAD").args(["-shared", "-fPIC", "-Wall", "-Werror", "-I"]).arg(home());
    run::run(gcc.arg(paths::workspace().join("tests/c/two_plugins.c")).arg("-o").arg(&switch))?;
    Ok(switch)
}

/// What all cases of a run share.
struct Mix<'a> {
    prefix: &'a Prefix,
    switch: PathBuf,
    only: &'a str,
}

impl Mix<'_> {
    /// A job for each case of a script of the release `of`, which also provides the program `shoal`.
    fn jobs(&self, of: &Release, script: &str, plugins: [&Release; 2]) -> Result<Vec<Job<'static>>, Failure> {
        let (script, readers) = (of.source.join("tests/ros").join(script), cases::readers()?);
        let command = || {
            let mut command = self.python(of, &script, plugins);
            command.env("SHOAL_READERS", &readers);
            command
        };
        let mut table = cases::table(command())?;
        table.retain(|case| cases::is_chosen(&case.name, self.only));
        let job = |case: cases::Case| {
            let name = format!("{}, {} first", case.name, plugins[0].name);
            if let Some((_, why)) = LEFT_OUT.iter().find(|(left_out, _)| *left_out == case.name) {
                return Job::new("mixed releases", move || Ok(Counts::skip(&name, why)));
            }
            let log = home().join("logs").join(format!("{}-{}.log", case.name, plugins[0].name));
            let mut command = command();
            command.arg(&case.name);
            Job::new("mixed releases", move || run_one(&name, command, case.limit, &log))
        };
        Ok(table.into_iter().map(job).collect())
    }

    fn python(&self, of: &Release, script: &Path, plugins: [&Release; 2]) -> Command {
        let mut python = cases::python(self.prefix, Some(&of.programs.join("librmw_shoal.so")), script);
        python.env("LD_PRELOAD", &self.switch).env("SHOAL_PROGRAM", of.programs.join("shoal"));
        python.env("SHOAL_TEST_PLUGIN_0", &plugins[0].plugin).env("SHOAL_TEST_PLUGIN_1", &plugins[1].plugin);
        python.env("SHOAL_TEST_PLUGINS_USED", used()).env_remove("SHOAL_BRIDGE");
        python
    }
}

/// Fails unless contexts ran on each plugin.
fn both_were_used(releases: [&Release; 2]) -> Result<Counts, Failure> {
    let used = at(used(), std::fs::read_to_string(used()))?;
    let [old, new] = releases.map(|release| used.lines().filter(|line| Path::new(line) == release.plugin).count());
    let text = format!("{old} contexts ran on {OLDEST}, and {new} on this work tree");
    Ok(if old.min(new) > 0 { Counts::pass(&text) } else { Counts::failure(text) })
}
