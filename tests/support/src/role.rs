//! Starts the test program again, to run one of its functions in another process.

use std::process::{Command, Stdio};
use std::str::FromStr;
use std::sync::OnceLock;

use crate::janitor::supervised;
use crate::process::{MARK, run};
use crate::time_limit::watchdog;

/// The name of the test that a process runs for [`isolated`].
const ISOLATED: &str = "SHOAL_TEST_ISOLATED";

/// Set in the process of a role.
pub(crate) const IN_ROLE: &str = "SHOAL_TEST_IN_ROLE";

fn this_program() -> Command {
    let mut command = Command::new(std::env::current_exe().expect("the path of this program"));
    supervised(&mut command).arg("--format=terse");
    command
}

fn only(test: &str) -> Command {
    let mut command = this_program();
    command.args([test, "--exact", "--include-ignored", "--nocapture", "--test-threads=1"]);
    command
}

/// A command that runs a *role*, with pipes for its standard input and output.
///
/// A role is the main function of a child process. It is no test, so it has the attributes `#[test]` and
/// `#[ignore = "role"]`. It gets its arguments from [`parameter`]. `name` is its path, or an end of the path that no
/// other role has: `credit::child` finds `streams::credit::child`.
///
/// # Panics
/// No role has this name, or several have.
#[track_caller]
pub fn role(name: &str) -> Command {
    static IGNORED: OnceLock<String> = OnceLock::new();
    let listed = IGNORED.get_or_init(|| run(this_program().args(["--list", "--ignored"])));
    let roles = listed.lines().filter_map(|line| line.strip_suffix(": test"));
    let found: Vec<_> = roles.filter(|path| *path == name || path.ends_with(&format!("::{name}"))).collect();
    let [path] = found[..] else { panic!("'{name}' has to name one #[ignore = \"role\"] test, but names {found:?}") };
    let mut command = only(path);
    command.env(IN_ROLE, path).stdin(Stdio::piped()).stdout(Stdio::piped());
    command
}

/// In a role: the value of an environment variable that the parent has set.
///
/// # Panics
/// The variable is missing, so a role fails if it is started as a test.
#[track_caller]
pub fn parameter<T: FromStr>(name: &str) -> T {
    let Ok(text) = std::env::var(name) else { panic!("{name} is not set: this is a role, which only a test starts") };
    text.parse().unwrap_or_else(|_| panic!("{name} has the wrong type: {text}"))
}

/// In a role: sends a line to [`Process::hear`](crate::Process::hear).
pub fn say(text: impl std::fmt::Display) {
    println!("{MARK}{text}");
}

/// In a role: the next line from [`Process::tell`](crate::Process::tell). `None` when the parent has closed the pipe.
pub fn listen() -> Option<String> {
    std::io::stdin().lines().next()?.ok()
}

/// Runs the body of a test in a process of its own, in which it may change the environment, limits or the logger. The
/// call has to be the whole test, because the other process runs the test function again.
#[track_caller]
pub fn isolated(body: impl FnOnce()) {
    isolated_with(|command| command, body);
}

/// Like [`isolated`]. `prepare` changes the command that starts the process.
#[track_caller]
pub fn isolated_with(prepare: impl FnOnce(Command) -> Command, body: impl FnOnce()) {
    // The test harness names the thread of a test after the test.
    let thread = std::thread::current();
    let test = thread.name().expect("the thread of a test");
    if std::env::var(ISOLATED).is_ok_and(|name| name == test) {
        return body();
    }
    watchdog(300);
    let printed = run(prepare(only(test)).env(ISOLATED, test));
    assert!(printed.contains("test result: ok. 1 passed"), "{test} is not the name of a test: {printed}");
    // Drop the lines of the inner test harness. A program that counts tests in the outer harness's output would count
    // them too.
    let is_own = |line: &&str| !["", ".", "running 1 test"].contains(line) && !line.starts_with("test result: ");
    for line in printed.lines().filter(is_own) {
        println!("{line}");
    }
}
