//! `shoal write-pages`: writes the manual pages and the shell completions of `shoal`. Packages install them.

use crate::problem::Problem;
use clap::Command;
use clap_complete::{generate_to, Shell};
use std::path::PathBuf;

/// Where each shell looks for completions, below `share`.
const COMPLETIONS: [(Shell, &str, &str); 3] = [
    (Shell::Bash, "bash-completion/completions", "shoal"),
    (Shell::Zsh, "zsh/site-functions", "_shoal"),
    (Shell::Fish, "fish/vendor_completions.d", "shoal.fish"),
];

#[derive(clap::Args)]
pub struct Options {
    /// The folder `share` of the installation
    share: PathBuf,
}

pub fn run(command: Command, options: &Options) -> Result<(), Problem> {
    let command = public(command);
    clap_mangen::generate_to(command.clone(), made(options.share.join("man/man1"))?)?;
    for (shell, folder, name) in COMPLETIONS {
        let folder = made(options.share.join(folder))?;
        let written = generate_to(shell, &mut command.clone(), "shoal", &folder)?;
        std::fs::rename(written, folder.join(name))?;
    }
    Ok(())
}

/// The command without what `--help` hides: this one.
fn public(command: Command) -> Command {
    let shown = command.get_subcommands().filter(|one| !one.is_hide_set()).cloned().collect::<Vec<_>>();
    let about = command.get_about().cloned().unwrap_or_default();
    let bare = Command::new("shoal").version(env!("CARGO_PKG_VERSION")).about(about);
    bare.args(command.get_arguments()).subcommand_required(true).subcommands(shown)
}

fn made(folder: PathBuf) -> Result<PathBuf, Problem> {
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}
