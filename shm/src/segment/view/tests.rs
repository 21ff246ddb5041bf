//! Views in a process that locks its memory, and faults in a view that are no edit.

use std::os::unix::fs::MetadataExt;
use std::os::unix::process::ExitStatusExt;

use crate::segment::sys::page_size;
use crate::segment::{Access, DomainDir, Segment, View};
use crate::sync::Ordering;
use crate::testing::{role, role_root, watched, Killed, Scratch};

/// Enough that the kernel's loading of neighbouring pages does not hide a page that was not loaded.
const PAGES: usize = 1024;

const REFUSED: &str = "this user may not lock memory";

fn page_faults() -> i64 {
    // SAFETY: a plain structure, for which zeros are valid, and which lives through the call.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        assert_eq!(libc::getrusage(libc::RUSAGE_THREAD, &mut usage), 0);
        usage.ru_minflt + usage.ru_majflt
    }
}

/// In a role: its domain.
fn domain() -> Option<DomainDir> {
    Some(DomainDir::open_or_create(&role_root()?, Access::Owner, "7").unwrap())
}

#[test]
fn a_process_that_locks_its_memory_fills_no_hole_and_reads_the_rest_without_a_page_fault() {
    watched(|| {
        let scratch = Scratch::new();
        let ended = role("segment::view::tests::locker", scratch.path(), &[]).output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        if String::from_utf8_lossy(&ended.stdout).contains(REFUSED) {
            println!("skipped: {REFUSED}");
        }
    });
}

#[test]
#[ignore = "role"]
fn locker() {
    let (Some(dir), page) = (domain(), page_size()) else { return };
    let segment = Segment::create(&dir, "a", PAGES * page).unwrap();
    let pages = || (0..PAGES).filter(|number| number / 128 % 2 == 1).map(|number| number * page);
    pages().for_each(|at| segment.words(at, 1).unwrap()[0].store(7, Ordering::Relaxed));
    (0..PAGES).step_by(256).for_each(|first| assert!(segment.punch(first * page, 128 * page)));
    let blocks = || dir.path_of("a").metadata().unwrap().blocks();
    let before = blocks();
    // SAFETY: takes no pointer.
    if unsafe { libc::mlockall(libc::MCL_FUTURE) } != 0 {
        return println!("{REFUSED}");
    }
    for open in [View::open, View::open_to_edit] {
        let view = open(&dir, "a").unwrap();
        assert_eq!(blocks(), before);
        let read = |at| assert_eq!(view.words(at, 1).unwrap()[0].load(Ordering::Relaxed), 7);
        // This loads the code.
        pages().take(1).for_each(read);
        let faults = page_faults();
        pages().for_each(read);
        assert_eq!(page_faults(), faults);
    }
}

#[test]
#[ignore = "role"]
fn jumper() {
    let Some(dir) = domain() else { return };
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
    let scratch = Scratch::new();
    let mut jumper = Killed(role("segment::view::tests::jumper", scratch.path(), &[]).spawn().unwrap());
    let since = std::time::Instant::now();
    while jumper.0.try_wait().unwrap().is_none() {
        assert!(since.elapsed().as_secs() < 30, "watchdog: the process faults for ever");
        std::thread::yield_now();
    }
    assert_eq!(jumper.0.wait().unwrap().signal(), Some(libc::SIGSEGV));
}
