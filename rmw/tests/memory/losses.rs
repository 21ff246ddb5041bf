//! Each loss that QoS did not ask for is logged with its cause, at a bounded rate, and not by a real-time thread.

use std::sync::{Arc, Mutex};
use std::thread::ThreadId;

use shoal_rmw::{KEEP_ALL_DEPTH, Subscription, SubscriptionOptions};
use shoal_test_support::{Right, domain_root, isolated, may, mount, privileged, until};

use super::shortage::{film, in_small_memory, numbers, process};
use crate::common::events::lost;
use crate::common::queues::keep_all;
use crate::common::*;

fn lines_about(topic: &str) -> Vec<String> {
    logged::said().into_iter().filter(|line| line.contains(topic)).collect()
}

#[test]
fn a_shortage_is_logged_at_its_first_loss_and_at_the_end() {
    in_small_memory(|domain| {
        logged::listen();
        let camera = publisher(&process(domain), "/image", depth(10));
        let detector = subscription(&process(domain), "/image", depth(10));
        for _ in 0..3 {
            film(&camera, 1..=8);
            assert_eq!(numbers(&detector), [6, 7, 8]);
        }
        let [line] = &lines_about("/image")[..] else { panic!("{:?}", logged::said()) };
        assert!(line.contains("(5 so far), because shared memory was short"), "{line}");
        assert!(line.ends_with(&format!("make the file system of {} larger", domain_root().display())), "{line}");
        assert_eq!(lost(&detector), 15);
        drop(detector);
        assert_eq!(lines_about("/image")[1..], [line.replace("(5 so far)", "(15 so far)")]);
    });
}

#[test]
fn a_loss_that_another_thread_was_to_log_is_logged_when_its_subscription_ends() {
    in_small_memory(|domain| {
        logged::listen();
        let camera = publisher(&process(domain), "/image", depth(10));
        let detector = subscription(&process(domain), "/image", depth(10));
        film(&camera, 1..=8);
        // On one CPU, the logging thread does not run before the real-time thread sleeps.
        bind_to_one_cpu();
        if !become_real_time() {
            return;
        }
        assert_eq!(numbers(&detector), [6, 7, 8]);
        drop(detector);
        until("the loss is logged", || !lines_about("/image").is_empty());
        let [line] = &lines_about("/image")[..] else { panic!("{:?}", logged::said()) };
        assert!(line.contains("(5 so far), because shared memory was short"), "{line}");
    });
}

#[test]
fn a_loss_that_another_thread_was_to_log_is_logged_before_its_context_ends() {
    in_small_memory(|domain| {
        logged::listen();
        let camera = publisher(&process(domain), "/image", depth(10));
        let detector = subscription(&process(domain), "/image", depth(10));
        film(&camera, 1..=8);
        bind_to_one_cpu();
        if !become_real_time() {
            return;
        }
        assert_eq!(numbers(&detector), [6, 7, 8]);
        drop(detector);
        assert_eq!(lines_about("/image").len(), 1);
    });
}

pub fn become_real_time() -> bool {
    let is_allowed = may(Right::RealTime);
    if is_allowed {
        let priority = libc::sched_param { sched_priority: 1 };
        // SAFETY: the parameter lives through the call.
        assert_eq!(unsafe { libc::sched_setscheduler(0, libc::SCHED_FIFO, &priority) }, 0);
    }
    is_allowed
}

#[test]
fn a_publisher_limits_an_expendable_backlog_below_its_share_and_says_so() {
    privileged(|| {
        let domain = domain();
        mount("tmpfs", domain_root(), 0, "size=2g").expect("a large file system");
        logged::listen();
        let stopped = subscription(&process(domain), "/image", depth(KEEP_ALL_DEPTH));
        let camera = publisher(&process(domain), "/image", depth(5));
        let image = Bytes(vec![1; 16 << 20]);
        for _ in 0..24 {
            camera.publish(&image).expect("there is room");
        }
        assert!(usage(domain) < 300 << 20, "{} bytes", usage(domain));
        until("the warning", || lines_about("/image").iter().any(|line| line.contains("It now drops the oldest")));
        let taken = std::iter::from_fn(|| stopped.take(&mut |_| Ok(())).expect("no error")).count() as u64;
        assert!(taken >= 12 && taken + lost(&stopped) == 24, "{taken}");
    });
}

#[test]
fn what_the_depth_replaces_is_not_logged() {
    isolated(|| {
        logged::listen();
        let node = process(domain());
        let (talker, listener) = (publisher(&node, "/text", depth(1)), subscription(&node, "/text", depth(1)));
        for number in 1..=3 {
            send(&talker, [number]);
        }
        assert_eq!((numbers(&listener), logged::said()), (vec![3], vec![]));
    });
}

#[test]
fn a_full_keep_all_queue_is_not_blamed_on_shared_memory() {
    privileged(|| {
        mount("tmpfs", domain_root(), 0, "size=1g").expect("a large file system");
        logged::listen();
        let node = process(domain());
        let (talker, listener) = (publisher(&node, "/text", depth(1)), subscription(&node, "/text", keep_all()));
        for _ in 0..65_536 + 2 {
            send(&talker, [1]);
        }
        assert!(take(&listener).is_some());
        let [line] = &lines_about("/text")[..] else { panic!("{:?}", logged::said()) };
        assert!(line.contains("(2 so far), because more came than its queue holds"), "{line}");
    });
}

#[test]
fn a_recorder_counts_what_exceeds_the_longest_queue_as_lost() {
    privileged(|| {
        mount("tmpfs", domain_root(), 0, "size=1g").expect("a large file system");
        logged::listen();
        let node = process(domain());
        let talker = publisher(&node, "/text", depth(1));
        let options = SubscriptionOptions { expects_all: true, ..SubscriptionOptions::default() };
        let recorder =
            Subscription::new(&node, "/text", bytes_type(), depth(KEEP_ALL_DEPTH), options).expect("it joins");
        for _ in 0..KEEP_ALL_DEPTH + 2 {
            send(&talker, [1]);
        }
        assert!(take(&recorder).is_some());
        assert_eq!(lost(&recorder), 2);
        let [line] = &lines_about("/text")[..] else { panic!("{:?}", logged::said()) };
        assert!(line.contains("(2 so far), because more came than its queue holds"), "{line}");
    });
}

/// Notes which threads have logged.
struct Threads(Arc<Mutex<Vec<ThreadId>>>);

impl log::Log for Threads {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, _: &log::Record<'_>) {
        self.0.lock().expect("no thread panics").push(std::thread::current().id());
    }

    fn flush(&self) {}
}

#[test]
fn another_thread_logs_for_a_real_time_thread() {
    in_small_memory(|domain| {
        let threads = Arc::new(Mutex::new(Vec::new()));
        log::set_logger(Box::leak(Box::new(Threads(threads.clone())))).expect("the only one");
        log::set_max_level(log::LevelFilter::Warn);
        let camera = publisher(&process(domain), "/image", depth(10));
        let detector = subscription(&process(domain), "/image", depth(10));
        film(&camera, 1..=8);
        if !become_real_time() {
            return;
        }
        assert_eq!(numbers(&detector), [6, 7, 8]);
        until("the loss is logged", || !threads.lock().expect("no thread panics").is_empty());
        assert!(!threads.lock().expect("no thread panics").contains(&std::thread::current().id()));
    });
}
