//! The thread that writes a black box's saved bags to the disk, and removes old ones. Either would stall the recorder.
//!
//! A black box records continuously, on the disk or in a tmpfs ("in memory"), and saves a bag after each incident. A
//! *repetition* is an incident with the same cause as a recent one, as when a node keeps crashing and restarting.
//!
//! A bag that was saved in memory is copied to a hidden folder, synced, renamed, and only then removed from memory. If
//! the recorder is killed on the way, the next recorder finds the bag in memory and begins again.

use super::cause::{REPETITION_PERIOD, SaveCause};
use super::output::free_space;
use super::ownership::{CURRENT, is_unchanged};
use super::report::{Event, OnEvent};
use super::saved;
use crate::error::{Error, Result, at};
use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use shoal_shm::segment::Access;
use std::collections::HashMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The most saved bags that wait in memory.
pub(super) const MAX_WAITING: usize = 3;

/// The smallest size of a black box. Below it, the files would hold little more than their topic descriptions.
pub const MIN_BLACK_BOX_SIZE: u64 = 1 << 20;

/// The names of a bag while it is copied to the disk, and while it is removed from memory.
pub(super) const COPYING: &str = ".copying";
pub(super) const REMOVING: &str = ".removing";

/// A saved bag that has its final name, and still has to be copied or synced to the disk.
pub(super) struct Job {
    pub(super) bag: PathBuf,
    /// What has happened, as in "because ...".
    pub(super) reason: String,
    /// The bag is a repetition in memory. It waits there, and the next repetition replaces it, so that a restart loop
    /// writes only one bag per [`REPETITION_PERIOD`].
    pub(super) may_wait: bool,
}

pub(super) struct Archive {
    /// `None`: try the bags again that could not be written.
    jobs: Sender<Option<Job>>,
    events: Receiver<Event>,
    thread: JoinHandle<Result<()>>,
}

impl Archive {
    /// Keeps `limit` bags for each kind of incident in `folder`. A copy that would leave less than `min_free` bytes
    /// fails.
    pub(super) fn start(folder: &Path, limit: Option<usize>, min_free: u64) -> Result<Archive> {
        let (jobs, queue) = channel();
        let (reports, events) = channel();
        let worker =
            Worker { folder: folder.to_owned(), limit, min_free, waiting: Vec::new(), given_up: None, events: reports };
        let thread = std::thread::Builder::new().name("black box".into()).spawn(move || worker.finish(&queue));
        Ok(Archive { jobs, events, thread: thread.map_err(at("start the thread that saves", folder))? })
    }

    pub(super) fn add(&self, job: Job) -> Result<()> {
        self.jobs.send(Some(job)).map_err(|_| Error::Ended)
    }

    /// Writes the bags that wait in memory now.
    pub(super) fn hurry(&self) -> Result<()> {
        self.jobs.send(None).map_err(|_| Error::Ended)
    }

    /// Reports the bags that were written to the disk, and failures. Those do not end the recording.
    pub(super) fn report(&self, on_event: OnEvent<'_>) {
        self.events.try_iter().for_each(on_event);
    }

    /// Waits until all bags are on the disk.
    pub(super) fn finish(self, on_event: OnEvent<'_>) -> Result<()> {
        drop(self.jobs);
        let result = self.thread.join().unwrap_or(Err(Error::Ended));
        self.events.try_iter().for_each(on_event);
        result
    }
}

struct Worker {
    folder: PathBuf,
    limit: Option<usize>,
    min_free: u64,
    /// The bags that are not on the disk yet, oldest first.
    waiting: Vec<Job>,
    /// Why the last bag was saved that has given way to the bag of another incident.
    given_up: Option<String>,
    events: Sender<Event>,
}

impl Worker {
    fn finish(mut self, queue: &Receiver<Option<Job>>) -> Result<()> {
        self.run(queue)?;
        self.given_up.map_or(Ok(()), |reason| Err(Error::NotSaved(format!("a bag was given up, although {reason}"))))
    }

    fn run(&mut self, queue: &Receiver<Option<Job>>) -> Result<()> {
        let mut written = Instant::now();
        // The result of the last write becomes that of the recording, because the user may be waiting for that bag.
        let mut result = Ok(());
        loop {
            let left = REPETITION_PERIOD.saturating_sub(written.elapsed());
            match queue.recv_timeout(if self.waiting.is_empty() { Duration::MAX } else { left }) {
                Ok(Some(job)) if job.may_wait => {
                    self.defer(job);
                    continue;
                }
                Ok(job) => self.waiting.extend(job),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) if self.waiting.is_empty() => return result,
                Err(RecvTimeoutError::Disconnected) => return self.write_all(),
            }
            result = self.write_all();
            written = Instant::now();
        }
    }

    /// Queues a repetition, and discards the repetition that was waiting before it.
    fn defer(&mut self, job: Job) {
        if let Some(index) = self.waiting.iter().position(|earlier| earlier.may_wait && is_unchanged(&earlier.bag)) {
            let earlier = self.waiting.remove(index);
            if let Err(error) = discard(&earlier.bag) {
                self.tell(Event::Warning(error.to_string()));
            } else if SaveCause::parse(&earlier.reason) != SaveCause::parse(&job.reason) {
                let (path, reason) = (earlier.bag.display(), earlier.reason);
                self.tell(Event::Warning(format!(
                    "{path}, which was saved because {reason}, is given up: only the newest repeated death waits in \
                     memory"
                )));
                self.given_up = Some(reason);
            }
        }
        self.waiting.push(job);
    }

    /// Warns of each failure, and returns the first. A bag that is still in memory keeps waiting.
    fn write_all(&mut self) -> Result<()> {
        let mut result = Ok(());
        for job in std::mem::take(&mut self.waiting) {
            let Err(error) = self.write(&job) else { continue };
            if self.is_in_memory(&job) && job.bag.exists() {
                self.tell(Event::Warning(format!("{} is only in memory: {error}", job.bag.display())));
                self.waiting.push(job);
            } else {
                self.tell(Event::Warning(error.to_string()));
            }
            result = result.and(Err(error));
        }
        result
    }

    fn is_in_memory(&self, job: &Job) -> bool {
        job.bag.parent() != Some(&self.folder)
    }

    fn write(&self, job: &Job) -> Result<()> {
        if !self.is_in_memory(job) {
            return sync(&job.bag).and(self.remove_surplus());
        }
        let path = self.folder.join(job.bag.file_name().unwrap_or_default());
        // The previous recorder may have been killed just before it removed the bag from memory.
        if !path.exists() {
            let hidden = self.folder.join(COPYING);
            let _ = std::fs::remove_dir_all(&hidden);
            self.copy(&job.bag, &hidden).inspect_err(|_| drop(std::fs::remove_dir_all(&hidden)))?;
            std::fs::rename(&hidden, &path).map_err(at("create", &path))?;
        }
        sync(&path)?;
        discard(&job.bag)?;
        self.tell(Event::Saved { path, reason: job.reason.clone() });
        self.remove_surplus()
    }

    fn remove_surplus(&self) -> Result<()> {
        saved::remove_surplus(&self.folder, self.limit, &mut |event| self.tell(event))
    }

    fn copy(&self, bag: &Path, to: &Path) -> Result<()> {
        let files: Vec<_> = std::fs::read_dir(bag).and_then(Iterator::collect).map_err(at("read", bag))?;
        let size: u64 = files.iter().flat_map(std::fs::DirEntry::metadata).map(|file| file.len()).sum();
        let free = free_space(&self.folder)?;
        if free < self.min_free.saturating_add(size) {
            return Err(Error::DiskFull { path: self.folder.clone(), free });
        }
        std::fs::create_dir(to).map_err(at("create", to))?;
        for file in files {
            let copy = to.join(file.file_name());
            // `fs::copy` would also copy the permissions, but bags on the disk follow the umask.
            let mut from = File::open(file.path()).map_err(at("read", &file.path()))?;
            File::create_new(&copy).and_then(|mut to| std::io::copy(&mut from, &mut to)).map_err(at("write", &copy))?;
        }
        sync(to)
    }

    fn tell(&self, event: Event) {
        // Sending fails if the recorder has failed meanwhile.
        let _ = self.events.send(event);
    }
}

/// Removes a bag from memory. The bag is renamed first, so that a later recorder never copies a half-removed bag.
pub(super) fn discard(bag: &Path) -> Result<()> {
    let hidden = bag.with_file_name(REMOVING);
    let _ = std::fs::remove_dir_all(&hidden);
    std::fs::rename(bag, &hidden).and_then(|()| std::fs::remove_dir_all(&hidden)).map_err(at("remove", bag))
}

/// Makes a saved bag survive a power cut. The user may have moved the bag away meanwhile.
fn sync(bag: &Path) -> Result<()> {
    let files = std::fs::read_dir(bag).into_iter().flatten().flatten().map(|entry| entry.path());
    for path in files.chain([bag.to_owned(), bag.join("..")]) {
        if let Ok(file) = File::open(&path) {
            file.sync_all().map_err(at("flush", &path))?;
        }
    }
    Ok(())
}

/// Creates the tmpfs folder in which a black box keeps the bag that it is recording, and the saved bags that wait for
/// the disk. Returns the largest bag size at which all of them fit.
///
/// # Errors
/// The folder is not in a tmpfs, is too small, is the black box's folder `disk`, or belongs to a user who has no
/// `access` to the domain.
pub(super) fn prepare_memory(folder: &Path, disk: &Path, access: Access) -> Result<u64> {
    let refuse = |reason: String| at("keep the black box in", folder)(std::io::Error::other(reason));
    std::fs::create_dir_all(folder).map_err(at("create", folder))?;
    let system = statfs(folder).map_err(|errno| at("ask for the free space of", folder)(errno.into()))?;
    if system.filesystem_type() != TMPFS_MAGIC {
        return Err(refuse("it is not in memory; give --black-box-memory a folder in a tmpfs".into()));
    }
    if folder.canonicalize().ok() == disk.canonicalize().ok() {
        return Err(refuse("it is also the folder of the saved bags; give -o a folder on a disk".into()));
    }
    // That user could remove the bags, or have the recorder copy other files to the disk.
    let bags = saved::list(folder)?.into_iter().map(|bag| bag.path);
    let mut used = [folder.join("."), folder.join(CURRENT)].into_iter().chain(bags);
    if let Some(path) = used.find(|path| is_of_outsider(path, access)) {
        let path = path.components().as_path().display();
        return Err(refuse(format!("{path} belongs to another user; give --black-box-memory another folder")));
    }
    // A tmpfs without a limit reports no blocks.
    if system.blocks() == 0 {
        return Ok(u64::MAX);
    }
    let room = system.blocks_available() * system.block_size() as u64 + bytes_of_bags(folder);
    let bags = MAX_WAITING as u64 + 1;
    if room / bags < MIN_BLACK_BOX_SIZE {
        let needed = bags * MIN_BLACK_BOX_SIZE;
        return Err(refuse(format!("it has room for {room} bytes, and needs {needed}; enlarge its tmpfs")));
    }
    Ok(room / bags)
}

/// Whether a path exists, and belongs neither to this user, nor to root, nor to the group of the domain.
fn is_of_outsider(path: &Path, access: Access) -> bool {
    let owners = [nix::unistd::geteuid().as_raw(), 0];
    path.symlink_metadata().is_ok_and(|found| !owners.contains(&found.uid()) && access != Access::Group(found.gid()))
}

/// The memory that the bags of earlier recorders use. Hard links to one file count once.
fn bytes_of_bags(folder: &Path) -> u64 {
    let entries = |folder: &Path| std::fs::read_dir(folder).into_iter().flatten().flatten();
    let files = entries(folder).flat_map(|bag| entries(&bag.path())).flat_map(|file| file.metadata());
    files.map(|file| (file.ino(), file.blocks() * 512)).collect::<HashMap<_, _>>().values().sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;

    #[test]
    fn a_waiting_bag_that_makes_room_for_another_node_is_reported() {
        let memory = TempDir::in_tmpfs();
        let (events, reports) = channel();
        let mut worker =
            Worker { folder: PathBuf::new(), limit: None, min_free: 0, waiting: Vec::new(), given_up: None, events };
        for (name, reason) in [("1", "/camera died"), ("2", "/camera died"), ("3", "/planner died")] {
            let bag = memory.path().join(name);
            std::fs::create_dir(&bag).expect("a folder");
            worker.defer(Job { bag, reason: reason.into(), may_wait: true });
        }
        let reports: Vec<Event> = reports.try_iter().collect();
        let expected = "/2, which was saved because /camera died, is given up";
        assert!(matches!(&reports[..], [Event::Warning(text)] if text.contains(expected)), "{reports:?}");
        assert_eq!(worker.given_up.as_deref(), Some("/camera died"), "the recorder fails at its end");
    }
}
