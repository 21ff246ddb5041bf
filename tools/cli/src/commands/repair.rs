//! `shoal repair`: closes the files that a killed recorder left, and updates `metadata.yaml`.

use crate::commands::validate::faults;
use crate::format::{count, plain};
use crate::problem::Problem;
use shoal_bags::{RepairEvent, repair_bag};
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(clap::Args)]
pub struct Options {
    /// The .mcap file, or the folder of a bag. The disk needs room for each file a second time
    file: PathBuf,
}

pub fn run(options: &Options) -> Result<(), Problem> {
    let mut written = Ok(());
    // The repair continues even if its output cannot be written.
    repair_bag(&options.file, &mut |event| written = write!(std::io::stdout(), "{}", text(&event)))?;
    Ok(written?)
}

fn text(event: &RepairEvent) -> String {
    let shown = |path: &Path| plain(&path.to_string_lossy()).into_owned();
    match event {
        RepairEvent::Whole(path) => format!("{} is whole; there is nothing to repair.\n", shown(path)),
        RepairEvent::Unchecked(path) => {
            format!("Some or all messages of {} have no checksums, so altered bytes may go unnoticed.\n", shown(path))
        }
        RepairEvent::LeftOut(path) => {
            format!("{} is missing or has no data, so the bag does not list it.\n", shown(path))
        }
        RepairEvent::ShortCopy(text) => format!("{}.\n", plain(text)),
        RepairEvent::Incomplete(text) => format!("It marks the bag as incomplete: {}.\n", plain(text)),
        RepairEvent::Loose(path) => {
            format!("The files in {} overlap in time, so no metadata.yaml is written.\n", shown(path))
        }
        RepairEvent::Mixed(path) => format!(
            "Other programs cannot read {} as one bag: its files need the same format, and all or none have to be \
             compressed with zstd. Decompress the files, or move some to another folder.\n",
            shown(path)
        ),
        RepairEvent::Obstacle(path) => format!(
            "A file cannot be repaired, so metadata.yaml is not changed, and other programs may refuse the bag. To do \
             without that file, move {} to another folder, and repair again.\n",
            shown(path)
        ),
        RepairEvent::LossesUnknown => {
            "It does not count the messages that were lost since the last file began.\n".into()
        }
        RepairEvent::Described { path, original } => {
            let kept = original.as_ref().map_or(String::new(), |path| format!(" The original is {}.", shown(path)));
            format!("{} was written, and read back.{kept}\n", shown(path))
        }
        RepairEvent::Repaired(path, repaired) => {
            let kept = count(repaired.after.messages() as usize, "message");
            let changed = match repaired.before.fault_count {
                0 => "",
                _ => {
                    "Some of its bytes had changed, so it is marked as incomplete. A chunk with a wrong checksum is \
                     left out. A chunk without a checksum is kept, and may have altered messages:\n"
                }
            };
            let original = repaired.original.as_ref().map_or(String::new(), |path| {
                format!(" The original is {}; delete it once you know that no program writes it.", shown(path))
            });
            let faults = faults(&repaired.before);
            format!("{} is repaired, and was read back: {kept}.{original}\n{changed}{faults}", shown(path))
        }
    }
}
