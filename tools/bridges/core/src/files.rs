//! The files in the domain's folder that a bridge writes for its successor.
//!
//! A file is either [replaced](save) as a whole, or has [records](Record) that are overwritten one by one. In both cases
//! a bridge that is killed leaves the old content or the new one.

use shoal_rmw::Context;
use std::collections::HashSet;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::Duration;

/// At most this many bytes of a file are read.
const MAX_FILE_BYTES: u64 = 64 << 20;

/// The bytes of a file, and how long ago it was written.
pub fn read(context: &Context, name: &str) -> Option<(Vec<u8>, Duration)> {
    let file = context.dir().open_to_read(name).ok()?;
    let age = file.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
    let mut bytes = Vec::new();
    file.take(MAX_FILE_BYTES).read_to_end(&mut bytes).ok()?;
    Some((bytes, age))
}

/// Replaces a file with a value in the encoding of `postcard`.
///
/// # Errors
/// Usually there is no space. The outdated file is removed, because it would mislead the next bridge.
pub fn save(context: &Context, name: &str, value: &impl serde::Serialize) -> io::Result<()> {
    let bytes = postcard::to_vec(value).map_err(io::Error::other);
    let written = bytes.and_then(|bytes| context.dir().replace(name, &bytes));
    written.inspect_err(|_| drop(context.dir().unlink(name)))
}

/// Opens a file for reading and writing. Also returns whether it has existed before.
///
/// # Errors
/// An I/O error.
pub fn open_or_create(context: &Context, name: &str) -> io::Result<(File, bool)> {
    match context.dir().create_new(name) {
        Err(reason) if reason.kind() == ErrorKind::AlreadyExists => {
            Ok((File::options().read(true).write(true).open(context.dir().path_of(name))?, true))
        }
        created => Ok((created?, false)),
    }
}

/// The little-endian words in these bytes.
pub fn words(bytes: &[u8]) -> impl Iterator<Item = u64> + '_ {
    bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes)
}

/// Overwrites one record in a file of records. `N` has to be a power of two, so that no record spans two pages. If the
/// file system is full, the next bridge finds nothing.
pub fn write_record<const N: usize>(file: &File, index: u64, words: [u64; N]) {
    let _ = file.write_all_at(words.map(u64::to_le_bytes).as_flattened(), index * size_of_val(&words) as u64);
}

/// A slot in a file that is a hash table of fixed size. On a collision, the newer record replaces the older one.
pub struct Record {
    file: Arc<File>,
    hash: u64,
    index: u64,
}

impl Record {
    /// `hash` is that of the key.
    pub fn new(file: Arc<File>, hash: u64, index: u64) -> Self {
        Self { file, hash, index }
    }

    /// All values are zero if nothing is recorded.
    pub fn load(&self) -> [u64; 7] {
        let mut bytes = [[0; 8]; 8];
        let offset = self.index * size_of_val(&bytes) as u64;
        let is_read = self.file.read_exact_at(bytes.as_flattened_mut(), offset).is_ok();
        let [hash, values @ ..] = bytes.map(u64::from_le_bytes);
        if is_read && hash == self.hash { values } else { [0; 7] }
    }

    /// Replaces the record.
    pub fn store(&self, values: [u64; 7]) {
        let mut words = [self.hash; 8];
        words[1..].copy_from_slice(&values);
        write_record(&self.file, self.index, words);
    }
}

/// The name of a context's file of this kind: `<kind>.<context id>`.
pub fn name(kind: &str, context: u64) -> String {
    format!("{kind}.{context:016x}")
}

/// A file whose context no longer exists.
pub struct LeftFile<'a> {
    /// The part of the name before the context.
    pub kind: &'a str,
    /// The whole name.
    pub name: &'a str,
}

/// Those of the folder's `files` whose contexts are not among the `living`.
pub fn left_behind<'a>(files: &'a [String], living: &'a HashSet<u64>) -> impl Iterator<Item = LeftFile<'a>> {
    files.iter().filter_map(|name| {
        let (kind, rest) = name.split_once('.')?;
        let context = u64::from_str_radix(rest.get(..16)?, 16).ok()?;
        (!living.contains(&context)).then_some(LeftFile { kind, name })
    })
}
