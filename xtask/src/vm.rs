//! The stage `vm`: boots Debian 12's own kernel with systemd under QEMU (tests/ros/deployment/vm.py). An ordinary user
//! logs in, and runs the demo, the tutorial, `shoal doctor` and the cases of the black box. What goes wrong only here
//! belongs into the stand-in of the stage `desktop`.
//!
//! That stand-in hides newer system calls, but cannot imitate how an older kernel behaves in the other system calls, or
//! how Yama restricts `ptrace`. This stage tests both, with Linux 6.1 and Ubuntu's setting of Yama. The console output
//! is in `target/vm/console.log`.

use crate::built::Built;
use crate::cases::{self, Suite};
use crate::counts::Counts;
use crate::debian::Packages;
use crate::env::{self, quoted};
use crate::jobs::Job;
use crate::logged::{self, Ended};
use crate::paths;
use crate::run::{Failure, at};
use std::process::Command;
use std::time::Duration;

const PACKAGES: Packages = Packages {
    folder: "vm/packages",
    architecture: "amd64",
    names: &["linux-image-amd64", "busybox-static"],
    is_needed: |name| name.starts_with("linux-image") || name == "busybox-static",
};

/// The suites, each with the words that select its cases.
const CASES: [(&str, &str); 3] =
    [("demo", ""), ("desktop", "doctor"), ("cases", "tutorial,black_box,saved_as_a_death")];

/// The factor for the time limits on an emulated CPU.
const SLOWDOWN: &str = "10";

const TIMEOUT: Duration = Duration::from_hours(1);

/// One job, which boots the machine.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut script = String::from("echo \"== machine: $(id -un) on Linux $(uname -r), session $XDG_SESSION_ID\"\n");
    let mut names = Vec::new();
    for (name, only) in CASES {
        let mut suite = Suite::new(name, &built.prefix, Some(built.plugin()?));
        suite.command.env("SHOAL_PROGRAM", built.shoal()?).env("SHOAL_READERS", cases::readers()?);
        suite.command.env("SHOAL_TEST_SLOWDOWN", SLOWDOWN).env("SHOAL_TEST_MACHINE", "/");
        for case in suite.cases()?.into_iter().filter(|case| cases::is_chosen(&case.name, only) && !case.is_long) {
            let line = shell_line(&suite.command_for(&case.name));
            script += &format!("echo '== begin {}'; start=$SECONDS; {line} </dev/null\n", case.name);
            script += "printf '\\n== end %s %s %s\\n' $? $start $SECONDS\n";
            names.push(case.name);
        }
    }
    let mut python = env::python_module(&built.prefix, "deployment.vm");
    let (file, log) = (paths::target().join("vm/session.sh"), paths::target().join("vm/console.log"));
    python.arg(PACKAGES.find_or_fetch()?).arg(&file).arg(paths::workspace()).arg(paths::target());
    at(&file, std::fs::write(&file, script))?;
    let run = move || {
        let console = logged::run(python, TIMEOUT, &log)?;
        let text = console.output.replace('\r', "");
        let Some(machine) = text.lines().find_map(|line| line.split_once("== machine: ")) else {
            return Ok(console.failure(format!("vm: the user has not logged in (log: {})", log.display())));
        };
        let mut counts = Counts::pass(&format!("vm: {}", machine.1));
        for name in names {
            counts += Ended::on_console(&text, &name).evaluate(&name, TIMEOUT, &log);
        }
        Ok(counts)
    };
    Ok(vec![Job::new("vm", run).alone()])
}

/// A command with the variables that it sets, for a shell.
fn shell_line(command: &Command) -> String {
    let variables =
        command.get_envs().filter_map(|(name, value)| Some(format!("{}={}", name.to_string_lossy(), quoted(value?))));
    let words = std::iter::once(command.get_program()).chain(command.get_args()).map(quoted);
    Vec::from_iter(variables.chain(words)).join(" ")
}
