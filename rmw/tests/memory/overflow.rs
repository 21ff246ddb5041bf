//! With default settings, what does not fit into Docker's `/dev/shm` is in System V memory.

use std::ops::RangeInclusive;
use std::process::{Command, Stdio};
use std::sync::Barrier;
use std::time::Duration;

use shoal_rmw::{Durability, Node, Publisher, Qos, Subscription};
use shoal_shm::segment::Orphans;
use shoal_test_support::{DOCKER_SHM, Process, in_default_container, listen, say};
use shoal_test_support::{system_v_segments, through, until};

use super::shortage::{numbers, process};
use crate::common::events::lost;
use crate::common::loans::{body, borrower, lender, read, send_loan, take_loan};
use crate::common::queues::keep_all;
use crate::common::services::{echo, response};
use crate::common::*;

const DOMAIN: usize = 1;
const MIB: usize = 1 << 20;
/// An image of 1080p.
const IMAGE: usize = 1920 * 1080 * 3;
const TILES: u8 = 100;

/// Runs a test, and checks that it leaves no memory of either kind.
fn in_docker(test: impl FnOnce()) {
    in_default_container(|| {
        watchdog();
        logged::listen();
        test();
        until("all segments to go", || system_v_segments().is_empty());
        until("all files to go", || std::fs::read_dir("/dev/shm").expect("a directory").count() == 0);
    });
}

fn film(camera: &Publisher, numbers: RangeInclusive<u8>) {
    for number in numbers {
        send(camera, vec![number; IMAGE]);
    }
}

fn overflowed() -> usize {
    system_v_segments().iter().map(|segment| segment.resident).sum()
}

fn free_in_dev_shm(node: &Node) -> usize {
    node.context().dir().space_for_files().expect("a size").free as usize
}

/// The first byte of each message, all of whose bytes have to be the same.
fn whole_numbers(subscription: &Subscription) -> Vec<u8> {
    let is_whole = |body: &Vec<u8>| assert!(*body == vec![body[0]; body.len()], "message {} is damaged", body[0]);
    take_all(subscription).iter().inspect(|body| is_whole(body)).map(|body| body[0]).collect()
}

#[test]
fn two_slow_readers_keep_their_whole_depth_and_leave_room_for_other_programs() {
    in_docker(|| {
        let node = process(DOMAIN);
        let cameras = ["/left", "/right"].map(|topic| publisher(&process(DOMAIN), topic, depth(10)));
        let savers = ["/left", "/right"].map(|topic| subscription(&node, topic, depth(10)));
        for camera in &cameras {
            film(camera, 1..=14);
        }
        assert!(free_in_dev_shm(&node) > DOCKER_SHM * 2 / 5);
        assert!(system_v_segments().iter().all(|segment| segment.mode == 0o600));
        assert!(node.context().dir().bytes_of_files("") as usize > 20 * IMAGE, "the tools count both kinds");
        for saver in &savers {
            assert_eq!((whole_numbers(saver), lost(saver)), (Vec::from_iter(5..=14), 0));
        }
        assert!(overflowed() > DOCKER_SHM);
        node.context().free_unneeded_memory(Duration::ZERO);
        assert!(overflowed() < 3 * IMAGE, "another process frees what was read");
        film(&cameras[0], 15..=24);
        assert_eq!(whole_numbers(&savers[0]), Vec::from_iter(15..=24));
        assert!(logged::said().iter().all(|line| !line.contains("memory")), "{:?}", logged::said());
    });
}

#[test]
fn histories_of_small_messages_and_calls_may_be_larger_than_the_file_system() {
    in_docker(|| {
        let node = process(DOMAIN);
        for (size, count) in [(20_000, 4000), (100, 60_000)] {
            let mapper = publisher(&process(DOMAIN), "/scans", latched(count));
            for number in 0..count {
                send(&mapper, vec![number as u8; size]);
            }
            let late = subscription(&node, "/scans", latched(count));
            assert!(whole_numbers(&late).into_iter().eq((0..count).map(|number| number as u8)), "{size}");
        }
        let (client, service) = (client(&node, "/map"), service(&process(DOMAIN), "/map"));
        let request = vec![7; DOCKER_SHM + 1];
        client.send(&Bytes(request.clone())).expect("there is room");
        assert_eq!(echo(&service), 1);
        assert!(response(&client).is_some_and(|(body, _)| body == request));
    });
}

fn all_tiles() -> Qos {
    Qos { durability: Durability::TransientLocal, ..keep_all() }
}

/// Latches more than `/dev/shm` holds.
#[test]
#[ignore = "role"]
fn mapper() {
    let mapper = publisher(&process(DOMAIN), "/tiles", all_tiles());
    for number in 1..=TILES {
        send(&mapper, vec![number; MIB]);
    }
    say("ready");
    listen();
}

fn start_mapper() -> Process {
    let mapper = start_child("overflow::mapper", DOMAIN);
    mapper.hears("ready");
    mapper
}

#[test]
fn a_late_joiner_reads_the_history_of_a_stopped_publisher_and_a_kill_leaks_nothing() {
    in_docker(|| {
        let mut mapper = start_mapper();
        mapper.signal(libc::SIGSTOP);
        assert!(mapper.stops());
        let nodes: Vec<_> = (0..40).map(|_| process(DOMAIN)).collect();
        let [early, late] = [0, 1].map(|index| subscription(&nodes[index], "/tiles", all_tiles()));
        assert_eq!(whole_numbers(&early), Vec::from_iter(1..=TILES));
        mapper.kill();
        nodes[0].context().registry().sweep_now();
        assert_eq!(whole_numbers(&late), Vec::from_iter(1..=TILES), "the messages outlive their publisher");
        assert_eq!(numbers(&early).len(), 0);
        nodes[0].context().registry().sweep_now();
        assert_eq!(overflowed(), 0, "although a reader may still have them attached");
    });
}

#[test]
fn the_next_process_frees_the_memory_of_a_domain_that_was_killed() {
    in_docker(|| {
        start_mapper().kill();
        assert_eq!(Orphans::find(Duration::ZERO).count(), 0, "they have their markers");
        assert!(overflowed() > DOCKER_SHM);
        let _node = process(DOMAIN);
        assert_eq!(system_v_segments().len(), 0);
    });
}

#[test]
fn segments_whose_files_were_removed_are_freed_by_their_owner_or_as_orphans() {
    in_docker(|| {
        let remove_files = || std::fs::remove_dir_all(process(DOMAIN).context().dir().path()).is_ok();
        let mut mapper = start_mapper();
        remove_files();
        assert_eq!(Orphans::find(Duration::ZERO).count(), 0, "they are attached");
        let late = subscription(&process(DOMAIN), "/tiles", all_tiles());
        assert_eq!(whole_numbers(&late), Vec::from_iter(1..=TILES));
        let measured = process(DOMAIN).context().dir().bytes_of_files("");
        assert!(measured as usize > usize::from(TILES) * MIB, "the tools count removed files too");
        drop(late);
        mapper.finish();
        assert_eq!(system_v_segments().len(), 0);

        let mut mapper = start_mapper();
        remove_files();
        mapper.kill();
        drop(process(DOMAIN));
        // SAFETY: takes no pointer.
        let foreign = unsafe { libc::shmget(0x1234, MIB, libc::IPC_CREAT | 0o600) };
        let orphans = Orphans::find(Duration::ZERO);
        assert!(orphans.bytes() as usize > DOCKER_SHM);
        orphans.remove();
        assert_eq!(Vec::from_iter(system_v_segments().iter().map(|segment| segment.id)), [foreign]);
        remove_segment(foreign);
    });
}

fn remove_segment(id: i32) {
    // SAFETY: this command takes no buffer.
    assert_eq!(unsafe { libc::shmctl(id, libc::IPC_RMID, std::ptr::null_mut()) }, 0);
}

#[test]
fn a_segment_that_was_removed_or_replaced_is_a_counted_loss() {
    in_docker(|| {
        let mut mapper = start_mapper();
        let &[.., removed, replaced] = &system_v_segments()[..] else { panic!("few segments") };
        remove_segment(removed.id);
        remove_segment(replaced.id);
        // SAFETY: takes no pointer.
        let shorter = unsafe { libc::shmget(replaced.key, replaced.len - MIB, libc::IPC_CREAT | 0o600) };
        let late = subscription(&process(DOMAIN), "/tiles", all_tiles());
        let got = whole_numbers(&late).len() as u64;
        assert!(lost(&late) > 0 && got + lost(&late) == u64::from(TILES), "{got}");
        drop(late);
        mapper.finish();
        // This fails if the owner has removed a segment that is not its own.
        remove_segment(shorter);
    });
}

#[test]
fn a_zero_copy_message_is_not_copied_and_an_edit_changes_it_for_nobody_else() {
    in_docker(|| {
        const THREADS: usize = 4;
        let camera = lender(&process(DOMAIN), "/image", IMAGE, depth(10));
        let node = process(DOMAIN);
        let [editor, viewer] = [(); 2].map(|()| borrower(&node, "/image", IMAGE, depth(10)));
        for number in 0..30 {
            send_loan(&camera, number, IMAGE);
            // The queues are longer than what fits into files.
            let Some(number) = number.checked_sub(8) else { continue };
            let held = take_loan(&editor, IMAGE).expect("an image");
            assert!(!held.private && held.then == body(number, IMAGE));
            let (at, start) = (held.at.expose_provenance(), Barrier::new(THREADS));
            let edit = |thread: usize| {
                start.wait();
                for offset in (thread..IMAGE).step_by(4096) {
                    // SAFETY: a byte of a message on loan, which only this thread writes.
                    unsafe { std::ptr::with_exposed_provenance_mut::<u8>(at + offset).write_volatile(0xff) };
                }
            };
            std::thread::scope(|scope| (0..THREADS).for_each(|thread| drop(scope.spawn(move || edit(thread)))));
            let mut edited = held.then.clone();
            edited.chunks_mut(4096).for_each(|page| page[..THREADS].fill(0xff));
            assert!(read(held.at, IMAGE) == edited, "an edit of image {number} is lost");
            let other = take_loan(&viewer, IMAGE).expect("an image");
            assert!(other.then == held.then, "the edit of image {number} is shared");
            editor.return_loan(held.at).expect("it is on loan");
            viewer.return_loan(other.at).expect("it is on loan");
        }
        assert!(overflowed() > 3 * IMAGE);
    });
}

#[test]
fn a_process_that_locks_its_memory_frees_segments_and_fills_no_holes() {
    in_docker(|| {
        // SAFETY: takes no pointer.
        if unsafe { libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE) } != 0 {
            return println!("skipped: this process may not lock its memory");
        }
        let (node, other) = (process(DOMAIN), process(DOMAIN));
        let (camera, saver) = (publisher(&node, "/image", depth(150)), subscription(&other, "/image", depth(150)));
        for number in 0..150 {
            send(&camera, vec![number; MIB]);
        }
        assert_eq!(numbers(&saver).len(), 150);
        // Each segment has several blocks, and each eviction attaches the segment again.
        let before = overflowed();
        other.context().free_unneeded_memory(Duration::ZERO);
        assert!(overflowed() < before / 4, "{} of {before}", overflowed());
        send(&camera, vec![1; MIB]);
        assert_eq!(numbers(&saver), [1]);
        drop(camera);
        until("the pages to be freed, although the reader has them attached", || {
            node.context().free_unneeded_memory(Duration::ZERO);
            overflowed() < MIB
        });
    });
}

#[test]
fn a_key_that_is_taken_costs_only_a_segment_number() {
    in_docker(|| {
        let node = process(DOMAIN);
        let map = publisher(&node, "/map", latched(1));
        // The key as `system_v` computes it.
        let name = format!("{:016x}.0", node.context().id());
        let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        let key = (0xd500_0000 | (hash ^ hash >> 24) & 0x00ff_ffff).cast_signed();
        // The first segment overflows too, because another program has taken the room.
        std::fs::write("/dev/shm/other-program", vec![1; DOCKER_SHM * 4 / 5]).expect("it fits");
        // SAFETY: takes no pointer.
        let foreign = unsafe { libc::shmget(key, MIB, libc::IPC_CREAT | 0o600) };
        send(&map, vec![1; DOCKER_SHM]);
        assert!(!node.context().dir().has(&name));
        assert_eq!(whole_numbers(&subscription(&process(DOMAIN), "/map", latched(1))), [1]);
        std::fs::remove_file("/dev/shm/other-program").expect("it is ours");
        remove_segment(foreign);
    });
}

#[test]
fn a_refusal_of_the_kernel_is_logged_once_and_leaves_the_file_system() {
    in_docker(|| {
        // SAFETY: takes no pointer.
        let create = || unsafe { libc::shmget(libc::IPC_PRIVATE, 1, 0o600) };
        let all_ids: Vec<_> = std::iter::repeat_with(create).take_while(|id| *id >= 0).collect();
        let camera = publisher(&process(DOMAIN), "/image", depth(10));
        let saver = subscription(&process(DOMAIN), "/image", depth(10));
        film(&camera, 1..=20);
        let got = numbers(&saver);
        assert!(got.len() >= 3 && got.ends_with(&[20]) && got.len() as u64 + lost(&saver) == 10, "{got:?}");
        let warnings = || logged::said().iter().filter(|line| line.contains("refuses System V")).count();
        drop((camera, saver));
        until("the warning", || warnings() > 0);
        assert_eq!(warnings(), 1);
        all_ids.into_iter().for_each(remove_segment);
    });
}

/// A node as in a container that shares only the files.
fn start_in_other_ipc_namespace(role: &Command) -> Process {
    Process::start(through(&["unshare", "--ipc"], role).stdin(Stdio::piped()).stdout(Stdio::piped()))
}

/// For each line, says what it has taken, how many messages it has lost, and what it has logged.
#[test]
#[ignore = "role"]
fn stranger() {
    logged::listen();
    let late = subscription(&process(DOMAIN), "/t", latched(shoal_test_support::parameter("SHOAL_TEST_DEPTH")));
    say("ready");
    while listen().is_some() {
        let got = whole_numbers(&late);
        say(format!("{} {} {:?} {:?}", got.len(), lost(&late), got.last(), logged::said()));
    }
}

/// A large history is only partly in files. The ring of the small one is in System V memory.
#[test]
fn a_reader_in_another_ipc_namespace_gets_each_new_message_and_counts_the_history_that_it_cannot_read() {
    in_docker(|| {
        for (size, count) in [(MIB, 40_u32), (16, 60_000)] {
            let node = process(DOMAIN);
            let (filler, mapper) = (publisher(&node, "/filler", latched(5)), publisher(&node, "/t", latched(count)));
            film(&filler, 1..=if size == MIB { 1 } else { 5 });
            for _ in 0..count + 5 {
                send(&mapper, vec![0; size]);
            }
            assert!(overflowed() > 0);
            let mut role = child_process("overflow::stranger", DOMAIN);
            let mut stranger = start_in_other_ipc_namespace(role.env("SHOAL_TEST_DEPTH", count.to_string()));
            stranger.hears("ready");
            let report = stranger.ask("take");
            let counts: Vec<u32> = report.split(' ').map_while(|word| word.parse().ok()).collect();
            assert!(counts[1] > 0 && counts[0] + counts[1] == count, "{report}");
            assert!(report.contains("one IPC namespace") && !report.contains("were removed"), "{report}");
            for number in 1..=60 {
                send(&mapper, vec![number; size]);
                let report = stranger.ask("take");
                assert!(report.starts_with(&format!("1 {} Some({number})", counts[1])), "{size}: {report}");
            }
            stranger.finish();
        }
    });
}

/// Calls a service, and says the length of the response.
#[test]
#[ignore = "role"]
fn caller() {
    let client = client(&process(DOMAIN), "/s");
    client.send(&Bytes(vec![1; 1000])).expect("there is room");
    say("sent");
    listen();
    say(format!("{:?}", response(&client).map(|(body, _)| body.len())));
}

#[test]
fn a_service_in_system_v_memory_answers_a_client_in_another_ipc_namespace() {
    in_docker(|| {
        let node = process(DOMAIN);
        std::fs::write("/dev/shm/other-program", vec![1; DOCKER_SHM * 4 / 5]).expect("it fits");
        let (service, neighbour) = (service(&node, "/s"), client(&node, "/s"));
        neighbour.send(&Bytes(vec![1; 1000])).expect("there is room");
        assert!(echo(&service) == 1 && overflowed() > 0);
        let mut caller = start_in_other_ipc_namespace(&child_process("overflow::caller", DOMAIN));
        caller.hears("sent");
        assert_eq!(echo(&service), 1);
        assert_eq!(caller.ask("take"), "Some(1000)");
        caller.finish();
        std::fs::remove_file("/dev/shm/other-program").expect("it is ours");
    });
}
