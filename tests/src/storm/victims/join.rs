//! Victims that join and leave domains, fork, or become another program.

use super::super::board::Fault;
use super::super::survivors::{ECHO, stream_subscription};
use super::super::talk::{DOMAIN, deep_latched, join};
use super::{VictimProcess, lonely_domain};
use crate::payload::{Mark, Message};
use crate::process;
use shoal_client::{LockStep, StepOptions};
use shoal_registry::{JoinOptions, Registry};
use shoal_rmw::tools::StepState;
use shoal_rmw::{Context, Node, Qos, Waitable};
use shoal_shm::segment::{Access, DEFAULT_ROOT, chosen_root};
use shoal_test_fixtures::queues::keep_all;
use std::sync::Arc;
use std::time::Duration;

fn options_for(domain: usize) -> JoinOptions {
    let root = chosen_root().unwrap_or_else(|| DEFAULT_ROOT.into());
    JoinOptions {
        root,
        access: Access::Owner,
        domain: domain.to_string(),
        enclave: "/".into(),
        scope: Default::default(),
    }
}

impl VictimProcess {
    pub(super) fn register(&self) {
        let (_context, node) = self.talk.start();
        let mut made: Vec<Box<dyn std::any::Any>> = Vec::new();
        for _ in 0..300 {
            let random = self.random();
            if made.len() > 8 || random.is_multiple_of(3) {
                made.truncate(made.len().saturating_sub(1 + random as usize / 3 % 4));
                continue;
            }
            let topic = ["/flow", "/v/flow", "/latched", "/v/all", "/large"][(random >> 8) as usize % 5];
            let qos = [Qos::default(), keep_all(), deep_latched()][(random >> 16) as usize % 3];
            made.push(match (random >> 24) % 5 {
                0 => Box::new(self.talk.ok("create", Node::new(node.context(), "extra", "/"))),
                1 => Box::new(self.talk.publisher(&node, topic, qos)),
                2 => Box::new(stream_subscription(&self.talk, &node, topic, qos)),
                3 => Box::new(self.talk.client(&node, ECHO)),
                _ => Box::new(self.talk.service(&node, "/s/other")),
            });
        }
    }

    pub(super) fn reap(&self) {
        let options = options_for(DOMAIN);
        for _ in 0..20 {
            match Registry::join(&options) {
                Ok(registry) => {
                    for _ in 0..20 {
                        registry.sweep_now();
                    }
                }
                Err(error) => self.board.fault(Fault::Failed, format_args!("a reaper cannot join: {error}")),
            }
        }
    }

    /// Joins, publishes one message and leaves, again and again.
    pub(super) fn come_and_go(&self) {
        for _ in 0..20 {
            let (_context, node) = self.talk.start();
            let _reader = stream_subscription(&self.talk, &node, "/flow", Qos::default());
            self.send(&self.talk.publisher(&node, "/v/flow", Qos::default()), 100);
        }
    }

    /// Creates a domain of its own and removes it, again and again.
    pub(super) fn use_private_domain(&self) {
        for _ in 0..20 {
            let context: Arc<Context> = self.talk.ok("join alone", join(lonely_domain(self.home())));
            let node = self.talk.ok("create a node", Node::new(&context, "lonely", "/"));
            let publisher = self.talk.publisher(&node, "/alone", deep_latched());
            let mark = Mark { life: self.number, number: 1 };
            self.talk.send(&publisher, mark, 300);
            let reader = self.talk.subscription(&node, "/alone", deep_latched());
            let got = self.talk.take(&reader);
            if got != Some(mark) {
                self.board.fault(Fault::Lost, format_args!("a lonely process received {got:?} instead of {mark:?}"));
            }
        }
    }

    /// Drops ended publishers whose messages are unread, as a process does that finds no room. Uses a domain of its
    /// own, because the survivors may lose nothing.
    pub(super) fn drop_ended_publishers(&self) {
        let (talk, domain) = (self.talk, lonely_domain(self.home()));
        let start = || talk.ok("create a node", Node::new(&talk.ok("join alone", join(domain)), "n", "/"));
        let reader = talk.subscription(&start(), "/unread", Qos::default());
        let registry = match Registry::join(&options_for(domain)) {
            Ok(registry) => registry,
            Err(error) => return self.board.fault(Fault::Failed, format_args!("a dropper cannot join: {error}")),
        };
        for number in 1..=20 {
            talk.send(&talk.publisher(&start(), "/unread", Qos::default()), Mark { life: self.number, number }, 100);
            registry.sweep_now();
            if !registry.drop_half_of_ended() {
                self.board.fault(Fault::Failed, "an ended publisher was not dropped");
            }
        }
        drop(reader);
    }

    /// Is both the player and the node of a lock-step run, in a domain of its own.
    pub(super) fn run_in_lock_step(&self) {
        let talk = self.talk;
        let [player, stepped] = [(); 2].map(|()| talk.ok("join alone", join(lonely_domain(self.home()))));
        let [source, sink] = [&player, &stepped].map(|context| talk.ok("create a node", Node::new(context, "n", "/")));
        let publisher = talk.publisher(&source, "/steps", Qos::default());
        let reader = talk.subscription(&sink, "/steps", Qos::default());
        let options = StepOptions { wait_for: vec!["n".into()], ..StepOptions::default() };
        let play = || {
            let mut run = LockStep::new(&player, options)?;
            run.wait_for_nodes(&|| false)?;
            (1..=20).try_for_each(|number| {
                talk.send(&publisher, Mark { life: self.number, number }, 100);
                run.settle(&|| false)
            })
        };
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while stepped.step_state() != StepState::Ended {
                    talk.wait(&stepped, &[Waitable::Subscription(&reader)], Duration::from_millis(20));
                    talk.take(&reader);
                }
            });
            if let Err(error) = play() {
                self.board.fault(Fault::Hang, format_args!("a lock-step run has failed: {error}"));
            }
        });
    }

    /// Joins, then forks. The child must not be able to use the parent's context, and may live longer than the parent.
    pub(super) fn fork(&self) {
        let (context, node) = self.talk.start();
        let publisher = self.talk.publisher(&node, "/v/flow", Qos::default());
        self.send(&publisher, 100);
        for _ in 0..5 {
            let child = process::fork_into(|| {
                let refused = publisher.publish(&Message::new(Mark { life: self.number, number: 999 }, 24)).is_err();
                let refused = refused && shoal_rmw::graph::node_names(&context).is_err();
                std::thread::sleep(Duration::from_micros(self.random() % 3000));
                i32::from(!refused)
            });
            let Ok(child) = child else { return self.board.fault(Fault::Failed, "cannot fork") };
            self.send(&publisher, 100);
            if self.random().is_multiple_of(2) {
                process::signal(child, nix::sys::signal::Signal::SIGKILL);
            }
            let end = nix::sys::wait::waitpid(child, None);
            if matches!(end, Ok(nix::sys::wait::WaitStatus::Exited(_, code)) if code != 0) {
                self.board.fault(Fault::Failed, format_args!("a forked child could use its parent's context: {end:?}"));
            }
        }
    }

    /// Replaces itself by another program with execve. The process continues, but its context is dead.
    pub(super) fn exec_other_program(&self) {
        let (_context, node) = self.talk.start();
        let publisher = self.talk.publisher(&node, "/v/latched", deep_latched());
        for _ in 0..self.random() % 20 {
            self.send(&publisher, 100);
        }
        let path = std::ffi::CString::new("/proc/self/exe").expect("no NUL");
        let arguments = ["storm", "--sleeper"].map(|argument| std::ffi::CString::new(argument).expect("no NUL"));
        let failed = nix::unistd::execv(&path, &arguments);
        self.board.fault(Fault::Failed, format_args!("execve failed: {failed:?}"));
    }
}
