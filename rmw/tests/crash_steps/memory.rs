//! Processes that die while they make or remove files and directories, or free the memory of others.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use shoal_registry::{Registry, Usage};
use shoal_rmw::Publisher;
use shoal_test_support::{DOCKER_SHM, TempDir, in_default_container, system_v_segments};

use super::scene::{Scene, options, root};
use super::victim::{Stage, Victim};
use crate::common::events::lost;
use crate::common::*;
use crate::memory::losses::become_real_time;
use crate::memory::shortage::{in_small_memory, numbers, process};
use shoal_test_support::until;

/// A victim that creates its first file, then another one for a long sample, and then removes the second file.
pub fn make_files(stage: &Stage) {
    stage.arm();
    let node = node(&context(stage.domain), "victim");
    stage.say("ready");
    stage.hear();
    let (short, long) = (publisher(&node, "/t", depth(10)), publisher(&node, "/long", depth(10)));
    send(&short, [1]);
    send(&long, vec![2; 8 << 20]);
    drop(long);
    stage.say("survived");
}

/// A victim that creates a System V segment, and removes it.
pub fn overflow(stage: &Stage) {
    let long = publisher(&node(&context(stage.domain), "victim"), "/long", depth(1));
    stage.arm();
    send(&long, vec![2; DOCKER_SHM]);
}

#[test]
fn a_system_v_segment_goes_with_the_dead_at_any_step() {
    in_default_container(|| {
        for (step, left) in [("system_v.marked", 0), ("system_v.created", 1), ("system_v.removed", 0)] {
            for has_survivor in [true, false] {
                let domain = next_domain();
                let survivor = has_survivor.then(|| context(domain));
                Victim::start(Path::new(""), domain, "overflow", step, 1).dies();
                assert_eq!(system_v_segments().iter().filter(|segment| segment.key != 0).count(), left, "{step}");
                let cleaner = survivor.unwrap_or_else(|| context(domain));
                cleaner.registry().sweep_now();
                assert_eq!(system_v_segments().len(), 0, "{step}");
                assert_eq!(cleaner.dir().names().expect("its files").len(), 3, "{step}: registry, lock and timeline");
            }
        }
    });
}

/// A victim that joins.
pub fn join(stage: &Stage) {
    stage.hear();
    stage.arm();
    context(stage.domain);
}

#[test]
fn files_that_nothing_names_go_with_the_dead() {
    // The first file that the victim creates is its timeline.
    for (step, pass, sent) in [("segment.created", 2, vec![]), ("arena.unlinked", 1, vec![vec![1]])] {
        let scene = Scene::new();
        let mut victim = Victim::start(&root(), scene.domain, "file maker", step, pass);
        let reader = subscription(&scene.node, "/t", depth(1));
        victim.expect("ready");
        victim.tell("go on");
        victim.dies();
        let segments = scene.files_of_the_dead().into_iter().filter(|name| name.ends_with(char::is_numeric));
        let segments = segments.filter(|name| !name.contains(".offers"));
        assert_eq!(segments.count(), 1, "{step}: its first segment, and no other");
        scene.sweep_dead_processes();
        assert_eq!(take_all(&reader), sent, "{step}");
        scene.is_clean_after_a_look(step);
    }
}

/// Joins a domain, and returns how full it is and which files it has.
fn found_by_the_next(domain: usize) -> (Usage, Vec<String>) {
    let registry = Registry::join(&options(root(), domain)).expect("the domain can be joined");
    let mut files = files(domain);
    files.sort();
    (registry.graph().usage(), files)
}

#[test]
fn files_that_nothing_names_are_no_obstacle_for_the_next_to_join() {
    // The first file that a process creates when it is alone in its domain is the registry.
    for (step, role) in [("segment.created", "newcomer"), ("arena.unlinked", "file maker")] {
        let domain = domain();
        let victim = Victim::start(&root(), domain, role, step, 1);
        victim.tell("go on");
        victim.dies();
        let (usage, files) = found_by_the_next(domain);
        assert_eq!((usage.contexts, usage.slots), (1, 0), "{step}");
        assert_eq!(files, ["lock", "registry"], "{step}");
        assert_eq!(crate::common::files(domain), Vec::<String>::new(), "{step}: the last one out removes all");
    }
}

/// Every directory below, at any depth.
fn directories(below: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(below).expect("a directory").flatten().map(|entry| entry.path());
    entries.flat_map(|path| directories(&path).into_iter().chain([path])).collect()
}

#[test]
fn a_directory_whose_maker_died_before_it_had_its_name_goes_with_the_last_one_out() {
    let step = "dir.made";
    // The victim makes the user's directory first, and the domain's directory second.
    for pass in [1, 2] {
        domain();
        let folder = TempDir::in_shared_memory();
        let root = folder.to_path_buf();
        let victim = Victim::start(&root, 1, "newcomer", step, pass);
        victim.tell("join");
        victim.dies();
        assert_eq!(directories(&root).len(), pass as usize, "pass {pass}: the last one has no name yet");
        let other = Registry::join(&options(root.clone(), 2)).expect("a domain beside it can be joined");
        let same = Registry::join(&options(root.clone(), 1)).expect("the same domain can be joined");
        drop((same, other));
        assert_eq!(directories(&root), Vec::<PathBuf>::new(), "pass {pass}: nothing is left");
    }
}

/// A victim that frees what nobody will read.
pub fn evict(stage: &Stage) {
    let context = context(stage.domain);
    stage.hear();
    stage.arm();
    context.free_unneeded_memory(Duration::ZERO);
}

#[test]
fn the_owner_goes_on_beside_a_stopped_evictor_and_the_next_evictor_finishes_for_a_dead_one() {
    const SIZE: usize = 4 << 20;
    for step in ["eviction.claimed", "eviction.emptied"] {
        let domain = domain();
        let (own, other) = (context(domain), context(domain));
        let camera = publisher(&node(&own, "camera"), "/t", depth(10));
        let viewer = subscription(&node(&other, "viewer"), "/t", depth(10));
        send(&camera, vec![1; SIZE]);
        assert_eq!(take_all(&viewer).len(), 1);
        let mut victim = Victim::start_to_stop(&root(), domain, "evictor", step);
        victim.tell("evict");
        victim.stops();
        // These samples make the ring move, and none of them may get the claimed block.
        let sent: Vec<_> = (2..=9).map(|number| vec![number; if number < 4 { SIZE } else { 8 }]).collect();
        for body in &sent {
            assert!(send(&camera, body.clone()) > 0);
        }
        victim.dies_there();
        other.free_unneeded_memory(Duration::ZERO);
        assert!(usage(domain) < 3 * SIZE as u64, "{step}: {} bytes", usage(domain));
        assert!(take_all(&viewer) == sent, "{step}");
    }
}

/// A victim that has begun to clean up after a killed node, whose map fills most of the memory.
fn stopped_reaper(domain: usize, step: &'static str) -> Victim {
    let mut server = start_child("shortage::map_server", domain);
    server.hears("sent");
    server.kill();
    let mut reaper = Victim::start_to_stop(&root(), domain, "reaper", step);
    reaper.stops();
    reaper
}

fn burst(lidar: &Publisher) {
    for number in 0..10 {
        send(lidar, vec![number; 150_000]);
    }
}

/// `end` gets the reaper when the sender sleeps.
fn a_sender_gets_the_memory_that_a_reaper_works_on(step: &'static str, end: fn(Victim) -> Option<Victim>) {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/scan", depth(1));
        let mapper = subscription(&process(domain), "/scan", depth(10));
        let reaper = stopped_reaper(domain, step);
        // Longer than the watchdog, so a sender that misses the end of the reaper hangs.
        // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
        unsafe { std::env::set_var("SHOAL_CRASH_REAPER_SECONDS", "1000000") };
        when_asleep(|| burst(&lidar), || end(reaper));
        assert_eq!((numbers(&mapper).len(), lost(&mapper)), (10, 0));
    });
}

#[test]
fn a_sender_waits_for_a_reaper_before_it_drops_a_message() {
    a_sender_gets_the_memory_that_a_reaper_works_on("registry.reap.dead", |reaper| {
        reaper.goes_on();
        Some(reaper)
    });
}

#[test]
fn a_sender_finishes_the_work_of_a_reaper_that_dies_while_it_waits() {
    a_sender_gets_the_memory_that_a_reaper_works_on("registry.reap.cleared", |reaper| {
        reaper.dies_there();
        None
    });
}

#[test]
fn a_real_time_thread_does_not_wait_behind_a_sender_that_waits_for_a_reaper() {
    in_small_memory(|domain| {
        let lidar = publisher(&process(domain), "/scan", depth(1));
        let _mapper = subscription(&process(domain), "/scan", depth(10));
        let _reaper = stopped_reaper(domain, "registry.reap.cleared");
        let is_allowed = std::thread::spawn(become_real_time).join().expect("no panic");
        if !is_allowed {
            return;
        }
        // Longer than the watchdog, so the real-time thread hangs if the sender keeps waiting.
        // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
        unsafe { std::env::set_var("SHOAL_CRASH_REAPER_SECONDS", "1000000") };
        let is_sent = AtomicBool::new(false);
        let ordinary = || {
            burst(&lidar);
            is_sent.store(true, Ordering::Relaxed);
        };
        when_asleep(ordinary, || {
            assert!(become_real_time());
            until("the other thread has sent its burst", || send(&lidar, [1]) > 0 && is_sent.load(Ordering::Relaxed));
        });
    });
}

#[test]
fn a_sender_goes_on_beside_a_stopped_reaper_and_waits_for_it_only_once() {
    in_small_memory(|domain| {
        let driver = process(domain);
        let lidar = publisher(&driver, "/scan", depth(1));
        let mapper = subscription(&process(domain), "/scan", depth(10));
        let _reaper = stopped_reaper(domain, "registry.reap.cleared");
        burst(&lidar);
        assert_eq!(numbers(&mapper).len() as u64 + lost(&mapper), 10);
        // The kernel may make a thread sleep now and then, but not in every search.
        let sleeps_in_a_search = |_| {
            let before = sleeps_of_this_thread();
            driver.context().free_unneeded_memory(Duration::ZERO);
            sleeps_of_this_thread() != before
        };
        assert!(!(0..10).all(sleeps_in_a_search));
    });
}

fn sleeps_of_this_thread() -> String {
    let status = std::fs::read_to_string("/proc/thread-self/status").expect("the thread lives");
    status.lines().find(|line| line.starts_with("voluntary_ctxt_switches")).expect("a count").to_owned()
}
