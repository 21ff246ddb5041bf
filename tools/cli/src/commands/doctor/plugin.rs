//! Checks the plugin that ROS programs load when they are started from this shell, and what the ros2 daemon sees.

use crate::diagnosis::cause::isolation::has_nodes;
use crate::diagnosis::finding::{Cause, Finding, note, ok, wrong};
use crate::diagnosis::observe::{Host, Process, is_ros2_daemon};
use shoal_registry::Release;
use shoal_rmw::Label;
use std::path::{Path, PathBuf};

const NAME: &str = "rmw_shoal";

/// The environment variables by which ROS programs choose and find their middleware.
#[derive(Default)]
pub struct Shell {
    pub rmw: Option<String>,
    pub distribution: Option<String>,
    preload: String,
    folders: Vec<PathBuf>,
}

impl Shell {
    pub fn from_environment() -> Shell {
        let text = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let paths = |name: &str| std::env::var_os(name).map(|all| std::env::split_paths(&all).collect::<Vec<_>>());
        let prefixes = paths("AMENT_PREFIX_PATH").unwrap_or_default().into_iter().map(|prefix| prefix.join("lib"));
        Shell {
            rmw: text("RMW_IMPLEMENTATION"),
            distribution: text("ROS_DISTRO"),
            preload: text("LD_PRELOAD").unwrap_or_default(),
            folders: paths("LD_LIBRARY_PATH").unwrap_or_default().into_iter().chain(prefixes).collect(),
        }
    }

    fn has_chosen_plugin(&self) -> bool {
        self.rmw.as_deref() == Some(NAME) || self.preload.contains(NAME)
    }

    /// The copy of a middleware's library that a program would load.
    fn library(&self, rmw: &str) -> Option<PathBuf> {
        let file = format!("lib{rmw}.so");
        let preloaded = self.preload.split([' ', ':']).map(PathBuf::from).find(|path| path.ends_with(&file));
        preloaded.or_else(|| self.folders.iter().map(|folder| folder.join(&file)).find(|path| path.exists()))
    }
}

/// The findings for the plugin of this shell. `is_used`: some nodes of this user run on rmw_shoal.
pub fn examine(shell: &Shell, is_used: bool) -> Vec<Finding> {
    let plugin = shell.library(NAME);
    // If the plugin is not found, the shell might not have sourced ROS, so a missing middleware would prove nothing.
    let can_judge = |rmw: &str| plugin.is_some() || (shell.distribution.is_some() && rmw.contains("shoal"));
    if let Some(rmw) = shell.rmw.as_deref().filter(|rmw| can_judge(rmw) && shell.library(rmw).is_none()) {
        return vec![missing(rmw)];
    }
    let is_chosen = shell.has_chosen_plugin();
    match (plugin, &shell.distribution) {
        (Some(path), Some(distribution)) if is_chosen => vec![check_label(&path, distribution)],
        (Some(_), None) if is_chosen => Vec::new(),
        (Some(_), _) | (_, Some(_)) if is_used => vec![other_middleware(shell.rmw.as_deref())],
        _ => Vec::new(),
    }
}

fn missing(rmw: &str) -> Finding {
    let (what, advice) = if rmw == NAME {
        (
            format!("RMW_IMPLEMENTATION is {NAME}, but lib{NAME}.so is in no folder of LD_LIBRARY_PATH"),
            format!("source install/setup.bash of {NAME}'s workspace, or add the plugin's folder to LD_LIBRARY_PATH"),
        )
    } else {
        (
            format!("RMW_IMPLEMENTATION is {rmw:?}, but this shell has no such middleware: no node can start"),
            format!("export RMW_IMPLEMENTATION={NAME}"),
        )
    };
    wrong(what, advice).cause(Cause::PluginMissing)
}

fn other_middleware(rmw: Option<&str>) -> Finding {
    let uses = rmw.map_or_else(|| "the default middleware".to_owned(), str::to_owned);
    let what =
        format!("this shell uses {uses}: what you start here, `ros2 topic` too, does not meet the nodes of rmw_shoal");
    note(what, "export RMW_IMPLEMENTATION=rmw_shoal").cause(Cause::OtherMiddleware)
}

/// Checks the build label inside the plugin's file against the shell's ROS distribution and our release.
fn check_label(path: &Path, distribution: &str) -> Finding {
    let shown = path.display();
    let file = match std::fs::read(path) {
        Ok(file) => file,
        Err(e) => {
            let what = format!("{shown} cannot be read: {e}");
            return wrong(what, "correct the path in LD_PRELOAD or LD_LIBRARY_PATH").cause(Cause::PluginMissing);
        }
    };
    match Label::find(&file) {
        Some(label) if label.distribution() != distribution => {
            let what = format!(
                "{shown} was built for ROS 2 {}, but this shell runs {distribution}: no node can start",
                label.distribution()
            );
            wrong(what, format!("cargo xtask build {distribution}, and put that copy into LD_LIBRARY_PATH"))
                .cause(Cause::PluginDistribution)
        }
        Some(label) if label.release() == Release::OWN => ok(format!("{shown} fits ROS 2 {distribution}")),
        _ => {
            let what = format!("{shown} and this program are of different versions: their nodes do not meet");
            wrong(what, "build and install both from one release: cargo xtask build").cause(Cause::PluginVersion)
        }
    }
}

/// A finding if the ros2 daemon, which answers `ros2 node list`, does not see the nodes of this domain. The daemon
/// keeps the environment of the shell that has started it.
pub fn daemon(host: &Host, shell: &Shell, domain_id: &str) -> Option<Finding> {
    let answers_here = |process: &&Process| process.has_domain_id(domain_id) && process.is_on_our_network();
    let daemon = host.processes.iter().filter(|process| is_ros2_daemon(process)).find(answers_here)?;
    let shell_is_on_dds = !shell.has_chosen_plugin() && host.foreign(domain_id).next().is_some();
    let (nodes, uses) = match host.own(domain_id).filter(|domain| has_nodes(domain)) {
        Some(_) if daemon.is_foreign() => ("these nodes", daemon.others.join(", ")),
        // On some file systems, /proc links no process to the domain. Trust it only if it links at least one.
        Some(domain) if !domain.has_process(daemon) && host.processes.iter().any(|other| domain.has_process(other)) => {
            ("these nodes", format!("another registry, {}", daemon.domains().next()?.display()))
        }
        None if shell_is_on_dds && !daemon.is_foreign() => ("the nodes of other middlewares", NAME.to_owned()),
        _ => return None,
    };
    let what = format!(
        "`ros2 node list` and `ros2 topic list` do not show {nodes}: the ros2 daemon (process {}) uses {uses}",
        daemon.pid
    );
    Some(note(what, "ros2 daemon stop").cause(Cause::Daemon))
}
