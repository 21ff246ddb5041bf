//! `metadata.yaml`, as any version of rosbag2 or another tool has written it.

use super::truncation::whole_version;
use crate::error::{Error, Result};
use crate::topic::yaml::{self, Document, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub(crate) const NAME: &str = "metadata.yaml";

/// The only top-level key of `metadata.yaml`.
pub(crate) const TOP: &str = "rosbag2_bagfile_information";

pub(crate) struct Metadata(pub(crate) Document);

impl Metadata {
    /// Reads `metadata.yaml` in a folder. `None`: the file is missing, is empty (a power cut can cause that), or is not
    /// rosbag2 metadata.
    pub(crate) fn read(folder: &Path) -> Result<Option<Metadata>> {
        let path = folder.join(NAME);
        let wrong = |reason| Error::Description { path: path.clone(), reason };
        match yaml::read_text(&path) {
            Ok(text) if text.trim_matches(|c: char| c == '\0' || c.is_whitespace()).is_empty() => Ok(None),
            Ok(text) => match Metadata::parse(&text).map_err(wrong)? {
                None if text.contains(char::REPLACEMENT_CHARACTER) => Err(wrong("it is not UTF-8".into())),
                found => Ok(found),
            },
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(source) => Err(Error::File { what: "read", path, source }),
        }
    }

    pub(crate) fn parse(text: &str) -> std::result::Result<Option<Metadata>, String> {
        let metadata = Metadata(yaml::parse(text)?);
        let is_rosbag2 = !metadata.0.root.at(TOP).entries().is_empty();
        Ok(is_rosbag2.then_some(metadata))
    }

    /// The value of a key below [`TOP`].
    pub(crate) fn at(&self, key: &str) -> &Node {
        self.0.root.at(TOP).at(key)
    }

    /// The files that the metadata lists. They need not exist.
    pub(crate) fn files(&self, folder: &Path) -> Vec<PathBuf> {
        self.at("relative_file_paths").items().iter().map(|name| resolve(folder, name.text())).collect()
    }

    /// The log time of the first message and the number of messages of each listed file, as far as they are given.
    pub(crate) fn totals_of_files(&self, folder: &Path) -> BTreeMap<PathBuf, (u64, u64)> {
        let totals = |node: &Node| {
            let first = node.at("starting_time").at("nanoseconds_since_epoch").text().parse().ok()?;
            Some((first, node.at("message_count").text().parse().ok()?))
        };
        let listed: BTreeSet<_> = self.files(folder).into_iter().collect();
        let entries = self.at("files").items();
        if entries.is_empty() && listed.len() == 1 {
            return listed.into_iter().zip(totals(self.0.root.at(TOP))).collect();
        }
        let found = entries.iter().filter_map(|entry| Some((resolve(folder, entry.at("path").text()), totals(entry)?)));
        found.filter(|(path, _)| listed.contains(path)).collect()
    }

    /// The log times of the first and the last message.
    pub(crate) fn times(&self) -> Option<(u64, u64)> {
        let first: u64 = self.at("starting_time").at("nanoseconds_since_epoch").text().parse().ok()?;
        let length = self.at("duration").at("nanoseconds").text().parse().ok()?;
        (self.messages() != Some(0)).then_some((first, first.checked_add(length)?))
    }

    pub(crate) fn messages(&self) -> Option<u64> {
        self.at("message_count").text().parse().ok()
    }

    /// The compression mode (`file` or `message`) and the compression format. `None`: rosbag2 compressed nothing.
    pub(crate) fn compression(&self) -> Option<(String, &str)> {
        let mode = self.at("compression_mode").text().to_ascii_lowercase();
        matches!(&*mode, "file" | "message").then(|| (mode, self.at("compression_format").text()))
    }
}

/// The file that `metadata.yaml` in `folder` calls `name`.
///
/// Up to metadata version 3, the name begins with the name of the bag's folder. A file that was compressed as a whole
/// may have been decompressed since. If the name leads out of the folder, a file of that name inside the folder is
/// preferred: the copy of a bag must not use the files of the original.
pub(crate) fn resolve(folder: &Path, name: &str) -> PathBuf {
    let short = name.rsplit('/').next().unwrap_or(name);
    let leaves_folder = name.starts_with('/') || name.split('/').any(|part| part == "..");
    let names = if leaves_folder { [short, name] } else { [name, short] };
    let candidates = names.into_iter().flat_map(|name| name.strip_suffix(".zstd").into_iter().chain([name]));
    let found = candidates.map(|name| folder.join(name)).find(|path| path.is_file());
    found.map_or_else(|| folder.join(name), |path| whole_version(&path))
}

/// The folder whose `metadata.yaml` may list this file.
pub(crate) fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))
}
