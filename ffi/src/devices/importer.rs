//! Imports buffers in a separate thread. A back end may ask the publisher's process for a file descriptor, and wait for
//! ever if that process is stopped. The user's thread gives up instead, and leaves the other thread behind.
//! Only a publisher imports its own buffers directly, if nothing can block that import.

use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, RwLock, Weak};
use std::thread::Builder;
use std::time::Duration;

use shoal_message::devices::{Descriptor, Process};
use shoal_rmw::{background, procfs, Gid};

use super::backend::{Backend, Endpoint, Imported};

/// How often a waiting thread checks whether the publisher is stopped.
const CHECK_PERIOD: Duration = Duration::from_millis(20);

/// After this many periods, an import is given up although the publisher seems to run.
const MAX_PERIODS: u32 = 50;

const NO_ANSWER: &str = "the back end does not answer, as happens while a publisher is stopped";

/// The threads share this lock while they import. A back end may have one lock for all imports, so a user's thread
/// imports only while it has this lock for itself.
static IMPORTING: RwLock<()> = RwLock::new(());

type Request = (Endpoint, Vec<Descriptor>);
type Response = Result<Vec<Imported>, String>;

/// The imports of one endpoint.
pub struct Importer {
    pub backends: Vec<&'static Backend>,
    worker: Option<Worker>,
    /// The threads that were left behind, at most one for each publisher.
    overdue: Vec<(Gid, Weak<()>)>,
}

impl Importer {
    pub fn new(backends: Vec<&'static Backend>) -> Importer {
        Importer { backends, worker: None, overdue: Vec::new() }
    }

    /// Works like [`import`](Self::import), for buffers of this process. It avoids the wait for another thread: on a
    /// busy computer, a thread that has just filled a large buffer would get its core back only after milliseconds.
    pub fn import_own(&mut self, publisher: Endpoint, process: Process, descriptors: Vec<Descriptor>) -> Response {
        // A back end that connects to its own process waits for ever if there is no file descriptor for the other end.
        if UnixDatagram::pair().is_ok() {
            if let Ok(_alone) = IMPORTING.try_write() {
                return import_all(&self.backends, &publisher, &descriptors);
            }
        }
        self.recover();
        self.import(publisher, process, descriptors)
    }

    /// Imports all buffers of a message, or none. Fails at once while an import from this publisher is overdue.
    pub fn import(&mut self, publisher: Endpoint, process: Process, descriptors: Vec<Descriptor>) -> Response {
        let gid = publisher.gid;
        if self.overdue.iter().any(|(known, _)| *known == gid) {
            return Err(NO_ANSWER.into());
        }
        let worker = self.worker.take().map_or_else(|| Worker::start(self.backends.clone()), Ok)?;
        // If the thread has ended, the receiving end fails too.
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
        self.overdue.push((gid, worker.life));
        Err(NO_ANSWER.into())
    }

    /// Returns a publisher whose overdue import has ended, and allows imports from it again.
    pub fn recover(&mut self) -> Option<Gid> {
        let index = self.overdue.iter().position(|(_, life)| life.strong_count() == 0)?;
        Some(self.overdue.swap_remove(index).0)
    }
}

/// A thread that ends when its channels are dropped, and then releases what it has imported.
struct Worker {
    requests: mpsc::Sender<Request>,
    responses: mpsc::Receiver<Response>,
    /// The thread has the only strong reference.
    life: Weak<()>,
}

impl Worker {
    fn start(backends: Vec<&'static Backend>) -> Result<Worker, String> {
        let (requests, inbox) = mpsc::channel::<Request>();
        let (outbox, responses) = mpsc::channel();
        let alive = Arc::new(());
        let life = Arc::downgrade(&alive);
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
        Ok(Worker { requests, responses, life })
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
    let namespace = std::fs::metadata("/proc/self/ns/pid").ok().map(|file| file.ino());
    Process { namespace, pid: std::process::id() }
}

/// Whether a signal or a debugger has stopped a process. False if that is unknown.
fn is_stopped(process: Process) -> bool {
    let stat = procfs::Stat::read(format!("/proc/{}/stat", process.pid));
    process.namespace == this_process().namespace && stat.is_some_and(|stat| stat.is_stopped())
}
