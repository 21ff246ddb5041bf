//! An open file of any supported format.

use super::embedded::Embedded;
use super::journal::Journal;
use super::listing::Listing;
use super::mcap_file::McapFile;
use super::message::{Messages, Survey};
use super::source::OpenMcap;
use super::sqlite::Database;
use super::topics::{FileChannels, Topics};
use super::unpack::Unpacked;
use crate::error::{Result, at};
use crate::file::format::{self, Storage};
use crate::file::packed::is_compressed;
use crate::topic::selection::Selection;
use crate::topic::yaml::{self, Node};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An open file. For a file that is compressed as a whole, this is the decompressed copy.
#[derive(Clone)]
pub(super) enum Store {
    Mcap(Arc<OpenMcap>),
    Sqlite(Box<Database>),
    Journal(PathBuf),
}

impl Store {
    pub(super) fn open(path: &Path) -> Result<Store> {
        let file = File::open(path).map_err(at("open", path))?;
        let file = match format::of(path, &file)? {
            (Storage::Sqlite, _) => return Ok(Store::Sqlite(Box::new(Database::open(path)?))),
            (Storage::Journal, _) => return Ok(Store::Journal(path.to_owned())),
            (Storage::Mcap, Some(packing)) => Unpacked::file(path, &file, packing)?,
            (Storage::Mcap, None) => file,
        };
        Ok(Store::Mcap(Arc::new(OpenMcap::new(path, file)?)))
    }

    /// Adds the topics that are known without reading the messages.
    pub(super) fn survey(&self, topics: &mut Topics, listing: &Arc<Listing>) -> Result<Survey> {
        match self {
            Store::Mcap(source) => McapFile::open(source, topics, FileChannels::new(listing))?.survey(),
            Store::Sqlite(database) => Ok(database.survey(topics, listing)),
            Store::Journal(path) => Journal::open(path)?.described(topics).survey(),
        }
    }

    /// Starts reading at the first selected message.
    pub(super) fn messages(&self, topics: &mut Topics, known: FileChannels) -> Result<Box<dyn Messages>> {
        Ok(match self {
            Store::Mcap(source) => Box::new(McapFile::open(source, topics, known)?),
            Store::Sqlite(database) => Box::new(database.messages(topics, &known.listing)?),
            Store::Journal(path) => Box::new(Journal::open(path)?.described(topics)),
        })
    }
}

/// The copy of the bag's metadata that rosbag2 (since Iron) and `shoal record` store in each file.
pub(crate) fn embedded_metadata(path: &Path) -> Option<Node> {
    match Storage::of(path)? {
        Storage::Mcap => Embedded::of_path(path)?.root(),
        Storage::Sqlite => Some(yaml::parse(&Database::open(path).ok()?.embedded_metadata()?).ok()?.root),
        Storage::Journal => None,
    }
}

/// Whether the ROS messages of a file are compressed individually. Only the first message is checked.
pub(crate) fn has_compressed_messages(path: &Path) -> Result<bool> {
    let mut topics = Topics::new(Selection::everything(), true);
    let first = Store::open(path)?.messages(&mut topics, FileChannels::default())?.next(&mut topics, &mut Vec::new());
    Ok(first.is_some_and(|message| is_compressed(&message.data)))
}
