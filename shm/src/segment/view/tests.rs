//! Views (mappings of a peer's segment) in a process that locks its memory, and faults in a view that are not caused by
//! an edit (a write to the view's private copy).

use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;

use shoal_test_support::{Process, TempDir, isolated, watchdog};

use crate::segment::sys::page_size;
use crate::segment::{Segment, View};
use crate::sync::Ordering;
use crate::testing::{domain, role, role_root};

/// Enough pages that the kernel's read-ahead cannot hide a page that was not loaded.
const PAGES: usize = 1024;

fn page_faults() -> i64 {
    // SAFETY: a plain structure, for which zeros are valid, and which lives through the call.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        assert_eq!(libc::getrusage(libc::RUSAGE_THREAD, &mut usage), 0);
        usage.ru_minflt + usage.ru_majflt
    }
}

#[test]
fn a_process_that_locks_its_memory_fills_no_hole_and_reads_the_rest_without_a_page_fault() {
    isolated(|| {
        let (root, page) = (TempDir::in_shared_memory(), page_size());
        let dir = domain(&root);
        let segment = Segment::create(&dir, "a", PAGES * page).unwrap();
        let pages = || (0..PAGES).filter(|number| number / 128 % 2 == 1).map(|number| number * page);
        for at in pages() {
            segment.words(at, 1).unwrap()[0].store(7, Ordering::Relaxed);
        }
        for first in (0..PAGES).step_by(256) {
            assert!(segment.punch(first * page, 128 * page));
        }
        let blocks = || dir.path_of("a").metadata().unwrap().blocks();
        let before = blocks();
        // SAFETY: `mlockall` takes no pointer.
        if unsafe { libc::mlockall(libc::MCL_FUTURE) } != 0 {
            return println!("skipped: this user may not lock memory");
        }
        for open in [View::open, View::open_to_edit] {
            let faults_in_a_new_view = || {
                let view = open(&dir, "a").unwrap();
                assert_eq!(blocks(), before);
                let faults = page_faults();
                for at in pages() {
                    assert_eq!(view.words(at, 1).unwrap()[0].load(Ordering::Relaxed), 7);
                }
                page_faults() - faults
            };
            // The count includes faults in the test's own code, which is not locked. Those do not repeat, but a page
            // that `open` does not load faults in every view.
            let faults: Vec<i64> = std::iter::repeat_with(faults_in_a_new_view).take(3).collect();
            assert!(faults.contains(&0), "{faults:?}");
        }
    });
}

#[test]
#[ignore = "role"]
fn jumper() {
    let dir = domain(&role_root());
    let _segment = Segment::create(&dir, "a", page_size()).unwrap();
    let view = View::open_to_edit(&dir, "a").unwrap();
    // SAFETY: the view cannot be executed, so the call faults before it does anything. That is its purpose.
    unsafe {
        libc::setrlimit(libc::RLIMIT_CORE, &libc::rlimit { rlim_cur: 0, rlim_max: 0 });
        std::mem::transmute::<*const u8, extern "C" fn()>(view.bytes_ptr(0, 1).unwrap())();
    }
}

#[test]
fn a_jump_into_a_message_ends_the_process() {
    watchdog(60);
    let root = TempDir::in_shared_memory();
    assert_eq!(Process::start(&mut role("jumper", &root)).wait().signal(), Some(libc::SIGSEGV));
}
