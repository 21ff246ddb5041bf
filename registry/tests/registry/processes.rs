//! Real processes that join, leave, are stopped and are killed.

use crate::common::*;
use crate::roles::*;
use shoal_registry::*;
use shoal_shm::doorbell::DoorbellId;
use shoal_test_support::{Process, Right, Rng, may, mount, privileged, rounds, sized, through};
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

#[test]
fn a_publisher_whose_process_died_is_distinguished_from_a_deleted_one() {
    watchdog(60);
    let root = Root::new();
    let here = root.join();
    let reader = enter(&here, Kind::Subscription, "/t", 1);
    here.own(reader).want(Interest::MATCHED);
    let deleted = enter(&here, Kind::Publisher, "/t", 2);
    let mut peer = start_peer(&root, "live");
    assert!(peer.hear().is_some());
    let publishers = found(&here, Kind::Publisher, "/t");
    let (killed, _) = *publishers.iter().find(|(slot, _)| *slot != deleted).expect("the child's");
    let id = here.graph().hot(killed.index).expect("in use").ctx_id();
    assert!(!here.endings().died(killed, id) && !here.endings().died(deleted, here.context_id()), "both are there");
    here.slots().withdraw(deleted);
    let _ = here.doorbell().at(DoorbellId::CALLBACKS).arm();
    peer.kill();
    here.sweep_now();
    assert!(!here.doorbell().is_parked(), "the reaper rings who watches");
    assert!(here.endings().died(killed, id));
    assert!(!here.endings().died(deleted, here.context_id()) && !here.endings().died(killed, id + 1));
    while here.graph().hot(killed.index).expect("committed").ctx_id() == id {
        enter(&here, Kind::Publisher, "/u", 3);
    }
    assert!(!here.endings().died(killed, id), "another tenant's");
}

#[test]
fn churning_processes_killed_at_random_never_wipe_each_other() {
    watchdog(120);
    let root = Root::new();
    let mut rng = Rng::with_seed(1);
    let mut peers: Vec<Process> = (0..5).map(|_| start_peer(&root, "churn")).collect();
    let kills = sized(20, 120);
    for _ in 0..kills {
        watchdog(120);
        let i = rng.usize(..5);
        assert_eq!(peers[i].hear().as_deref(), Some("ready"), "a child failed");
        // Nothing depends on this pause. It spreads the kills over the children's rounds.
        std::thread::sleep(Duration::from_micros(rng.u64(..60_000)));
        assert!(peers[i].try_wait().is_none(), "a child ended by itself");
        peers[i].kill();
        peers[i] = start_peer(&root, "churn");
    }
    let mut rounds = 0;
    for mut peer in peers {
        assert_eq!(peer.hear().as_deref(), Some("ready"));
        peer.tell("stop");
        peer.finish();
        rounds += peer.hear().expect("rounds").parse::<u32>().expect("number");
    }
    println!("{kills} kills, {rounds} rounds of those who lived");
    let r = root.join();
    r.sweep_now();
    assert_eq!((r.graph().snapshot(), r.graph().usage().contexts), (vec![], 1));
    assert_eq!(files(&r), ["lock", "registry"], "files of the killed stay behind");
    let dir = r.dir().path().to_owned();
    drop(r);
    assert!(!dir.exists());
}

/// Checks that a search finds each endpoint that is in the graph before and after it. Returns how many those were.
fn check_searches(r: &Registry) -> usize {
    let mut endpoints = r.graph().snapshot();
    endpoints.retain(|endpoint| endpoint.state == SlotState::Live);
    let stays_and_is_found = |endpoint: &&Detail| {
        let is_found = found(r, endpoint.kind, &endpoint.name).iter().any(|(slot, _)| *slot == endpoint.slot);
        let stays = r.graph().slot_state(endpoint.slot) == Some(SlotState::Live);
        assert!(is_found || !stays, "the search misses {endpoint:?}");
        stays
    };
    endpoints.iter().filter(stays_and_is_found).count()
}

#[test]
fn no_search_misses_an_endpoint_while_processes_change_the_graph_and_are_killed() {
    let root = Root::new();
    let r = root.join();
    let kills = rounds(sized(10, 100));
    let kill_and_search = |seed| {
        let mut rng = Rng::with_seed(seed);
        let mut checked = 0;
        for _ in 0..kills / 2 {
            watchdog(120);
            let mut peer = start_peer(&root, "endpoints");
            assert_eq!(peer.hear().as_deref(), Some("ready"));
            let own = enter(&r, Kind::Publisher, TOPICS[rng.usize(..TOPICS.len())], 1);
            check_searches(&r);
            peer.kill();
            checked += check_searches(&r);
            r.slots().withdraw(own);
            r.sweep_now();
        }
        checked
    };
    // Two threads share the context's index.
    let checked = std::thread::scope(|scope| {
        let other = scope.spawn(|| kill_and_search(1));
        kill_and_search(2) + other.join().expect("no search has missed")
    });
    println!("{kills} kills, {checked} endpoints found after them");
    assert!(checked as u64 >= kills);
}

#[test]
fn a_killed_process_vanishes_with_its_slots_and_files() {
    watchdog(60);
    let root = Root::new();
    let r = root.join();
    let mut peer = start_peer(&root, "live");
    let ctx: u16 = peer.hear().expect("ready").parse().expect("index");
    let id = r.graph().snapshot()[0].ctx_id;
    assert_eq!(r.graph().snapshot().len(), 6);
    assert!(r.context_alive(ctx, id));
    r.watch_graph();
    let armed = r.doorbell().at(DoorbellId::CALLBACKS).arm();
    let t = TopicHash::of("/t");
    let gens = || (r.graph().writers_generation(t), r.graph().readers_generation(t), r.graph().graph_generation());
    let before = gens();
    r.sweep_now();
    assert_eq!((r.graph().snapshot().len(), gens()), (6, before), "the living are left alone");
    peer.kill();
    assert!(!r.context_alive(ctx, id), "the kernel knows at once");
    r.sweep_now();
    let after = gens();
    assert_eq!(r.graph().snapshot(), []);
    assert!(after.0 >= before.0 + 2 && after.1 >= before.1 + 2 && after.2 >= before.2 + 6);
    assert_ne!(r.doorbell().at(DoorbellId::CALLBACKS).word().load(SeqCst), armed, "watchers are rung");
    assert_eq!((r.graph().usage().slots, r.graph().usage().contexts), (0, 1));
    assert_eq!(files(&r), ["lock", "registry"]);
    let next = start_peer(&root, "live");
    assert_eq!(next.hear().expect("ready").parse(), Ok(ctx), "the entry is used again");
}

#[test]
fn killing_many_does_not_make_the_registry_grow() {
    watchdog(120);
    let root = Root::new();
    let r = root.join();
    for _ in 0..30 {
        let mut peer = start_peer(&root, "live");
        peer.hear().expect("ready");
        peer.kill();
        r.sweep_now();
    }
    assert_eq!(r.graph().usage(), Usage { contexts: 1, slots: 0, slots_reserved: 64 });
}
#[test]
fn a_stopped_process_blocks_nobody_and_stays_in_the_graph() {
    watchdog(60);
    let root = Root::new();
    let r = root.join();
    let mut peer = start_peer(&root, "live");
    peer.hear().expect("ready");
    peer.signal(libc::SIGSTOP);
    // The peer never continues. A join that waits for it fails as busy, and any other wait meets the watchdog.
    let other = root.join();
    enter(&other, Kind::Node, "n", 0);
    r.sweep_now();
    assert_eq!(r.graph().snapshot().len(), 7);
    drop(other);
    peer.kill();
    r.sweep_now();
    assert_eq!(r.graph().usage().slots, 0);
}

#[test]
fn a_forked_child_neither_acts_for_its_parent_nor_keeps_it_alive() {
    watchdog(60);
    let root = Root::new();
    let r = root.join();
    let mut peer = start_peer(&root, "fork");
    let grandchild = peer.hear().expect("pid");
    r.sweep_now();
    assert_eq!(names(&r.graph().snapshot()), [(Kind::Node, "forked")], "what the fork did had no effect");
    peer.kill();
    r.sweep_now();
    let is_there = Path::new("/proc").join(&grandchild).exists();
    assert_eq!((r.graph().snapshot(), is_there), (vec![], true));
    // SAFETY: takes no pointer.
    assert_eq!(unsafe { libc::kill(grandchild.parse().expect("a pid"), libc::SIGKILL) }, 0);
}

#[test]
fn processes_of_another_pid_namespace_live_and_die_alike() {
    privileged(|| {
        if !may(Right::PidNamespaces) {
            return;
        }
        watchdog(60);
        let root = Root::new();
        let mut command = through(&["unshare", "--pid", "--fork", "--kill-child=KILL"], &peer_command(&root, "live"));
        let r = root.join();
        let peer = Process::start(command.stdin(Stdio::piped()).stdout(Stdio::piped()));
        peer.hear().expect("it has joined");
        r.sweep_now();
        assert_eq!(r.graph().snapshot().len(), 6);
        // `kill` would also close the peer's input, and the peer might begin to leave in order before it is killed.
        peer.signal(libc::SIGKILL);
        // The kernel ends the namespace a moment after `unshare` dies. The watchdog limits the wait.
        while r.graph().usage().slots > 0 {
            r.sweep_now();
            std::thread::yield_now();
        }
        assert_eq!(files(&r).len(), 2);
    });
}

#[test]
fn a_full_file_system_is_an_error_that_names_the_bytes() {
    privileged(|| {
        watchdog(60);
        let root = Root::new();
        mount("tmpfs", root.path(), 0, "size=256k").expect("a small file system");
        let r = root.join();
        let mut n = 0;
        let e = loop {
            match r.slots().claim(&registration(Kind::Publisher, "/t", n)) {
                Ok(_) => n += 1,
                Err(e) => break e,
            }
        };
        assert!(matches!(e, ClaimError::NoSpace { needed: 86_528, .. }), "{e}");
        assert_eq!((n % 64, r.graph().snapshot().len()), (0, n as usize));
        let file = std::fs::File::create(root.path().join("fill")).expect("create");
        while std::io::Write::write_all(&mut &file, &[1; 4096]).is_ok() {}
        let other = JoinOptions { domain: "43".into(), ..options(root.path()) };
        let e = Registry::join(&other).err().expect("no room for another domain");
        assert!(matches!(e, JoinError::Create(shoal_shm::segment::CreateError::NoSpace { .. })), "{e}");
    });
}

#[test]
fn the_error_of_a_blocked_join_names_the_stopped_process() {
    watchdog(60);
    let root = Root::new();
    let mut initialiser = start_peer(&root, "initialiser");
    assert_eq!(initialiser.hear().as_deref(), Some("holding"));
    initialiser.signal(libc::SIGSTOP);
    let e = Registry::join(&options(root.path())).err().expect("busy").to_string();
    let pid = initialiser.id();
    assert!(e.contains(&format!("process {pid} (")) && e.contains(", stopped)") && e.contains("kill -CONT"), "{e}");
    initialiser.signal(libc::SIGCONT);
    initialiser.finish();
    root.join();
}
