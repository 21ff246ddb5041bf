//! The roles of child processes.

use crate::common::*;
use shoal_registry::*;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{DomainDir, Segment};
use shoal_test_support::{Process, Rng, listen, parameter, role, say};
use std::collections::VecDeque;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::Ordering::SeqCst;

const ROLE: &str = "SHOAL_TEST_ROLE";
const ROOT: &str = "SHOAL_TEST_ROOT";

/// The command for a child process in one of the roles of [`child`].
pub fn peer_command(root: &Root, name: &str) -> Command {
    let mut command = role("roles::child");
    command.env(ROLE, name).env(ROOT, root.path());
    command
}

pub fn start_peer(root: &Root, name: &str) -> Process {
    Process::start(&mut peer_command(root, name))
}

#[test]
#[ignore = "role"]
fn child() {
    let (role, root): (String, PathBuf) = (parameter(ROLE), parameter(ROOT));
    match role.as_str() {
        "churn" => churn(&root),
        "endpoints" => replace_endpoints(&root),
        "live" => live(&root),
        "talk" => talk(&root),
        "fork" => fork(&root),
        "crash" => crash(&root),
        "visit" => {
            let r = Registry::join(&options(&root)).expect("join");
            say(names(&r.graph().snapshot()).len());
        }
        "initialiser" => {
            let o = options(&root);
            let dir = DomainDir::open_or_create(&o.root, o.access, &o.domain).expect("dir");
            let lock = LockFile::open(&dir, "lock").expect("open");
            assert!(lock.try_exclusive(0).expect("lock"));
            say("holding");
            while listen().is_some() {}
        }
        "reaper" => Registry::join(&options(&root)).expect("join").sweep_now(),
        "dropper" => _ = Registry::join(&options(&root)).expect("join").drop_half_of_ended(),
        other => panic!("unknown role {other}"),
    }
}

fn file_of(r: &Registry) -> String {
    format!("{:016x}.0", r.context_id())
}

fn make_file(r: &Registry) {
    Segment::create(r.dir(), &file_of(r), 4096).expect("segment");
}

/// Joins and leaves until it is told to stop, with two contexts at a time. They see each other, and each other's files,
/// only if they are in the same domain and no other process has removed it meanwhile.
fn churn(root: &Path) {
    say("ready");
    let stop = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    let flag = stop.clone();
    std::thread::spawn(move || {
        while listen().is_some() {}
        flag.store(true, SeqCst);
    });
    let mut rounds = 0;
    while !stop.load(SeqCst) {
        let a = Registry::join(&options(root)).expect("first join");
        make_file(&a);
        let mine = enter(&a, Kind::Node, "churn", rounds);
        let b = Registry::join(&options(root)).expect("second join");
        let sees = |r: &Registry, ctx: u64| r.graph().snapshot().iter().any(|d| d.ctx_id == ctx);
        assert!(sees(&b, a.context_id()), "the domain was wiped while we lived in it");
        enter(&b, Kind::Node, "churn", rounds);
        assert!(sees(&a, b.context_id()), "two registries of one domain");
        b.sweep_now();
        assert!(a.graph().detail(mine).is_some(), "a living context was reaped");
        assert!(files(&b).contains(&file_of(&a)), "the file of a living context was removed");
        drop(b);
        assert!(a.dir().is_current() && files(&a).contains(&file_of(&a)), "wiped after one of us left");
        drop(a);
        rounds += 1;
    }
    say(rounds);
}

/// The topics of the role `endpoints`.
pub const TOPICS: [&str; 4] = ["/a", "/b", "/c", "/d"];

/// Replaces its oldest endpoint by one of a random kind and topic, until it is killed.
fn replace_endpoints(root: &Path) {
    let r = Registry::join(&options(root)).expect("join");
    let mut rng = Rng::with_seed(std::process::id().into());
    let mut enter_any = || enter(&r, Kind::ALL[rng.usize(1..5)], TOPICS[rng.usize(..TOPICS.len())], 1);
    let mut slots: VecDeque<_> = (0..40).map(|_| enter_any()).collect();
    say("ready");
    while let Some(oldest) = slots.pop_front() {
        r.slots().withdraw(oldest);
        slots.push_back(enter_any());
    }
}

/// Creates one entity of each kind and a file, and stays until it is killed.
fn live(root: &Path) {
    let r = Registry::join(&options(root)).expect("join");
    make_file(&r);
    for (n, kind) in [Kind::Node, Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client].iter().enumerate() {
        enter(&r, *kind, "/t", n as u32);
    }
    // Also leave a slot in each of the short-lived states.
    r.slots().claim(&registration(Kind::Publisher, "/joining", 7)).expect("claim");
    say(r.context_index());
    while listen().is_some() {}
}

/// Creates a publisher with samples, and leaves the domain when it is told to.
fn talk(root: &Path) {
    let r = Registry::join(&options(root)).expect("join");
    make_file(&r);
    let s = enter(&r, Kind::Publisher, "/talk", 1);
    r.graph().hot(s.index).expect("hot").head().store(5, SeqCst);
    say(s.index);
    if let Some(word) = listen() {
        assert_eq!(word, "leave");
        drop(r);
        say("left");
        while listen().is_some() {}
    }
}

/// Forks a child, which inherits all files and mappings and tries to use them. Both stay until they are killed.
fn fork(root: &Path) {
    let r = Registry::join(&options(root)).expect("join");
    let s = enter(&r, Kind::Node, "forked", 0);
    let (mut done, tell) = UnixStream::pair().expect("a pipe");
    // SAFETY: the child makes only system calls, and calls functions of this crate, which take no lock in a forked
    // child.
    let pid = unsafe { libc::fork() };
    assert!(pid >= 0, "fork");
    if pid == 0 {
        let refused = matches!(r.slots().claim(&registration(Kind::Node, "x", 1)), Err(ClaimError::Forked));
        r.slots().withdraw(s);
        r.sweep_now();
        let ok = refused && r.is_forked();
        drop(r);
        let ok = ok && (&tell).write_all(b"!").is_ok();
        // SAFETY: these calls only suspend or end this process. They touch no memory.
        unsafe {
            if !ok {
                libc::_exit(1);
            }
            libc::alarm(60);
            libc::pause();
            libc::_exit(0);
        }
    }
    // Wait for the child. Otherwise the parent might be killed before the child has even given up the lock.
    drop(tell);
    done.read_exact(&mut [0]).expect("the child has tried everything");
    say(pid);
    while listen().is_some() {}
}

/// Takes every step of a context's life.
fn crash(root: &Path) {
    let r = Registry::join(&options(root)).expect("join");
    make_file(&r);
    let s = enter(&r, Kind::Publisher, "/crash", 1);
    r.graph().hot(s.index).expect("hot").head().store(1, SeqCst);
    let t = enter(&r, Kind::Subscription, "/crash", 2);
    let u = enter(&r, Kind::Node, "crash", 3);
    r.slots().close(s);
    r.slots().withdraw(t);
    r.slots().withdraw(s);
    drop(r);
    let _ = u;
}

pub fn talker(root: &Root) -> (Process, u32) {
    let peer = start_peer(root, "talk");
    let index = peer.hear().expect("ready").parse().expect("index");
    (peer, index)
}

pub fn reader(r: &Registry, depth: u32) -> SlotId {
    let reg = registration(Kind::Subscription, "/talk", 9);
    let s = r.slots().claim(&Registration { qos: Qos { depth, ..reg.qos }, ..reg }).expect("claim");
    r.slots().publish(s);
    s
}
