//! The error type of this crate.

use std::path::{Path, PathBuf};

/// Why recording, reading or repairing a bag has failed.
///
/// `Display` is the text that a user reads: what was wrong, with the value, and what to do about it.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The domain cannot be joined, or a topic cannot be read.
    #[error(transparent)]
    Middleware(#[from] shoal_rmw::Error),
    /// A file operation has failed.
    #[error("cannot {what} {}: {source}", path.display())]
    File {
        /// What was tried, as in "cannot ...".
        what: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// A file is not an MCAP file, or its bytes are corrupted.
    #[error("{} cannot be read further: {source}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        source: std::io::Error,
    },
    /// A file was truncated while it was being read.
    #[error("{} has become shorter while it was read", path.display())]
    Shrunk {
        /// The file.
        path: PathBuf,
    },
    /// A folder was named where a file is needed.
    #[error("{} is a folder; name one of the .mcap files in it", path.display())]
    Folder {
        /// The folder.
        path: PathBuf,
    },
    /// A folder is not a bag.
    #[error(
        "{} is not a bag: it has no .mcap file, .db3 file or journal; name the folder that `shoal record` made",
        path.display()
    )]
    Empty {
        /// The folder.
        path: PathBuf,
    },
    /// A folder has `metadata.yaml`, but no recording.
    #[error(
        "{} is missing, as is any other file that metadata.yaml lists; copy or download the whole bag", path.display()
    )]
    Missing {
        /// The first listed file.
        path: PathBuf,
    },
    /// A folder has bags, but is not one itself.
    #[error("{} is not a bag, but has bags; name one, such as {examples}", path.display())]
    Bags {
        /// The folder.
        path: PathBuf,
        /// The paths of some of the bags.
        examples: String,
    },
    /// A folder has the journals of several domains.
    #[error("{} has the journals of several domains; name one, such as {}", path.display(), first.display())]
    Domains {
        /// The folder.
        path: PathBuf,
        /// The folder of one domain.
        first: PathBuf,
    },
    /// The `metadata.yaml` of a bag is malformed.
    #[error("{} cannot be read: {reason}; `shoal repair` of its folder writes a new one", path.display())]
    Description {
        /// `metadata.yaml`
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The user's QoS overrides file is invalid.
    #[error("{} cannot be used: {reason}", path.display())]
    Profiles {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// A compressed file cannot be unpacked for reading.
    #[error(
        "cannot unpack {} into {}: {source}; set TMPDIR to a local folder with room for it", path.display(),
        folder.display()
    )]
    Unpack {
        /// The file.
        path: PathBuf,
        /// The folder for the decompressed copy.
        folder: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// Messages of a bag are missing or damaged.
    #[error("{0}; `shoal validate` says more")]
    Incomplete(String),
    /// A file has a format that cannot be used here.
    #[error("{} is {what}", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
        /// The format of the file, and what to do about it.
        what: &'static str,
    },
    /// Another process is still writing the file.
    #[error("{} is still being written; end its recorder first", path.display())]
    Growing {
        /// The file.
        path: PathBuf,
    },
    /// A damaged file of a bag is stored outside the bag's folder.
    #[error(
        "{} needs a repair, but is outside the bag {}; copy it into that folder, or name it to `shoal repair`",
        path.display(), bag.display()
    )]
    Outside {
        /// The real path of the file.
        path: PathBuf,
        /// The folder of the bag.
        bag: PathBuf,
    },
    /// A repaired copy has faults, or other messages than the original.
    #[error("the repaired file failed verification; {} was not changed", path.display())]
    Unconfirmed {
        /// The file.
        path: PathBuf,
    },
    /// The new `metadata.yaml` does not parse back to the right files and counts.
    #[error("the new metadata failed verification; {} was not changed", path.display())]
    Undescribed {
        /// `metadata.yaml`
        path: PathBuf,
    },
    /// A flush has failed, so the disk may lack messages.
    #[error("not everything is on the disk: {reason}")]
    Unflushed {
        /// The error that ended the recording.
        reason: String,
    },
    /// The recorder has ended.
    #[error("the recording has ended")]
    Ended,
    /// The topic cannot get a channel.
    #[error("a bag has room for 65,535 topics; record the others to a second bag")]
    TooManyTopics,
    /// The recorder would wait for ever for a publisher of this name.
    #[error("'{name}' has {} characters, but no topic can have more than {limit}; correct the name", name.len())]
    LongName {
        /// The name in its full form.
        name: String,
        /// The most characters of a name.
        limit: usize,
    },
    /// The files of the domain were removed during a recording.
    #[error(
        "the files of the domain were removed during the recording, so the bag lacks the nodes that started afterwards"
    )]
    CutOff,
    /// A file of a bag was removed while it was written.
    #[error("{} was removed while it was written, so the bag lacks its messages", path.display())]
    FileRemoved {
        /// The path of the file.
        path: PathBuf,
    },
    /// The black box could not be saved at the user's request.
    #[error("the black box was not saved: {0}")]
    NotSaved(String),
    /// Two recorders have the same black box.
    #[error("another recorder writes the black box {}; end it, or name another folder with -o", path.display())]
    BlackBoxInUse {
        /// The folder of the black box.
        path: PathBuf,
    },
    /// A black box does not start on a disk with less than [`min_free`](crate::RecordOptions::min_free).
    #[error("the disk of {} has only {free} bytes left; make room, or lower --min-free", path.display())]
    DiskFull {
        /// The folder of the black box.
        path: PathBuf,
        /// The free bytes.
        free: u64,
    },
    /// The bag would overwrite something.
    #[error("{} exists already, and a recording overwrites nothing; name another folder with -o", path.display())]
    Exists {
        /// The folder.
        path: PathBuf,
    },
}

/// A result with this crate's [`Error`].
pub type Result<T> = std::result::Result<T, Error>;

/// Returns a function that wraps an I/O error in [`Error::File`], with the failed operation and the path.
pub(crate) fn at(what: &'static str, path: &Path) -> impl Fn(std::io::Error) -> Error + use<> {
    let path = path.to_owned();
    move |source| Error::File { what, path: path.clone(), source }
}
