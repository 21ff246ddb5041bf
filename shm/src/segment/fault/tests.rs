use crate::segment::sys::page_size;
use crate::segment::{DomainDir, OpenError, Segment, View};
use crate::sync::Ordering;
use crate::testing::{domain, role, role_root};
use shoal_test_support::{TempDir, mount, privileged, watchdog};
use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;

const PAGES: usize = 4;

/// The length of the tests' segments, in bytes.
fn length() -> usize {
    PAGES * page_size()
}

/// Truncates a file. The file is read-only, but its owner may change the mode.
fn cut(dir: &DomainDir, name: &str, len: u64) {
    let path = dir.path_of(name);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    File::options().write(true).open(path).unwrap().set_len(len).unwrap();
}

/// The first word of each page.
fn firsts(words: &[crate::sync::AtomicU64]) -> Vec<u64> {
    words.iter().step_by(page_size() / 8).map(|word| word.load(Ordering::Relaxed)).collect()
}

#[test]
fn a_file_that_is_cut_short_under_its_readers_and_its_owner_reads_as_zeros() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    let segment = Segment::create(&dir, "a", length()).unwrap();
    let view = View::open(&dir, "a").unwrap();
    let other = Segment::create(&dir, "b", length()).unwrap();
    for word in segment.words(0, length() / 8).unwrap() {
        word.store(7, Ordering::Relaxed);
    }
    cut(&dir, "a", page_size() as u64);
    assert!(view.is_whole() && segment.is_whole(), "nobody has looked yet");
    assert_eq!(firsts(view.words(0, length() / 8).unwrap()), [7, 0, 0, 0]);
    assert!(!view.is_whole() && segment.is_whole());
    let own = segment.words(0, length() / 8).unwrap();
    for word in own {
        word.store(9, Ordering::Relaxed);
    }
    assert_eq!(firsts(own), [9; PAGES], "who stores there sees it, and nobody else");
    assert!(!segment.is_whole());
    assert_eq!(firsts(view.words(0, length() / 8).unwrap()), [9, 0, 0, 0]);
    assert!(other.is_whole() && firsts(other.words(0, length() / 8).unwrap()) == [0; PAGES]);
}

#[test]
fn a_file_that_was_cut_short_before_it_is_opened_is_an_error() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    drop(Segment::create(&dir, "a", length()).unwrap());
    cut(&dir, "a", 100);
    let refused = Segment::open_rw(&dir, "a", length()).unwrap_err();
    assert!(matches!(refused, OpenError::TooSmall { len: 100, .. }), "{refused}");
    assert_eq!(View::open(&dir, "a").unwrap().words(0, 13).map(<[_]>::len), None, "100 bytes are 12 words");
    cut(&dir, "a", 0);
    assert!(matches!(View::open(&dir, "a"), Err(OpenError::TooSmall { .. })));
}

#[test]
fn a_file_longer_than_any_segment_is_not_mapped() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    drop(Segment::create(&dir, "a", length()).unwrap());
    cut(&dir, "a", super::MAX_MAPPING_BYTES as u64 + 1);
    assert!(matches!(View::open(&dir, "a"), Err(OpenError::AddressSpace { .. })));
    cut(&dir, "a", super::MAX_MAPPING_BYTES as u64);
    assert_eq!(View::open(&dir, "a").unwrap().len(), super::MAX_MAPPING_BYTES);
}

#[test]
fn threads_that_read_while_the_file_is_cut_and_grown_again_go_on() {
    watchdog(30);
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    let segment = Segment::create(&dir, "a", length()).unwrap();
    for word in segment.words(0, length() / 8).unwrap() {
        word.store(7, Ordering::Relaxed);
    }
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                for _ in 0..200 {
                    let view = View::open(&dir, "a");
                    let Ok(view) = view else { continue };
                    let seen = firsts(view.words(0, view.len() / 8).unwrap());
                    assert!(seen.iter().all(|word| matches!(word, 0 | 7)), "{seen:?}");
                }
            });
        }
        for _ in 0..200 {
            cut(&dir, "a", page_size() as u64);
            cut(&dir, "a", length() as u64);
        }
    });
}

/// Causes a fault in a mapping that is not in the table, after a fault in one that is.
fn fault_elsewhere(root: &Path) {
    let scratch = DomainDir::open_or_create(root, crate::segment::Access::Owner, "7").unwrap();
    let segment = Segment::create(&scratch, "a", length()).unwrap();
    cut(&scratch, "a", 0);
    assert_eq!(firsts(segment.words(0, length() / 8).unwrap()), [0; PAGES]);
    let file = File::options().read(true).write(true).create(true).truncate(true).open(root.join("foreign")).unwrap();
    // SAFETY: a new mapping, longer than its empty file: the read is meant to fault.
    unsafe {
        let at = libc::mmap(std::ptr::null_mut(), 4096, libc::PROT_READ, libc::MAP_SHARED, file.as_raw_fd(), 0);
        at.cast::<u8>().read_volatile();
    }
}

#[test]
#[ignore = "role"]
fn default_role() {
    let root = role_root();
    // SAFETY: the default action is a valid one. (The test harness has a handler of its own.)
    unsafe { libc::signal(libc::SIGBUS, libc::SIG_DFL) };
    fault_elsewhere(&root);
}

/// Writes to read-only memory that is not in the table, after an edit of a message.
fn write_elsewhere(root: &Path) {
    let dir = DomainDir::open_or_create(root, crate::segment::Access::Owner, "7").unwrap();
    let _segment = Segment::create(&dir, "a", length()).unwrap();
    let view = View::open_to_edit(&dir, "a").unwrap();
    // SAFETY: the view's own pages; then a new mapping that may only be read: the write is meant to fault.
    unsafe {
        view.bytes_ptr(5000, 1).unwrap().cast_mut().write_volatile(7);
        assert!(view.is_edited());
        let private = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
        let at = libc::mmap(std::ptr::null_mut(), 4096, libc::PROT_READ, private, -1, 0);
        at.cast::<u8>().write_volatile(1);
    }
}

#[test]
#[ignore = "role"]
fn default_write_role() {
    let root = role_root();
    // SAFETY: the default action is a valid one.
    unsafe { libc::signal(libc::SIGSEGV, libc::SIG_DFL) };
    write_elsewhere(&root);
}

#[test]
#[ignore = "role"]
fn handled_write_role() {
    let root = role_root();
    let handler: extern "C" fn(libc::c_int) = leave;
    // SAFETY: a handler of the right type that is async-signal-safe.
    unsafe { libc::signal(libc::SIGSEGV, handler as libc::sighandler_t) };
    write_elsewhere(&root);
}

extern "C" fn leave(_: libc::c_int) {
    // SAFETY: `_exit` ends the process, and is async-signal-safe.
    unsafe { libc::_exit(42) };
}

#[test]
#[ignore = "role"]
fn handled_role() {
    let root = role_root();
    let handler: extern "C" fn(libc::c_int) = leave;
    // SAFETY: a handler of the right type that is async-signal-safe.
    unsafe { libc::signal(libc::SIGBUS, handler as libc::sighandler_t) };
    fault_elsewhere(&root);
}

#[test]
#[ignore = "role"]
fn sent_role() {
    let root = role_root();
    // SAFETY: the default action is a valid one.
    unsafe { libc::signal(libc::SIGBUS, libc::SIG_DFL) };
    let dir = DomainDir::open_or_create(&root, crate::segment::Access::Owner, "7").unwrap();
    let _segment = Segment::create(&dir, "a", length()).unwrap();
    // SAFETY: `raise` takes no pointer.
    unsafe { libc::raise(libc::SIGBUS) };
}

#[test]
fn a_fault_that_is_not_ours_has_the_effect_it_had() {
    watchdog(30);
    for (name, signal, code) in [
        ("default", Some(libc::SIGBUS), None),
        ("handled", None, Some(42)),
        ("sent", Some(libc::SIGBUS), None),
        ("default_write", Some(libc::SIGSEGV), None),
        ("handled_write", None, Some(42)),
    ] {
        let scratch = TempDir::in_shared_memory();
        let name = format!("segment::fault::tests::{name}_role");
        let ended = role(&name, &scratch).output().unwrap();
        assert_eq!((ended.status.signal(), ended.status.code()), (signal, code), "{name}: {ended:?}");
    }
}

#[test]
fn a_hole_for_which_there_is_no_room_reads_as_zeros() {
    privileged(|| {
        watchdog(30);
        let root = TempDir::in_shared_memory();
        mount("tmpfs", &root, 0, "size=256k").expect("a tmpfs");
        let dir = DomainDir::open_or_create(&root, crate::segment::Access::Owner, "7").unwrap();
        let punched = Segment::create(&dir, "punched", 192 << 10).unwrap();
        assert!(punched.punch(0, punched.len()));
        let _hog = Segment::create(&dir, "hog", 200 << 10).unwrap();
        let seen = firsts(punched.words(0, punched.len() / 8).unwrap());
        assert!(seen.iter().all(|word| *word == 0) && !punched.is_whole());
    });
}
