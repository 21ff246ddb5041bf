//! Syncs the bag to disk in a separate thread, so that recording continues meanwhile.

use super::control::Answer;
use crate::error::{Error, Result, at};
use crate::file::bag::BagWriter;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

/// The handle of the sync thread. The thread ends once the handle is dropped and all flushes are answered.
pub(super) struct Disk {
    jobs: Sender<Job>,
    thread: JoinHandle<Option<String>>,
    /// How many of the bag's closed files have been passed to the thread.
    closed: usize,
}

struct Job {
    closed: Vec<PathBuf>,
    open: Option<File>,
    answers: Vec<Answer>,
}

impl Disk {
    pub(super) fn new(folder: &Path) -> Result<Disk> {
        let (jobs, queue) = channel();
        let own = folder.to_owned();
        let thread = std::thread::Builder::new().name("disk".into());
        let thread = thread.spawn(move || serve(&own, &queue)).map_err(at("start the thread that flushes", folder))?;
        Ok(Disk { jobs, thread, closed: 0 })
    }

    /// Asks the thread to sync everything that was written to the bag, and then to send `answers`.
    pub(super) fn sync(&mut self, bag: &BagWriter, answers: Vec<Answer>) -> Result<()> {
        let open = bag.share().map_err(at("flush", &bag.folder))?;
        let (closed, count) = bag.closed.since(self.closed);
        self.closed = count;
        self.jobs.send(Job { closed, open, answers }).map_err(|_| Error::Ended)
    }

    /// Waits for pending flushes. Fails if any flush has failed, because the caller of that flush may have timed out.
    pub(super) fn finish(self) -> Result<()> {
        drop(self.jobs);
        self.thread.join().map_err(|_| Error::Ended)?.map_or(Ok(()), |reason| Err(Error::Unflushed { reason }))
    }
}

/// The thread's loop. Jobs that have queued up are merged into one sync. Returns the first failure.
fn serve(folder: &Path, queue: &Receiver<Job>) -> Option<String> {
    // The kernel reports a failed write-back only once, but the data stays lost. So every later flush fails, too.
    let mut failure = None;
    for mut job in queue {
        for later in queue.try_iter() {
            job.closed.extend(later.closed);
            job.answers.extend(later.answers);
            job.open = later.open;
        }
        failure = failure.or(sync(folder, &job).err().map(|error| error.to_string()));
        answer(&job.answers, failure.as_deref());
    }
    failure
}

pub(super) fn answer(answers: &[Answer], failure: Option<&str>) {
    for answer in answers {
        // Sending fails if the waiting thread has timed out.
        let _ = answer.send(failure.map_or(Ok(()), |reason| Err(Error::Unflushed { reason: reason.into() })));
    }
}

fn sync(folder: &Path, job: &Job) -> Result<()> {
    job.open.as_ref().map_or(Ok(()), File::sync_data).map_err(at("flush", folder))?;
    // Users move closed files away while the recording goes on.
    for file in job.closed.iter().chain([&folder.join("metadata.yaml")]) {
        sync_path(file, &[ErrorKind::NotFound])?;
    }
    // Syncing the folders stores the file names. Some file systems cannot sync a folder, and a folder may be writable
    // but not readable.
    let harmless = [ErrorKind::InvalidInput, ErrorKind::PermissionDenied];
    sync_path(folder, &harmless)?;
    sync_path(&folder.join(".."), &harmless)
}

fn sync_path(path: &Path, harmless: &[ErrorKind]) -> Result<()> {
    match File::open(path).and_then(|file| file.sync_all()) {
        Err(error) if !harmless.contains(&error.kind()) => Err(at("flush", path)(error)),
        _ => Ok(()),
    }
}
