//! Processes that lock their memory, as real-time ones do. The kernel then reads in every page that they map.

use crate::common::*;
use shoal_rmw::{Context, ContextOptions};
use shoal_test_support::{Process, listen, parameter, run, say};

/// Locks the memory of this process, if it may.
fn lock() -> bool {
    // SAFETY: takes no pointer.
    unsafe { libc::mlockall(libc::MCL_CURRENT | libc::MCL_FUTURE) == 0 }
}

/// A process that uses a domain as nodes do. It locks its memory "before" or "after" it joins, or "never".
#[test]
#[ignore = "role"]
fn child() {
    let when: String = parameter("SHOAL_TEST_LOCK");
    let may = when != "before" || lock();
    let context = context(parent_domain());
    let node = node(&context, "c");
    let history = subscription(&node, "/map", latched(3));
    assert_eq!(take_all(&history), [vec![1; 5000], vec![2; 5000], vec![3; 5000]]);
    let may = may && (when != "after" || lock());
    // More than the registry had room for when the others joined.
    let publishers: Vec<_> = (0..200).map(|_| publisher(&node, "/t", depth(1))).collect();
    let subscription = subscription(&node, "/t", depth(200));
    for publisher in &publishers {
        assert!(send(publisher, vec![4; 50_000]) > 0);
    }
    assert_eq!(take_all(&subscription).len(), 200);
    say(if may { "done" } else { "refused" });
    // Stays until the test has looked.
    listen();
}

/// How many bytes of shared memory a domain takes when one of its processes locks its memory. `None` if the process may
/// not lock memory.
fn usage_with_a_process_that_locks(when: &str) -> Option<u64> {
    let domain = domain();
    let context = context(domain);
    let node = node(&context, "p");
    let map = publisher(&node, "/map", latched(3));
    for number in 1..=3 {
        assert!(send(&map, vec![number; 5000]) > 0);
    }
    let mut child = Process::start(child_process("locked_memory::child", domain).env("SHOAL_TEST_LOCK", when));
    let answer = child.hear();
    let usage = usage(domain);
    // The context that was there before finds the entries of the other process.
    assert_eq!(subscription(&node, "/t", depth(1)).matched_publishers().expect("it lives"), 200);
    child.finish();
    (answer.expect("it did its work") == "done").then_some(usage)
}

#[test]
fn a_process_that_locks_its_memory_takes_no_more_shared_memory() {
    let usual = usage_with_a_process_that_locks("never");
    for when in ["before", "after"] {
        match usage_with_a_process_that_locks(when) {
            Some(usage) => {
                println!("{usage} bytes, locked {when} it joined; {usual:?} without");
                assert_eq!(Some(usage), usual);
            }
            None => println!("skipped: this user may not lock that much memory"),
        }
    }
}

/// Limits locked memory to at most 16 MiB. The limit then holds for this thread although it may belong to root.
fn may_lock_little() {
    const WITHOUT_LIMIT: u32 = 1 << 14;
    // The version and "this thread", then the rights, of which the effective ones come first.
    let (mut header, mut rights) = ([0x2008_0522_u32, 0], [0_u32; 6]);
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: plain structures of the sizes that the kernel knows for this version; they live through the calls.
    unsafe {
        assert_eq!(libc::syscall(libc::SYS_capget, header.as_mut_ptr(), rights.as_mut_ptr()), 0);
        rights[0] &= !WITHOUT_LIMIT;
        assert_eq!(libc::syscall(libc::SYS_capset, header.as_mut_ptr(), rights.as_ptr()), 0);
        assert_eq!(libc::getrlimit(libc::RLIMIT_MEMLOCK, &mut limit), 0);
        limit.rlim_max = limit.rlim_max.min(16 << 20);
        limit.rlim_cur = limit.rlim_max;
        assert_eq!(libc::setrlimit(libc::RLIMIT_MEMLOCK, &limit), 0);
        assert_eq!(libc::mlockall(libc::MCL_FUTURE), 0);
    }
}

/// A process that may not lock enough memory.
#[test]
#[ignore = "role"]
fn poor_child() {
    let domain_id = parent_domain();
    may_lock_little();
    let refused = Context::new(ContextOptions::new(domain_id));
    println!("{}", refused.err().expect("it cannot lock a registry"));
}

#[test]
fn a_process_that_may_not_lock_enough_is_told_so() {
    let text = run(&mut child_process("poor_child", domain()));
    assert!(text.contains("mlockall") && text.contains("ulimit -l"), "{text}");
}
