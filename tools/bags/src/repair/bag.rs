//! Repairs the files of a bag and its `metadata.yaml`. An undamaged bag is not changed.
//!
//! `metadata.yaml` is written last, because its new counts hold only for the repaired files. If the repair is
//! interrupted before that, no damage is hidden: each repaired file has a record that marks it as incomplete, and the
//! old counts still show what is missing. A *short copy* is a file that was truncated after it was recorded.

use super::description;
use super::file::{Repaired, repair};
use super::stock;
use crate::check::contents::{Contents, Ending};
use crate::check::{summarize, validate};
use crate::error::{Error, Result, at};
use crate::file::format::{self, Storage};
use crate::read::bag::{Bag, is_empty};
use crate::read::embedded::Embedded;
use crate::read::metadata::{self, Metadata, folder_of};
use crate::read::numbered::{State, is_own, state_of};
use crate::read::sqlite::has_log;
use crate::read::truncation::whole_version;
use std::fs::File;
use std::path::{Path, PathBuf};

/// What a repair has found or done.
#[derive(Debug)]
pub enum RepairEvent {
    /// Nothing wrong was found in this file.
    Whole(PathBuf),
    /// Messages of this file have no checksums, so the repair cannot tell whether they were altered.
    Unchecked(PathBuf),
    /// This file was repaired.
    Repaired(PathBuf, Box<Repaired>),
    /// This file is missing or has no data, so it was removed from `metadata.yaml`.
    LeftOut(PathBuf),
    /// The files lack messages that the recorder has written. The text says so.
    ShortCopy(String),
    /// The new `metadata.yaml` marks the bag as incomplete, with this text.
    Incomplete(String),
    /// The files of this folder overlap in time, so they are not one recording and get no `metadata.yaml`.
    Loose(PathBuf),
    /// The files of this folder differ in their format or compression, or have one that rosbag2 lacks.
    Mixed(PathBuf),
    /// This file of a bag cannot be repaired, so `metadata.yaml` stays as it is.
    Obstacle(PathBuf),
    /// A bag of `shoal record` had no `metadata.yaml`, and its last file is not closed or is from an older release. So
    /// the recorder's last counts of lost messages may be missing.
    LossesUnknown,
    /// `metadata.yaml` was written.
    Described {
        /// `metadata.yaml`
        path: PathBuf,
        /// The backup of the previous `metadata.yaml`, if that file was edited, or another program wrote it.
        original: Option<PathBuf>,
    },
}

/// Repairs the files of a bag, or one file, and updates the bag's `metadata.yaml`.
///
/// # Errors
/// A file is still being written, cannot be repaired or replaced, or is damaged and outside the bag's folder. The other
/// files are repaired.
pub fn repair_bag(path: &Path, on_event: &mut dyn FnMut(RepairEvent)) -> Result<()> {
    // A repaired copy would look whole, and hide the compressed file that has all messages.
    let path = &whole_version(path);
    let bag = match Bag::find(path) {
        Err(Error::Description { path, .. }) => Bag::in_folder(folder_of(&path), None)?,
        found => found?,
    };
    // Validate all files first. One that cannot be repaired does not stop the others, but blocks `metadata.yaml`.
    let mut checked = Vec::new();
    let mut obstacles = Vec::new();
    let mut failure = None;
    for file in bag.present().iter().filter(|file| bag.folder.is_none() || !is_empty(file)) {
        match check(file, &bag) {
            Ok(contents) => checked.push(contents),
            Err(error) => {
                if !matches!(error, Error::Growing { .. } | Error::Outside { .. }) {
                    obstacles.push(RepairEvent::Obstacle(file.clone()));
                }
                failure = failure.or(Some(error));
            }
        }
    }
    if checked.is_empty() {
        let what = "a bag whose files are all empty or have only zeros, so nothing can be repaired";
        return Err(failure.unwrap_or(Error::Foreign { path: path.to_owned(), what }));
    }
    obstacles.into_iter().for_each(&mut *on_event);
    let counts = &bag.listing.counts;
    let shortfall = counts.shortfall_of(checked.iter(), bag.files().count());
    for text in checked.iter().filter_map(|file| counts.short_copy_of(file)).chain(shortfall) {
        on_event(RepairEvent::ShortCopy(text));
    }
    // Prepare the new `metadata.yaml` while the files still show their damage. For a single file, that is the
    // `metadata.yaml` that lists it.
    let update = match bag.folder {
        _ if failure.is_some() => None,
        Some(_) => describe(&bag, &checked, on_event)?,
        None => bag_listing(path).map_or(Ok(None), |bag| describe(&bag, &checked, on_event))?,
    };
    // Unlisted files are repaired, too, but are not added to `metadata.yaml`.
    for file in bag.unlisted.iter().filter(|file| file.extension().is_some_and(|end| end == "mcap")) {
        match check(file, &bag) {
            Ok(contents) => checked.push(contents),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    for Contents { path, .. } in checked.iter().filter(|file| !file.needs_repair()) {
        on_event(RepairEvent::Whole(path.clone()));
    }
    for file in checked.iter().filter(|file| file.needs_repair()) {
        let repaired = repair(&file.path, counts.short_copy_of(file).is_some())?;
        on_event(RepairEvent::Repaired(file.path.clone(), Box::new(repaired)));
    }
    for file in checked.iter().filter(|file| file.lacks_checksums) {
        on_event(RepairEvent::Unchecked(file.path.clone()));
    }
    if let Some(update) = update {
        update.write(on_event)?;
    }
    failure.map_or(Ok(()), Err)
}

/// Validates a file. Fails if the file needs a repair that is not possible.
fn check(path: &Path, bag: &Bag) -> Result<Contents> {
    let real = path.canonicalize().map_err(at("open", path))?;
    // Reading a write-ahead log makes SQLite create a file next to the database.
    if has_log(&real) {
        require_inside(&real, bag)?;
    }
    let contents = validate(path)?;
    if contents.needs_repair() {
        require_inside(&real, bag)?;
    }
    if contents.ending == Ending::Growing {
        return Err(Error::Growing { path: path.to_owned() });
    }
    if !contents.is_whole() && (contents.storage, contents.packing) != (Storage::Mcap, None) {
        return Err(format::error(path, &File::open(path).map_err(at("open", path))?));
    }
    Ok(contents)
}

/// Fails if an absolute path, `..` or a symbolic link has led from the bag's folder to a file that is not in it.
fn require_inside(real: &Path, bag: &Bag) -> Result<()> {
    let Some(folder) = &bag.folder else { return Ok(()) };
    if real.starts_with(folder.canonicalize().map_err(at("open", folder))?) {
        Ok(())
    } else {
        Err(Error::Outside { path: real.to_owned(), bag: folder.clone() })
    }
}

/// The bag whose `metadata.yaml` lists this file.
fn bag_listing(file: &Path) -> Option<Bag> {
    let bag = Bag::find(folder_of(file)).ok().filter(|bag| bag.metadata.is_some())?;
    let is_listed = bag.files().any(|listed| listed.file_name() == file.file_name());
    is_listed.then_some(bag)
}

/// A new `metadata.yaml` that is not written yet.
struct Update {
    path: PathBuf,
    text: String,
    /// What is reported once the file is written.
    remarks: Vec<RepairEvent>,
}

impl Update {
    fn write(self, on_event: &mut dyn FnMut(RepairEvent)) -> Result<()> {
        if std::fs::read(&self.path).ok().as_deref() != Some(self.text.as_bytes()) {
            let original = description::write(&self.path, &self.text)?;
            on_event(RepairEvent::Described { path: self.path, original });
            self.remarks.into_iter().for_each(on_event);
        }
        Ok(())
    }
}

/// A new `metadata.yaml`, if it is missing or out of date. `checked` has the files that were already validated.
fn describe(bag: &Bag, checked: &[Contents], on_event: &mut dyn FnMut(RepairEvent)) -> Result<Option<Update>> {
    let Some(folder) = &bag.folder else { return Ok(None) };
    let (left_out, files): (Vec<_>, Vec<_>) = bag.files().partition(|file| !file.exists() || is_empty(file));
    let known = |file: &Path| checked.iter().find(|known| known.path.file_name() == file.file_name()).cloned();
    let mut files =
        files.iter().map(|file| known(file).map_or_else(|| summarize(file), Ok)).collect::<Result<Vec<_>>>()?;
    if !stock::has_format(bag, &files) {
        on_event(RepairEvent::Mixed(folder.clone()));
    }
    // A running recorder updates `metadata.yaml` itself. Journals and folders of mixed formats have none.
    let is_other = |file: &Contents| file.storage == Storage::Journal || file.storage != files[0].storage;
    // The open file of a black box looks closed, so only its lock shows the recorder.
    let is_written = |file: &Contents| file.ending == Ending::Growing || state_of(&file.path) == State::Growing;
    if files.iter().any(|file| is_written(file) || is_other(file)) {
        return Ok(None);
    }
    // `is_recorded`: `shoal record` has written all files. `stock` checks what rosbag2 needs of `metadata.yaml`.
    let is_recorded = files.iter().all(|file| is_own(&file.path));
    let is_as_listed = left_out.is_empty() && bag.deviations.is_empty() && stock::accepts(bag, &files);
    if is_as_listed && bag.metadata.as_ref().is_some_and(|metadata| is_right(metadata, &files, is_recorded)) {
        return Ok(None);
    }
    // The files of `shoal record` keep their order, because its clock may have been set back between them.
    let is_one_recording = is_recorded && bag.tracks.len() == 1;
    if bag.metadata.is_none() && !is_one_recording && !follow_each_other(&mut files) {
        on_event(RepairEvent::Loose(folder.clone()));
        return Ok(None);
    }
    for file in left_out {
        on_event(RepairEvent::LeftOut(file.clone()));
    }
    let damage = damage(bag, &files);
    let text = description::text(folder, bag, &files, &damage)?;
    let mut remarks = Vec::new();
    if !damage.is_empty() {
        remarks.push(RepairEvent::Incomplete(damage.join("; ")));
    }
    let has_final_custom_data = |file: &Contents| {
        file.ending == Ending::Closed && Embedded::of_path(&file.path).is_some_and(|found| found.is_update)
    };
    if is_recorded && bag.metadata.is_none() && !files.last().is_some_and(has_final_custom_data) {
        remarks.push(RepairEvent::LossesUnknown);
    }
    Ok(Some(Update { path: folder.join(metadata::NAME), text, remarks }))
}

/// Describes the damage that readers could no longer detect after the repair, followed by advice on clearing the mark.
fn damage(bag: &Bag, files: &[Contents]) -> Vec<String> {
    let name = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let mut found = Vec::new();
    for file in bag.missing() {
        found.push(format!("{} was missing at a repair", name(&file)));
    }
    for file in files.iter().filter(|file| file.fault_count > 0) {
        found.push(description::corrupted(&file.path));
    }
    // A killed recorder leaves only its last file with messages open, and never counts unwritten messages. An open file
    // is therefore damage if the total is too low, or if a later file has messages.
    let counted = bag.metadata.as_ref().and_then(Metadata::messages).unwrap_or(0);
    let has_fewer = bag.missing().is_empty() && counted > files.iter().map(Contents::messages).sum();
    let contents = |path: &Path| files.iter().find(|file| file.path.file_name() == path.file_name());
    for track in &bag.tracks {
        for (index, path) in track.iter().enumerate() {
            let is_open = is_empty(path) || contents(path).is_some_and(|file| file.ending != Ending::Closed);
            let mut later = track[index + 1..].iter().filter_map(|path| contents(path));
            let is_short = contents(path).is_some_and(|file| bag.listing.counts.short_copy_of(file).is_some());
            if is_short || (is_open && (has_fewer || later.any(|file| file.messages() > 0))) {
                found.push(description::lost_end(path));
            }
        }
    }
    if bag.listing.counts.shortfall_of(files.iter(), bag.files().count()).is_some() {
        found.push("the files had fewer messages than metadata.yaml listed".into());
    }
    if !found.is_empty() {
        found.push("if you copy a file again, also copy or delete metadata.yaml".into());
    }
    found
}

/// Sorts files by time, and checks that they can be parts of one recording: such parts overlap by at most a second.
fn follow_each_other(files: &mut [Contents]) -> bool {
    const MAX_OVERLAP_NS: u64 = 1_000_000_000;
    files.sort_by_key(|file| file.times.map_or(u64::MAX, |(first, _)| first));
    let times: Vec<_> = files.iter().filter_map(|file| file.times).collect();
    times.array_windows().all(|[(_, end), (next_start, _)]| end.saturating_sub(*next_start) <= MAX_OVERLAP_NS)
}

/// Whether `metadata.yaml` needs no change. Outdated counts are corrected only for bags of `shoal record`.
fn is_right(metadata: &Metadata, files: &[Contents], is_recorded: bool) -> bool {
    let is_current = metadata.messages() == Some(files.iter().map(Contents::messages).sum())
        && metadata.at("relative_file_paths").items().len() == files.len();
    files.iter().all(Contents::is_whole) && (is_current || !is_recorded)
}
