use super::{ForkSafe, LockFile, fork_generation};
use crate::segment::{Access, DomainDir};
use crate::testing::{domain, role, role_root};
use shoal_test_support::{Process, TempDir, listen, say, watchdog};
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::Command;

#[test]
fn two_descriptions_exclude_each_other() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    let (one, two) = (LockFile::open(&dir, "lock").unwrap(), LockFile::open(&dir, "lock").unwrap());
    assert!(one.try_exclusive(5).unwrap());
    assert!(!one.is_held_by_another(5).unwrap());
    assert!(two.is_held_by_another(5).unwrap());
    assert!(!two.try_exclusive(5).unwrap() && !two.try_shared(5).unwrap());
    assert!(two.try_exclusive(6).unwrap(), "the bytes are independent");
    one.unlock(5);
    assert!(two.try_exclusive(5).unwrap());
}

#[test]
fn a_longer_lock_is_no_byte_lock() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    let (one, two) = (LockFile::open(&dir, "lock").unwrap(), LockFile::open(&dir, "lock").unwrap());
    assert!(one.try_shared(5).unwrap() && two.has_byte_lock(0..10));
    // The kernel joins the two locks into one.
    assert!(one.try_shared(6).unwrap() && !two.has_byte_lock(0..10));
}

#[test]
fn sharers_share_and_keep_out_the_exclusive() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    let (one, two) = (LockFile::open(&dir, "lock").unwrap(), LockFile::open(&dir, "lock").unwrap());
    assert!(one.try_exclusive(0).unwrap());
    assert!(one.try_shared(0).unwrap(), "converts");
    assert!(two.try_shared(0).unwrap());
    assert!(!one.try_exclusive(0).unwrap());
    assert!(two.is_held_by_another(0).unwrap(), "the failed try kept the shared lock");
    drop(two);
    assert!(one.try_exclusive(0).unwrap());
}

#[test]
fn a_removed_or_replaced_lock_file_is_noticed() {
    let scratch = TempDir::in_shared_memory();
    let dir = domain(&scratch);
    let one = LockFile::open(&dir, "lock").unwrap();
    assert!(one.still_named(&dir, "lock"));
    dir.unlink("lock").unwrap();
    assert!(!one.still_named(&dir, "lock"));
    let two = LockFile::open(&dir, "lock").unwrap();
    assert!(two.still_named(&dir, "lock") && !one.still_named(&dir, "lock"));
    dir.unlink("lock").unwrap();
    dir.remove_self();
    assert_eq!(LockFile::open(&dir, "lock").unwrap_err().kind(), std::io::ErrorKind::NotFound);
}

/// Runs in a child process: locks byte 5, calls `then`, and prints "held".
fn hold_byte_5(then: impl FnOnce(&LockFile)) {
    let root = role_root();
    let dir = DomainDir::open_or_create(&root, Access::Owner, "7").unwrap();
    let lock = LockFile::open(&dir, "lock").unwrap();
    assert!(lock.try_exclusive(5).unwrap());
    then(&lock);
    say("held");
    // The parent kills this process.
    listen();
}

/// Starts a child process that locks byte 5, and waits until it holds the lock. Also returns the lines that the child
/// printed before.
fn holder(name: &str, scratch: &TempDir) -> (Process, LockFile, Vec<String>) {
    let lock = LockFile::open(&domain(scratch), "lock").unwrap();
    let child = Process::start(&mut role(name, scratch));
    let said = std::iter::from_fn(|| child.hear()).take_while(|line| line != "held").collect();
    assert!(lock.is_held_by_another(5).unwrap() && !lock.try_exclusive(5).unwrap());
    (child, lock, said)
}

#[test]
#[ignore = "role"]
fn holder_role() {
    hold_byte_5(|_| ());
}

#[test]
fn a_killed_process_holds_nothing() {
    watchdog(30);
    let scratch = TempDir::in_shared_memory();
    let (mut child, lock, _) = holder("lock::tests::holder_role", &scratch);
    child.kill();
    assert!(!lock.is_held_by_another(5).unwrap() && lock.try_exclusive(5).unwrap());
}

#[test]
#[ignore = "role"]
fn executor_role() {
    let root = role_root();
    let dir = DomainDir::open_or_create(&root, Access::Owner, "7").unwrap();
    let lock = LockFile::open(&dir, "lock").unwrap();
    assert!(lock.try_exclusive(5).unwrap());
    panic!("{}", Command::new("sh").args(["-c", "echo @executed; read line"]).exec());
}

#[test]
fn an_executed_program_holds_nothing() {
    watchdog(30);
    let scratch = TempDir::in_shared_memory();
    let lock = LockFile::open(&domain(&scratch), "lock").unwrap();
    let child = Process::start(&mut role("executor_role", &scratch));
    child.hears("executed");
    assert!(lock.try_exclusive(5).unwrap(), "the program still holds it");
}

/// Forks. The child checks that it cannot use the parent's lock, writes 1 to a pipe, and lives until it is killed.
fn fork_beside(lock: &LockFile) -> (libc::pid_t, u8) {
    let before = fork_generation();
    let (mut answer, mut tell) = std::io::pipe().unwrap();
    // SAFETY: the child reads locks, writes to a pipe and pauses; it never returns to the test harness.
    let pid = unsafe { libc::fork() };
    assert!(pid >= 0);
    if pid == 0 {
        let refused = lock.try_exclusive(6).is_err() && lock.is_held_by_another(5).is_err();
        let _ = tell.write_all(&[u8::from(refused && fork_generation() == before + 1)]);
        loop {
            // SAFETY: sleeps until a signal.
            unsafe { libc::pause() };
        }
    }
    assert_eq!(fork_generation(), before, "the parent is no child");
    let mut byte = [0];
    answer.read_exact(&mut byte).unwrap();
    (pid, byte[0])
}

#[test]
#[ignore = "role"]
fn forker_role() {
    hold_byte_5(|lock| {
        let (pid, verdict) = fork_beside(lock);
        say(format!("child {pid} {verdict}"));
    });
}

#[test]
fn a_forked_child_does_not_keep_its_parents_lock() {
    watchdog(30);
    let scratch = TempDir::in_shared_memory();
    let (mut parent, lock, said) = holder("lock::tests::forker_role", &scratch);
    let child = said.iter().find_map(|line| line.strip_prefix("child ")).unwrap();
    let (pid, verdict) = child.split_once(' ').unwrap();
    parent.kill();
    let free = lock.try_exclusive(5).unwrap();
    // SAFETY: `kill` takes no pointer. The child pauses until this signal.
    let alive = unsafe { libc::kill(pid.parse().unwrap(), libc::SIGKILL) } == 0;
    assert_eq!(verdict, "1", "the child must know that it is one");
    assert!(alive, "the child must outlive its parent for this to say anything");
    assert!(free, "the lock outlived its owner in a forked child");
}

static SHARED: ForkSafe<u32> = ForkSafe::new(0);

#[test]
#[ignore = "role"]
fn sharer_role() {
    role_root();
    // The first use installs the fork handlers.
    drop(SHARED.lock());
    // This thread holds the value nearly all the time.
    std::thread::spawn(|| {
        loop {
            let mut shared = SHARED.lock();
            for _ in 0..10_000 {
                *shared = std::hint::black_box(*shared).wrapping_add(1);
            }
            drop(shared);
            std::thread::yield_now();
        }
    });
    for _ in 0..200 {
        // SAFETY: the child takes the lock and ends, and returns to no test harness.
        unsafe {
            let pid = libc::fork();
            if pid == 0 {
                // Ends the child if it waits forever.
                libc::alarm(10);
                *SHARED.lock() = 0;
                libc::_exit(0);
            }
            let mut status = 0;
            assert!(pid > 0 && libc::waitpid(pid, &mut status, 0) == pid);
            assert_eq!(status, 0, "the child waited");
        }
    }
    say("done");
}

#[test]
fn a_fork_safe_value_is_free_in_forked_children() {
    watchdog(30);
    let scratch = TempDir::in_shared_memory();
    Process::start(&mut role("sharer_role", &scratch)).hears("done");
}
