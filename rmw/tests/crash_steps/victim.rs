//! The victim: a process that a test starts and that dies at a crash point. The test sends it lines that say what to
//! do.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use shoal_shm::crash::{Action, observe};
use shoal_test_support::{Process, listen, parameter, say};

use crate::common::{child_process, parent_domain, watchdog};

const ROLE: &str = "SHOAL_TEST_ROLE";
const END: &str = "SHOAL_TEST_END";

/// Where, and how, a victim ends: `<step>:<pass>:<kill|stop>`.
struct End {
    step: String,
    pass: u32,
    action: Action,
    /// Passes since it was armed.
    passed: AtomicU32,
}

static PLAN: OnceLock<End> = OnceLock::new();
/// Set when crash points begin to count.
static ARMED: AtomicBool = AtomicBool::new(false);

fn plan() -> Option<End> {
    let text = std::env::var(END).ok()?;
    let (step, rest) = text.split_once(':')?;
    let (pass, action) = rest.split_once(':')?;
    let action = if action == "stop" { Action::Stop } else { Action::Kill };
    Some(End { step: step.to_owned(), pass: pass.parse().ok()?, action, passed: AtomicU32::new(0) })
}

fn pass(step: &'static str) -> Action {
    let Some(end) = PLAN.get().filter(|end| ARMED.load(Ordering::Relaxed) && end.step == step) else {
        return Action::Go;
    };
    if end.passed.fetch_add(1, Ordering::Relaxed) + 1 != end.pass {
        return Action::Go;
    }
    eprintln!("ends at {step}");
    end.action
}

/// The name of a role, and what a victim in it does.
pub type Role = (&'static str, fn(&Stage));

/// In the process of a victim, plays the victim's role.
pub fn play(roles: &[Role]) {
    let role: String = parameter(ROLE);
    watchdog();
    assert!(PLAN.set(plan().expect("an end")).is_ok(), "one role a process");
    observe(pass);
    let (_, play) = roles.iter().find(|(name, _)| *name == role).expect("a role of the table");
    play(&Stage { domain: parent_domain() });
}

/// What a victim knows: its domain, and how it talks with its test.
pub struct Stage {
    pub domain: usize,
}

impl Stage {
    /// From here on the victim dies at its step.
    pub fn arm(&self) {
        ARMED.store(true, Ordering::Relaxed);
    }

    pub fn say(&self, word: &str) {
        say(word);
    }

    /// Reads the next line from the test. If the test has ended, ends this process.
    pub fn hear(&self) -> String {
        listen().unwrap_or_else(|| std::process::exit(0))
    }

    /// Reads the next line from the test, which consists of numbers.
    pub fn numbers<const N: usize>(&self) -> [usize; N] {
        let line = self.hear();
        let numbers: Vec<usize> = line.split(' ').map(|word| word.parse().expect("a number")).collect();
        numbers.try_into().expect("as many numbers as the role needs")
    }
}

/// The test's side of a victim. Killed on drop.
pub struct Victim {
    child: Process,
    step: &'static str,
}

impl Victim {
    /// Starts a process in a role, in a domain below `root`. It dies when it passes through `step` for the `pass`-th
    /// time after it was armed.
    pub fn start(root: &Path, domain: usize, role: &str, step: &'static str, pass: u32) -> Self {
        Self::with_end(root, domain, role, step, &format!("{step}:{pass}:kill"))
    }

    /// As [`start`](Self::start), but the process stops at the step, and stays there until it is killed.
    pub fn start_to_stop(root: &Path, domain: usize, role: &str, step: &'static str) -> Self {
        Self::start_to_stop_at(root, domain, role, step, 1)
    }

    /// As [`start_to_stop`](Self::start_to_stop), at the `pass`-th time.
    pub fn start_to_stop_at(root: &Path, domain: usize, role: &str, step: &'static str, pass: u32) -> Self {
        Self::with_end(root, domain, role, step, &format!("{step}:{pass}:stop"))
    }

    fn with_end(root: &Path, domain: usize, role: &str, step: &'static str, end: &str) -> Self {
        let mut command = child_process("crash_steps::child", domain);
        command.env("SHOAL_DIR", root).env(ROLE, role).env(END, end).stderr(Stdio::piped());
        Self { child: Process::start(&mut command), step }
    }

    pub fn tell(&self, line: &str) {
        self.child.tell(line);
    }

    /// The next word of the victim; `None` when it has ended.
    pub fn hear(&mut self) -> Option<String> {
        self.child.hear()
    }

    /// Waits until the victim says this.
    pub fn expect(&mut self, word: &str) {
        let Some(heard) = self.hear() else {
            panic!("the victim ended before it said '{word}': {}", self.child.errors());
        };
        assert_eq!(heard, word, "{}", self.step);
    }

    /// Waits for the victim's death, which must be the one at its step.
    pub fn dies(mut self) {
        self.awaits_death();
    }

    /// Waits until the victim has stopped at its step.
    pub fn stops(&mut self) {
        assert!(
            self.child.stops(),
            "the victim ended, {}, and did not stop: {}",
            self.child.wait(),
            self.child.errors()
        );
    }

    /// Lets a victim that has stopped at its step go on.
    pub fn goes_on(&self) {
        self.child.signal(libc::SIGCONT);
    }

    /// Kills a victim that has stopped at its step.
    pub fn dies_there(mut self) {
        self.child.kill();
        self.awaits_death();
    }

    fn awaits_death(&mut self) {
        let status = self.child.wait();
        let said = self.child.errors();
        assert_eq!(status.signal(), Some(libc::SIGKILL), "{}: the victim did not die there: {said}", self.step);
        let place = format!("ends at {}\n", self.step);
        assert!(said.ends_with(&place), "{}: the victim died elsewhere: {said}", self.step);
    }
}
