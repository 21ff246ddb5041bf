//! Command lines that were copied from `ros2 bag` or `ros2 topic`: options that mean something else here, have no
//! effect, or are refused.

use crate::format::plain;
use crate::problem::Problem;
use clap::{Arg, ArgAction, ArgMatches, Command};
use parking_lot::Mutex;
use shoal_bags::Storage;
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::path::Path;

/// The warnings that [`no_effect`] has printed.
static WARNINGS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// An option of `ros2` that `shoal` parses only to report that it has no effect or is refused.
pub struct CompatOption {
    pub long: &'static str,
    pub short: Option<char>,
    pub values: RangeInclusive<usize>,
    pub handling: Handling,
}

/// What happens if such an option is given. The text is the reason, and what to use.
pub enum Handling {
    /// The command already does what the option asks for, so it only warns.
    NoEffect(&'static str),
    Refused(&'static str),
}

impl CompatOption {
    pub const fn no_effect(long: &'static str, values: RangeInclusive<usize>, why: &'static str) -> CompatOption {
        CompatOption { long, short: None, values, handling: Handling::NoEffect(why) }
    }

    pub const fn refused(long: &'static str, values: RangeInclusive<usize>, why: &'static str) -> CompatOption {
        CompatOption { long, short: None, values, handling: Handling::Refused(why) }
    }
}

/// The list of such options of one command.
pub trait CompatTable {
    const OPTIONS: &'static [CompatOption];
}

/// The options of the table `T` that the user has given.
pub struct CompatArgs<T>(Vec<&'static CompatOption>, PhantomData<T>);

impl<T> CompatArgs<T> {
    /// Warns of each given option that has no effect, and fails if a given option is refused.
    pub fn check(&self) -> Result<(), Problem> {
        for CompatOption { long, handling, .. } in &self.0 {
            match handling {
                Handling::NoEffect(why) => no_effect(&format!("--{long}"), why),
                Handling::Refused(why) => return Err(Problem::Unsupported { option: format!("--{long}"), why }),
            }
        }
        Ok(())
    }
}

impl<T: CompatTable> clap::FromArgMatches for CompatArgs<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(CompatArgs(T::OPTIONS.iter().filter(|option| matches.contains_id(option.long)).collect(), PhantomData))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|given| *self = given)
    }
}

impl<T: CompatTable> clap::Args for CompatArgs<T> {
    fn augment_args(command: Command) -> Command {
        command.args(T::OPTIONS.iter().map(|option| {
            let arg = Arg::new(option.long).long(option.long).short(option.short).action(ArgAction::Append);
            arg.num_args(option.values.clone()).allow_negative_numbers(*option.values.end() > 0).hide(true)
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

pub fn no_effect(option: &str, why: &str) {
    let text = format!("{option} has no effect: {why}");
    crate::frames::warn(&text);
    WARNINGS.lock().push(text);
}

/// The warnings of [`no_effect`] so far, for a summary in JSON.
pub fn option_warnings() -> Vec<String> {
    WARNINGS.lock().clone()
}

/// `--log-level` of rosbag2.
#[derive(Clone, Copy, PartialEq, PartialOrd, clap::ValueEnum)]
pub enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
    Fatal,
}

/// `--storage` of rosbag2.
#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum StorageId {
    Mcap,
    Sqlite3,
}

impl StorageId {
    /// Warns if `bag` has files of another format. They are read all the same.
    pub fn compare_with(self, bag: &Path) {
        let named = match self {
            StorageId::Mcap => Storage::Mcap,
            StorageId::Sqlite3 => Storage::Sqlite,
        };
        let files = shoal_bags::files(bag).map(|files| files.present).unwrap_or_default();
        if let Some(found) = files.iter().filter_map(|file| Storage::of(file)).find(|found| *found != named) {
            let why = format!("{} has the format {}, and is read as that", bag.display(), found.name());
            no_effect(&format!("the storage {}", named.name()), &why);
        }
    }
}

/// Explains `-d` if this process got it after `record` or `play`, where `ros2 bag` means something else by it.
pub fn explain_dash_d(domain: Option<&str>) {
    let arguments: Vec<_> = std::env::args_os().skip(1).map(|one| one.to_string_lossy().into_owned()).collect();
    if let Some((meaning, long)) = other_meaning_of_dash_d(&arguments) {
        let used = domain.map_or(String::new(), |domain| format!(", so this runs in domain {}", plain(domain)));
        eprintln!("-d is --domain here{used}; for {meaning}, as in `ros2 bag`, write {long}");
    }
}

fn other_meaning_of_dash_d(arguments: &[String]) -> Option<(&'static str, &'static str)> {
    let mut rest = arguments.iter().take_while(|one| *one != "--").skip_while(|one| *one != "record" && *one != "play");
    let verb = rest.next()?;
    // `-d` may be combined with short options that take no value, as in `-ad`.
    let is_dash_d = |one: &String| {
        one.strip_prefix('-').is_some_and(|letters| letters.trim_start_matches(['a', 'l', 'p', 'q']).starts_with('d'))
    };
    rest.any(is_dash_d).then_some(match &**verb {
        "record" => ("the duration of each file", "--max-bag-duration"),
        _ => ("a delay", "--delay"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dash_d_is_explained_only_where_ros2_bag_has_it() {
        let long = |line: &str| {
            other_meaning_of_dash_d(&line.split(' ').map(String::from).collect::<Vec<_>>()).map(|found| found.1)
        };
        assert_eq!(
            ["play x -d 5", "play -ld5 x", "record -ad 60"].map(long),
            [Some("--delay"), Some("--delay"), Some("--max-bag-duration")]
        );
        assert_eq!(
            ["-d 5 play x", "play x --domain 5", "ls -d 5", "record -odrive", "play -- -d"].map(long),
            [None; 5]
        );
    }
}
