//! Imports device buffers (maps them from their descriptors) on a worker thread, with a time limit.
//!
//! A back end, ROS's plugin for one kind of device, may ask the publisher's process for a file descriptor, and blocks
//! forever if that process is stopped. The user's thread then abandons the worker and returns an error. Further imports
//! from that publisher fail at once until the abandoned worker has exited. A publisher that imports its own buffers
//! does so without a worker, if a worker has succeeded once and nothing can block the import.
//!
//! The source code of NVIDIA's back end has one lock for all imports of a process. So while one publisher is stopped,
//! the subscriber's other GPU topics also reach the time limit, lose unread messages, and fall back to copies. A worker
//! uses the default GPU, so nodes on a second GPU get copies unless `CUDA_VISIBLE_DEVICES` selects that GPU.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::net::UnixDatagram;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, RwLock, Weak};
use std::thread::Builder;
use std::time::Duration;

use shoal_message::devices::{Descriptor, Process, Surroundings};
use shoal_rmw::{Gid, background, procfs};

use super::backend::{Backend, Endpoint, Imported};

/// How often a waiting thread checks whether the publisher is stopped.
const CHECK_PERIOD: Duration = Duration::from_millis(20);

/// After this many check periods, an import is abandoned even if the publisher is not stopped.
const MAX_PERIODS: u32 = 50;

const NO_ANSWER: &str = "the back end does not answer, as happens while a publisher is stopped";

/// Workers read-lock this while they import. A back end may serialize all imports with a lock of its own, which a
/// blocked worker could hold. A user's thread therefore imports directly only while it has the write lock.
static IMPORTING: RwLock<()> = RwLock::new(());

type Request = (Endpoint, Vec<Descriptor>);
type Response = Result<Vec<Imported>, String>;

pub struct Importer {
    pub backends: Vec<&'static Backend>,
    worker: Option<Worker>,
    /// The liveness tokens of the abandoned workers, at most one for each publisher.
    abandoned: Vec<(Gid, Weak<()>)>,
    /// A worker has imported a buffer of this process. That shows that the workers of subscriptions can.
    is_proven: bool,
}

impl Importer {
    pub fn new(backends: Vec<&'static Backend>) -> Importer {
        Importer { backends, worker: None, abandoned: Vec::new(), is_proven: false }
    }

    /// Works like [`import`](Self::import), for buffers of this process. It avoids the wait for another thread: on a
    /// busy computer, a thread that has just filled a large buffer would get its core back only after milliseconds.
    pub fn import_own(&mut self, publisher: Endpoint, process: Process, descriptors: Vec<Descriptor>) -> Response {
        // Check that two file descriptors are free. A back end that connects to its own process blocks forever if no
        // descriptor is left for the accepting end.
        if self.is_proven
            && UnixDatagram::pair().is_ok()
            && let Ok(_alone) = IMPORTING.try_write()
        {
            return import_all(&self.backends, &publisher, &descriptors);
        }
        self.recover();
        let imported = self.import(publisher, process, descriptors);
        self.is_proven |= imported.is_ok();
        imported
    }

    /// Imports all buffers of a message, or none. Fails at once while a worker is still blocked on this publisher.
    pub fn import(&mut self, publisher: Endpoint, process: Process, descriptors: Vec<Descriptor>) -> Response {
        let gid = publisher.gid;
        if self.abandoned.iter().any(|(known, _)| *known == gid) {
            return Err(NO_ANSWER.into());
        }
        let worker = match self.worker.take() {
            Some(worker) => worker,
            None => Worker::start(self.backends.clone())?,
        };
        // The send fails only if the worker has exited, which `recv_timeout` reports below.
        let _ = worker.requests.send((publisher, descriptors));
        for _ in 0..MAX_PERIODS {
            match worker.responses.recv_timeout(CHECK_PERIOD) {
                Ok(response) => {
                    self.worker = Some(worker);
                    return response;
                }
                Err(RecvTimeoutError::Timeout) if !is_stopped(process) => {}
                Err(_) => break,
            }
        }
        self.abandoned.push((gid, worker.liveness));
        Err(NO_ANSWER.into())
    }

    /// Returns a publisher whose abandoned worker has exited, and allows imports from it again.
    pub fn recover(&mut self) -> Option<Gid> {
        let index = self.abandoned.iter().position(|(_, liveness)| liveness.strong_count() == 0)?;
        Some(self.abandoned.swap_remove(index).0)
    }
}

/// An import thread. It exits when its channels are dropped, and then releases what it has imported.
struct Worker {
    requests: mpsc::Sender<Request>,
    responses: mpsc::Receiver<Response>,
    /// The thread has the only strong reference, so the count drops to zero when it exits.
    liveness: Weak<()>,
}

impl Worker {
    fn start(backends: Vec<&'static Backend>) -> Result<Worker, String> {
        let (requests, inbox) = mpsc::channel::<Request>();
        let (outbox, responses) = mpsc::channel();
        let alive = Arc::new(());
        let liveness = Arc::downgrade(&alive);
        let work = move || {
            for (publisher, descriptors) in inbox {
                let importing = IMPORTING.read();
                let response = import_all(&backends, &publisher, &descriptors);
                drop(importing);
                let _ = outbox.send(response);
            }
            drop(alive);
        };
        background::spawn(Builder::new().name("shoal-import".into()), work)
            .map_err(|error| format!("no thread can be started: {error}"))?;
        Ok(Worker { requests, responses, liveness })
    }
}

fn import_all(backends: &[&Backend], publisher: &Endpoint, descriptors: &[Descriptor]) -> Response {
    let import = |descriptor: &Descriptor| {
        let backend = backends.iter().find(|backend| backend.name == descriptor.backend);
        backend.ok_or("a descriptor is for an unknown back end")?.import(descriptor, publisher)
    };
    descriptors.iter().map(import).collect()
}

pub fn this_process() -> Process {
    Process { namespace: procfs::namespace("pid"), pid: std::process::id() }
}

pub fn own_surroundings() -> Surroundings {
    Surroundings {
        // SAFETY: geteuid takes no argument, and cannot fail.
        user: unsafe { libc::geteuid() },
        namespaces: ["ipc", "mnt", "net", "pid", "user"].into_iter().map(procfs::namespace).collect(),
        device_numbering: ["CUDA_VISIBLE_DEVICES", "CUDA_DEVICE_ORDER"]
            .map(|name| std::env::var_os(name).map(OsString::into_vec)),
    }
}

/// Whether a signal or a debugger has stopped a process. False if that is unknown.
fn is_stopped(process: Process) -> bool {
    let stat = procfs::Stat::read(format!("/proc/{}/stat", process.pid));
    process.namespace == this_process().namespace && stat.is_some_and(|stat| stat.is_stopped())
}
