//! Warns about missing or duplicated messages, based on a bag's file list and the `custom_data` in its metadata.

use super::bag::{Bag, recordings_among};
use crate::record::losses::Losses;
use crate::record::report::{CLOCK_RESETS, INCOMPLETE, SNAPSHOTS_OVERLAP};
use crate::topic::yaml::Node;

/// The warnings for a reader of the selected topics of these bags.
pub(crate) fn of_bags(bags: &[Bag], is_selected: impl Fn(&str) -> bool) -> Vec<String> {
    let is_merged = bags.iter().map(|bag| bag.tracks.len()).sum::<usize>() > 1;
    let mut warnings = Vec::new();
    for (bag, custom_data) in recordings_among(bags) {
        let subject = match &bag.folder {
            Some(folder) if bags.len() > 1 => format!("the bag {}", folder.display()),
            _ => "the bag".into(),
        };
        let Losses { dropped, failed } = Losses::of_custom_data(&custom_data);
        let dropped = dropped.into_iter().map(|(name, count)| (name, format!("the recorder has lost {count}")));
        for (name, why) in dropped.chain(failed).filter(|(name, _)| is_selected(name)) {
            warnings.push(format!("{subject} lacks messages of {name}: {why}"));
        }
        warnings.extend(of_whole_bag(bag, &custom_data, &subject));
        for file in bag.unlisted.iter().filter(|file| !bags.iter().flat_map(Bag::files).any(|named| named == *file)) {
            warnings.push(format!("{} is not read: metadata.yaml does not list it", file.display()));
        }
        if is_merged && !custom_data.at(CLOCK_RESETS).is_nothing() {
            let text = "the recorder's clock was set back, so merging several inputs by time may mix the episodes; \
                        name one bag, or the files of one episode";
            warnings.push(text.into());
        }
    }
    warnings
}

/// The warnings that concern all topics of a bag. `name` is how they refer to the bag.
pub(crate) fn of_whole_bag(bag: &Bag, custom_data: &Node, name: &str) -> Vec<String> {
    let mut warnings = bag.deviations.clone();
    let reason = custom_data.at(INCOMPLETE).text();
    if !reason.is_empty() {
        warnings.push(format!("{name} is incomplete: {reason}"));
    }
    for file in bag.breaks_in_numbering() {
        warnings.push(format!("{name} is incomplete: it has no {}, but later files", file.display()));
    }
    if bag.files().count() > 1 && !custom_data.at(SNAPSHOTS_OVERLAP).is_nothing() {
        warnings.push(format!("{name} may have messages twice, because snapshots overlap; to read one, name its file"));
    }
    warnings
}
