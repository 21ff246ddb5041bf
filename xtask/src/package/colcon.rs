//! Tests the package in a colcon workspace, together with a user package that depends on it.

use super::robot;
use super::robot::Robot;
use super::tools::WITH_BRIDGE;
use crate::capi::Domain;
use crate::counts::Counts;
use crate::logged::run_one;
use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use crate::{env, paths};
use shoal_test_support::TempDir;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The time limit of the build. Most of cargo's output is already in the target folder.
const BUILD_TIMEOUT: Duration = Duration::from_mins(10);
const RUN_TIMEOUT: Duration = Duration::from_mins(2);

/// Builds the workspace, then runs the user package's programs and the demo on the installed files.
pub fn test(robot: &Robot) -> Result<Counts, Failure> {
    let prefix = robot.prefix;
    let workspace = Workspace::new()?;
    let log = |name: &str| paths::packages().join(format!("{name}.log"));
    let mut colcon = robot.shell()?;
    let listed = run::output(colcon.current_dir(&workspace.0).args(["colcon", "list", "--names-only"]));
    let mut counts =
        verdict("colcon_lists_one_package_for_the_checkout", listed.as_deref() == Some("rmw_shoal\nuses_shoal"));
    let mut colcon = robot.shell()?;
    colcon.current_dir(&workspace.0).args(["colcon", "build", "--event-handlers", "console_direct+"]);
    colcon.env("CMAKE_EXPORT_COMPILE_COMMANDS", "ON").env(WITH_BRIDGE, "OFF");
    counts += run_one("colcon_builds_the_package_and_its_user", colcon, BUILD_TIMEOUT, &log("colcon-build"))?;
    let flags = std::fs::read_to_string(workspace.0.join("build/rmw_shoal/compile_commands.json"));
    counts += verdict("the_c_code_of_the_package_is_optimized", flags.is_ok_and(|flags| flags.contains(" -O")));
    let place = workspace.0.join("install/rmw_shoal");
    let programs = ["by_target", "by_variables"].map(|name| format!("install/uses_shoal/lib/uses_shoal/{name}"));
    let job = robot::demo_script(prefix, ". install/setup.sh", &place.display().to_string(), false);
    let mut shell = Command::new("sh");
    shell.current_dir(&workspace.0).envs(env::variables(prefix, None)).env_remove("LD_PRELOAD");
    let domain = Domain::new();
    shell.env("SHOAL_DIR", domain.path());
    shell.args(["-c", &format!("{job} && {}", programs.join(" && "))]);
    counts += run_one("a_colcon_workspace_runs_the_demo", shell, RUN_TIMEOUT, &log("colcon-demo"))?;
    let any = on_each_rmw(prefix, &workspace.0);
    counts += run_one("a_program_with_the_extensions_runs_on_any_rmw", any, RUN_TIMEOUT, &log("colcon-any-rmw"))?;
    Ok(counts)
}

/// Runs one program on the default RMW, on Fast DDS and on the plugin.
fn on_each_rmw(prefix: &Prefix, workspace: &Path) -> Command {
    let program = "install/uses_shoal/lib/uses_shoal/any_rmw";
    let preload = if prefix.wheels { "LD_PRELOAD=librmw_shoal.so" } else { "" };
    let script = format!(
        ". install/setup.sh && {program} rmw_fastrtps_cpp && \
         RMW_IMPLEMENTATION=rmw_fastrtps_cpp {program} rmw_fastrtps_cpp && \
         RMW_IMPLEMENTATION=rmw_shoal {preload} {program} rmw_shoal"
    );
    let mut shell = Command::new("sh");
    shell.current_dir(workspace).envs(env::variables(prefix, None)).args(["-c", &script]);
    shell.env_remove("LD_PRELOAD").env_remove("RMW_IMPLEMENTATION");
    shell
}

fn verdict(name: &str, passed: bool) -> Counts {
    if passed { Counts::pass(name) } else { Counts::failure(name.into()) }
}

/// A workspace outside the checkout, removed on drop. Its `src` has a link to the checkout, and a user package.
struct Workspace(TempDir);

impl Workspace {
    fn new() -> Result<Workspace, Failure> {
        let workspace = Workspace(TempDir::on_disk());
        let source = workspace.0.join("src");
        at(&source, std::fs::create_dir_all(&source))?;
        let link = source.join("rmw_shoal");
        at(&link, std::os::unix::fs::symlink(paths::workspace(), &link))?;
        copy(&paths::workspace().join("tests/packages/uses_shoal"), &source.join("uses_shoal"))?;
        robot::copy_demo_into(&workspace.0)?;
        Ok(workspace)
    }
}

fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    run::run(Command::new("cp").arg("-r").arg(from).arg(to))
}
