//! The daemons that some setups need.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use shoal_bench_harness::child::ChildProcess;

use super::evidence::{has_udp_port, tcp_sockets};
use super::namespace;

/// The address of Fast DDS's discovery server, in the network namespace of a run.
pub const DISCOVERY_SERVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 11811);

const ZENOH_PORT: u16 = 7447;

/// The standard error of the daemon. The file ends with the mount namespace.
const LOG: &str = "/dev/shm/daemon.log";

/// How long a daemon may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub enum Daemon {
    RouDi { pools: PathBuf },
    DiscoveryServer,
    ZenohRouter { program: Option<PathBuf> },
}

impl Daemon {
    /// Starts the daemon for an RMW, and waits until it listens. The calling thread must be [`namespace::isolated`].
    pub fn start(&self, library: &Path) -> Result<ChildProcess> {
        if let Daemon::RouDi { .. } = self {
            // RouDi and its clients have their sockets and locks at fixed paths there.
            namespace::mount(c"tmpfs", c"/tmp", 0)?;
        }
        let mut command = self.command(library);
        let name = command.get_program().to_string_lossy().into_owned();
        namespace::end_with_this_thread(command.stdout(Stdio::null()).stderr(File::create(LOG)?));
        let mut daemon = ChildProcess::start(&mut command).with_context(|| format!("cannot start {name}"))?;
        let end = Instant::now() + START_TIMEOUT;
        while !self.is_listening() {
            if daemon.has_ended() || Instant::now() > end {
                let log = std::fs::read_to_string(LOG).unwrap_or_default();
                bail!("{name} has ended, or does not listen. Its log: {:?}", log.trim());
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(daemon)
    }

    fn command(&self, library: &Path) -> Command {
        match self {
            Daemon::RouDi { pools } => {
                let mut command = find(library, "../bin", "iox-roudi");
                command.args(["--log-level", "error", "--config-file"]).arg(pools);
                command
            }
            Daemon::DiscoveryServer => {
                let mut command = find(library, "../bin", "fast-discovery-server");
                command.args(["-i", "0", "-l", &DISCOVERY_SERVER.ip().to_string()]);
                command.args(["-p", &DISCOVERY_SERVER.port().to_string()]);
                command
            }
            Daemon::ZenohRouter { program: Some(program) } => Command::new(program),
            Daemon::ZenohRouter { program: None } => find(library, "rmw_zenoh_cpp", "rmw_zenohd"),
        }
    }

    fn is_listening(&self) -> bool {
        let Ok(thread) = namespace::this_thread() else { return false };
        match self {
            Daemon::RouDi { .. } => Path::new("/tmp/roudi").exists(),
            Daemon::DiscoveryServer => has_udp_port(&thread, DISCOVERY_SERVER.port().into()).unwrap_or(false),
            Daemon::ZenohRouter { .. } => {
                let sockets = tcp_sockets(&thread).unwrap_or_default();
                sockets.iter().any(|socket| socket.local_address.port() == ZENOH_PORT)
            }
        }
    }
}

/// The program in a folder relative to the RMW's library, or else in `PATH`.
fn find(library: &Path, folder: &str, program: &str) -> Command {
    let installed = library.with_file_name(folder).join(program);
    Command::new(if installed.exists() { installed } else { program.into() })
}
