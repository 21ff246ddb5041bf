//! Checks the folders in which journaled topics are kept.

use crate::diagnosis::finding::{note, ok, wrong, Finding};
use crate::diagnosis::kind::Cause;
use crate::format::{bytes, list};
use nix::unistd::AccessFlags;
use shoal_rmw::JournalOptions;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// With less free space than this, journals without a bound may soon fail.
const LOW_SPACE_BYTES: u64 = 1 << 30;

/// `given` has the journaled topics from the file that `SHOAL_CONFIG` names, or the error from reading that file.
pub fn examine(given: shoal_rmw::Result<Vec<(String, JournalOptions)>>) -> Vec<Finding> {
    let journals = match given {
        Ok(journals) => journals,
        Err(error) => return vec![wrong(format!("no node starts in this shell: {error}"), "").cause(Cause::Config)],
    };
    let mut folders: BTreeMap<PathBuf, Vec<(String, bool)>> = BTreeMap::new();
    for (topic, options) in journals {
        folders.entry(options.folder).or_default().push((topic, options.bytes.is_some()));
    }
    folders.iter().map(|(folder, topics)| of_folder(folder, topics)).collect()
}

fn of_folder(folder: &Path, topics: &[(String, bool)]) -> Finding {
    let names: Vec<_> = topics.iter().map(|(topic, _)| topic.clone()).collect();
    let (shown, names) = (folder.display(), list(&names));
    // The folder may not exist yet, because the first publisher creates it. Then its nearest parent is checked.
    let there = folder.ancestors().find(|above| above.exists()).unwrap_or(folder);
    let rights = AccessFlags::R_OK | AccessFlags::W_OK | AccessFlags::X_OK;
    let stat = nix::sys::statfs::statfs(there);
    let (Ok(()), Ok(stat)) = (nix::unistd::access(there, rights), stat) else {
        let what = format!("the journal of {names} cannot be written in {shown}: its publishers do not start");
        return wrong(what, "give this user a folder to write to, in the file that SHOAL_CONFIG names")
            .cause(Cause::Journal);
    };
    let free = crate::diagnosis::space::Space::of(&stat).free;
    let what = format!("the journal of {names} in {shown} has {}, and {} are free", bytes(size(folder)), bytes(free));
    if free < LOW_SPACE_BYTES && topics.iter().any(|(_, is_bounded)| !is_bounded) {
        return note(format!("{what}: when the disk is full, `publish` fails"), "set journal-bytes, or make room")
            .cause(Cause::Journal);
    }
    ok(what)
}

/// Bytes of the files below a folder.
fn size(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(found) if found.is_dir() => size(&entry.path()),
        found => found.map_or(0, |found| found.len()),
    });
    sizes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::finding::Level;

    #[test]
    fn a_journal_that_cannot_be_written_is_wrong_and_a_good_one_says_how_much_it_has() {
        let folder = shoal_test_support::TempDir::on_disk();
        let given = |folder: &Path| {
            vec![("/log".to_owned(), JournalOptions { folder: folder.into(), bytes: Some(1), ..Default::default() })]
        };
        std::fs::create_dir_all(folder.join("0")).expect("a folder can be made");
        std::fs::write(folder.join("0/file"), [0; 3000]).expect("it can be written");
        let found = examine(Ok(given(&folder)));
        let below_a_file = examine(Ok(given(&folder.join("0/file/journal"))));
        assert_eq!((found.len(), found[0].level), (1, Level::Ok));
        assert!(found[0].what.contains("/log") && found[0].what.contains("has 2.9K"), "{}", found[0].what);
        assert_eq!(below_a_file[0].level, Level::Wrong, "{}", below_a_file[0].what);
        let found = examine(Err(shoal_rmw::Error::Other("line 7".into())));
        assert!(found[0].level == Level::Wrong && found[0].what.contains("line 7"));
        assert!(examine(Ok(Vec::new())).is_empty());
    }
}
