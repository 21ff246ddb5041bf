//! Publishers that take over the journal of another one, and full disks.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::Path;

use shoal_rmw::{JournalOptions, Outcome, Waitable, wait};
use shoal_test_support::{mount, privileged};

use crate::common::queues::Other;
use crate::common::*;
use crate::disk::{
    everything, everything_new, folder, member, new_domain, numbered, plain, reader, send_numbers, with_journal,
};

#[test]
fn subscriptions_that_stay_get_each_number_once_from_one_publisher_after_the_other() {
    let domain = new_domain();
    let (context, node) = member(domain);
    let subscriptions = [everything(), everything_new(), latched(100)].map(|qos| reader(&node, "/kept", qos));
    subscriptions[0].streams().watch();
    let mut next = 1;
    for killed in [true, false, true] {
        let mut publisher = Other::in_role("history::child", domain);
        for _ in 0..4 {
            assert_eq!(publisher.ask(&next.to_string()), next.to_string());
            next += 1;
        }
        assert_eq!(numbered(&subscriptions[1]), plain(next - 4..next));
        if killed {
            publisher.dies();
        } else {
            publisher.ends();
        }
    }
    assert_eq!(numbered(&subscriptions[0]), plain(1..next), "it took nothing in between");
    assert_eq!(numbered(&subscriptions[2]), plain(1..next));
    assert_eq!(numbered(&subscriptions[1]), []);
    let stream = subscriptions[0].streams();
    let event = loop {
        if let Some(event) = stream.take_event().expect("the context lives") {
            break event;
        }
        let items = [Waitable::Subscription(&subscriptions[0])];
        wait(&context, &items, &mut [false], None).expect("the context lives");
    };
    assert_eq!((event.outcome, event.last_sequence), (Outcome::Broken, 4), "the first one, which was killed");
}

#[test]
fn two_publishers_have_a_journal_each_and_late_joiners_get_both() {
    let domain = new_domain();
    {
        let (_context, node) = member(domain);
        let publishers = [with_journal(&node, "/t", latched(1)), with_journal(&node, "/t", latched(1))];
        for round in 0..3 {
            for (name, publisher) in ["a", "b"].iter().zip(&publishers) {
                assert_eq!(send(publisher, format!("{name}{round}")), round + 1);
            }
        }
    }
    let (_context, node) = member(domain);
    let successor = with_journal(&node, "/t", latched(1));
    assert_eq!(send(&successor, "c"), 4);
    // It finds the other journal in the folder that the successor names.
    let late = reader(&node, "/t", everything());
    let found = take_all(&late).into_iter().map(|body| String::from_utf8(body).expect("text")).collect::<Vec<_>>();
    assert_eq!(found, ["a0", "b0", "a1", "b1", "a2", "b2", "c"], "in the order in which they were sent");
}

#[test]
fn a_successor_that_sends_nothing_and_goes_takes_no_history_away() {
    let domain = new_domain();
    let (_context, node) = member(domain);
    send(&with_journal(&node, "/t", latched(1)), "1");
    let idle = with_journal(&node, "/t", latched(1));
    let late = reader(&node, "/t", everything());
    drop(idle);
    // It has left the graph, but stays for the one that has not read yet.
    assert_eq!(numbered(&reader(&node, "/t", everything())), plain([1]), "in the folder that it has named");
    assert_eq!(numbered(&late), plain([1]));
}

/// Locks the only file of a domain's journals as its publisher does.
fn lock(domain: usize) -> File {
    // SAFETY: takes nothing and always succeeds.
    let user = unsafe { libc::getuid() };
    let at = folder().join(format!("shoal-{user}")).join(domain.to_string());
    let path = std::fs::read_dir(at).expect("a folder").next().expect("a file").expect("it can be read").path();
    let file = File::options().write(true).open(path).expect("it can be written");
    // SAFETY: zeros are valid there.
    let mut request: libc::flock64 = unsafe { std::mem::zeroed() };
    request.l_type = libc::F_WRLCK as libc::c_short;
    request.l_len = 1;
    // SAFETY: an open file, and a request that lives through the call.
    assert_eq!(unsafe { libc::fcntl(file.as_raw_fd(), libc::F_OFD_SETLK, &raw mut request) }, 0);
    file
}

#[test]
fn a_late_joiner_gets_everything_while_the_kernel_still_cleans_up_after_the_publisher() {
    let domain = new_domain();
    {
        let (_context, node) = member(domain);
        send_numbers(&publisher(&node, "/kept", latched(1)), 1..=3);
    }
    let file = lock(domain);
    let (_context, node) = member(domain);
    let joiner = this_thread();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            until_it_sleeps(joiner);
            drop(file);
        });
        assert_eq!(numbered(&reader(&node, "/kept", everything())), plain(1..=3));
    });
}

/// In a process of its own: a child that another test starts would have a copy of the journal's descriptor until its
/// `exec`, and the disk could not be made read-only meanwhile.
#[test]
fn a_full_disk_fails_the_publication_and_nothing_of_it_is_sent_or_kept() {
    privileged(|| {
        let (domain, at) = (new_domain(), folder().join("small"));
        std::fs::create_dir_all(&at).expect("a folder can be made");
        mount("tmpfs", &at, 0, "size=256k").expect("a small file system");
        fill_the_disk(domain, &at);
    });
}

#[test]
fn a_journal_that_has_filled_its_disk_takes_messages_again_once_its_files_have_expired() {
    privileged(|| {
        let at = folder().join("aging");
        std::fs::create_dir_all(&at).expect("a folder can be made");
        mount("tmpfs", &at, 0, "size=256k").expect("a small file system");
        let (_context, node) = member(new_domain());
        let publisher = publisher(&node, "/t", latched(1));
        // Each message gets a file of its own, and the limit of bytes is never reached.
        let (bytes, age) = (Some(390_000), Some(std::time::Duration::from_secs(2)));
        let options = JournalOptions { folder: at, bytes, age, ..JournalOptions::default() };
        publisher.stream().make_journal(&options).expect("there is room");
        let is_published = || publisher.publish(&Bytes(vec![0; 50_000])).is_ok();
        shoal_test_support::until("the disk is full", || !is_published());
        shoal_test_support::until("old files make room", is_published);
    });
}

fn fill_the_disk(domain: usize, at: &Path) {
    let (_context, node) = member(domain);
    let publisher = publisher(&node, "/t", latched(1));
    let options = JournalOptions { folder: at.into(), ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("there is room");
    let there = reader(&node, "/t", everything_new());
    let long = |number: u8| Bytes(vec![number; 50_000]);
    let mut sent = 0;
    let error = loop {
        match publisher.publish(&long(sent + 1)) {
            Ok(number) => sent = number as u8,
            Err(error) => break error.to_string(),
        }
        assert!(sent < 10, "more than there is room for");
    };
    assert!(sent > 2 && error.contains("No space left") && error.contains(at.to_str().expect("text")), "{error}");
    assert!(publisher.publish(&long(99)).is_err(), "still full");
    assert_eq!(send(&publisher, "short"), u64::from(sent) + 1, "there is room for a short one");
    let expected: Vec<_> = (1..=sent).map(|number| long(number).0).chain([b"short".to_vec()]).collect();
    assert_eq!(take_all(&there), expected);
    assert_eq!(take_all(&reader(&node, "/t", everything())), expected);

    drop((publisher, there));
    mount("tmpfs", at, libc::MS_REMOUNT | libc::MS_RDONLY, "").expect("nobody writes there any more");
    let refused = crate::common::publisher(&node, "/t", latched(1)).stream().make_journal(&options);
    let refused = refused.expect_err("it is read-only").to_string();
    assert!(refused.contains("Read-only file system") && refused.contains(at.to_str().expect("text")), "{refused}");
}
