//! Runs a program with a time limit. Its output goes to a log.

use crate::counts::Counts;
use crate::interrupt;
use crate::run::{self, Failure, at};
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use procfs_core::FromRead;
use shoal_test_support::slowed;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(2);

/// How a program has ended.
pub struct Ended {
    /// The program's exit status; `None` if a signal ended the program or it timed out.
    pub code: Option<i32>,
    pub seconds: f64,
    /// The CPU time of the program and of the children that it has waited for.
    pub cpu_seconds: Option<f64>,
    pub output: String,
}

impl Ended {
    /// The output and the end of one program, cut out of the console of an emulated machine. A program that has not ended has no status.
    pub fn on_console(console: &str, name: &str) -> Ended {
        let rest = console.split_once(&format!("== begin {name}\n")).map_or("", |(_, rest)| rest);
        let (output, rest) = rest.split_once("\n== end ").unwrap_or((rest, ""));
        let mut words = rest.split_whitespace();
        let code = words.next().and_then(|status| status.parse().ok());
        let [start, end] = [(); 2].map(|()| words.next().and_then(|time| time.parse::<f64>().ok()).unwrap_or_default());
        Ended { code, seconds: end - start, cpu_seconds: None, output: output.into() }
    }

    /// Prints a line for a program that is one test: see [`run_one`].
    pub fn evaluate(&self, name: &str, limit: Duration, log: &Path) -> Counts {
        let last = self.output.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("no output");
        let (timed, log) = (format!("{}  {name}", self.times()), log.display());
        match self.code {
            Some(0) => {
                let mut counts = Counts::pass(&format!("{timed}: {last}"));
                for why in self.output.lines().filter_map(|line| line.strip_prefix("skipped: ")) {
                    counts += Counts::skip(name, why);
                }
                counts.record_expected_failures(&self.output);
                counts
            }
            Some(77) => Counts::skip(name, last),
            Some(_) => self.failure(format!("{timed}: {last} (log: {log})")),
            None => {
                let limit = slowed(limit);
                self.failure(format!("{timed}: ended by a signal or by its limit of {limit:?} (log: {log})"))
            }
        }
    }

    /// The wall time and the CPU time. Their ratio is the number of cores that the job should declare.
    pub fn times(&self) -> String {
        match self.cpu_seconds {
            Some(cpu) => format!("{:5.1} s {cpu:5.1} s CPU", self.seconds),
            None => format!("{:5.1} s", self.seconds),
        }
    }

    /// Prints and counts a failure. The last lines of the output are repeated at the end of the run, because a CI
    /// server keeps no log.
    pub fn failure(&self, reason: String) -> Counts {
        const LINES: usize = 15;
        let lines: Vec<&str> = self.output.lines().collect();
        let mut counts = Counts::failure(reason);
        for line in &lines[lines.len().saturating_sub(LINES)..] {
            counts.reasons[0] += &format!("\n    {line}");
        }
        counts
    }
}

/// Runs a program until it exits or its time limit expires. `SHOAL_TEST_SLOWDOWN` lengthens the limit.
pub fn run(mut command: Command, limit: Duration, log: &Path) -> Result<Ended, Failure> {
    log.parent().map_or(Ok(()), |folder| at(folder, std::fs::create_dir_all(folder)))?;
    let out = at(log, std::fs::File::create(log))?;
    let err = at(log, out.try_clone())?;
    // The program gets a process group, so that all of its processes can be killed, even if it hangs.
    command.process_group(0).stdin(Stdio::null()).stdout(out).stderr(err);
    let start = Instant::now();
    let child = command.spawn().map_err(|source| Failure::Start { what: run::command_line(&command), source })?;
    let (code, cpu_seconds) = watch(child, slowed(limit));
    if interrupt::is_pending() {
        return Err(Failure::Interrupted);
    }
    let output = String::from_utf8_lossy_owned(at(log, std::fs::read(log))?);
    Ok(Ended { code, seconds: start.elapsed().as_secs_f64(), cpu_seconds, output })
}

/// Runs a program that is one test, and prints a line for it. The last line of its output is its own summary. It exits
/// with 77 if it cannot run here. If only a part of it cannot, it prints a line with `skipped: ` and the reason.
pub fn run_one(name: &str, command: Command, limit: Duration, log: &Path) -> Result<Counts, Failure> {
    Ok(run(command, limit, log)?.evaluate(name, limit, log))
}

/// Waits for the child, then kills what is left of its group. Returns its exit status, unless a signal ended it or the
/// time was up, and its CPU time.
fn watch(mut child: Child, limit: Duration) -> (Option<i32>, Option<f64>) {
    let pid = Pid::from_raw(child.id() as i32);
    let end = Instant::now() + limit;
    if !wait_while(pid, || Instant::now() < end && !interrupt::is_pending()) {
        // The program may have started other process groups, and needs this chance to end them.
        let _ = killpg(pid, Signal::SIGTERM);
        let end = Instant::now() + GRACE;
        wait_while(pid, || Instant::now() < end);
        let _ = killpg(pid, Signal::SIGKILL);
        let _ = child.wait();
        return (None, None);
    }
    let cpu_seconds = cpu_seconds(pid);
    let _ = killpg(pid, Signal::SIGKILL);
    (child.wait().ok().and_then(|status| status.code()), cpu_seconds)
}

/// Returns whether the child has ended. It stays a zombie, so /proc still has its CPU time.
fn wait_while(pid: Pid, may_wait: impl Fn() -> bool) -> bool {
    let peek = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    while waitid(Id::Pid(pid), peek) == Ok(WaitStatus::StillAlive) {
        if !may_wait() {
            return false;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    true
}

/// The CPU time of a process, and of the children that it has waited for.
fn cpu_seconds(pid: Pid) -> Option<f64> {
    let stat = procfs_core::process::Stat::from_file(format!("/proc/{pid}/stat")).ok()?;
    // proc_pid_stat(5) has hundredths of a second.
    Some(((stat.utime + stat.stime) as f64 + (stat.cutime + stat.cstime) as f64) / 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sh(script: &str) -> Child {
        Command::new("sh").args(["-c", script]).process_group(0).spawn().expect("sh")
    }

    #[test]
    fn a_part_that_a_passing_program_leaves_out_counts_as_skipped() {
        let folder = shoal_test_support::TempDir::on_disk();
        let mut command = Command::new("sh");
        command.args(["-c", "echo skipped: no root; echo done"]);
        let counts = run_one("a test", command, Duration::from_mins(1), &folder.join("log")).expect("it runs");
        assert_eq!(counts, Counts { passed: 1, ..Counts::skip("a test", "no root") });
    }

    #[test]
    fn the_watchdog_tells_an_exit_from_a_hang() {
        assert_eq!(watch(sh("exit 77"), Duration::from_secs(20)).0, Some(77));
        assert_eq!(watch(sh("kill -9 $$"), Duration::from_secs(20)).0, None);
        assert_eq!(watch(sh("exec tail -f /dev/null"), Duration::from_millis(50)).0, None);
    }

    #[test]
    fn a_program_that_has_not_ended_or_not_begun_has_no_status() {
        let console = "== begin a\nfirst\n\n== end 101 2.00 3.50\n== begin b\nsecond\nKernel panic";
        let part = |name| {
            let Ended { code, seconds, output, .. } = Ended::on_console(console, name);
            (code, seconds, output)
        };
        assert_eq!(part("a"), (Some(101), 1.5, "first\n".into()));
        assert_eq!(part("b"), (None, 0.0, "second\nKernel panic".into()));
        assert_eq!(part("c"), (None, 0.0, String::new()));
    }
}
