//! Somebody removes the files of a domain while nodes use them, as systemd does when a user logs out.
//!
//! This test removes the files of its whole process and reads its log, so it has a process of its own.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use crate::common::*;
use shoal_rmw::{graph, wait, Context, Waitable};
use shoal_test_support::{domain_root, isolated};

/// The word of a registry with the time of the last sweep for dead processes. A sweep also notices removed files.
struct LastSweep(File);

impl LastSweep {
    const AT: u64 = 24 * 8;

    fn of(context: &Context) -> LastSweep {
        LastSweep(File::options().read(true).write(true).open(context.dir().path_of("registry")).expect("the registry"))
    }

    /// Makes the next sweep due at once.
    fn clear(&self) {
        self.0.write_all_at(&[0; 8], Self::AT).expect("the word can be written");
    }

    fn is_set(&self) -> bool {
        let mut word = [0; 8];
        self.0.read_exact_at(&mut word, Self::AT).expect("the word can be read");
        word != [0; 8]
    }
}

/// This context removes its files itself, and a callback may still be running.
fn who_leaves_as_the_last_one_says_nothing() {
    let context = context(domain());
    let node = node(&context, "n");
    let last_sweep = LastSweep::of(&context);
    context.shutdown().expect("it lives");
    last_sweep.clear();
    let items = [Waitable::Guard(node.graph_guard())];
    wait(&context, &items, &mut [false], Some(Duration::from_millis(1))).expect("waiting works");
    assert_eq!(logged::said().len(), 0);
}

#[test]
fn a_node_whose_files_were_removed_logs_once_what_happened_and_what_to_do() {
    isolated(|| {
        logged::listen();
        who_leaves_as_the_last_one_says_nothing();
        let context = context(domain());
        let node = node(&context, "n");
        let (publisher, subscription) = (publisher(&node, "/t", depth(5)), subscription(&node, "/t", depth(5)));
        send(&publisher, [1]);
        assert_eq!(take_all(&subscription), [[1]]);
        let last_sweep = LastSweep::of(&context);
        std::fs::remove_dir_all(domain_root()).expect("ours");
        // Executors wait for changes of the graph now and then.
        while logged::said().is_empty() {
            let items = [Waitable::Guard(node.graph_guard())];
            wait(&context, &items, &mut [false], Some(Duration::from_secs(1))).expect("waiting works");
        }
        for _ in 0..3 {
            last_sweep.clear();
            graph::node_names(&context).expect("it lives");
            assert!(last_sweep.is_set(), "reading the graph sweeps");
        }
        let said = logged::said();
        assert!(
            said.len() == 1 && said[0].contains("removed") && said[0].contains("start all of them again"),
            "{said:?}"
        );
        send(&publisher, [2]);
        assert_eq!(take_all(&subscription), [[2]], "who has read from a publisher goes on to");
        let error = publisher.publish(&Bytes(vec![0; 100 << 20])).expect_err("no file can be made").to_string();
        assert!(error.contains("removed") && error.contains("start all of them again"), "{error}");
    });
}
