//! Somebody removes the files of a domain while nodes use them, as systemd does when a user logs out.
//!
//! A test that removes the files of its whole process, or reads its log, has a process of its own.

use std::ffi::CString;
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::common::*;
use crate::memory::shortage::in_small_memory;
use nix::unistd::{geteuid, seteuid};
use shoal_rmw::{Context, Waitable, graph, wait};
use shoal_test_support::{Process, Right, domain_root, isolated, listen, may, mount, own_mounts, privileged, say};

/// The word of a registry with the time of the last sweep for dead processes. A sweep also notices removed files.
struct LastSweep(File);

impl LastSweep {
    const AT: u64 = 16 * 8;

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

/// This context removes its files itself.
fn who_leaves_as_the_last_one_says_nothing() {
    let context = context(domain());
    let graph_guard = node(&context, "n").graph_guard().clone();
    LastSweep::of(&context).clear();
    drop((context, graph_guard));
    assert_eq!(logged::said().len(), 0);
}

#[test]
fn a_node_whose_files_were_removed_logs_once_what_happened_and_what_to_do() {
    if !shoal_test_support::has_ample_shared_memory() {
        return println!("skipped: /dev/shm has less than 1 GiB");
    }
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

/// Removes the files of a domain whose names `is_wanted` picks.
fn remove(context: &Context, is_wanted: impl Fn(&str) -> bool) {
    let names = context.dir().names().expect("the directory can be read");
    for name in names.iter().filter(|name| is_wanted(name)) {
        context.dir().unlink(name).expect("it is there");
    }
}

fn node_names(context: &Arc<Context>) -> usize {
    graph::node_names(context).expect("it lives").len()
}

/// A process with a latched message. For each line, it publishes and says what it has logged.
#[test]
#[ignore = "role"]
fn survivor() {
    logged::listen();
    let publisher = publisher(&node(&context(parent_domain()), "survivor"), "/t", latched(1));
    send(&publisher, [1]);
    say("ready");
    while listen().is_some() {
        send(&publisher, [2]);
        say(format!("{:?}", logged::said()));
    }
}

fn start_survivor(domain: usize) -> Process {
    let survivor = start_child("removed_files::survivor", domain);
    survivor.hears("ready");
    survivor
}

#[test]
fn a_newcomer_joins_the_nodes_whose_registry_or_lock_file_was_removed() {
    watchdog();
    for removed in [&["registry"][..], &["lock"], &["lock", "registry"]] {
        let domain = domain();
        let mut survivor = start_survivor(domain);
        remove(&context(domain), |name| removed.contains(&name));
        let newcomer = context(domain);
        let path = newcomer.dir().path().to_owned();
        let subscription = subscription(&node(&newcomer, "newcomer"), "/t", latched(1));
        assert_eq!(take_all(&subscription), [[1]], "{removed:?}");
        assert!(survivor.ask("publish").contains("New nodes still join"), "{removed:?}");
        survivor.finish();
        // A newcomer passes the files on as well.
        assert_eq!(node_names(&context(domain)), 1, "{removed:?}");
        drop((subscription, newcomer));
        assert!(!path.exists(), "{removed:?}: the last survivor has left files");
    }
}

#[test]
fn a_newcomer_gets_the_history_of_a_stopped_node_whose_directory_was_removed() {
    isolated(|| {
        logged::listen();
        // The domain's directory, that of the user, and SHOAL_DIR.
        for level in 0..3 {
            let domain = domain();
            let mut survivor = start_survivor(domain);
            let old = node(&context(domain), "old");
            let path = old.context().dir().path().to_owned();
            // A second logout removes what has been created since the first.
            for newest in [1, 2] {
                survivor.signal(libc::SIGSTOP);
                assert!(survivor.stops());
                std::fs::remove_dir_all(path.ancestors().nth(level).expect("a directory")).expect("ours");
                std::fs::create_dir_all(domain_root()).expect("ours");
                let new = node(&context(domain), "new");
                let readers = [&new, &old].map(|node| subscription(node, "/t", latched(1)));
                assert_eq!(readers.each_ref().map(|reader| take_all(reader)), [[[newest]], [[newest]]], "{level}");
                survivor.signal(libc::SIGCONT);
                assert!(survivor.ask("publish").contains("New nodes still join"), "{level}");
                assert_eq!(take_all(&readers[0]), [[2]]);
                // Each side creates files.
                for (from, to) in [(&old, &new), (&new, &old)] {
                    let (map, viewer) = (publisher(from, "/map", depth(1)), subscription(to, "/map", depth(1)));
                    send(&map, vec![3; 1 << 20]);
                    assert_eq!(take_all(&viewer), [vec![3; 1 << 20]], "{level}");
                }
                assert!(!old.context().is_cut_off());
            }
            survivor.finish();
            drop(old);
            assert!(!path.exists(), "{level}: the last survivor has left files");
        }
        assert!(logged::said().iter().all(|line| line.contains("New nodes still join")), "{:?}", logged::said());
    });
}

/// A process that waits for messages until it has logged something.
#[test]
#[ignore = "role"]
fn spinner() {
    logged::listen();
    let context = context(parent_domain());
    say("ready");
    while logged::said().is_empty() {
        wait(&context, &[], &mut [], Some(Duration::from_millis(50))).expect("waiting works");
    }
    say(logged::said()[0].contains("renamed, or hidden by a mount"));
}

/// `hide` gets the directory of a domain with a publishing and a spinning process.
fn both_sides_log_a_second_domain(hide: impl FnOnce(&Path)) {
    let domain = domain();
    let before = logged::said().len();
    let survivor = start_survivor(domain);
    let spinner = start_child("removed_files::spinner", domain);
    spinner.hears("ready");
    let path = context(domain).dir().path().to_owned();
    hide(&path);
    let _newcomers = [context(domain), context(domain)];
    let told = survivor.ask("publish");
    assert!(told.contains("renamed, or hidden by a mount"), "{told}");
    spinner.hears("true");
    let said = &logged::said()[before..];
    assert!(said.len() == 2 && said.iter().all(|line| line.contains("second domain")), "{said:?}");
    assert!(shoal_registry::has_survivors(&path, None), "`doctor` and `why` find nothing");
}

#[test]
fn both_sides_log_a_second_domain_beside_nodes_whose_directory_was_renamed() {
    isolated(|| {
        logged::listen();
        for level in 0..2 {
            both_sides_log_a_second_domain(|path| {
                let folder = path.ancestors().nth(level).expect("a directory");
                std::fs::rename(folder, folder.with_file_name("old")).expect("ours");
            });
        }
    });
}

#[test]
fn both_sides_log_a_second_domain_beside_nodes_whose_directory_was_mounted_over() {
    privileged(|| {
        logged::listen();
        // In two new file systems, the two lock files may have the same inode number.
        let cover = || mount("tmpfs", domain_root(), 0, "size=16m").expect("a file system");
        cover();
        both_sides_log_a_second_domain(|_| cover());
    });
}

#[test]
fn both_sides_log_a_second_domain_beside_nodes_whose_file_system_was_unmounted() {
    in_small_memory(|_| {
        logged::listen();
        both_sides_log_a_second_domain(|_| {
            let root = CString::new(domain_root().as_os_str().as_bytes()).expect("no NUL");
            // SAFETY: the string lives through the call.
            assert_eq!(unsafe { libc::umount2(root.as_ptr(), libc::MNT_DETACH) }, 0);
        });
    });
}

#[test]
fn a_process_that_changes_its_own_root_or_mounts_is_not_cut_off() {
    in_small_memory(|domain| {
        let context = context(domain);
        let changes: [fn() -> std::io::Result<()>; 2] = [
            || std::os::unix::fs::chroot(domain_root()),
            || own_mounts().and_then(|()| mount("tmpfs", domain_root(), 0, "size=1m")),
        ];
        for change in changes {
            let context = context.clone();
            let confined = std::thread::spawn(move || {
                // SAFETY: takes no pointer. It keeps the change from the other threads.
                assert_eq!(unsafe { libc::unshare(libc::CLONE_FS) }, 0);
                change().expect("this user may mount");
                context.is_cut_off()
            });
            assert!(!confined.join().expect("no panic"));
        }
    });
}

#[test]
fn a_reader_that_has_changed_its_user_logs_why_it_gets_nothing() {
    isolated(|| {
        logged::listen();
        let domain = domain();
        let publisher = publisher(&node(&context(domain), "p"), "/t", depth(1));
        let context = context(domain);
        let subscription = subscription(&node(&context, "s"), "/t", depth(1));
        send(&publisher, [1]);
        if !may(Right::OtherUsers) {
            return;
        }
        let user = geteuid();
        seteuid(1234.into()).expect("root");
        assert_eq!(take_all(&subscription).len(), 0);
        wait(&context, &[], &mut [], Some(Duration::ZERO)).expect("waiting works");
        let said = logged::said();
        assert!(said.len() == 2 && said[0].contains("/t has lost") && said[1].contains("changes its user"), "{said:?}");
        assert!(!context.is_cut_off(), "no file was removed");
        seteuid(user).expect("it is the real user");
    });
}

#[test]
fn a_reader_gets_the_messages_of_files_that_were_removed() {
    let domain = domain();
    let _survivor = start_survivor(domain);
    let newcomer = context(domain);
    remove(&newcomer, |name| name.contains('.'));
    assert_eq!(take_all(&subscription(&node(&newcomer, "newcomer"), "/t", latched(1))), [[1]]);
}

#[test]
fn reader_and_publisher_log_that_the_files_with_the_messages_were_removed_if_the_reader_cannot_reach_them() {
    privileged(|| {
        logged::listen();
        let domain = domain();
        let survivor = start_survivor(domain);
        let newcomer = context(domain);
        // As in another PID namespace.
        mount("tmpfs", Path::new(&format!("/proc/{}", survivor.id())), 0, "").expect("an empty folder");
        remove(&newcomer, |name| name.contains('.'));
        let subscription = subscription(&node(&newcomer, "newcomer"), "/t", latched(1));
        assert_eq!(take_all(&subscription).len(), 0);
        wait(&newcomer, &[], &mut [], Some(Duration::ZERO)).expect("waiting works");
        let said = logged::said();
        assert!(said.len() == 2 && said[0].contains("/t has lost"), "{said:?}");
        assert!(said[1].contains("messages of another process"), "{said:?}");
        assert!(survivor.ask("publish").contains("messages of this process were removed"));
    });
}

#[test]
fn no_context_counts_as_dead_because_its_lock_file_was_removed() {
    watchdog();
    let domain = domain();
    // The contexts after the first 64 have the file `lock.1`.
    let mut nodes: Vec<_> = (0..66).map(|_| node(&context(domain), "n")).collect();
    let first = nodes[0].context().clone();
    let last_sweep = LastSweep::of(&first);
    remove(&first, |name| name == "lock.1");
    last_sweep.clear();
    assert_eq!(node_names(&first), 66);
    nodes.push(node(&context(domain), "later"));
    last_sweep.clear();
    assert_eq!(node_names(&first), 67);
}
