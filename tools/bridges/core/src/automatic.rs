//! The supervisor of a bridge that a node has started. [`shoal_rmw::tools::automatic_bridge`] has their protocol.

use crate::supervisor;
use nix::sys::signal::{Signal, raise};
use shoal_rmw::ignored::value;
use shoal_rmw::network::BridgeKind;
use shoal_rmw::tools::automatic_bridge::{Claim, PERIOD};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// The bridge ends after this many checks in a row at which no node wants it. Meanwhile it sends the last messages, and
/// a command that follows another one finds it connected.
const LINGERING_CHECKS: u32 = 5;

/// Runs the bridge as long as nodes want it, and returns the exit status.
pub(crate) fn supervise(domain_id: usize, kind: BridgeKind, config: Option<PathBuf>) -> io::Result<u8> {
    let Some(claim) = Claim::take(domain_id, kind)? else { return Ok(0) };
    let path = log_path()?;
    let log =
        create_log(&path).map_err(|reason| io::Error::other(format!("cannot create {}: {reason}", path.display())))?;
    let mut node = Some(File::from(io::stderr().as_fd().try_clone_to_owned()?));
    nix::unistd::dup2_stderr(log)?;
    std::thread::Builder::new().name("nodes".into()).spawn(move || end_when_needless(&claim, config.as_deref()))?;
    let status = supervisor::supervise(|| node = None).inspect_err(|reason| log::error!("{reason}")).unwrap_or(2);
    if let Some(mut node) = node.filter(|_| status != 0) {
        // The node logs the reason, and tries again. A file for each try would fill the disk.
        node.write_all(&std::fs::read(&path)?)?;
        std::fs::remove_file(path)?;
    }
    Ok(status)
}

/// Also ends the bridge when its file has changed, so that the nodes start one with the new rules.
///
/// Never returns, so that the claim is held until the worker has left the network and this process exits.
fn end_when_needless(claim: &Claim, config: Option<&Path>) -> ! {
    let modified = || config?.metadata().ok()?.modified().ok();
    let first_modified = modified();
    let mut unwanted = 0;
    while unwanted < LINGERING_CHECKS && !claim.is_replaced() && modified() == first_modified {
        std::thread::sleep(PERIOD);
        unwanted = if claim.is_wanted() { 0 } else { unwanted + 1 };
    }
    log::info!("the nodes have ended, or need another bridge");
    let _ = raise(Signal::SIGTERM);
    loop {
        std::thread::park();
    }
}

/// A file beside the logs of the nodes, named as rcl names those.
fn log_path() -> io::Result<PathBuf> {
    let home =
        || std::env::home_dir().ok_or_else(|| io::Error::other("there is no folder for the log: set ROS_LOG_DIR"));
    let folder = value("ROS_LOG_DIR").or_else(|| Some(value("ROS_HOME")? + "/log")).unwrap_or("~/.ros/log".into());
    let folder = match folder.strip_prefix("~/") {
        Some(rest) => home()?.join(rest),
        None => folder.into(),
    };
    Ok(folder.join(format!(
        "shoal_bridge_{}_{}.log",
        std::process::id(),
        UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()
    )))
}

fn create_log(path: &Path) -> io::Result<File> {
    path.parent().map(std::fs::create_dir_all).transpose()?;
    File::options().append(true).create_new(true).open(path)
}

/// The log of this worker.
pub(crate) fn own_log() -> String {
    std::fs::read_link("/proc/self/fd/2").unwrap_or_default().to_string_lossy().into_owned()
}
