//! The list of commands in `cargo xtask --help`. clap itself cannot put subcommands under several headings.

use clap::{Command, Subcommand};

/// The layout of the help. It shows the result of [`grouped`], as `after_help`, in place of clap's own list.
pub const TEMPLATE: &str = "{about-with-newline}\n{usage-heading} {usage}{after-help}";

/// Each heading with its commands.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Set up and build", &["ros", "env", "build", "package", "demo"]),
    ("Check the source", &["clippy", "lint"]),
    ("Test", &["test", "coverage", "cases", "capi", "sim", "mixed", "hosts", "systemd", "arm64"]),
    ("Find memory errors and races", &["sanitize", "asan", "loom", "fuzz"]),
    ("Stress", &["storm", "stops", "soak", "work", "containers", "combinations"]),
    ("Measure", &["bench", "scale", "realtime", "stream", "waits", "record"]),
];

/// Lists the commands of `T` and their descriptions under the headings.
pub fn grouped<T: Subcommand>() -> String {
    let all = T::augment_subcommands(Command::new("xtask"));
    let width = all.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut text = String::new();
    for (heading, names) in GROUPS {
        text += &format!("{heading}:\n");
        for &name in names {
            let about = all.find_subcommand(name).and_then(Command::get_about).cloned().unwrap_or_default();
            text += &format!("  {name:width$}  {about}\n");
        }
        text.push('\n');
    }
    text + "`cargo xtask help <COMMAND>` lists the options of a command."
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn each_command_that_is_not_hidden_is_in_one_group() {
        let cli = crate::Cli::command();
        let shown = cli.get_subcommands().filter(|command| !command.is_hide_set());
        let mut commands: Vec<&str> = shown.map(Command::get_name).collect();
        let mut listed: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }

    #[test]
    fn the_help_shows_the_groups() {
        let help = crate::Cli::command().render_help().to_string();
        for (heading, names) in GROUPS {
            assert!(help.contains(&format!("\n{heading}:\n  {} ", names[0])), "{help}");
        }
    }
}
