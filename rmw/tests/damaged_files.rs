//! Somebody writes over the files of a domain, or cuts them short, while contexts use them.
//!
//! These tests have a program of their own, because a process that has lost a page never reads ahead again.

use std::fs::File;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::time::Duration;

use shoal_rmw::{Client, Error, History, Qos, Service, Subscription, Waitable, graph, wait};
use shoal_test_fixtures::loans::{LARGE, borrower, lender, send_loan, take_loan};
use shoal_test_fixtures::{self as common, *};
use shoal_test_support::patience;

/// Opens the files of the domain whose names contain `part`, for writing.
fn open(domain: usize, part: &str) -> Vec<File> {
    let root = std::env::var_os("SHOAL_DIR").expect("set with the first domain");
    let of_user = std::fs::read_dir(root).expect("a directory").flatten().next().expect("the directory of this user");
    let dir = of_user.path().join(domain.to_string());
    let named = files(domain).into_iter().filter(|name| name.contains(part)).map(|name| dir.join(name));
    let opened = named.map(|path| {
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).expect("our own file");
        File::options().read(true).write(true).open(path).expect("our own file")
    });
    opened.collect()
}

/// Where a segment has the word that leads to the payload of a sample.
fn chunk_word(segment: &[u8], sequence: u64) -> Option<usize> {
    let is_slot = |at: &usize| {
        let chunk = word(segment, at + 24);
        word(segment, *at) == sequence << 1 && chunk >> 31 & 1 == 1 && chunk >> 48 == 0
    };
    (0..segment.len() - 64).step_by(64).find(is_slot).map(|at| at + 24)
}

fn word(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}

/// Makes the second sample of the domain's only ring lead to the payload of the first.
fn name_the_first_chunk_twice(domain: usize) {
    let forged = open(domain, ".").into_iter().find_map(|segment| {
        let mut bytes = vec![0; usize::try_from(segment.metadata().expect("metadata").len()).expect("short")];
        segment.read_exact_at(&mut bytes, 0).expect("readable");
        let (first, second) = (chunk_word(&bytes, 1)?, chunk_word(&bytes, 2)?);
        segment.write_all_at(&bytes[first..first + 8], second as u64).ok()
    });
    forged.expect("a ring with two samples in it");
}

#[test]
fn memory_that_two_samples_name_is_on_loan_until_both_are_returned() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/twice", LARGE, depth(4));
    let subscription = borrower(&node(&b, "s"), "/twice", LARGE, depth(4));
    send_loan(&publisher, 1, LARGE);
    send_loan(&publisher, 2, LARGE);
    name_the_first_chunk_twice(domain);
    let held = [take_loan(&subscription, LARGE).expect("a loan"), take_loan(&subscription, LARGE).expect("a loan")];
    assert_eq!(held[0].at, held[1].at);
    subscription.return_loan(held[0].at).expect("on loan");
    for number in 0..20 {
        send_loan(&publisher, number, LARGE);
    }
    assert!(held[1].is_unchanged(), "still on loan");
    subscription.return_loan(held[1].at).expect("on loan a second time");
    assert!(subscription.return_loan(held[1].at).is_err());
}

#[test]
fn readers_and_holders_of_loans_survive_when_a_publishers_memory_is_cut_short() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = lender(&node(&a, "p"), "/cut", LARGE, depth(4));
    let subscription = borrower(&node(&b, "s"), "/cut", LARGE, depth(4));
    send_loan(&publisher, 1, LARGE);
    send_loan(&publisher, 2, LARGE);
    let held = take_loan(&subscription, LARGE).expect("a loan");
    for segment in &open(domain, ".") {
        segment.set_len(0).expect("cut");
    }
    assert!(!held.private && common::loans::read(held.at, LARGE).iter().all(|byte| *byte == 0), "read as zeros");
    assert!(take_loan(&subscription, LARGE).is_none(), "a sample that is gone");
    send_loan(&publisher, 3, LARGE);
    let _ = take_loan(&subscription, LARGE);
    subscription.return_loan(held.at).expect("on loan");
}

#[test]
fn each_call_fails_and_nobody_dies_when_the_registry_is_cut_short() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (publisher, subscription) =
        (publisher(&node(&a, "p"), "/t", depth(4)), subscription(&node(&b, "s"), "/t", depth(4)));
    send(&publisher, [1]);
    open(domain, "registry")[0].set_len(0).expect("cut");
    let _ = subscription.take(&mut |_| Ok(()));
    let _ = publisher.publish(&Bytes(vec![2]));
    for context in [&a, &b] {
        let refused = graph::node_names(context).expect_err("others are not seen any more");
        assert!(matches!(refused, Error::Damaged { .. }) && refused.to_string().contains("registry"), "{refused}");
    }
    assert!(matches!(publisher.publish(&Bytes(vec![3])), Err(Error::Damaged { .. })));
    let mut ready = [false];
    let _ = wait(&b, &[Waitable::Subscription(&subscription)], &mut ready, Some(Duration::from_millis(1)));
    a.shutdown().expect("shut down");
    drop((publisher, subscription, a, b));
    let names = graph::node_names(&context(domain)).expect("whoever joins when all are gone starts afresh");
    assert!(names.is_empty());
}

#[test]
fn a_wait_fails_and_does_not_sleep_for_ever_when_the_registry_is_cut_short() {
    for looked_before in [true, false] {
        let domain = domain();
        let context = context(domain);
        let subscription = subscription(&node(&context, "s"), "/t", depth(4));
        open(domain, "registry")[0].set_len(0).expect("cut");
        if looked_before {
            // Notices that the first page is gone.
            let _ = graph::node_names(&context);
        }
        let (done, ended) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let waited = wait(&context, &[Waitable::Subscription(&subscription)], &mut [false], None);
            let _ = done.send(waited.map_err(|error| error.to_string()));
        });
        let waited = ended.recv_timeout(patience()).expect("the wait ends");
        assert!(waited.expect_err("others are not heard any more").contains("registry"));
    }
}

#[test]
fn a_shutdown_ends_although_the_callback_thread_sleeps_in_a_registry_that_is_cut_short() {
    let domain = domain();
    let (context, other) = (context(domain), context(domain));
    let node = node(&context, "n");
    let subscription = subscription(&node, "/t", depth(4));
    let (told, calls) = std::sync::mpsc::channel();
    let callback = move |_| {
        let _ = told.send(this_thread());
    };
    subscription.on_new_message(Some(std::sync::Arc::new(callback))).expect("a callback can be set");
    let publisher = publisher(&common::node(&other, "o"), "/t", depth(4));
    send(&publisher, [1]);
    until_it_sleeps(calls.recv_timeout(patience()).expect("a call"));
    open(domain, "registry")[0].set_len(0).expect("cut");
    let (done, ended) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        drop((node, publisher, subscription));
        let _ = context.shutdown();
        drop(context);
        let _ = done.send(());
    });
    ended.recv_timeout(patience()).expect("the shutdown ends");
}

#[test]
fn items_do_not_count_as_done_when_the_table_of_their_queue_is_cut_short() {
    let keep_all = Qos { history: History::KeepAll, ..Qos::default() };
    let is_told = |error: Error| assert!(error.to_string().contains(".queue"), "{error}");
    // The table loses everything, or everything but its header; before a worker maps it, or afterwards.
    for (len, is_open) in [(0, true), (0, false), (64, true), (64, false)] {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let queue = publisher(&node(&a, "p"), "/work", keep_all);
        queue.stream().make_queue(4, Duration::from_secs(3600)).expect("a queue");
        for item in 1..=3 {
            assert!(send(&queue, [item]) > 0);
        }
        let join = || {
            let worker = subscription(&node(&b, "w"), "/work", keep_all);
            worker.work_queue().share().expect("it is reliable and KEEP_ALL");
            worker
        };
        let claim = |worker: &Subscription| {
            worker.work_queue().claim(&mut |_| Ok(())).map(|claimed| claimed.map(|(_, item)| item))
        };
        let early = is_open.then(join);
        let held = early.as_ref().map(|worker| claim(worker).expect("it is whole").expect("an item"));
        open(domain, ".queue")[0].set_len(len).expect("cut");
        let worker = early.unwrap_or_else(join);
        assert!(worker.has_data(), "waits end, so that somebody is told");
        is_told(claim(&worker).expect_err("nobody knows what is done"));
        if let Some(item) = held {
            is_told(worker.work_queue().acknowledge(&item).expect_err("nobody would know"));
        }
        let refused = (4..=5).find_map(|item| queue.publish(&Bytes(vec![item])).err());
        is_told(refused.expect("there is no room for five"));
        queue.stream().finish().expect("it finishes");
        assert_eq!(worker.streams().take_event().expect("it lives"), None, "it is not read to its end");
    }
}

#[test]
fn a_worker_is_told_once_of_each_queue_whose_table_is_cut_short() {
    let keep_all = Qos { history: History::KeepAll, ..Qos::default() };
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let worker = subscription(&node(&b, "w"), "/work", keep_all);
    worker.work_queue().share().expect("it is reliable and KEEP_ALL");
    let node = node(&a, "p");
    let queues = [(); 3].map(|()| {
        let queue = publisher(&node, "/work", keep_all);
        queue.stream().make_queue(4, Duration::from_secs(3600)).expect("a queue");
        queue
    });
    let (told, calls) = std::sync::mpsc::channel();
    let callback = move |count| {
        let _ = told.send(count);
    };
    worker.on_new_message(Some(std::sync::Arc::new(callback))).expect("a callback can be set");
    let next = || calls.recv_timeout(patience()).expect("a call");
    let claim = || worker.work_queue().claim(&mut |_| Ok(())).map(|claimed| claimed.map(|(_, item)| item));
    let [first, second, _] = &queues;
    send(first, [1]);
    assert_eq!(next(), 1);
    send(second, [1]);
    assert_eq!(next(), 1);
    // The table of the queue without items is cut too. Nobody misses anything there.
    for table in &open(domain, ".queue") {
        table.set_len(0).expect("cut");
    }
    let mut told = Vec::new();
    for _ in 0..2 {
        assert_eq!(next(), 1, "whoever claims now is told");
        assert!(worker.has_data());
        told.push(claim().expect_err("nobody knows what is done").to_string());
    }
    assert!(told[0] != told[1] && told.iter().all(|told| told.contains(".queue")), "each once: {told:?}");
    assert!(!worker.has_data() && claim().expect("it was told").is_none());
    assert_eq!(worker.streams().take_event().expect("it lives"), None, "no stream was read to its end");
    drop(queues);
    assert!(files(domain).iter().all(|name| !name.contains(".queue")), "{:?}", files(domain));
    assert!(calls.try_recv().is_err());
}

#[test]
fn clients_get_their_answers_although_the_profiles_in_the_registry_were_forged() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let service = service(&node(&a, "s"), "/s");
    let (c, honest) = (node(&b, "c"), client(&node(&b, "c"), "/s"));
    answer(&service, &honest);
    let registry = open(domain, "registry").remove(0);
    for qos in (0..SLOTS).map(|slot| HOT_AT + slot * 64 + 40) {
        let mut word = [0; 8];
        registry.read_exact_at(&mut word, qos).expect("reserved");
        word[2] |= 2;
        registry.write_all_at(&word, qos).expect("reserved");
    }
    let _newcomer = client(&c, "/s");
    answer(&service, &honest);
}

/// Sends a request and checks that the client gets its answer.
fn answer(service: &Service, client: &Client) {
    let sent = client.send(&Bytes(vec![1])).expect("sending works");
    let asked = service.take(&mut |_| Ok(())).expect("taking works").expect("a request");
    service.respond(asked.client, asked.sequence, &Bytes(vec![2])).expect("responding works");
    let answered = client.take(&mut |_| Ok(())).expect("taking works");
    assert_eq!(answered.map(|info| info.sequence), Some(sent));
}

/// Overwrites the head of every data writer of a domain.
fn forge_heads(domain: usize, head: u64) {
    let registry = open(domain, "registry").remove(0);
    for at in (0..SLOTS).map(|slot| HOT_AT + slot * 64 + 16) {
        registry.write_all_at(&head.to_le_bytes(), at).expect("reserved");
    }
}

#[test]
fn a_forged_head_neither_ends_a_reader_nor_makes_it_count_for_ever() {
    for head in [u64::MAX, 1 << 62] {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let keep_all = Qos { history: History::KeepAll, ..Qos::default() };
        let queue = publisher(&node(&a, "p"), "/work", keep_all);
        queue.stream().make_queue(4, Duration::from_secs(1)).expect("a queue");
        let (worker, plain) =
            (subscription(&node(&b, "w"), "/work", keep_all), subscription(&node(&b, "s"), "/t", depth(4)));
        worker.work_queue().share().expect("it is reliable and KEEP_ALL");
        let other = publisher(&node(&a, "q"), "/t", depth(4));
        send(&queue, [1]);
        send(&other, [1]);
        assert!(worker.has_data() && plain.has_data());
        forge_heads(domain, head);
        for _ in 0..10 {
            let _ =
                (worker.work_queue().claim(&mut |_| Ok(())), worker.has_data(), plain.has_data(), plain.bounds().lag());
            let _ = plain.take(&mut |_| Ok(()));
        }
    }
}

/// Sends two long messages, and cuts the file in the middle of the second one after the first was taken.
fn cut_under_an_unread_message(take: fn(&Subscription) -> Option<Vec<u8>>) {
    const LONG: usize = 1 << 20;
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "p"), "/cut", depth(4));
    let subscription = subscription(&node(&context(domain), "s"), "/cut", depth(4));
    send(&publisher, vec![1; LONG]);
    assert_eq!(take(&subscription).map(|body| body.len()), Some(LONG));
    send(&publisher, vec![2; LONG]);
    let cut = open(domain, ".").into_iter().find_map(|segment| {
        let mut bytes = vec![0; usize::try_from(segment.metadata().expect("metadata").len()).expect("short")];
        segment.read_exact_at(&mut bytes, 0).expect("readable");
        let start = bytes.windows(64).position(|window| window == [2; 64])?;
        segment.set_len((start + LONG / 2) as u64).ok()
    });
    cut.expect("a file with the second message");
    assert_eq!((take(&subscription).map(|body| body.len()), subscription.fates().lost), (None, 1));
}

#[test]
fn a_message_whose_file_was_cut_is_lost_and_not_copied() {
    cut_under_an_unread_message(|subscription| take(subscription).map(|(body, _)| body));
}

#[test]
fn a_message_whose_file_was_cut_is_lost_and_not_held() {
    cut_under_an_unread_message(|subscription| {
        let mut body = None;
        let taken = subscription.take_held(1, &mut |message, _| {
            body = Some(bytes(message));
            Ok(())
        });
        taken.expect("the context lives").and(body)
    });
}
