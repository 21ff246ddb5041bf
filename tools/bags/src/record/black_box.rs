//! The black box: a rotating recording of the last seconds, which is saved when something goes wrong.
//!
//! The recorder writes the bag `current`, in the black box's folder or in memory (a tmpfs). That bag is complete at
//! every moment. If the recorder is killed, the bag stays, and the next recorder saves it. Saving creates a named bag
//! next to `current`, which the [`Archive`] then puts on the disk. A *repetition* is an incident with the same cause as
//! a recent one, as in a restart loop. Its bag is the first to be dropped when room is short.

use super::archive::{Archive, COPYING, Job, MAX_WAITING, REMOVING, discard, prepare_memory};
use super::cause::{Departures, RecentDeaths, SAVED_BECAUSE, SaveCause, describe_deaths};
use super::control::Requests;
use super::hangs::Hangs;
use super::options::BlackBoxOptions;
use super::output::free_space;
use super::ownership::{CURRENT, has_recorded_file, is_unchanged};
use super::report::{Event, OnEvent};
use super::saved::{self, Reason, Saved};
use crate::error::{Error, Result, at};
use crate::file::bag::BagWriter;
use crate::file::fs;
use shoal_client::Deaths;
use shoal_rmw::{Context, Kind, graph};
use shoal_shm::segment::Access;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

/// How long after a node's death the black box is saved. The bag then also has the first reactions of other nodes, and
/// nodes that die together cause one bag.
const AFTERMATH: Duration = Duration::from_secs(1);

/// The name of a bag whose files are being linked.
const SAVING: &str = ".saving";

pub(super) struct BlackBox {
    folder: PathBuf,
    memory: Option<PathBuf>,
    /// The most bytes of one bag.
    pub(super) size: u64,
    /// The advice to give if `size` holds fewer seconds than requested. `None`: the user has been warned.
    advice_on_size: Option<String>,
    /// The bytes that requested bags have to leave free on the disk. `None`: the user has limited their number.
    min_free: Option<u64>,
    deaths: Deaths,
    /// Whether the user was warned that some process exits cannot be classified as clean or as crashes.
    has_warned_of_ends: bool,
    recent_deaths: RecentDeaths,
    departures: Departures,
    hangs: Hangs,
    /// When a supervisor first reported a failure since the last save.
    reported: Option<Instant>,
    /// When the last bag was saved for dead nodes.
    saved_for_deaths: Option<Instant>,
    /// A bag could not be saved, or was given up before it reached the disk.
    pub(super) has_missed_a_bag: bool,
    /// Events that have not been reported yet.
    events: Vec<Event>,
    archive: Archive,
    /// The folder locks. They keep a second recorder from mistaking `current` for the remains of a crash.
    _locks: Vec<File>,
}

/// Why a bag is saved.
struct Incident {
    reason: Reason,
    /// What has happened, as in "because ...".
    text: String,
    is_repetition: bool,
    time: SystemTime,
}

impl Incident {
    fn now(reason: Reason) -> Incident {
        Incident { reason, text: reason.text().into(), is_repetition: false, time: SystemTime::now() }
    }
}

impl BlackBox {
    /// Takes over the folders, and saves what a killed recorder has left there. If the disk has less than `min_free`
    /// bytes, nothing changes, because an empty recording would take the place of a real one.
    pub(super) fn open(folder: &Path, options: &BlackBoxOptions, min_free: u64, access: Access) -> Result<BlackBox> {
        std::fs::create_dir_all(folder).map_err(at("create", folder))?;
        let free = free_space(folder)?;
        if free < min_free {
            return Err(Error::DiskFull { path: folder.to_owned(), free });
        }
        let mut locks = vec![lock_folder(folder)?];
        let mut size = options.bytes;
        let mut advice = "raise --black-box-size".to_owned();
        if let Some(memory) = &options.memory {
            let room = prepare_memory(memory, folder, access)?;
            locks.push(lock_folder(memory)?);
            if room < size {
                size = room;
                advice = format!("enlarge the tmpfs of {}", memory.display());
            }
        }
        let mut black_box = BlackBox {
            folder: folder.to_owned(),
            memory: options.memory.clone(),
            size,
            advice_on_size: Some(advice),
            min_free: options.saved.is_none().then_some(min_free),
            deaths: Deaths::default(),
            has_warned_of_ends: false,
            recent_deaths: RecentDeaths::default(),
            departures: Departures::default(),
            hangs: Hangs::default(),
            reported: None,
            saved_for_deaths: None,
            has_missed_a_bag: false,
            events: Vec::new(),
            archive: Archive::start(folder, options.saved, min_free)?,
            _locks: locks,
        };
        if Deaths::is_kernel_too_old() {
            black_box.warn_of_ends("this kernel does not report how a process has ended, as Linux 6.15 and newer do");
        }
        black_box.recover()?;
        Ok(black_box)
    }

    /// Warns that crashes and clean exits may be confused, because the kernel does not report exit statuses.
    fn warn_of_ends(&mut self, reason: &str) {
        self.has_warned_of_ends = true;
        self.events.push(Event::Warning(format!(
            "{reason}. So a crash after the nodes were destroyed or shut down saves no bag, and a process that ends by \
             _exit(0) without a shutdown, as workers of Python's multiprocessing do, counts as dead"
        )));
    }

    /// Continues the work of the previous recorder, which may have had `current` in either folder.
    fn recover(&mut self) -> Result<()> {
        let saved = self.saved()?;
        for bag in saved.iter().filter(|bag| bag.reason == Reason::NodeDied && bag.is_recent()) {
            self.recent_deaths.add(SaveCause::of_bag(&bag.path));
        }
        let is_repetition = saved.iter().any(|bag| bag.reason == Reason::Crash && bag.is_recent());
        let mut waiting = self.waiting()?;
        // As on the disk, only the newest bag of a regular stop stays.
        let is_stop = |bag: &Saved| bag.reason == Reason::Stop && is_unchanged(&bag.path);
        while waiting.iter().filter(|bag| is_stop(bag)).count() > 1 {
            let oldest = waiting.iter().position(is_stop).unwrap_or_default();
            discard(&waiting.remove(oldest).path)?;
        }
        let mut crashes = Vec::new();
        for folder in [&self.folder].into_iter().chain(&self.memory) {
            // An ordinary recorder may be writing a bag of that name.
            let _claim = fs::claim_folder(&folder.join(CURRENT))?;
            let incident = Incident::now(Reason::Crash);
            crashes.extend(self.rename_current(folder, Incident { is_repetition, ..incident })?);
        }
        // Repeated restarts with a failing disk must not fill the memory. Keep the oldest bags, the newest crash bag,
        // and what the user wants.
        let newest_crash = waiting.iter().rfind(|bag| bag.reason == Reason::Crash && crashes.is_empty());
        let newest_crash = newest_crash.map(|bag| bag.path.clone());
        let is_automatic = |bag: &Saved| {
            bag.reason != Reason::Trigger && newest_crash.as_ref() != Some(&bag.path) && is_unchanged(&bag.path)
        };
        let room = MAX_WAITING - crashes.len();
        while waiting.len() > room
            && let Some(newest) = waiting.iter().rposition(is_automatic)
        {
            let bag = waiting.remove(newest);
            discard(&bag.path)?;
            self.has_missed_a_bag = true;
            let text = format!("{} is given up, because too many bags wait for the disk", bag.path.display());
            self.events.push(Event::Warning(text));
        }
        for bag in waiting {
            let reason = "the previous recorder had left it in memory".into();
            self.archive.add(Job { bag: bag.path, reason, may_wait: false })?;
        }
        for job in crashes {
            self.events.push(Event::Saved { path: job.bag.clone(), reason: job.reason.clone() });
            self.archive.add(job)?;
        }
        Ok(())
    }

    fn working_folder(&self) -> &Path {
        self.memory.as_ref().unwrap_or(&self.folder)
    }

    /// The folder of the bag that is being written.
    pub(super) fn current(&self) -> PathBuf {
        self.working_folder().join(CURRENT)
    }

    /// The saved bags in memory.
    fn waiting(&self) -> Result<Vec<Saved>> {
        self.memory.as_deref().map_or(Ok(Vec::new()), saved::list)
    }

    /// All saved bags. Memory is listed first: a bag that moves meanwhile is on the disk before it leaves memory.
    fn saved(&self) -> Result<Vec<Saved>> {
        let mut bags = self.waiting()?;
        bags.extend(saved::list(&self.folder)?);
        Ok(bags)
    }

    /// Gives the `current` of a folder the name of a saved bag, unless no recorder has written to it.
    fn rename_current(&self, folder: &Path, incident: Incident) -> Result<Option<Job>> {
        let current = folder.join(CURRENT);
        let Ok(entries) = std::fs::read_dir(&current) else { return Ok(None) };
        let time = current.metadata().and_then(|found| found.modified()).map_err(at("read", &current))?;
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.to_string_lossy().ends_with(fs::UNFINISHED) {
                std::fs::remove_file(&path).map_err(at("remove", &path))?;
            }
        }
        if !has_recorded_file(&current) {
            return Ok(None);
        }
        self.name_as_saved(&current, Incident { time, ..incident }).map(Some)
    }

    fn name_as_saved(&self, bag: &Path, incident: Incident) -> Result<Job> {
        let Incident { reason, text, is_repetition, time } = incident;
        let path = bag.with_file_name(saved::next_name(&self.saved()?, reason, is_repetition, time));
        std::fs::rename(bag, &path).map_err(at("create", &path))?;
        let may_wait = self.memory.is_some() && reason == Reason::NodeDied && is_repetition;
        Ok(Job { bag: path, reason: text, may_wait })
    }

    /// Reports the bags that were recovered or written to the disk, and warns once if the size of `bag` limits its
    /// span.
    fn report(&mut self, bag: &BagWriter, on_event: OnEvent<'_>) {
        self.events.drain(..).for_each(&mut *on_event);
        self.archive.report(on_event);
        if let Some(advice) = self.advice_on_size.take_if(|_| bag.closed.is_cut_short()) {
            on_event(Event::Warning(format!(
                "the black box has fewer seconds than --black-box asks for; {advice}, or add --compression lz4"
            )));
        }
    }

    /// Records the nodes that have died. Tools with hidden nodes do not count.
    pub(super) fn watch_graph(&mut self, context: &Context) -> Result<()> {
        self.deaths.check_graph(context)?;
        if !self.has_warned_of_ends
            && let Some(node) = self.deaths.first_unwatched()
        {
            self.warn_of_ends(&format!(
                "the kernel cannot be asked how {node} ends: its process is in another PID namespace or is one \
                 of too many, or Linux is older than 6.15"
            ));
        }
        let entries = graph::entries(context)?;
        self.hangs.update(&entries);
        let nodes = entries.into_iter().filter(|entry| entry.kind == Kind::Node);
        let names = nodes.map(|node| node.full_name());
        self.departures.update(names.filter(|node| !node.contains("/_")).collect());
        Ok(())
    }

    /// Call this in each round. Returns whether `bag` has to be [saved for dead nodes](Self::save_for_dead_nodes) now.
    pub(super) fn check(
        &mut self,
        context: &Context,
        bag: &mut BagWriter,
        requests: Requests,
        on_event: OnEvent<'_>,
    ) -> Result<bool> {
        self.report(bag, on_event);
        if requests.stop {
            // A launch file may stop the recorder because of a death that no process has noticed yet.
            Deaths::sweep(context)?;
            self.watch_graph(context)?;
        }
        self.deaths.check_processes(context);
        // A supervisor has reported a failed node, without its name. The node may have left the graph cleanly.
        if requests.node_failed {
            self.reported.get_or_insert_with(Instant::now);
        }
        let has_incident = self.noticed().is_some();
        bag.closed.set_has_incident(has_incident);
        Ok(has_incident && (requests.stop || self.is_due(bag, Instant::now())))
    }

    /// Call this about once a second.
    pub(super) fn warn_of_hangs(&mut self, context: &Context, on_event: OnEvent<'_>) {
        for text in self.hangs.warnings(context) {
            on_event(Event::Warning(text));
        }
    }

    /// The time until the black box has to be saved because a node has died.
    pub(super) fn time_to_save(&self) -> Option<Duration> {
        self.noticed().map(|noticed| AFTERMATH.saturating_sub(noticed.elapsed()))
    }

    /// When the earliest unsaved death or failure was noticed.
    fn noticed(&self) -> Option<Instant> {
        self.deaths.since().into_iter().chain(self.reported).min()
    }

    /// Whether [`AFTERMATH`] has passed since the first unsaved death, or the messages since then fill their part of
    /// `bag`. The latter is ignored right after another save: many bags of a cascade would displace the bag of its
    /// cause.
    fn is_due(&self, bag: &BagWriter, now: Instant) -> bool {
        let Some(noticed) = self.noticed() else { return false };
        let is_in_cascade = self.saved_for_deaths.is_some_and(|saved| noticed < saved + AFTERMATH);
        now >= noticed + AFTERMATH || (bag.closed.is_aftermath_full() && !is_in_cascade)
    }

    /// Saves the closed files of `bag` for the nodes that have died.
    pub(super) fn save_for_dead_nodes(&mut self, bag: &mut BagWriter, on_event: OnEvent<'_>) {
        self.reported = None;
        self.saved_for_deaths = Some(Instant::now());
        let nodes = self.deaths.take();
        let text = describe_deaths(&nodes, &self.departures.recent());
        let incident = Incident { text, ..Incident::now(Reason::NodeDied) };
        let cause = SaveCause::parse(&incident.text);
        let is_repetition = self.recent_deaths.has(&cause);
        // No thread waits for the result, and `save` has warned of a failure.
        if self.save(bag, Incident { is_repetition, ..incident }, on_event).is_ok() || is_repetition {
            self.recent_deaths.add(cause);
        }
        bag.closed.set_has_incident(false);
    }

    /// Saves the closed files of `bag` at the user's request.
    pub(super) fn save_on_request(&mut self, bag: &BagWriter, on_event: OnEvent<'_>) -> Result<()> {
        self.save(bag, Incident::now(Reason::Trigger), on_event)
    }

    fn save(&mut self, bag: &BagWriter, incident: Incident, on_event: OnEvent<'_>) -> Result<()> {
        let saved = self.link(bag, incident).and_then(|job| {
            on_event(Event::Saved { path: job.bag.clone(), reason: job.reason.clone() });
            self.archive.add(job)
        });
        self.has_missed_a_bag |= saved.is_err();
        saved.inspect_err(|error| on_event(Event::Warning(Error::NotSaved(error.to_string()).to_string())))
    }

    /// Nothing removes requested bags. So they leave room for those that the black box saves by itself, or they would
    /// stop it.
    fn check_room_for_request(&self, bag: &BagWriter) -> Result<()> {
        let Some(min_free) = self.min_free else { return Ok(()) };
        let (free, (_, _, bytes)) = (free_space(&self.folder)?, bag.totals());
        if free < min_free.saturating_add((1 + saved::reserve(&self.saved()?)) * bytes) {
            return Err(Error::DiskFull { path: self.folder.clone(), free });
        }
        Ok(())
    }

    fn link(&self, bag: &BagWriter, incident: Incident) -> Result<Job> {
        if incident.reason == Reason::Trigger {
            self.check_room_for_request(bag)?;
        }
        // The last of the `MAX_WAITING` entries is reserved for an incident that is not a repetition.
        let waiting = self.waiting()?.len();
        if waiting + usize::from(incident.is_repetition) >= MAX_WAITING {
            if !incident.is_repetition {
                self.archive.hurry()?;
            }
            let reason = format!("{waiting} bags still wait there, because the disk is full or slow");
            return Err(at("keep another bag in", self.working_folder())(std::io::Error::other(reason)));
        }
        // The bag gets its name when it is complete. If the recorder dies before that, `current` has the same files.
        let hidden = self.working_folder().join(SAVING);
        let _ = std::fs::remove_dir_all(&hidden);
        bag.link_closed_files(&hidden, (SAVED_BECAUSE.into(), incident.text.clone()))?;
        self.name_as_saved(&hidden, incident)
    }

    /// Saves `current` after a regular end, and returns its path on the disk.
    pub(super) fn close(self, on_event: OnEvent<'_>) -> Result<PathBuf> {
        let mut path = self.folder.clone();
        let incident = Incident::now(Reason::Stop);
        if let Some(job) = self.rename_current(self.working_folder(), incident)? {
            path.extend(job.bag.file_name());
            self.archive.add(job)?;
        }
        self.archive.finish(on_event)?;
        Ok(path)
    }
}

/// Locks a folder of a black box, and removes what a killed recorder was working on.
fn lock_folder(folder: &Path) -> Result<File> {
    let (path, current) = (folder.join(".lock"), folder.join(CURRENT));
    // No black box has used this folder, so that bag is the user's.
    if current.exists() && !path.exists() {
        return Err(Error::Exists { path: current });
    }
    let file = File::options().append(true).create(true).open(&path).map_err(at("create", &path))?;
    if !fs::try_lock(&file).map_err(at("lock", &path))? {
        return Err(Error::BlackBoxInUse { path: folder.to_owned() });
    }
    for hidden in [SAVING, COPYING, REMOVING] {
        let _ = std::fs::remove_dir_all(folder.join(hidden));
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Compression;
    use crate::file::closed::Retention;
    use shoal_test_support::TempDir;

    #[test]
    fn a_cascade_of_deaths_waits_for_one_bag_although_the_black_box_is_full() {
        let folder = TempDir::on_disk();
        let options = BlackBoxOptions { span: Duration::from_secs(10), bytes: 1 << 20, saved: Some(2), memory: None };
        let mut black_box = BlackBox::open(&folder, &options, 0, Access::Owner).expect("a black box");
        let mut bag = BagWriter::create(&black_box.current(), Compression::None).expect("a bag");
        // Every aftermath fills this bag at once.
        bag.closed.retention = Some(Retention { files: usize::MAX, age: options.span, bytes: 0 });
        let first = Instant::now();
        black_box.reported = Some(first);
        bag.closed.set_has_incident(true);
        assert!(black_box.is_due(&bag, first), "the cause is saved early");
        black_box.save_for_dead_nodes(&mut bag, &mut |_| ());

        let saved = black_box.saved_for_deaths.expect("it was saved");
        let (soon, later) = (saved + AFTERMATH / 2, saved + AFTERMATH);
        black_box.reported = Some(soon);
        bag.closed.set_has_incident(true);
        assert!(!black_box.is_due(&bag, soon), "further deaths can join this one");
        assert!(black_box.is_due(&bag, soon + AFTERMATH));
        black_box.reported = Some(later);
        assert!(black_box.is_due(&bag, later), "a later death is a cause of its own");
    }
}
