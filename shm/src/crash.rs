//! Crash points: named steps of a protocol at which a test can stop or kill the process.
//!
//! Without the feature `crash-steps` a crash point compiles to nothing. With it, the process counts the crash points
//! that it passes, and two environment variables say what happens:
//!
//! | variable | value | meaning |
//! |---|---|---|
//! | `SHOAL_CRASH_STEP` | `<k>` | at the k-th crash point of any name, from 1 |
//! | | `<name>` | at the first pass through the point of this name |
//! | | `<name>:<k>` | at the k-th pass through it |
//! | `SHOAL_CRASH_ACTION` | `kill` (default), `stop` | what happens there |
//!
//! To crash a child process at every point, a test runs it with k = 1, 2, 3, … until the child ends by itself.
//!
//! # Adding a crash step
//! 1. Write `crash_point!("area.what_has_landed")` right after the store that the step is named for.
//! 2. Add it to a row of `docs/internals/crash-steps.md`, with what the survivors see and who cleans up.
//! 3. Write a test that kills a process there, in `rmw/tests/crash_steps` or `registry/tests/registry/crash_steps.rs`,
//!    and name the test in the row. `cargo test -p shoal-rmw --features crash-steps --test rmw crash_steps` runs the
//!    tests in `rmw`.
//! 4. Make one of the processes that `cargo xtask storm` kills (`tests/src/storm/victims.rs`) reach the step. Otherwise
//!    the command prints "no victim was killed at".

/// Marks a step of a protocol. The name says what the process has just done.
#[macro_export]
macro_rules! crash_point {
    ($name:literal) => {
        $crate::crash::step($name)
    };
}

/// Passes a crash point. Use [`crash_point!`](crate::crash_point).
#[cfg(not(feature = "crash-steps"))]
#[inline(always)]
pub fn step(_: &'static str) {}

#[cfg(feature = "crash-steps")]
pub use steps::{Action, count, observe, step};

#[cfg(feature = "crash-steps")]
mod steps {
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicU64, Ordering};

    static STEPS: AtomicU64 = AtomicU64::new(0);
    static PLAN: OnceLock<Option<Plan>> = OnceLock::new();
    static OBSERVER: OnceLock<fn(&'static str) -> Action> = OnceLock::new();

    /// What happens to a process that passes a crash point.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Action {
        /// The process continues.
        Go,
        /// The process stops until another process continues it.
        Stop,
        /// The process is killed.
        Kill,
    }

    /// What the environment variables ask for.
    struct Plan {
        /// The name of the chosen crash point. `None`: crash points of all names count.
        name: Option<String>,
        pass: u64,
        /// How often the process has passed `name`.
        passed: AtomicU64,
        action: Action,
    }

    /// How many crash points this process has passed.
    pub fn count() -> u64 {
        STEPS.load(Ordering::Relaxed)
    }

    /// From now on `observer` decides at every crash point, instead of the environment. A process keeps its first
    /// observer.
    pub fn observe(observer: fn(&'static str) -> Action) {
        // `set` fails if there is an observer already. A test that sets a second observer notices this, because that
        // observer is never called.
        let _ = OBSERVER.set(observer);
    }

    /// Passes a crash point. Stops or kills the process if a test has chosen this one.
    pub fn step(name: &'static str) {
        let now = STEPS.fetch_add(1, Ordering::Relaxed) + 1;
        let action = match OBSERVER.get() {
            Some(observer) => observer(name),
            None => by_environment(name, now),
        };
        let signal = match action {
            Action::Go => return,
            Action::Stop => libc::SIGSTOP,
            Action::Kill => libc::SIGKILL,
        };
        // SAFETY: raise takes no pointer; the process is meant to stop or die here.
        unsafe { libc::raise(signal) };
    }

    fn by_environment(name: &str, now: u64) -> Action {
        let Some(plan) = PLAN.get_or_init(plan_of_environment) else { return Action::Go };
        let passes = match &plan.name {
            None => now,
            Some(chosen) if chosen == name => plan.passed.fetch_add(1, Ordering::Relaxed) + 1,
            Some(_) => return Action::Go,
        };
        if passes != plan.pass {
            return Action::Go;
        }
        eprintln!("crash point {now}: {name}");
        plan.action
    }

    fn plan_of_environment() -> Option<Plan> {
        let step = std::env::var("SHOAL_CRASH_STEP").ok()?;
        let stop = std::env::var("SHOAL_CRASH_ACTION").is_ok_and(|action| action == "stop");
        let (name, pass) = match (step.parse(), step.split_once(':')) {
            (Ok(pass), _) => (None, pass),
            (_, Some((name, pass))) => (Some(name.to_owned()), pass.parse().ok()?),
            (_, None) => (Some(step), 1),
        };
        let action = if stop { Action::Stop } else { Action::Kill };
        Some(Plan { name, pass, passed: AtomicU64::new(0), action })
    }
}

#[cfg(all(test, feature = "crash-steps"))]
mod tests {
    use crate::testing::{role, role_root};
    use shoal_test_support::{TempDir, watchdog};
    use std::os::unix::process::ExitStatusExt;

    #[test]
    #[ignore = "role"]
    fn stepping_role() {
        role_root();
        crate::crash_point!("first");
        crate::crash_point!("second");
        crate::crash_point!("first");
        assert_eq!(super::count(), 3);
    }

    #[test]
    fn the_chosen_step_kills() {
        watchdog(30);
        let scratch = TempDir::in_shared_memory();
        let run = |step: &str| {
            let mut command = role("crash::tests::stepping_role", &scratch);
            command.env("SHOAL_CRASH_STEP", step).output().unwrap()
        };
        for (step, place) in
            [("2", "2: second"), ("second", "2: second"), ("first:2", "3: first"), ("first", "1: first")]
        {
            let killed = run(step);
            assert_eq!(killed.status.signal(), Some(libc::SIGKILL), "{step}");
            let said = String::from_utf8_lossy(&killed.stderr).into_owned();
            assert!(said.contains(&format!("crash point {place}")), "{step}: {said}");
        }
        for beyond in ["4", "second:2", "third"] {
            assert!(run(beyond).status.success(), "{beyond}: the process ends by itself");
        }
    }
}
