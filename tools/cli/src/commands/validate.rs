//! `shoal validate`: reports the contents and the faults of a bag's files.

use crate::format::{count, plain, plain_json};
use crate::problem::Problem;
use serde_json::{Value, json};
use shoal_bags::{Contents, Ending, Files, Storage, files, remarks, validate};
use std::io::Write;
use std::path::PathBuf;

#[derive(clap::Args)]
pub struct Options {
    /// The folder of a bag or a journal, or one file
    file: PathBuf,
    /// Has no effect: this is the default
    #[arg(long = "strict", hide = true)]
    _strict: bool,
    /// Print a line of JSON
    #[arg(long)]
    json: bool,
}

pub fn run(options: &Options) -> Result<(), Problem> {
    let bag = files(&options.file)?;
    let (found, errors) = read(bag.present.iter().chain(&bag.unlisted))?;
    let unreadable: Vec<_> = errors.iter().map(ToString::to_string).collect();
    let [missing, unlisted] =
        [&bag.missing, &bag.unlisted].map(|paths| paths.iter().map(|path| path.to_string_lossy()).collect::<Vec<_>>());
    // `short_copy` and `shortfall` report a file, or the whole bag, with less data than `metadata.yaml` lists.
    let mut notes: Vec<_> = found.iter().filter_map(|contents| bag.short_copy(contents)).collect();
    let shortfall = bag.shortfall(&found);
    notes.extend(shortfall.clone());
    notes.extend(remarks(&options.file, &found)?);
    let mut out = std::io::stdout().lock();
    if options.json {
        let files: Vec<_> = found.iter().map(as_json).collect();
        let all = json!({
            "files": files,
            "missing": missing,
            "unlisted": unlisted,
            "unreadable": unreadable,
            "notes": notes,
        });
        writeln!(out, "{}", plain_json(&all))?;
    } else {
        for contents in &found {
            write!(out, "{}", text(contents, &bag))?;
        }
        for path in &missing {
            writeln!(out, "{}: missing, although metadata.yaml lists it", plain(path))?;
        }
        for path in &unlisted {
            writeln!(out, "{}: not part of the bag, because metadata.yaml does not list it", plain(path))?;
        }
        for reason in &unreadable {
            writeln!(out, "{}", plain(reason))?;
        }
        for note in &notes {
            eprintln!("{}", plain(note));
        }
    }
    if let Some(error) = errors.into_iter().next() {
        return Err(error);
    }
    let is_wrong = |contents: &&Contents| !contents.is_whole() || contents.repair_mark.is_some();
    match found.iter().filter(is_wrong).count() + missing.len() {
        0 if shortfall.is_some() || bag.is_incomplete => Err(Problem::NotWhole("the bag is".into())),
        0 => Ok(()),
        wrong => Err(Problem::NotWhole(count(wrong, "file"))),
    }
}

/// Returns the contents of the readable files, and the errors of the other files. Fails if no file is readable.
fn read<'a>(paths: impl Iterator<Item = &'a PathBuf>) -> Result<(Vec<Contents>, Vec<Problem>), Problem> {
    let (mut found, mut errors) = (Vec::new(), Vec::new());
    for path in paths {
        match validate(path) {
            Ok(contents) => found.push(contents),
            Err(error) => errors.push(error.into()),
        }
    }
    if found.is_empty() && !errors.is_empty() { Err(errors.swap_remove(0)) } else { Ok((found, errors)) }
}

/// The report on a file, one fact per line.
fn text(contents: &Contents, bag: &Files) -> String {
    let path = contents.path.to_string_lossy();
    let ending = match contents.ending {
        Ending::Closed => "closed".into(),
        Ending::Growing => "still being written".into(),
        Ending::Open { at } if contents.storage != Storage::Mcap || bag.short_copy(contents).is_some() => {
            format!("its end is missing from byte {at} on")
        }
        Ending::Open { at } => format!("not closed: its end is missing from byte {at} on; `shoal repair` writes it"),
    };
    let mut lines = vec![format!("{path}: {}, {ending}", count(contents.messages() as usize, "message"))];
    lines.extend(contents.topics.iter().map(|topic| {
        format!("  {}   {}   {}", topic.name, topic.type_name, count(topic.messages as usize, "message"))
    }));
    if contents.lacks_checksums {
        lines.push("  some or all of its messages have no checksums, so altered bytes may go unnoticed".into());
    }
    if contents.lacks_indexes {
        lines.push("  it has no message indexes, so other programs may skip messages; `shoal repair` adds them".into());
    }
    lines.extend(contents.repair_mark.iter().map(|reason| format!("  a repair has marked it as incomplete: {reason}")));
    lines.iter().map(|line| format!("{}\n", plain(line))).collect::<String>() + &faults(contents)
}

pub fn faults(contents: &Contents) -> String {
    let mut lines: Vec<_> =
        contents.faults.iter().map(|fault| format!("  byte {}: {}\n", fault.at, plain(&fault.what))).collect();
    let more = contents.fault_count - contents.faults.len() as u64;
    if more > 0 {
        lines.push(format!("  and {}\n", count(more as usize, "more fault")));
    }
    lines.concat()
}

fn as_json(contents: &Contents) -> Value {
    let (ending, at) = match contents.ending {
        Ending::Closed => ("closed", None),
        Ending::Growing => ("growing", None),
        Ending::Open { at } => ("open", Some(at)),
    };
    let topics = contents
        .topics
        .iter()
        .map(|topic| json!({"name": topic.name, "type": topic.type_name, "messages": topic.messages}));
    json!({
        "file": contents.path.to_string_lossy(),
        "bytes": contents.bytes,
        "messages": contents.messages(),
        "ending": ending,
        "end": at,
        "topics": topics.collect::<Vec<_>>(),
        "faults": contents.faults.iter().map(|one| json!({"at": one.at, "what": one.what})).collect::<Vec<_>>(),
        "fault_count": contents.fault_count,
        "lacks_checksums": contents.lacks_checksums,
        "lacks_indexes": contents.lacks_indexes,
        "repair_mark": contents.repair_mark,
    })
}
