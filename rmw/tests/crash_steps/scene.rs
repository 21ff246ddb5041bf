//! The survivors: two contexts in the test's own process, and what they can see of the domain.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread::JoinHandle;

use shoal_registry::{ContextLife, JoinOptions, Observer, Registry};
use shoal_rmw::{Context, Node, Outcome};
use shoal_shm::segment::Access;

use super::victim::Victim;
use crate::common::{context, domain, files, node};

/// A domain with two contexts of this process: `context` exchanges messages, and `probe` only looks at the registry.
pub struct Scene {
    pub domain: usize,
    pub context: Arc<Context>,
    pub node: Arc<Node>,
    probe: Arc<Registry>,
}

/// The directory that holds the domains of this test process, or in a victim those of its test.
pub fn root() -> PathBuf {
    std::env::var_os("SHOAL_DIR").expect("set with the first domain").into()
}

pub fn options(root: PathBuf, domain: usize) -> JoinOptions {
    JoinOptions {
        root,
        access: Access::Owner,
        domain: domain.to_string(),
        enclave: "/".into(),
        scope: Default::default(),
    }
}

impl Scene {
    pub fn new() -> Self {
        let domain = domain();
        let context = context(domain);
        let node = node(&context, "survivor");
        let probe = Registry::join(&options(root(), domain)).expect("the domain can be joined");
        Self { domain, context, node, probe }
    }

    /// A process in a role, which dies at `step` once it is armed.
    pub fn start(&self, role: &str, step: &'static str) -> Victim {
        Victim::start(&root(), self.domain, role, step, 1)
    }

    pub fn probe(&self) -> &Registry {
        &self.probe
    }

    /// Index of the context of a node.
    pub fn context_of(&self, node: &str) -> u16 {
        let slots = self.probe.graph().snapshot();
        slots.iter().find(|slot| slot.name == node).unwrap_or_else(|| panic!("no node {node}: {slots:?}")).ctx
    }

    /// Whether the doorbells of this node's context say that one of its threads sleeps.
    pub fn is_parked(&self, node: &str) -> bool {
        self.probe.graph().doorbell_of(self.context_of(node)).expect("a doorbell").is_parked()
    }

    pub fn sweep_dead_processes(&self) {
        self.probe.sweep_now();
    }

    /// Makes the surviving context free the memory that nobody needs any more.
    pub fn collect(&self) {
        drop(node(&self.context, "comes_and_goes"));
    }

    /// How many slots of the registry are in use, but not shown in the graph.
    pub fn hidden_slots(&self) -> usize {
        self.probe.graph().usage().slots - self.probe.graph().snapshot().len()
    }

    /// The files of contexts that are no longer alive.
    pub fn files_of_the_dead(&self) -> Vec<String> {
        let observer = Observer::open(&root(), Access::Owner, &self.domain.to_string()).expect("somebody is there");
        let alive = |view: &shoal_registry::ContextView| view.life == ContextLife::Alive;
        let living: Vec<_> = observer.contexts().iter().filter(|view| alive(view)).map(|view| view.id).collect();
        let known = |name: &String| {
            let id = name.split_once('.').and_then(|(id, _)| u64::from_str_radix(id, 16).ok());
            name == "lock" || name == "registry" || id.is_some_and(|id| living.contains(&id))
        };
        files(self.domain).into_iter().filter(|name| !known(name)).collect()
    }

    /// Looks for dead contexts, and then checks that nothing is left of them: no context, no slot, no file.
    pub fn is_clean_after_a_look(&self, step: &str) {
        self.sweep_dead_processes();
        self.is_clean(step);
    }

    /// Checks that the domain contains only the two contexts of this process, their slots and their files.
    pub fn is_clean(&self, step: &str) {
        self.collect();
        assert_eq!(self.probe.graph().usage().contexts, 2, "{step}: contexts");
        let slots = self.probe.graph().snapshot();
        let own = self.context_of("survivor");
        assert!(slots.iter().all(|slot| slot.ctx == own), "{step}: {slots:?}");
        assert_eq!(self.hidden_slots(), 0, "{step}: slots beside {slots:?}");
        assert_eq!(self.files_of_the_dead(), Vec::<String>::new(), "{step}: files");
    }

    /// A thread of the survivor that sleeps in `wait` until it is woken.
    pub fn sleeper(&self, sleep: impl FnOnce(&Arc<Context>) -> Outcome + Send + 'static) -> Sleeper {
        let (context, (say, heard)) = (self.context.clone(), channel());
        let thread = std::thread::spawn(move || {
            // SAFETY: takes nothing.
            let id = unsafe { libc::gettid() };
            say.send(id).expect("the test listens");
            sleep(&context)
        });
        let stat = format!("/proc/self/task/{}/stat", heard.recv().expect("it says so"));
        Sleeper { thread, stat }
    }

    /// Waits until the thread is really asleep: its doorbell says that it is parked, and the kernel says that it
    /// sleeps.
    pub fn until_asleep(&self, sleeper: &Sleeper) {
        while !(self.is_parked("survivor") && sleeper.is_asleep()) {
            assert!(!sleeper.thread.is_finished(), "it found something");
            std::thread::yield_now();
        }
    }
}

/// A thread that waits.
pub struct Sleeper {
    thread: JoinHandle<Outcome>,
    stat: String,
}

impl Sleeper {
    /// Whether the kernel says that the thread sleeps. A parked thread does nothing else until it is woken.
    pub fn is_asleep(&self) -> bool {
        state_in(&self.stat) == Some('S')
    }

    /// Waits until the thread was woken, and returns why its wait ended.
    pub fn wakes(self) -> Outcome {
        self.thread.join().expect("it ends")
    }
}

/// The state of a process or thread, as its `stat` file says it; `None` when it is gone.
fn state_in(stat: &str) -> Option<char> {
    let text = std::fs::read_to_string(stat).ok()?;
    text.rsplit(')').next()?.trim_start().chars().next()
}
