//! Processes that are killed or stopped at each step of the registry's protocols.

use crate::common::*;
use crate::roles::*;
use shoal_registry::*;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{Access, DomainDir};
use shoal_test_support::Process;
use std::collections::BTreeSet;
use std::process::Stdio;
use std::sync::atomic::Ordering::SeqCst;

fn with_step(root: &Root, role: &str, step: &str) -> std::process::Command {
    let mut command = peer_command(root, role);
    command.env("SHOAL_CRASH_STEP", step).stderr(Stdio::piped());
    command
}

/// Runs a child that dies at a step, which is given by number or by name. Returns the step's name. `None` when the
/// child ended by itself.
fn crash_at(root: &Root, role: &str, step: &str) -> Option<String> {
    let mut child = Process::start(&mut with_step(root, role, step));
    let succeeded = child.wait().success();
    let name = step_of(&mut child);
    assert_eq!(succeeded, name.is_none(), "step {step}: it died of something else");
    name
}

/// The step at which a child was stopped or killed, as the child logged before that.
fn step_of(child: &mut Process) -> Option<String> {
    let errors = child.errors();
    let line = errors.lines().find(|line| line.starts_with("crash point "))?;
    line.split_once(": ").map(|(_, name)| name.to_owned())
}

/// Runs `f` with 1, 2, 3, … until the child ends by itself. The child must have been stopped or killed at each of
/// `steps`.
fn at_every_step(steps: &[&str], mut f: impl FnMut(&str) -> Option<String>) {
    let names: BTreeSet<String> = (1..1000).map_while(|step| f(&step.to_string())).collect();
    assert_eq!(f("1000000"), None, "the child ends some time");
    let missed: Vec<_> = steps.iter().filter(|step| !names.contains(**step)).collect();
    assert!(missed.is_empty(), "not passed: {missed:?}; passed: {names:?}");
}

/// A visitor that joins or leaves is stopped at a step. Meanwhile its host leaves and comes back. If the host thinks
/// that it is alone, it removes everything as it leaves. Then the visitor continues. It must see the host, and must not
/// harm the new domain.
fn stopped_visitor_and_returning_host(keep_directory: bool) {
    let root = Root::new();
    at_every_step(&["registry.join.opened", "registry.join.inside", "registry.leave.unlocked"], |step| {
        let host = root.join();
        if keep_directory {
            // Nobody removes this, so the new domain is made in the same directory.
            std::fs::create_dir_all(host.dir().path().join("kept")).expect("dir");
        }
        enter(&host, Kind::Node, "host", 0);
        let mut command = with_step(&root, "visit", step);
        command.env("SHOAL_CRASH_ACTION", "stop");
        let mut visitor = Process::start(&mut command);
        let stopped = visitor.stops();
        drop(host);
        let host = root.join();
        enter(&host, Kind::Node, "host", 0);
        if stopped {
            visitor.signal(libc::SIGCONT);
        }
        assert_eq!(visitor.hear().as_deref(), Some("1"), "step {step}: the visitor sees its host");
        assert!(visitor.wait().success(), "step {step}");
        assert!(host.dir().is_current(), "step {step}");
        assert_eq!(names(&root.join().graph().snapshot()), [(Kind::Node, "host")], "step {step}: one domain");
        let name = step_of(&mut visitor);
        assert_eq!(stopped, name.is_some(), "step {step}");
        name
    });
}

#[test]
fn a_visitor_that_sleeps_through_the_end_of_a_domain_finds_the_next_one() {
    watchdog(300);
    stopped_visitor_and_returning_host(false);
}

#[test]
fn a_visitor_that_sleeps_through_the_end_of_a_domain_finds_the_next_one_in_the_same_directory() {
    watchdog(300);
    stopped_visitor_and_returning_host(true);
}

/// What a survivor sees of a killed process before any sweep: the number of contexts and slots in use, and the killed
/// process's endpoints, as writers and readers find them.
#[derive(Debug, PartialEq)]
struct Seen(usize, usize, Vec<(Kind, SlotState)>);

fn seen(r: &Registry) -> Seen {
    let of = |kind| found(r, kind, "/crash").into_iter().map(move |(_, state)| (kind, state));
    let endpoints = of(Kind::Publisher).chain(of(Kind::Subscription)).collect();
    Seen(r.graph().usage().contexts, r.graph().usage().slots, endpoints)
}

/// The generations that make the peers of a topic search again.
fn generations(r: &Registry) -> u64 {
    let topic = TopicHash::of("/crash");
    r.graph().writers_generation(topic) + r.graph().readers_generation(topic)
}

const ALONE: Usage = Usage { contexts: 1, slots: 0, slots_reserved: 64 };

/// Kills a process at each of the steps, the first time that it gets there. A survivor must see what the row says, and
/// its next sweep must remove it. With `announced`, that sweep must also make the peers search again.
fn leaves(steps: &[&str], what: &Seen, announced: bool) {
    let root = Root::new();
    let r = root.join();
    // This reserves the first slots.
    r.slots().withdraw(enter(&r, Kind::Node, "survivor", 0));
    for step in steps {
        assert_eq!(crash_at(&root, "crash", step).as_deref(), Some(*step), "it dies there");
        assert_eq!(&seen(&r), what, "{step}");
        let before = generations(&r);
        r.sweep_now();
        assert_eq!((r.graph().usage(), files(&r)), (ALONE, vec!["lock".into(), "registry".into()]), "{step}");
        assert_eq!(generations(&r) != before, announced, "{step}: whether peers are notified");
        assert_eq!(root.join().context_index(), 1, "{step}: its place is free");
    }
}

#[test]
fn a_process_killed_while_joining_leaves_a_context_and_what_it_had_claimed() {
    watchdog(300);
    use {Kind::Publisher, SlotState::*};
    leaves(&["registry.join.noted"], &Seen(1, 0, vec![]), false);
    leaves(&["registry.join.claimed", "registry.join.live"], &Seen(2, 0, vec![]), false);
    leaves(&["registry.claim.claimed", "registry.claim.filled"], &Seen(2, 1, vec![]), false);
    // The publisher has not incremented its topic's generation, so it has not joined.
    leaves(&["registry.claim.joining"], &Seen(2, 1, vec![]), true);
    leaves(&["registry.publish.live"], &Seen(2, 1, vec![(Publisher, Live)]), true);
}

#[test]
fn a_process_killed_while_leaving_leaves_closed_and_dying_slots_to_the_next_sweep() {
    watchdog(300);
    use {Kind::Publisher, Kind::Subscription, SlotState::*};
    let closed = Seen(2, 3, vec![(Publisher, Closed), (Subscription, Live)]);
    leaves(&["registry.close.closed", "registry.close.announced"], &closed, true);
    let dying = Seen(2, 3, vec![(Publisher, Closed)]);
    leaves(&["registry.withdraw.dying", "registry.withdraw.announced"], &dying, true);
    // The killed process's node is still there.
    leaves(&["registry.leave.orphans"], &Seen(2, 1, vec![]), false);
    leaves(&["registry.leave.marked", "registry.leave.left"], &Seen(2, 1, vec![]), false);
    let steps = ["registry.leave.slots", "registry.leave.unlocked", "registry.drop.unlinked"];
    leaves(&steps, &Seen(2, 0, vec![]), false);
    leaves(&["registry.free.freed"], &Seen(1, 0, vec![]), false);
}

#[test]
fn a_leaving_process_counts_as_killed_until_it_has_stored_its_end() {
    watchdog(60);
    for (step, deaths) in [("registry.leave.orphans", 1), ("registry.leave.marked", 0)] {
        let root = Root::new();
        let survivor = root.join();
        assert_eq!(crash_at(&root, "crash", step).as_deref(), Some(step));
        survivor.sweep_now();
        assert_eq!(survivor.graph().deaths(), deaths, "{step}");
    }
}

/// What an observer finds in a domain's directory.
#[derive(Debug, PartialEq)]
enum DomainState {
    /// There is no registry.
    Nobody,
    /// There is a registry without a seal.
    Unfinished,
    /// There is a finished registry, with so many contexts in use.
    Whole(usize),
}

fn domain_state(root: &Root) -> DomainState {
    match Observer::open(root.path(), Access::Owner, DOMAIN) {
        Err(ObserveError::Nobody { .. }) => DomainState::Nobody,
        Err(ObserveError::Damaged { .. }) => DomainState::Unfinished,
        Err(other) => panic!("{other}"),
        Ok(observer) => DomainState::Whole(observer.usage().contexts),
    }
}

/// Whether a domain's directory has a lock file, and nobody holds its byte 0.
fn is_deserted(root: &Root) -> bool {
    let dir = DomainDir::open(root.path(), Access::Owner, DOMAIN).expect("the directory is there");
    let names = dir.names().expect("names");
    names.iter().any(|name| name == "lock")
        && LockFile::open(&dir, "lock").expect("a lock file").try_exclusive(0).expect("it can be asked")
}

#[test]
fn a_process_killed_while_creating_or_removing_a_domain_leaves_it_to_the_next_joiner() {
    watchdog(300);
    let steps = [
        ("registry.join.opened", DomainState::Nobody),
        ("registry.join.inside", DomainState::Nobody),
        ("registry.join.wiped", DomainState::Nobody),
        ("registry.join.reserved", DomainState::Unfinished),
        ("registry.join.sealed", DomainState::Whole(0)),
        ("registry.leave.left", DomainState::Whole(1)),
        ("registry.leave.unlocked", DomainState::Whole(1)),
        ("registry.leave.wiped", DomainState::Nobody),
    ];
    for (step, what) in steps {
        let root = Root::new();
        assert_eq!(crash_at(&root, "crash", step).as_deref(), Some(step), "it dies there");
        assert_eq!((domain_state(&root), is_deserted(&root)), (what, true), "{step}");
        let r = root.join();
        assert_eq!((r.graph().usage().contexts, r.graph().usage().slots), (1, 0), "{step}");
        assert_eq!(files(&r), ["lock", "registry"], "{step}");
    }
}

#[test]
fn whoever_dies_at_any_step_leaves_a_clean_domain_to_the_others() {
    watchdog(300);
    let root = Root::new();
    let r = root.join();
    at_every_step(&["registry.join.opened", "registry.claim.claimed", "registry.drop.unlinked"], |step| {
        let name = crash_at(&root, "crash", step);
        r.sweep_now();
        assert_eq!(r.graph().usage(), ALONE, "step {step}");
        assert_eq!(files(&r), ["lock", "registry"], "step {step}");
        name
    });
}

#[test]
fn a_lonely_process_that_dies_at_any_step_stops_nobody_from_joining() {
    watchdog(300);
    let root = Root::new();
    at_every_step(&["registry.join.opened", "registry.claim.claimed", "registry.leave.wiped"], |step| {
        let name = crash_at(&root, "crash", step);
        let r = root.join();
        assert_eq!((files(&r), r.graph().usage().contexts), (vec!["lock".into(), "registry".into()], 1), "step {step}");
        name
    });
}

#[test]
fn the_losses_of_a_dropped_publisher_are_counted_wherever_the_dropping_process_dies() {
    watchdog(300);
    let root = Root::new();
    let r = root.join();
    let s = reader(&r, 10);
    at_every_step(&["registry.drop.reported"], |step| {
        talker(&root).0.kill();
        r.sweep_now();
        let name = crash_at(&root, "dropper", step);
        r.sweep_now();
        r.drop_half_of_ended();
        assert_eq!((r.graph().usage().slots, r.graph().usage().contexts), (1, 1), "step {step}");
        let reports = if name.as_deref() == Some("registry.drop.reported") { 2 } else { 1 };
        assert_eq!(r.own(s).take_dropped(|notice| notice.samples_after(0)), 5 * reports, "step {step}");
        name
    });
}

#[test]
fn a_reaper_that_dies_at_any_step_is_replaced_by_the_next() {
    watchdog(300);
    let root = Root::new();
    let r = root.join();
    let s = reader(&r, 10);
    let steps = [
        "registry.reap.ended",
        "registry.reap.dead",
        "registry.reap.cleared",
        "registry.reap.closed",
        "registry.reap.unlinked",
    ];
    at_every_step(&steps, |step| {
        let mut victim = start_peer(&root, "live");
        victim.hear().expect("ready");
        let (mut talker, _) = talker(&root);
        victim.kill();
        talker.kill();
        let name = crash_at(&root, "reaper", step);
        r.sweep_now();
        assert_eq!(r.graph().usage().slots, 2, "step {step}: the reader and what it has not read");
        let hot = r.graph().hot(s.index).expect("hot");
        assert_ne!(hot.pending().swap(0, SeqCst), 0, "step {step}");
        r.sweep_now();
        assert_eq!((r.graph().usage().slots, r.graph().usage().contexts), (1, 1), "step {step}");
        assert_eq!(files(&r), ["lock", "registry"], "step {step}");
        name
    });
}
