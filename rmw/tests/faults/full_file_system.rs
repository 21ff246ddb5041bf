//! A full file system: each call that needs room fails with an error that names the bytes and the path, and works once
//! there is room.
//!
//! These tests use `/dev/shm` itself, which they mount again, so each has a process of its own.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::common::loans::{LARGE, body, fixed};
use crate::common::*;
use shoal_rmw::{
    Client, Context, ContextOptions, Durability, EventKind, History, Incoming, Node, Offered, Outcome, Publisher, Qos,
    Result, Service, Status, Stream, Subscription, SubscriptionOptions, Waitable, filter::SampleFilter, wait,
};
use shoal_test_support::{mount, privileged, sized, until};

const ROOT: &str = "/dev/shm";
const PLENTY: u64 = 256 << 20;

/// A new file system, in which `free` bytes are left before each call.
struct Space {
    free: u64,
    /// The calls that failed because there was no room.
    failed: RefCell<BTreeSet<&'static str>>,
    failures: Cell<usize>,
    /// Whether somebody else takes all room and gives it back, again and again. Then nothing is resized.
    contended: bool,
}

/// A filter that accepts messages whose first byte is a multiple of 40.
#[derive(Debug)]
struct Rare;

impl SampleFilter for Rare {
    fn accepts(&self, sample: Incoming) -> bool {
        bytes(sample)[0].is_multiple_of(40)
    }
}

impl Space {
    fn new(free: u64) -> Space {
        mount("tmpfs", Path::new(ROOT), 0, &format!("size={PLENTY}")).expect("a small file system");
        Space { free, failed: RefCell::default(), failures: Cell::new(0), contended: false }
    }

    /// Returns false if the files take more than this.
    fn resize(&self, bytes: u64) -> bool {
        // The size 0 means no limit.
        let size = bytes.max(1);
        mount("tmpfs", Path::new(ROOT), libc::MS_REMOUNT, &format!("size={size}")).is_ok()
    }

    /// Does `what` with `free` bytes left. If it fails, it has to say what it lacks, and to work with more room.
    fn run<T>(&self, what: &'static str, mut call: impl FnMut() -> Result<T>) -> T {
        if !self.contended {
            // Another thread may take memory between the count and the mount.
            until("a smaller file system", || self.resize(used(Path::new(ROOT)) + self.free));
        }
        let first = call();
        if !self.contended {
            assert!(self.resize(PLENTY), "a larger file system");
        }
        let mut error = match first {
            Ok(done) => return done,
            Err(error) => error,
        };
        loop {
            self.check(what, &error.to_string());
            std::thread::yield_now();
            error = match call() {
                Ok(done) => return done,
                Err(error) if self.contended => error,
                Err(error) => panic!("{what}, with room again: {error}"),
            };
        }
    }

    /// Checks that a subscription gets these messages. If memory was short and its publisher `may_drop` messages, the
    /// oldest may be missing. Then the subscription has counted them as lost.
    fn check_newest(&self, subscription: &Subscription, sent: &[Vec<u8>], may_drop: bool) {
        let taken = take_all(subscription);
        assert!(sent.ends_with(&taken), "{} of {} messages are not the newest", taken.len(), sent.len());
        let Ok(Status::Counted(lost)) = subscription.event(EventKind::MessageLost).take() else { panic!("no event") };
        let may_miss = if may_drop && self.free < PLENTY / 2 { lost.total } else { 0 };
        assert!((sent.len() - taken.len()) as u64 <= may_miss, "{} of {}, {lost:?}", taken.len(), sent.len());
    }

    fn check(&self, what: &'static str, error: &str) {
        let words: Vec<_> = error.split(' ').collect();
        let sizes = words.windows(2).filter(|pair| pair[1] == "bytes").filter_map(|pair| pair[0].parse::<u64>().ok());
        assert!(sizes.max() > Some(0) && error.contains(ROOT), "{what} with {} bytes left: {error}", self.free);
        self.failed.borrow_mut().insert(what);
        self.failures.set(self.failures.get() + 1);
    }
}

impl Drop for Space {
    fn drop(&mut self) {
        // SAFETY: a string that lives through the call.
        assert_eq!(unsafe { libc::umount2(c"/dev/shm".as_ptr(), libc::MNT_DETACH) }, 0, "unmounted");
    }
}

/// Runs a test in a process that may mount `/dev/shm` again.
fn with_own_mounts(test: impl FnOnce()) {
    privileged(|| {
        // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
        unsafe { std::env::set_var("SHOAL_DIR", ROOT) };
        watchdog();
        test();
    });
}

/// Bytes that the files below `dir` take.
fn used(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).expect("a directory").flatten();
    let bytes = |path: &Path| std::fs::symlink_metadata(path).map_or(0, |found| found.blocks() * 512);
    entries.map(|entry| entry.path()).map(|path| if path.is_dir() { used(&path) } else { bytes(&path) }).sum()
}

/// The files below `dir`.
fn left(dir: &Path) -> BTreeSet<String> {
    let paths = std::fs::read_dir(dir).expect("a directory").flatten().map(|entry| entry.path());
    paths.flat_map(|path| if path.is_dir() { left(&path) } else { [path.display().to_string()].into() }).collect()
}

fn options() -> ContextOptions {
    ContextOptions::new(1)
}

fn keep_all() -> Qos {
    Qos { history: History::KeepAll, durability: Durability::TransientLocal, ..Qos::default() }
}

/// Does everything that takes memory once, and reads all that was sent.
fn scenario(space: &Space) {
    let context = space.run("context", || Context::new(options()));
    let node = space.run("node", || Node::new(&context, "n", "/"));
    for (topic, qos, size, count) in [
        ("/small", depth(10), 8, 20),
        ("/large", depth(4), 100_000, 8),
        ("/latched", latched(5), 5000, 8),
        ("/all", keep_all(), 500, 200),
    ] {
        let publisher = space.run("publisher", || Publisher::new(&node, topic, bytes_type(), qos));
        let subscribe = || Subscription::new(&node, topic, bytes_type(), qos, SubscriptionOptions::default());
        let subscription = space.run("subscription", subscribe);
        let bodies: Vec<_> = (0..count).map(|n| body(n, size)).collect();
        for body in &bodies {
            space.run(topic, || publisher.publish(&Bytes(body.clone())));
        }
        let kept = if qos.history == History::KeepAll { bodies.len() } else { qos.depth as usize };
        let may_drop = qos.history == History::KeepLast;
        space.check_newest(&subscription, &bodies[bodies.len() - kept..], may_drop);
    }
    // More than the registry has slots for at the start.
    let many = |_| space.run("slots", || Publisher::new(&node, "/many", bytes_type(), depth(1)));
    assert_eq!((0..150).map(many).collect::<Vec<_>>().len(), 150);
    filter(space);
    lend(space, &node);
    serve(space, &node);
    share(space, &node);
}

/// A reader with a filter asks publishers to keep more samples.
fn filter(space: &Space) {
    // A new context has no spare memory, which would hold these small messages without a new page.
    let context = space.run("context", || Context::new(options()));
    let node = &space.run("node", || Node::new(&context, "f", "/"));
    let publisher = space.run("publisher", || Publisher::new(node, "/rare", bytes_type(), depth(2)));
    // The filter's thread would leave spare memory in the publisher's context.
    let other_context = space.run("context", || Context::new(options()));
    let node = &space.run("node", || Node::new(&other_context, "g", "/"));
    let subscription = space.run("filtered", || {
        let options = SubscriptionOptions { filter: Some(Arc::new(Rare)), ..SubscriptionOptions::default() };
        Subscription::new(node, "/rare", bytes_type(), depth(2), options)
    });
    for number in 0..100 {
        space.run("/rare", || publisher.publish(&Bytes(body(number, 5000))));
    }
    let taken = take_all(&subscription);
    let Ok(Status::Counted(lost)) = subscription.event(EventKind::MessageLost).take() else { panic!("no event") };
    // The filter's thread may have copied an older message, and then missed a newer one.
    let mut accepted = [0, 40, 80].map(|number| body(number, 5000)).into_iter();
    assert!(taken.len() <= 2 && taken.iter().all(|one| accepted.any(|other| *one == other)));
    let missing = [40, 80].iter().filter(|number| !taken.contains(&body(**number, 5000))).count() as u64;
    assert!(missing <= if space.free < PLENTY / 2 { lost.total } else { 0 }, "{missing} are missing, {lost:?}");
}

fn lend(space: &Space, node: &Arc<Node>) {
    let publisher = space.run("lender", || Publisher::new(node, "/lent", fixed(LARGE), depth(3)));
    let subscription = space
        .run("borrower", || Subscription::new(node, "/lent", fixed(LARGE), depth(3), SubscriptionOptions::default()));
    let lent: Vec<_> = (0..3).map(|_| space.run("loan", || publisher.borrow_loan())).collect();
    for (number, at) in (0..).zip(&lent) {
        // SAFETY: lent memory of LARGE bytes.
        unsafe { at.as_ptr().copy_from_nonoverlapping(body(number, LARGE).as_ptr(), LARGE) };
        space.run("publish loan", || publisher.publish_loan(at.as_ptr()));
    }
    space.check_newest(&subscription, &[0, 1, 2].map(|number| body(number, LARGE)), true);
}

fn serve(space: &Space, node: &Arc<Node>) {
    // The client's context may have spare memory, which would hold the responses without a new page.
    let context = space.run("context", || Context::new(options()));
    let server = space.run("node", || Node::new(&context, "s", "/"));
    let service = space.run("service", || Service::new(&server, "/s", bytes_type(), Qos::default()));
    let client = space.run("client", || Client::new(node, "/s", bytes_type(), Qos::default()));
    for size in [10, 5000, 200_000] {
        space.run("request", || client.send(&Bytes(body(1, size))));
        let mut asked = Vec::new();
        let info = service.take(&mut |incoming| {
            asked = bytes(incoming);
            Ok(())
        });
        let info = info.expect("taking works").expect("a request");
        space.run("response", || service.respond(info.client, info.sequence, &Bytes(asked.clone())));
        let mut answer = Vec::new();
        let answered = client.take(&mut |incoming| {
            answer = bytes(incoming);
            Ok(())
        });
        assert!(answered.expect("taking works").is_some());
        assert_eq!(answer, body(1, size));
    }
}

/// A work queue with its table, and a stream whose consumer has one.
fn share(space: &Space, node: &Arc<Node>) {
    let lossless = Qos { history: History::KeepAll, ..Qos::default() };
    let publisher = |topic| space.run("publisher", || Publisher::new(node, topic, bytes_type(), lossless));
    let subscription = |topic| {
        let options = SubscriptionOptions::default;
        space.run("subscription", || Subscription::new(node, topic, bytes_type(), lossless, options()))
    };
    let (worker, queue) = (subscription("/work"), publisher("/work"));
    worker.work_queue().share().expect("it is reliable and KEEP_ALL");
    space.run("queue", || queue.stream().make_queue(1000, Duration::from_secs(60)));
    for number in 0..20 {
        space.run("item", || queue.publish(&Bytes(body(number, 5000))));
    }
    for number in 0..20 {
        let mut item = Vec::new();
        let claimed = worker.work_queue().claim(&mut |incoming| {
            item = bytes(incoming);
            Ok(())
        });
        let (_, claim) = claimed.expect("claiming works").expect("an item");
        assert!(item == body(number, 5000) && worker.work_queue().acknowledge(&claim).expect("the context lives"));
    }
    let (consumer, producer) = (subscription("/bytes"), publisher("/bytes"));
    consumer.streams().hold_credit().expect("it is reliable and KEEP_ALL");
    let stream = Stream::new(&producer, 2, 5000, &[]).expect("a stream");
    for number in 0..20 {
        assert_eq!(space.run("chunk", || stream.offer(&body(number, 5000))), Offered::Sent);
        assert_eq!(take_all(&consumer), [body(number, 5000)]);
        consumer.streams().consumed(1).expect("it was taken");
    }
}

/// Takes all the room and gives it back, until told to stop.
fn fill(stop: &AtomicBool) -> io::Result<()> {
    let path = Path::new(ROOT).join("filler");
    let mut file = std::fs::File::create(&path)?;
    while !stop.load(Ordering::Relaxed) {
        while file.write_all(&[1; 4096]).is_ok() {}
        std::thread::yield_now();
        file.set_len(0)?;
        file.rewind()?;
    }
    std::fs::remove_file(path)
}

#[test]
fn calls_work_or_fail_cleanly_while_somebody_else_fills_the_file_system() {
    with_own_mounts(|| {
        let mut space = Space::new(0);
        space.contended = true;
        assert!(space.resize(8 << 20), "a smaller file system");
        let stop = AtomicBool::new(false);
        std::thread::scope(|threads| {
            let filler = threads.spawn(|| fill(&stop));
            let stop = StopAtEnd(&stop);
            while space.failures.get() < 20 {
                scenario(&space);
            }
            drop(stop);
            filler.join().expect("no panic").expect("a file that can be emptied");
        });
        println!("{} failures: {:?}", space.failures.get(), space.failed.borrow());
        let names = left(Path::new(ROOT));
        let fresh = Space::new(PLENTY);
        scenario(&fresh);
        assert_eq!(names, left(Path::new(ROOT)), "as after a run with room for all");
    });
}

/// There is no room for the consumer's table of what it has consumed, and nothing else happens that would make it try
/// again.
#[test]
fn a_consumer_that_had_no_room_to_report_what_it_consumed_does_so_once_there_is_room() {
    with_own_mounts(|| {
        let space = Space::new(0);
        let lossless = Qos { history: History::KeepAll, ..Qos::default() };
        let (a, b) = (Context::new(options()).expect("room"), Context::new(options()).expect("room"));
        let producer = publisher(&node(&a, "p"), "/bytes", lossless);
        send(&producer, [0]);
        let reader = node(&b, "c");
        // A consumer that has not reported anything counts as having consumed nothing since it came.
        let stream = Stream::new(&producer, 2, 8, &[]).expect("a stream");
        until("a full file system", || space.resize(used(Path::new(ROOT))));
        let consumer = subscription(&reader, "/bytes", lossless);
        consumer.streams().hold_credit().expect("it is reliable and KEEP_ALL");
        for number in 1..=2 {
            assert_eq!(stream.offer(&[number]).expect("it fits into its slot"), Offered::Sent);
        }
        assert_eq!(take_all(&consumer), [[1], [2]]);
        consumer.streams().consumed(2).expect("they were taken");
        assert_eq!(stream.offer(&[3]).expect("no error"), Offered::Full, "nobody knows that they were consumed");
        assert!(space.resize(PLENTY), "a larger file system");
        std::thread::scope(|scope| {
            scope.spawn(|| wait(&b, &[Waitable::Subscription(&consumer)], &mut [false], None));
            let credit = [Waitable::Guard(stream.credit())];
            let waited = wait(&a, &credit, &mut [false], Some(A_DAY));
            // Ends the other wait, too.
            let sent = stream.offer(&[3]);
            b.shutdown().expect("it lives");
            assert_eq!((waited.expect("waiting works"), sent.expect("no error")), (Outcome::Ready, Offered::Sent));
        });
    });
}

/// Stops the thread that fills the file system, even if the scenario panics.
struct StopAtEnd<'a>(&'a AtomicBool);

impl Drop for StopAtEnd<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn each_call_says_how_many_bytes_a_full_file_system_lacks_and_works_once_there_is_room() {
    with_own_mounts(|| {
        // SAFETY: takes no pointer.
        let page = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as u64;
        let afterwards = |pages| {
            watchdog();
            let space = Space::new(pages * page);
            scenario(&space);
            let leftovers = (left(Path::new(ROOT)), used(Path::new(ROOT)));
            (leftovers, space.failures.get(), space.failed.take())
        };
        let (clean, failures, _) = afterwards(PLENTY / page / 2);
        assert_eq!(failures, 0, "with room for all");
        for pages in (0..).step_by(sized(7, 1)) {
            let (leftovers, failures, failed) = afterwards(pages);
            println!("{pages} pages left: {failures} failures: {failed:?}");
            assert_eq!(leftovers, clean, "with {pages} pages left");
            if pages == 0 {
                for what in [
                    "context", "/small", "/large", "/latched", "/all", "slots", "/rare", "loan", "request", "response",
                    "queue",
                ] {
                    assert!(failed.contains(what), "{what} never met a full file system: {failed:?}");
                }
            }
            if failures == 0 {
                break;
            }
        }
    });
}
