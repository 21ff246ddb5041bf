//! Finds the files of a bag, and their order.
//!
//! Normally `metadata.yaml` lists them. The list is corrected for renamed files, and for files that a killed recorder
//! did not get to list. Without a usable list, all recordings in the folder are read. An "own" file is one that `shoal
//! record` wrote. `custom_data` is the map in the metadata in which that recorder stores its losses.

use super::custom_data;
use super::listing::Listing;
use super::metadata::{self, Metadata, folder_of};
use super::numbered::{
    PACKED_ENDINGS, Recording, State, ends_with, is_own, name_and_number, numbered, recording_of, state_of,
    unpacked_path,
};
use super::truncation::whole_version;
use crate::check::contents::Contents;
use crate::check::summarize;
use crate::error::{Error, Result, at};
use crate::file::{format, packed};
use crate::record::report::{CLOCK_RESETS, SNAPSHOTS_OVERLAP};
use crate::topic::yaml::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

const MAX_NAMED_BAGS: usize = 5;

/// The files that belong to a path that the user named: a folder with or without `metadata.yaml`, or a single file.
#[derive(Default)]
pub(crate) struct Bag {
    /// The folder of the bag. `None`: the user named a single file.
    pub(crate) folder: Option<PathBuf>,
    /// The parsed `metadata.yaml`. `None` if it is missing, or if none of the files that it lists exists.
    pub(crate) metadata: Option<Metadata>,
    /// Each track is a list of files that are read one after the other. Different tracks may overlap in time. Listed
    /// files that are missing are included.
    pub(crate) tracks: Vec<Vec<PathBuf>>,
    /// Recordings in the folder that `metadata.yaml` does not list.
    pub(crate) unlisted: Vec<PathBuf>,
    /// What `metadata.yaml` changes of the topics in the files, and what it counts.
    pub(crate) listing: Arc<Listing>,
    /// One sentence for each way in which reading the bag deviates from `metadata.yaml`. A repair removes the causes.
    pub(crate) deviations: Vec<String>,
    custom_data: OnceLock<Node>,
}

impl Bag {
    /// Finds the files of the bag at `path`. The path of a `metadata.yaml` means the folder that contains it.
    pub(crate) fn find(path: &Path) -> Result<Bag> {
        if path.is_dir() {
            return Bag::in_folder(path, Metadata::read(path)?);
        }
        if path.file_name().is_some_and(|name| name == metadata::NAME) {
            Bag::find(folder_of(path))
        } else {
            Ok(Bag { tracks: vec![vec![path.to_owned()]], listing: Arc::new(Listing::of_file(path)), ..Bag::default() })
        }
    }

    /// Takes the files that `metadata` lists. If none of the listed files exists, takes all recordings in the folder.
    pub(crate) fn in_folder(path: &Path, metadata: Option<Metadata>) -> Result<Bag> {
        let mut bag = Bag { folder: Some(path.to_owned()), ..Bag::default() };
        let there = recordings(path)?;
        let Some(metadata) = metadata else { return Ok(Bag { tracks: loose(path, there)?, ..bag }) };
        let metadata_path = path.join(metadata::NAME);
        let name = metadata_path.display();
        let mut listed = metadata.files(path);
        let mut known = BTreeSet::new();
        listed.retain(|file| known.insert(file.clone()));
        // A repair removes an empty file from the list, and leaves it in the folder.
        let mut unlisted: Vec<_> = there.iter().filter(|file| !known.contains(*file) && !is_empty(file)).collect();
        // Correct the list: first for renamed files, and then for later files that the recorder did not get to list.
        for (old, new) in renamed_files(path, &metadata, &unlisted) {
            let text = format!("{} is read in place of {}, which is missing", new.display(), old.display());
            bag.deviations.push(format!("{text}; `shoal repair` corrects {name}"));
            unlisted.retain(|file| **file != new);
            listed.iter_mut().filter(|file| **file == old).for_each(|file| file.clone_from(&new));
        }
        if !listed.iter().any(|file| file.exists()) {
            bag.deviations.push(format!("{name} is ignored, because none of the files that it lists exists"));
            return match (loose(path, there), listed.first()) {
                (Err(Error::Empty { .. }), Some(first)) => Err(Error::Missing { path: first.clone() }),
                (tracks, _) => Ok(Bag { tracks: tracks?, ..bag }),
            };
        }
        let later = later_files(path, &metadata, &listed);
        if let Some(last) = later.last().filter(|last| state_of(last) == State::Closed) {
            let text = "is read although metadata.yaml does not list it, because it continues the recording";
            bag.deviations.push(format!("{} {text}; to leave it out, move it to another folder", last.display()));
        }
        if let Some(key) = metadata.0.repeated_keys.first() {
            let key = key.escape_debug();
            bag.deviations.push(format!("{name} has the key {key} twice, and the last one counts"));
        }
        bag.unlisted = unlisted.into_iter().filter(|file| !later.contains(file)).cloned().collect();
        let is_outdated = !later.is_empty();
        listed.extend(later);
        // Decide whether the topics and counts of `metadata.yaml` (the listing) apply. rosbag2 writes that file only
        // after closing the bag, but `shoal record` updates it while recording. So the listing may lack topics if the
        // last file was left unclosed (`State::Open`), and is not applied at all while that file grows.
        let state = match listed.last() {
            Some(last) if listed.iter().any(|file| is_own(file)) => state_of(last),
            _ => State::Closed,
        };
        match state {
            State::Growing => {}
            state => {
                let mut listing = Listing::new(&metadata, path, is_outdated || state == State::Open);
                // The total may include the files that a user has taken out of the list.
                if !bag.unlisted.is_empty() {
                    listing.counts.total = None;
                }
                bag.listing = Arc::new(listing);
            }
        }
        Ok(Bag { metadata: Some(metadata), tracks: vec![listed], ..bag })
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.tracks.iter().flatten()
    }

    /// The `custom_data` of the files, updated by that of `metadata.yaml`. For a single own file, the `metadata.yaml`
    /// in the same folder is used.
    pub(crate) fn custom_data(&self) -> &Node {
        self.custom_data.get_or_init(|| {
            let mut found = if self.metadata.is_some() {
                // A tool that writes `metadata.yaml` again may drop `custom_data`. The last file has the totals.
                custom_data::of_files(self.files().last().filter(|last| is_own(last)))
            } else {
                custom_data::of_files(self.files())
            };
            let around = if self.folder.is_none() { self.files().next() } else { None };
            let around = around.and_then(|file| metadata_around(file));
            if let Some(metadata) = self.metadata.as_ref().or(around.as_ref()) {
                // Only `metadata.yaml` knows whether snapshots still overlap: removing a file can end an overlap.
                if let Node::Map(entries) = &mut found {
                    entries.retain(|(key, _)| key != SNAPSHOTS_OVERLAP);
                }
                custom_data::update(&mut found, metadata.at(custom_data::KEY));
            }
            custom_data::add_repairs(&mut found, self.files());
            found
        })
    }

    /// The first missing file of each gap in the file numbers of `shoal record`.
    pub(crate) fn breaks_in_numbering(&self) -> Vec<PathBuf> {
        let paths: Vec<_> = self.files().map(|file| unpacked_path(file)).collect();
        let numbered_files = paths.iter().zip(self.files());
        let mut files: Vec<_> =
            numbered_files.filter_map(|(path, file)| Some((name_and_number(path)?, file))).collect();
        files.sort();
        // Listed files without a number may be renamed parts, so a gap of that many files is not reported.
        let renamed = if self.metadata.is_some() { (self.files().count() - files.len()) as u64 } else { 0 };
        // `is_own` does not decompress a file, but the search for the recording's ID does.
        let is_recorded = |file: &Path| is_own(file) || matches!(recording_of(file), Recording::Id(_));
        let mut missing = Vec::new();
        for (((name, number), file), ((next_name, next), next_file)) in files.iter().zip(files.iter().skip(1)) {
            if name == next_name && next - number > 1 + renamed && (is_recorded(file) || is_recorded(next_file)) {
                missing.extend(numbered(&unpacked_path(file), 1));
            }
        }
        missing
    }

    /// Whether the recorder's clock was set back, so that the log times may begin again in a later file.
    pub(crate) fn has_clock_resets(&self) -> bool {
        self.folder.is_some() && !self.custom_data().at(CLOCK_RESETS).text().is_empty()
    }

    /// The files that `metadata.yaml` lists but that do not exist.
    pub(crate) fn missing(&self) -> Vec<PathBuf> {
        self.files().filter(|path| self.folder.is_some() && !path.exists()).cloned().collect()
    }

    /// The files of the bag that exist. A single file that the user named is returned even if it does not exist.
    pub(crate) fn present(&self) -> Vec<PathBuf> {
        self.files().filter(|path| self.folder.is_none() || path.exists()).cloned().collect()
    }
}

/// The different recordings among several inputs, each with its first input and its `custom_data`. Several single files
/// may be one recording.
pub(crate) fn recordings_among(bags: &[Bag]) -> Vec<(&Bag, Node)> {
    let mut found: Vec<(&Bag, Node)> = Vec::new();
    let mut positions = BTreeMap::new();
    for bag in bags {
        let origin =
            bag.folder.clone().map(Recording::Path).or_else(|| bag.files().next().map(|file| recording_of(file)));
        let position = *positions.entry(origin).or_insert(found.len());
        match found.get_mut(position) {
            None => found.push((bag, bag.custom_data().clone())),
            Some((_, known)) if bag.folder.is_none() => {
                custom_data::update(known, &custom_data::of_files(bag.files()));
                custom_data::add_repairs(known, bag.files());
            }
            Some(_) => {}
        }
    }
    found
}

/// The files of a bag.
#[derive(Clone, Debug)]
pub struct Files {
    /// The files that exist, in playback order.
    pub present: Vec<PathBuf>,
    /// The files that `metadata.yaml` lists but that do not exist.
    pub missing: Vec<PathBuf>,
    /// Recordings in the bag's folder that `metadata.yaml` does not list.
    pub unlisted: Vec<PathBuf>,
    /// Whether the file numbers have a gap, or the recorder or a repair has stored a loss. The files may all be intact.
    pub is_incomplete: bool,
    listing: Arc<Listing>,
}

impl Files {
    /// A sentence if `file` is a truncated copy, rather than a file that a killed recorder left unclosed.
    pub fn short_copy(&self, file: &Contents) -> Option<String> {
        self.listing.counts.short_copy_of(file)
    }

    /// A sentence if these files are intact, but have fewer messages than `metadata.yaml` counts. `found` has their
    /// contents.
    pub fn shortfall(&self, found: &[Contents]) -> Option<String> {
        let listed = found.iter().filter(|file| !self.unlisted.contains(&file.path));
        self.listing.counts.shortfall_of(listed, self.present.len() + self.missing.len())
    }
}

/// Lists the files of a bag. `bag` is a folder or a single file.
///
/// # Errors
/// The folder or its `metadata.yaml` cannot be read, or the folder contains no recording.
pub fn files(bag: &Path) -> Result<Files> {
    let bag = Bag::find(bag)?;
    Ok(Files {
        present: bag.present(),
        missing: bag.missing(),
        is_incomplete: custom_data::has_losses(bag.custom_data()) || !bag.breaks_in_numbering().is_empty(),
        unlisted: bag.unlisted,
        listing: bag.listing,
    })
}

/// Whether a file has no bytes or only zeros, as after a power cut.
pub(crate) fn is_empty(path: &Path) -> bool {
    path.is_file() && File::open(path).is_ok_and(|file| format::is_blank(&file))
}

/// The `metadata.yaml` next to a file of `shoal record`, if it describes the same recording.
fn metadata_around(file: &Path) -> Option<Metadata> {
    let (name, _) = name_and_number(file)?;
    if !file.is_file() || !is_own(file) {
        return None;
    }
    let metadata = Metadata::read(folder_of(file)).ok()??;
    let listed = metadata.files(folder_of(file));
    listed.iter().filter_map(|other| name_and_number(other)).any(|(other, _)| other == name).then_some(metadata)
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder).and_then(Iterator::collect::<std::io::Result<Vec<_>>>);
    let mut paths: Vec<_> = entries.map_err(at("open", folder))?.into_iter().map(|entry| entry.path()).collect();
    // Sorting by length first puts `NAME_2.mcap` before `NAME_10.mcap`.
    paths.sort_by_key(|path| (path.as_os_str().len(), path.clone()));
    Ok(paths)
}

/// The MCAP and SQLite files in a folder. Of a compressed file and its decompressed copy, only one is returned.
fn recordings(folder: &Path) -> Result<Vec<PathBuf>> {
    let is_plain = |path: &Path| ends_with(path, &["mcap", "db3"]);
    let is_packed = |path: &Path| {
        let unpacked = path.with_extension("");
        ends_with(path, PACKED_ENDINGS) && is_plain(&unpacked) && !unpacked.exists()
    };
    Ok(entries(folder)?
        .iter()
        .filter(|path| is_plain(path) || is_packed(path))
        .map(|path| whole_version(path))
        .collect())
}

/// The tracks of a folder without `metadata.yaml`: one per recording or, if there is no recording, one per journal. The
/// numbered files of `shoal record` are one recording, because its clock may have been set back between them.
fn loose(folder: &Path, recordings: Vec<PathBuf>) -> Result<Vec<Vec<PathBuf>>> {
    if !recordings.is_empty() {
        let mut tracks: Vec<Vec<PathBuf>> = Vec::new();
        for file in recordings {
            let previous = numbered(&file, -1).filter(|previous| is_own(previous) && is_own(&file));
            match tracks.iter_mut().find(|track| track.last() == previous.as_ref()) {
                Some(track) => track.push(file),
                None => tracks.push(vec![file]),
            }
        }
        return Ok(tracks);
    }
    let mut files = journals(folder, 2)?;
    files.sort();
    let Some(first) = files.first().map(|file| folder_of(file).to_owned()) else {
        // For a ROS 1 bag, `format::of` fails with advice on how to convert it.
        for old in entries(folder)?.iter().filter(|path| ends_with(path, &["bag"]) && path.is_file()) {
            format::of(old, &File::open(old).map_err(at("open", old))?)?;
        }
        return Err(no_bag(folder));
    };
    if files.iter().any(|file| folder_of(file) != first) {
        return Err(Error::Domains { path: folder.to_owned(), first });
    }
    // A journal file is named TOPIC.JOURNAL.NUMBER.journal.
    let journal = |file: &PathBuf| file.with_extension("").with_extension("");
    Ok(files.chunk_by(|one, next| journal(one) == journal(next)).map(<[_]>::to_vec).collect())
}

/// The error for a folder without recordings. If its subfolders are bags, as in a black box, it names the last few.
fn no_bag(folder: &Path) -> Error {
    let mut bags = entries(folder).unwrap_or_default();
    bags.retain(|below| recordings(below).is_ok_and(|files| !files.is_empty()));
    bags.sort();
    if bags.is_empty() {
        return Error::Empty { path: folder.to_owned() };
    }
    let last = &bags[bags.len().saturating_sub(MAX_NAMED_BAGS)..];
    let names: Vec<_> = last.iter().map(|bag| bag.display().to_string()).collect();
    Error::Bags { path: folder.to_owned(), examples: names.join(" or ") }
}

/// The journal files in a folder, and in its subfolders `shoal-USER/DOMAIN`.
fn journals(folder: &Path, levels: u32) -> Result<Vec<PathBuf>> {
    let (mut files, others): (Vec<_>, Vec<_>) =
        entries(folder)?.into_iter().partition(|path| ends_with(path, &["journal"]));
    let is_users = |path: &Path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("shoal-"));
    for below in others.iter().filter(|below| levels > 0 && below.is_dir() && (is_users(below) || is_users(folder))) {
        // The folders of other users cannot be read.
        files.extend(journals(below, levels - 1).unwrap_or_default());
    }
    Ok(files)
}

/// Pairs each missing listed file with an unlisted file that has the same start time, and at least as many messages.
fn renamed_files(folder: &Path, metadata: &Metadata, unlisted: &[&PathBuf]) -> Vec<(PathBuf, PathBuf)> {
    let mut renamed = Vec::new();
    if unlisted.is_empty() {
        return renamed;
    }
    let mut missing = metadata.totals_of_files(folder);
    missing.retain(|file, _| !file.exists());
    for file in unlisted.iter().filter(|file| !packed::is_packed(file)) {
        if missing.is_empty() {
            break;
        }
        let Ok(contents) = summarize(file) else { continue };
        let start = contents.times.map(|(first, _)| first);
        // A recorder that was killed has not counted the last messages.
        let found = missing.iter().find(|(_, (first, count))| start == Some(*first) && contents.messages() >= *count);
        if let Some(old) = found.map(|(old, _)| old.clone()) {
            missing.remove(&old);
            renamed.push((old, (*file).clone()));
        }
    }
    renamed
}

/// The files that continue the `listed` ones. `shoal record` may have died before it listed them.
fn later_files(folder: &Path, metadata: &Metadata, listed: &[PathBuf]) -> Vec<PathBuf> {
    let next = |file: &PathBuf| numbered(file, 1).filter(|next| is_own(next) && !listed.contains(next));
    let later: Vec<_> = std::iter::successors(listed.last().and_then(next), next).collect();
    if later.is_empty() {
        return later;
    }
    // If the total has more messages than the listed files, a user has taken files out of the list.
    let counted = metadata.totals_of_files(folder).values().fold(0, |sum: u64, (_, count)| sum.saturating_add(*count));
    if metadata.messages().is_some_and(|total| total > counted) {
        return Vec::new();
    }
    later
}
