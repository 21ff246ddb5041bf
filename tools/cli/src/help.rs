//! Everything that describes the command line: examples for `--help`, Tab completion, and the manual pages.

use crate::diagnosis::names::is_builtin;
use crate::diagnosis::observe::Snapshot;
use crate::format::distinct;
use crate::place;
use crate::problem::Problem;
use clap::{Command, FromArgMatches};
use clap_complete::env::{Bash, EnvCompleter, Fish, Zsh};
use clap_complete::{ArgValueCandidates, CompletionCandidate};
use shoal_registry::Kind;
use shoal_rmw::action_names::action_of;
use std::path::PathBuf;

/// The variable with which a shell asks `shoal` for completions.
pub const COMPLETE: &str = "SHOAL_COMPLETE";

/// The main uses of each command.
const EXAMPLES: [(&str, &[&str]); 15] = [
    ("ls", &["shoal ls", "shoal ls --node /mapper"]),
    ("top", &["shoal top", "shoal top --nodes --once", "shoal top --prometheus shoal.prom"]),
    ("echo", &["shoal echo /scan --once", "shoal echo /odom --field pose.pose.position"]),
    ("graph", &["shoal graph --svg > robot.svg"]),
    ("why", &["shoal why /scan", "shoal why /scan mapper", "shoal why /tf"]),
    ("doctor", &["shoal doctor", "shoal doctor --write-expectations > robot.toml", "shoal doctor --expect robot.toml"]),
    ("clean", &["shoal clean --dry-run"]),
    ("record", &["shoal record -o drive /scan /tf", "shoal record --all", "shoal record --black-box 30 --passive"]),
    ("play", &["shoal play drive", "shoal play drive --clock --rate 0.5"]),
    ("info", &["shoal info drive"]),
    ("tail", &["shoal tail drive --decode"]),
    ("diff", &["shoal diff before after --ignore header.stamp"]),
    ("validate", &["shoal validate drive"]),
    ("repair", &["shoal repair drive"]),
    ("sim", &["shoal sim --seeds 100 -- python3 test_robot.py"]),
];

const TOPICS: &[Kind] = &[Kind::Publisher, Kind::Subscription];
const NODES: &[Kind] = &[Kind::Node];
const ALL: &[Kind] = &[Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client, Kind::Node];

/// The arguments that Tab completes with running nodes or topics: command, argument ID, and the kinds to offer.
const NAMES: [(&str, &str, &[Kind]); 14] = [
    ("why", "name", ALL),
    ("why", "node", NODES),
    ("echo", "topic", TOPICS),
    ("ls", "names", ALL),
    ("ls", "node", NODES),
    ("graph", "names", ALL),
    ("graph", "node", NODES),
    ("top", "name", ALL),
    ("record", "names", TOPICS),
    ("record", "topics", TOPICS),
    ("record", "exclude_topics", TOPICS),
    ("record", "active", TOPICS),
    ("record", "services", &[Kind::Service]),
    ("play", "wait_for", NODES),
];

pub fn with_examples(mut cli: Command) -> Command {
    for (name, examples) in EXAMPLES {
        cli = cli.mut_subcommand(name, |command| {
            let examples = examples.join("\n  ");
            let rest = "{usage-heading} {usage}\n\n{all-args}{after-help}";
            command.help_template(format!("{{about}}\n\nExamples:\n  {examples}\n\n{rest}"))
        });
    }
    cli
}

pub fn with_names(mut cli: Command) -> Command {
    let plain = cli.clone();
    for (name, id, kinds) in NAMES {
        let plain = plain.clone();
        let candidates = ArgValueCandidates::new(move || running(plain.clone(), kinds).unwrap_or_default());
        // `mut_arg` would change the order of the positional arguments.
        let add =
            |argument: clap::Arg| if argument.get_id() == id { argument.add(candidates.clone()) } else { argument };
        cli = cli.mut_subcommand(name, |command| command.mut_args(add));
    }
    cli
}

/// The names in the domain that the unfinished command line selects. That line follows the argument `--`.
fn running(cli: Command, kinds: &[Kind]) -> Option<Vec<CompletionCandidate>> {
    let line = std::env::args_os().skip_while(|word| word != "--").skip(1);
    let place = place::Options::from_arg_matches(&cli.ignore_errors(true).try_get_matches_from(line).ok()?).ok()?;
    let snapshot = Snapshot::take(&place.observe().ok()?, place.domain());
    let names = snapshot.live.iter().filter(|detail| kinds.contains(&detail.kind)).map(|detail| match detail.kind {
        Kind::Node => detail.full_name(),
        _ if kinds == ALL => action_of(&detail.name).unwrap_or(&detail.name).to_owned(),
        _ => detail.name.clone(),
    });
    // Names come from other processes, so offer only those without characters that a shell would interpret.
    let is_plain = |name: &String| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '/');
    let candidate = |name: String| CompletionCandidate::new(&name).hide(is_builtin(&name) || name.contains("/_"));
    Some(distinct(names.filter(is_plain)).into_iter().map(candidate).collect())
}

/// For each shell: the folder below `share`, the file name, and text to append to the script. zsh loads its file only
/// at the first Tab, so that file must also call the completer.
const COMPLETIONS: [(&dyn EnvCompleter, &str, &str, &str); 3] = [
    (&Bash, "bash-completion/completions", "shoal", ""),
    (&Zsh, "zsh/site-functions", "_shoal", "_clap_dynamic_completer_shoal \"$@\"\n"),
    (&Fish, "fish/vendor_completions.d", "shoal.fish", ""),
];

#[derive(clap::Args)]
pub struct PagesOptions {
    /// The folder `share` of the installation
    share: PathBuf,
}

/// `shoal write-pages`: writes the manual pages and the shell completions. Packages install them.
pub fn write_pages(command: Command, options: &PagesOptions) -> Result<(), Problem> {
    clap_mangen::generate_to(public(command), created_dir(options.share.join("man/man1"))?)?;
    // The scripts call `shoal` itself, which knows the running nodes and topics.
    for (shell, folder, name, suffix) in COMPLETIONS {
        let mut script = Vec::new();
        shell.write_registration(COMPLETE, "shoal", "shoal", "shoal", &mut script)?;
        script.extend(suffix.bytes());
        std::fs::write(created_dir(options.share.join(folder))?.join(name), script)?;
    }
    Ok(())
}

/// The command without the subcommands that `--help` hides.
fn public(command: Command) -> Command {
    let shown = command.get_subcommands().filter(|one| !one.is_hide_set()).cloned().collect::<Vec<_>>();
    let about = command.get_about().cloned().unwrap_or_default();
    let bare = Command::new("shoal").version(env!("CARGO_PKG_VERSION")).about(about);
    bare.args(command.get_arguments()).subcommand_required(true).subcommands(shown)
}

fn created_dir(folder: PathBuf) -> Result<PathBuf, Problem> {
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn each_example_is_a_valid_command_line() {
        for example in EXAMPLES.iter().flat_map(|(_, examples)| *examples) {
            let words = example.split(' ').take_while(|word| *word != ">");
            crate::Cli::command().try_get_matches_from(words).unwrap_or_else(|error| panic!("{example}: {error}"));
        }
    }

    #[test]
    fn each_argument_with_names_exists() {
        let cli = crate::Cli::command();
        for (name, id, _) in NAMES {
            let mut arguments = cli.find_subcommand(name).expect(name).get_arguments();
            assert!(arguments.any(|argument| argument.get_id() == id), "{name} {id}");
        }
    }
}
