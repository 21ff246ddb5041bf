//! Checks what this shell's `SHOAL_CONFIG` asks for: QoS overrides, and the folders in which journaled topics are kept.

use crate::diagnosis::cause::mismatch::obeys_overrides;
use crate::diagnosis::finding::{Cause, Finding, note, ok, wrong};
use crate::diagnosis::observe::{Domain, Endpoint};
use crate::format::{bytes, count, distinct, list};
use nix::unistd::AccessFlags;
use shoal_registry::Kind;
use shoal_rmw::JournalOptions;
use shoal_rmw::tools::QosOverride;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Checks that the QoS overrides have taken effect.
pub fn examine_overrides(domain: &Domain, overrides: &[QosOverride]) -> Vec<Finding> {
    let selects = |table: &QosOverride, endpoint: Endpoint<'_>| {
        table.selects(endpoint.detail.kind, &endpoint.node(), &endpoint.detail.name)
    };
    let differs = |endpoint: &&Endpoint<'_>| {
        let mut wanted = endpoint.detail.qos;
        overrides.iter().filter(|table| selects(table, **endpoint)).for_each(|table| table.apply(&mut wanted));
        let actual = &endpoint.detail.qos;
        (wanted.reliability, wanted.durability, wanted.depth) != (actual.reliability, actual.durability, actual.depth)
    };
    let finding = |number: usize, table: &QosOverride| {
        let name = format!("the QoS override {number} (for {}) in SHOAL_CONFIG", table.topic);
        let endpoints =
            [Kind::Publisher, Kind::Subscription].into_iter().flat_map(|kind| domain.endpoints(kind, &table.topic));
        let endpoints =
            Vec::from_iter(endpoints.filter(|endpoint| selects(table, *endpoint) && obeys_overrides(*endpoint)));
        let unaffected = distinct(endpoints.iter().filter(differs).map(|endpoint| endpoint.node()));
        if endpoints.is_empty() {
            note(format!("{name} selects no endpoint that runs"), "if it should, correct its topic, side or node")
        } else if unaffected.is_empty() {
            ok(format!("{name} is in effect at {}", count(endpoints.len(), "endpoint")))
        } else {
            note(format!("{name} is not in effect in {}", list(&unaffected)), "restart them with SHOAL_CONFIG set")
                .nodes(unaffected)
        }
    };
    overrides
        .iter()
        .zip(1..)
        .map(|(table, number)| finding(number, table).cause(Cause::Config).topic(&table.topic))
        .collect()
}

/// With less free space than this, journals without a bound may soon fail.
const LOW_SPACE_BYTES: u64 = 1 << 30;

/// `given` has the journaled topics from the file that `SHOAL_CONFIG` names, or the error from reading that file.
pub fn examine_journals(given: shoal_rmw::Result<Vec<(String, JournalOptions)>>) -> Vec<Finding> {
    let journals = match given {
        Ok(journals) => journals,
        Err(error) => return vec![wrong(format!("no node starts in this shell: {error}"), "").cause(Cause::Config)],
    };
    let mut folders: BTreeMap<PathBuf, Vec<(String, bool)>> = BTreeMap::new();
    for (topic, options) in journals {
        folders.entry(options.folder).or_default().push((topic, options.bytes.is_some()));
    }
    folders.iter().map(|(folder, topics)| examine_folder(folder, topics)).collect()
}

/// `topics` has the name of each journaled topic, and whether the size of its journal is limited.
fn examine_folder(folder: &Path, topics: &[(String, bool)]) -> Finding {
    let names: Vec<_> = topics.iter().map(|(topic, _)| topic.clone()).collect();
    let (shown, names) = (folder.display(), list(&names));
    // The folder may not exist yet, because the first publisher creates it. Then its nearest parent is checked.
    let existing = folder.ancestors().find(|above| above.exists()).unwrap_or(folder);
    let rights = AccessFlags::R_OK | AccessFlags::W_OK | AccessFlags::X_OK;
    let stat = nix::sys::statfs::statfs(existing);
    let (Ok(()), Ok(stat)) = (nix::unistd::access(existing, rights), stat) else {
        let what = format!("the journal of {names} cannot be written in {shown}: its publishers do not start");
        return wrong(what, "give this user a folder to write to, in the file that SHOAL_CONFIG names")
            .cause(Cause::Journal);
    };
    let free = stat.blocks_available() * stat.block_size().unsigned_abs();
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
        let found = examine_journals(Ok(given(&folder)));
        let below_a_file = examine_journals(Ok(given(&folder.join("0/file/journal"))));
        assert_eq!((found.len(), found[0].level), (1, Level::Ok));
        assert!(found[0].what.contains("/log") && found[0].what.contains("has 2.9K"), "{}", found[0].what);
        assert_eq!(below_a_file[0].level, Level::Wrong, "{}", below_a_file[0].what);
        let found = examine_journals(Err(shoal_rmw::Error::Other("line 7".into())));
        assert!(found[0].level == Level::Wrong && found[0].what.contains("line 7"));
        assert!(examine_journals(Ok(Vec::new())).is_empty());
    }
}
