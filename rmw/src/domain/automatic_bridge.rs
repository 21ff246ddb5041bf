//! Keeps one *automatic* bridge running while a context of the domain [asks for one](NetworkRequest). A bridge that a
//! user or systemd has started is a *manual* one.
//!
//! Each kind of bridge has a lock file in the domain's directory. The kernel releases the locks of a process that dies,
//! so no process has to clean up.
//!
//! # Rules
//! 1. A context that asks holds a shared lock on `WANTED`. A thread of the context checks `RUNNING` each second,
//!    and starts `shoal bridge` if that byte is free.
//! 2. An automatic bridge holds `RUNNING` exclusively before it joins the domain, or exits. So at most one runs.
//! 3. A thread holds `STARTING` while it starts a bridge, and for a pause after a failure. That only keeps many nodes
//!    from starting one each.
//! 4. The bridge ends when `WANTED` has been free for some seconds. A context that comes just then starts a new one.
//! 5. A manual bridge creates a marker, which stays as long as the domain. The automatic bridge then ends, and none
//!    starts again. Otherwise a bridge without the user's rules would run whenever the manual one restarts or fails.
//!    An [implied](NetworkRequest::is_implied) request also yields to any Zenoh bridge.
//! 6. If the lock file was removed, the bridge ends, and the contexts continue with a new file.
//! 7. A context also locks the byte of its settings. While the settings of the last bridge have such a
//!    context, no other settings start a bridge. So a crash does not change the rules.

use std::ffi::OsString;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Arc, Weak};
use std::thread::Builder;
use std::time::{Duration, Instant};

use shoal_shm::background;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::DomainDir;

use crate::domain::place::{DomainLocation, DomainName};
use crate::values::config::ignored;
use crate::values::config::network::{BridgeKind, NetworkRequest};

/// The option of `shoal bridge` for an automatic bridge. The program then leaves its parent, and closes its standard
/// error once the bridge works. Before that, it writes there only why it cannot start.
pub const OPTION: &str = "automatic";

/// How often both sides check the locks.
pub const PERIOD: Duration = Duration::from_secs(1);

/// How long a context waits for the outcome of a start. A bridge replaces a worker that hangs before that.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// The pause after a failed start. The cause may pass, such as a full `/dev/shm` or an address that is not up yet.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// How long a manual bridge waits for the automatic one to end. A bridge kills its worker before that.
const END_TIMEOUT: Duration = Duration::from_secs(10);

const WANTED: u64 = 0;
const RUNNING: u64 = 1;
const STARTING: u64 = 2;

/// The byte of the marker that each running manual bridge locks.
const MANUAL: u64 = 0;

/// The byte that the contexts with these settings lock.
fn byte_of(settings: &str) -> u64 {
    STARTING + 1 + u64::from(crc32fast::hash(settings.as_bytes()))
}

/// The files for one kind of bridge in one domain.
struct Files {
    dir: Arc<DomainDir>,
    lock: &'static str,
    marker: &'static str,
    /// Has the [settings](NetworkRequest::settings) of the context that has last started a bridge.
    settings: &'static str,
}

impl Files {
    fn new(dir: Arc<DomainDir>, kind: BridgeKind) -> Files {
        let [lock, marker, settings] = match kind {
            BridgeKind::Dds => ["dds-network", "dds-network.manual", "dds-network.settings"],
            BridgeKind::Zenoh => ["zenoh-network", "zenoh-network.manual", "zenoh-network.settings"],
        };
        Files { dir, lock, marker, settings }
    }

    fn open(domain_id: usize, kind: BridgeKind) -> io::Result<Files> {
        let DomainLocation { root, access } = DomainLocation::from_environment().map_err(io::Error::other)?;
        let dir = DomainDir::open(&root, access, &DomainName::of_process(domain_id).to_string());
        Ok(Files::new(Arc::new(dir.map_err(io::Error::other)?), kind))
    }

    fn is_locked(&self, name: &str, byte: u64) -> bool {
        LockFile::open_to_query(&self.dir, name).and_then(|file| file.is_held_by_another(byte)).unwrap_or(false)
    }

    fn last_settings(&self) -> Option<String> {
        io::read_to_string(self.dir.open_to_read(self.settings).ok()?.take(1 << 16)).ok()
    }
}

/// Records that the domain has a manual bridge, which keeps the result while it runs. Waits for a while until the
/// automatic bridge has ended, because that one may have the manual one's port.
///
/// # Errors
/// The domain does not exist, or the marker cannot be created.
pub fn mark_manual(domain_id: usize, kind: BridgeKind) -> io::Result<impl Sized> {
    let files = Files::open(domain_id, kind)?;
    let marker = LockFile::open(&files.dir, files.marker)?;
    marker.try_shared(MANUAL)?;
    let deadline = Instant::now() + END_TIMEOUT;
    while files.is_locked(files.lock, RUNNING) && Instant::now() < deadline {
        std::thread::sleep(PERIOD / 10);
    }
    Ok(marker)
}

/// The right to be the automatic bridge of a domain.
pub struct Claim {
    files: Files,
    lock: LockFile,
}

impl Claim {
    /// `None`: another automatic bridge runs, or the domain has ended.
    ///
    /// # Errors
    /// The file cannot be locked.
    pub fn take(domain_id: usize, kind: BridgeKind) -> io::Result<Option<Claim>> {
        let Some(files) = Files::open(domain_id, kind).ok().filter(|files| files.dir.has(files.lock)) else {
            return Ok(None);
        };
        let lock = LockFile::open(&files.dir, files.lock)?;
        Ok(lock.try_exclusive(RUNNING)?.then_some(Claim { files, lock }))
    }

    /// Whether a context asks for the bridge now.
    pub fn is_wanted(&self) -> bool {
        self.lock.is_held_by_another(WANTED).unwrap_or(false)
    }

    /// Whether another bridge has taken its place, or is about to.
    pub fn is_replaced(&self) -> bool {
        self.files.dir.has(self.files.marker) || !self.lock.still_named(&self.files.dir, self.files.lock)
    }
}

/// Keeps a bridge running if the environment asks for one, until the result is dropped. `shoal` finds that
/// program. A failure is logged, and does not keep the context from working on this computer.
pub(crate) fn keep_running(dir: &Arc<DomainDir>, domain_id: usize, shoal: fn() -> PathBuf) -> Option<Arc<()>> {
    let request = NetworkRequest::read(ignored::value).inspect_err(|reason| log_failure(reason)).ok()??;
    let token = Arc::new(());
    // The program may change its environment in another thread later, so the starter must not read it.
    let mut variables: Vec<_> = std::env::vars_os().filter(|(name, _)| name != "LD_PRELOAD").collect();
    variables.push(("ROS_DOMAIN_ID".into(), domain_id.to_string().into()));
    let files = Files::new(dir.clone(), request.kind);
    let starter = Starter { files, request, shoal: shoal(), variables, context: Arc::downgrade(&token) };
    // Only a member may create the file: the last one removes all files when it leaves.
    let lock = starter.join().inspect_err(|reason| log_failure(&reason.to_string())).ok()?;
    let thread = background::spawn(Builder::new().name("shoal-network".into()), move || {
        background::drop_real_time_priority();
        starter.run(lock);
    });
    thread.inspect_err(|reason| log_failure(&reason.to_string())).ok().map(|_| token)
}

fn log_failure(reason: &str) {
    log::error!("this process cannot start the bridge to other computers: {reason}");
}

struct Starter {
    files: Files,
    request: NetworkRequest,
    shoal: PathBuf,
    variables: Vec<(OsString, OsString)>,
    /// Lives as long as the context.
    context: Weak<()>,
}

impl Starter {
    fn is_needed(&self) -> bool {
        self.context.strong_count() > 0
    }

    fn join(&self) -> io::Result<LockFile> {
        let lock = LockFile::open(&self.files.dir, self.files.lock)?;
        lock.try_shared(WANTED)?;
        lock.try_shared(byte_of(&self.request.settings))?;
        Ok(lock)
    }

    fn run(&self, mut lock: LockFile) {
        let Files { dir, marker, .. } = &self.files;
        if dir.has(marker) && !self.files.is_locked(marker, MANUAL) {
            log::warn!(
                "a bridge that was started by hand has ended, and no node replaces it, because its rules would be \
                 lost. Start that bridge again, or restart all nodes of the domain"
            );
        }
        let mut reported = None;
        let mut last_failure = None;
        while self.is_needed() && !dir.has(marker) && !self.yields_to_zenoh() {
            if let Err(reason) = self.check(&mut lock, &mut reported).map_err(|reason| reason.to_string()) {
                if self.is_needed() && last_failure.as_ref() != Some(&reason) {
                    log_failure(last_failure.insert(reason).as_str());
                }
                std::thread::sleep(RETRY_DELAY);
                lock.unlock(STARTING);
            }
            std::thread::sleep(PERIOD);
        }
    }

    /// Starts a bridge if none runs. `reported` has the other settings of which the context has last warned.
    fn check(&self, lock: &mut LockFile, reported: &mut Option<String>) -> io::Result<()> {
        if !lock.is_named(&self.files.dir, self.files.lock) {
            *lock = self.join()?;
        }
        let other = self.files.last_settings().filter(|last| *last != self.request.settings);
        if lock.is_held_by_another(RUNNING)? {
            if let Some(running) = other.filter(|running| reported.as_ref() != Some(running)) {
                self.warn_of_other_settings(reported.insert(running));
            }
        } else if !other.is_some_and(|last| self.files.is_locked(self.files.lock, byte_of(&last))) {
            self.start_unless_starting(lock)?;
        }
        Ok(())
    }

    fn yields_to_zenoh(&self) -> bool {
        let Files { dir, lock, marker, .. } = Files::new(self.files.dir.clone(), BridgeKind::Zenoh);
        self.request.is_implied && (dir.has(marker) || dir.has(lock))
    }

    fn start_unless_starting(&self, lock: &LockFile) -> io::Result<()> {
        if lock.try_exclusive(STARTING)? {
            self.files.dir.replace(self.files.settings, self.request.settings.as_bytes())?;
            self.start()?;
            lock.unlock(STARTING);
        }
        Ok(())
    }

    /// Succeeds also if the bridge is killed during its start, so that the next check starts another one.
    fn start(&self) -> io::Result<()> {
        let (mut report, its_end) = UnixStream::pair()?;
        let mut command = Command::new(&self.shoal);
        command
            .arg("bridge")
            .arg(format!("--{OPTION}"))
            .args((self.request.kind == BridgeKind::Dds).then_some("--dds"));
        if let Some(file) = &self.request.config {
            command.arg("--config").arg(file);
        }
        command.env_clear().envs(self.variables.iter().cloned());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(OwnedFd::from(its_end));
        let child = command.spawn();
        drop(command);
        // The child exits at once. The wait fails if the node's program has reaped the child first.
        let _ = child.map_err(|reason| io::Error::other(format!("{}: {reason}", self.shoal.display())))?.wait();
        let mut reason = Vec::new();
        report.set_read_timeout(Some(START_TIMEOUT))?;
        if report.read_to_end(&mut reason).is_err() {
            log_failure("the bridge keeps failing or hangs. See the file shoal_bridge_*.log beside this node's log");
        }
        if reason.is_empty() { Ok(()) } else { Err(io::Error::other(String::from_utf8_lossy(&reason).trim_end())) }
    }

    fn warn_of_other_settings(&self, running: &str) {
        log::warn!(
            "this process asks for a bridge with {}, but another node has started the bridge with {running}. Give all \
             nodes of the domain the same settings",
            self.request.settings
        );
    }
}
