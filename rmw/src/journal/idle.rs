//! Journals without a publisher. A topic that once had many publishers has as many journals, and only their successors
//! would keep their limits. So each publisher of the topic removes their expired files.
//!
//! This takes no lock, which would make a starting publisher begin a new journal. Files go from the oldest on, so the
//! journal has no gap if the process dies in between.

use std::io;

use crate::journal::folder::{FileId, Folder};

/// Removes the files whose messages have outlived both `age` ns and the age limit with which they were written. An
/// `age` of 0 means no limit.
pub(super) fn remove_expired(folder: &Folder, age: u64) {
    if age == 0 {
        return;
    }
    for places in folder.places().unwrap_or_default().chunk_by(|one, next| one.journal == next.journal) {
        match remove_from(folder, places, age) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let path = folder.path_of(&places[0]);
                log::warn!("cannot remove the old files of the journal that begins with {}: {error}", path.display());
            }
            _ => {}
        }
    }
}

/// `places` are the files of one journal, oldest first.
fn remove_from(folder: &Folder, places: &[FileId], age: u64) -> io::Result<()> {
    let [_, .., newest] = places else { return Ok(()) };
    if folder.is_written(newest)? {
        return Ok(());
    }
    for (place, next) in places.iter().zip(&places[1..]) {
        // A file that cannot be read, or is of another topic, is left alone.
        let (Ok(file), Ok(mut successor)) = (folder.read(place)?, folder.read(next)?) else { return Ok(()) };
        // All messages of a file were written before the next file was created.
        let is_expired = file.header.age > 0 && successor.header.made.age() > age.max(file.header.age);
        // The file with the last message stays, to show which number comes next.
        if !is_expired || successor.next()?.is_none() {
            return Ok(());
        }
        folder.dir.unlink(&place.name)?;
    }
    Ok(())
}
