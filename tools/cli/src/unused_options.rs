//! Warns of options that the parser accepts, but that the command does not use.

use crate::ros2_compat::no_effect;
use clap::ArgMatches;
use clap::parser::ValueSource;

const FILE_COMMANDS: [&str; 5] = ["info", "tail", "diff", "validate", "repair"];

/// Each entry has a command, an option, and the options that depend on it. clap's `requires` is not enough: it is not
/// checked if another given option conflicts with the required one.
const DEPENDENT: [(&str, &str, &[&str]); 4] = [
    ("play", "lock-step", &["wait-for", "leave-out", "step-timeout"]),
    ("record", "snapshot", &["snapshot-size"]),
    ("record", "black-box", &["black-box-size", "black-box-keep", "black-box-memory"]),
    ("sim", "seeds", &["jobs", "fail-fast"]),
];

pub fn warn(matches: &ArgMatches) {
    for (option, why) in find(matches) {
        no_effect(&format!("--{option}"), &why);
    }
}

/// Each unused option, with the reason.
fn find(matches: &ArgMatches) -> Vec<(&'static str, String)> {
    let mut unused = Vec::new();
    let Some((command, of_command)) = matches.subcommand() else { return unused };
    for option in ["domain", "dir"] {
        if FILE_COMMANDS.contains(&command) && is_given(matches, option) {
            unused.push((option, "this command works on files, and not on a domain".into()));
        }
    }
    let mut add_given = |options: &[&'static str], why: &str| {
        let given = options.iter().filter(|option| is_given(of_command, option));
        unused.extend(given.map(|option| (*option, why.to_owned())));
    };
    for (name, required, dependent) in DEPENDENT {
        if name == command && !is_given(of_command, required) {
            add_given(dependent, &format!("it needs --{required}"));
        }
    }
    if command == "top" && is_given(of_command, "json") {
        add_given(&["filter", "nodes", "sort", "all"], "--json prints the whole measurement, and not a table");
    }
    if command == "sim" && runs_only_seed_zero(of_command) {
        add_given(&["max-stall", "max-start-delay"], "seed 0 delays nothing; give another --seed, or --seeds");
    }
    unused
}

fn runs_only_seed_zero(sim: &ArgMatches) -> bool {
    let seed = sim.get_one::<u64>("seed").copied();
    match sim.get_one::<u64>("seeds") {
        Some(count) => *count == 1 && seed == Some(0),
        None => seed.unwrap_or(0) == 0,
    }
}

fn is_given(matches: &ArgMatches, option: &str) -> bool {
    matches.value_source(&option.replace('-', "_")) == Some(ValueSource::CommandLine)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn an_option_is_unused_if_the_other_options_leave_it_nothing_to_do() {
        for (line, expected) in [
            ("shoal play x --rate 2 --wait-for a --leave-out b --step-timeout 1", "wait-for leave-out step-timeout"),
            ("shoal play x --lock-step --wait-for a", ""),
            ("shoal record -a --snapshot-mode --snapshot-size 1G", "snapshot-size"),
            ("shoal record -a --snapshot 1 --black-box-size 1G --black-box-keep 2", "black-box-size black-box-keep"),
            ("shoal record -a", ""),
            ("shoal sim --check --jobs 2 --fail-fast -- true", "jobs fail-fast"),
            ("shoal sim --max-stall 1s --max-start-delay 1s -- true", "max-stall max-start-delay"),
            ("shoal sim --seed 0 --check --max-stall 1s -- true", "max-stall"),
            ("shoal sim --seed 0 --seeds 1 --max-stall 1s -- true", "max-stall"),
            ("shoal sim --seed 0 --seeds 2 --max-stall 1s -- true", ""),
            ("shoal sim --seeds 1 --max-stall 1s -- true", ""),
            ("shoal sim --seed 1 --max-stall 1s -- true", ""),
            ("shoal top --json --filter a --nodes --sort name --all", "filter nodes sort all"),
            ("shoal top --filter a --nodes --sort name --all", ""),
            ("shoal top --json", ""),
        ] {
            let matches = crate::Cli::command().try_get_matches_from(line.split(' ')).expect(line);
            let unused: Vec<_> = find(&matches).into_iter().map(|(option, _)| option).collect();
            assert_eq!(unused.join(" "), expected, "{line}");
        }
    }
}
