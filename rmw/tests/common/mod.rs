//! What the tests of this crate share: a folder in shared memory, messages of plain bytes, other processes, and a
//! watchdog.
#![allow(dead_code)]

pub mod callbacks;
pub mod events;
pub mod loans;
pub mod logged;
pub mod queues;
pub mod services;

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use shoal_rmw::{
    Client, Context, ContextOptions, Discovery, Durability, Encapsulation, Incoming, MessageInfo, Node, Outgoing,
    Publisher, Qos, Result, Service, Subscription, SubscriptionOptions, TypeInfo, CDR_LITTLE_ENDIAN,
};

/// A directory in shared memory for this test process, removed at its end.
fn root() -> &'static PathBuf {
    static ROOT: OnceLock<PathBuf> = OnceLock::new();
    ROOT.get_or_init(|| {
        let root = PathBuf::from(format!("/dev/shm/shoal-rmw-test-{}", std::process::id()));
        std::fs::create_dir_all(&root).expect("shared memory can be written");
        std::env::set_var("SHOAL_DIR", &root);
        // SAFETY: the handler is a plain function that runs once, at the end of the process.
        unsafe { libc::atexit(remove_root) };
        root
    })
}

/// Ends this process when 120 s pass without another call, so that a test that hangs fails. Each test calls this, most
/// of them with their first domain.
pub fn watchdog() {
    const LONGEST: Duration = Duration::from_secs(120);
    static LAST_CALL: Mutex<Option<Instant>> = Mutex::new(None);
    if LAST_CALL.lock().expect("nobody panics").replace(Instant::now()).is_some() {
        return;
    }
    std::thread::spawn(|| loop {
        let last = LAST_CALL.lock().expect("nobody panics").expect("the first call started this thread");
        let Some(left) = LONGEST.checked_sub(last.elapsed()) else {
            eprintln!("watchdog: a test hangs, as none has begun for {LONGEST:?}");
            std::process::abort();
        };
        std::thread::sleep(left);
    });
}

extern "C" fn remove_root() {
    let _ = std::fs::remove_dir_all(root());
}

/// A domain that no other test uses.
pub fn domain() -> usize {
    static NEXT: AtomicUsize = AtomicUsize::new(1);
    root();
    watchdog();
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// A line of the status of a thread of this process.
pub fn status(thread: i32, name: &str) -> String {
    let text = std::fs::read_to_string(format!("/proc/self/task/{thread}/status")).expect("the thread lives");
    let line = text.lines().find_map(|line| line.strip_prefix(name)).expect("a line of the status");
    line.trim().to_string()
}

/// Waits until a thread of this process sleeps.
pub fn until_it_sleeps(thread: i32) {
    while !status(thread, "State:").starts_with('S') {
        std::thread::yield_now();
    }
}

/// Whether a thread of this process sleeps on. A thread that looks around now and then does not.
pub fn stays_asleep(thread: i32) -> bool {
    sleeps_through(thread, || ())
}

/// Whether a sleeping thread of this process sleeps on while the caller does something.
pub fn sleeps_through(thread: i32, what: impl FnOnce()) -> bool {
    until_it_sleeps(thread);
    // How long the thread ran, and how often.
    let runs = || std::fs::read_to_string(format!("/proc/self/task/{thread}/schedstat")).expect("the thread lives");
    let before = runs();
    what();
    std::thread::sleep(Duration::from_millis(1500));
    runs() == before
}

/// The number of this thread.
pub fn this_thread() -> i32 {
    // SAFETY: takes nothing and always succeeds.
    unsafe { libc::gettid() }
}

/// The files of a domain of this test process.
pub fn files(domain: usize) -> Vec<String> {
    let mut found = Vec::new();
    let mut todo = vec![root().clone()];
    while let Some(dir) = todo.pop() {
        for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                todo.push(path);
            } else if path.components().any(|part| part.as_os_str() == domain.to_string().as_str()) {
                found.push(entry.file_name().to_string_lossy().into_owned());
            }
        }
    }
    found
}

/// How many bytes of shared memory the files of a domain take.
pub fn usage(domain: usize) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let mut bytes = 0;
    let mut todo = vec![root().clone()];
    while let Some(dir) = todo.pop() {
        for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                todo.push(path);
            } else if path.components().any(|part| part.as_os_str() == domain.to_string().as_str()) {
                bytes += entry.metadata().map_or(0, |found| found.blocks() * 512);
            }
        }
    }
    bytes
}

pub fn context(domain: usize) -> Arc<Context> {
    let discovery = Discovery::SystemDefault;
    let options = ContextOptions { domain_id: domain, enclave: "/".into(), discovery, security_enforced: false };
    Context::new(options).expect("the domain can be joined")
}

pub fn node(context: &Arc<Context>, name: &str) -> Arc<Node> {
    Node::new(context, name, "/").expect("a node can be created")
}

pub fn bytes_type() -> TypeInfo {
    TypeInfo { name: "test/msg/Bytes".into(), hash: (1, [7; 32]), fixed_size: None, loanable_size: None }
}

/// A message that is its own CDR.
pub struct Bytes(pub Vec<u8>);

impl Outgoing for Bytes {
    fn size(&self) -> Result<usize> {
        Ok(self.0.len())
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(&self.0);
        Ok(self.0.len())
    }
}

pub fn bytes(incoming: Incoming) -> Vec<u8> {
    // SAFETY: the body is good for `len` bytes during the call that hands it out.
    unsafe { std::slice::from_raw_parts(incoming.ptr, incoming.len) }.to_vec()
}

pub fn latched(depth: u32) -> Qos {
    Qos { depth, durability: Durability::TransientLocal, ..Qos::default() }
}

pub fn depth(depth: u32) -> Qos {
    Qos { depth, ..Qos::default() }
}

pub fn publisher(node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Publisher> {
    Publisher::new(node, topic, bytes_type(), qos).expect("a publisher can be created")
}

pub fn subscription(node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Subscription> {
    Subscription::new(node, topic, bytes_type(), qos, SubscriptionOptions::default()).expect("a subscription")
}

pub fn client(node: &Arc<Node>, name: &str) -> Arc<Client> {
    Client::new(node, name, bytes_type(), Qos::default()).expect("a client can be created")
}

pub fn service(node: &Arc<Node>, name: &str) -> Arc<Service> {
    Service::new(node, name, bytes_type(), Qos::default()).expect("a service can be created")
}

pub fn send(publisher: &Publisher, body: impl Into<Vec<u8>>) -> u64 {
    publisher.publish(&Bytes(body.into())).expect("publishing works")
}

pub fn take(subscription: &Subscription) -> Option<(Vec<u8>, MessageInfo)> {
    let mut body = Vec::new();
    let info = subscription.take(&mut |incoming| {
        body = bytes(incoming);
        Ok(())
    });
    info.expect("taking works").map(|info| (body, info))
}

/// Everything that can be taken now.
pub fn take_all(subscription: &Subscription) -> Vec<Vec<u8>> {
    std::iter::from_fn(|| take(subscription)).map(|(body, _)| body).collect()
}

/// Starts this program again as another process, which runs only `role`: a test function by its path, for example
/// `credit::child`. It finds the domain in `SHOAL_TEST_DOMAIN`.
pub fn start_child(role: &str, domain: usize) -> Child {
    child_process(role, domain).spawn().expect("a process")
}

/// The command that [`start_child`] runs.
pub fn child_process(role: &str, domain: usize) -> Command {
    let mut child = Command::new(std::env::current_exe().expect("the own path"));
    child.args([role, "--exact", "--nocapture"]).env("SHOAL_TEST_DOMAIN", domain.to_string());
    child.stdin(Stdio::piped()).stdout(Stdio::piped());
    child
}

/// Where the hot cells of the registry file begin, and how many there are at least.
pub const HOT_AT: u64 = 4096 + 2048 * 16 + 1024 * 8 + 512 * 8 + 32 * 1024;
pub const SLOTS: u64 = 64;

/// Sets how many files this process may open, and returns the limit that it had.
pub fn limit_open_files(to: u64) -> u64 {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the struct is good for both calls.
    let done = unsafe {
        let got = libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit);
        let wanted = libc::rlimit { rlim_cur: to, ..limit };
        got | libc::setrlimit(libc::RLIMIT_NOFILE, &wanted)
    };
    assert_eq!(done, 0, "the limit can be changed");
    limit.rlim_cur
}
