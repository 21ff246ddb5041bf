//! The black box: a rotating recording of the last seconds, which is saved when something goes wrong.
//!
//! The recorder writes the bag `current` in the black box's folder. That bag is complete at every moment. If the recorder
//! is killed, the bag stays, and the next recorder renames it before it begins another one.

use super::options::BlackBoxOptions;
use super::output::free_space;
use super::report::{Event, OnEvent};
use super::saved::{self, Reason};
use crate::error::{at, Error, Result};
use crate::file::bag::BagWriter;
use crate::file::lock;
use shoal_rmw::{Context, Deaths};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

/// How long after a node's death the black box is saved. The bag then also has the first reactions of other nodes, and
/// nodes that die together cause one bag.
const AFTERMATH: Duration = Duration::from_secs(1);

pub(super) struct BlackBox {
    folder: PathBuf,
    options: BlackBoxOptions,
    deaths: Deaths,
    /// The nodes that have died since the last save, and when the first of them was noticed.
    dead: Option<(Vec<String>, Instant)>,
    /// The bag of the previous recorder, if that was killed. It has not been reported yet.
    recovered: Option<PathBuf>,
    /// The thread that syncs the last saved bag to disk and removes old bags. Both would stall the recording.
    housekeeping: Option<JoinHandle<Result<()>>>,
    /// Keeps a second recorder from taking `current` for the remains of a crash.
    _lock: File,
}

impl BlackBox {
    /// Takes over the folder, and saves what a killed recorder has left there. If the disk has less than `min_free`
    /// bytes, nothing changes, because an empty recording would take the place of a real one.
    pub(super) fn open(folder: &Path, options: BlackBoxOptions, min_free: u64) -> Result<BlackBox> {
        std::fs::create_dir_all(folder).map_err(at("create", folder))?;
        let free = free_space(folder)?;
        if free < min_free {
            return Err(Error::DiskFull { path: folder.to_owned(), free });
        }
        let path = folder.join(".lock");
        let file = File::options().append(true).create(true).open(&path).map_err(at("create", &path))?;
        if !lock::hold(&file).map_err(at("lock", &path))? {
            return Err(Error::BlackBoxInUse { path: folder.to_owned() });
        }
        let mut black_box = BlackBox {
            folder: folder.to_owned(),
            options,
            deaths: Deaths::default(),
            dead: None,
            recovered: None,
            housekeeping: None,
            _lock: file,
        };
        black_box.recovered = black_box.rename_current(Reason::Crash)?;
        Ok(black_box)
    }

    /// The folder of the bag that is being written.
    pub(super) fn current(&self) -> PathBuf {
        self.folder.join("current")
    }

    /// Gives `current` the name of a saved bag, unless it has no files.
    fn rename_current(&mut self, reason: Reason) -> Result<Option<PathBuf>> {
        let current = self.current();
        let Ok(entries) = std::fs::read_dir(&current) else { return Ok(None) };
        let time = current.metadata().and_then(|found| found.modified()).map_err(at("read", &current))?;
        let mut has_files = false;
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.extension().is_some_and(|extension| extension == "new") {
                std::fs::remove_file(&path).map_err(at("remove", &path))?;
            } else {
                has_files = true;
            }
        }
        if !has_files {
            return Ok(None);
        }
        self.name_as_saved(&current, reason, time).map(Some)
    }

    fn name_as_saved(&mut self, bag: &Path, reason: Reason, time: SystemTime) -> Result<PathBuf> {
        let path = saved::next_path(&self.folder, reason, time)?;
        std::fs::rename(bag, &path).map_err(at("create", &path))?;
        let earlier = self.housekeeping.take();
        let folder = self.folder.clone();
        let bag = path.clone();
        let limit = self.options.saved;
        let thread = std::thread::Builder::new().name("black box".into()).spawn(move || {
            let earlier = earlier.map_or(Ok(()), join);
            sync(&bag).and(saved::remove_surplus(&folder, limit)).and(earlier)
        });
        self.housekeeping = Some(thread.map_err(at("start the thread that saves", &path))?);
        Ok(path)
    }

    /// Reports the bag of a killed recorder, and failures of the housekeeping. They do not end the recording.
    pub(super) fn report(&mut self, on_event: OnEvent<'_>) {
        if let Some(path) = self.recovered.take() {
            on_event(Event::Saved { path, reason: "the previous recorder did not end regularly".into() });
        }
        if let Some(Err(error)) = self.housekeeping.take_if(|thread| thread.is_finished()).map(join) {
            on_event(Event::Warning(error.to_string()));
        }
    }

    /// Notes the nodes that have died. Tools with hidden nodes do not count.
    pub(super) fn watch_graph(&mut self, context: &Context) -> Result<()> {
        for node in self.deaths.find(context)?.into_iter().filter(|node| !node.contains("/_")) {
            self.dead.get_or_insert_with(|| (Vec::new(), Instant::now())).0.push(node);
        }
        if self.deaths.has_any(context)? {
            self.note_failure();
        }
        Ok(())
    }

    /// Notes that a node has failed, although it may have left the graph in order. Its name is not known.
    pub(super) fn note_failure(&mut self) {
        self.dead.get_or_insert_with(|| (Vec::new(), Instant::now()));
    }

    /// The time until the black box has to be saved because a node has died.
    pub(super) fn time_to_save(&self) -> Option<Duration> {
        self.dead.as_ref().map(|(_, noticed)| AFTERMATH.saturating_sub(noticed.elapsed()))
    }

    /// Saves the closed files of `bag` for the nodes that have died, if there are any.
    pub(super) fn save_for_dead_nodes(&mut self, bag: &BagWriter, on_event: OnEvent<'_>) {
        if let Some((nodes, _)) = self.dead.take() {
            let text = if nodes.is_empty() { "a node failed".into() } else { format!("{} died", nodes.join(", ")) };
            // No thread waits for the result, and `save` has warned of a failure.
            let _ = self.save(bag, Reason::NodeDied, text, on_event);
        }
    }

    /// Saves the closed files of `bag` at the user's request.
    pub(super) fn save_on_request(&mut self, bag: &BagWriter, on_event: OnEvent<'_>) -> Result<()> {
        self.save(bag, Reason::Trigger, "it was requested".into(), on_event)
    }

    fn save(&mut self, bag: &BagWriter, reason: Reason, text: String, on_event: OnEvent<'_>) -> Result<()> {
        // The bag gets its name when it is complete. If the recorder dies before that, `current` has the same files.
        let hidden = self.folder.join(".saving");
        let _ = std::fs::remove_dir_all(&hidden);
        let linked = bag.link_closed_files(&hidden, ("saved because".into(), text.clone()));
        let saved = linked.and_then(|()| self.name_as_saved(&hidden, reason, SystemTime::now()));
        on_event(match &saved {
            Ok(path) => Event::Saved { path: path.clone(), reason: text },
            Err(error) => Event::Warning(Error::NotSaved(error.to_string()).to_string()),
        });
        saved.map(drop)
    }

    /// Saves `current` after a regular end, and returns its new path.
    pub(super) fn close(mut self) -> Result<PathBuf> {
        let path = self.rename_current(Reason::Stop)?;
        self.housekeeping.take().map_or(Ok(()), join)?;
        Ok(path.unwrap_or(self.folder))
    }
}

fn join(thread: JoinHandle<Result<()>>) -> Result<()> {
    thread.join().unwrap_or(Err(Error::Ended))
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
