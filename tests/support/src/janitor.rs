//! Cleans up after this process, however it ends.
//!
//! No destructor runs after Ctrl-C, SIGKILL or an abort. So two shells do the work. Each has a process group of its
//! own, which a signal to the group of this process does not reach.
//!
//! 1. The *killer* reads a pipe from this process. At the end of the pipe it kills its own process group. The
//!    supervised children are in that group, and so are their children, whether they run or are stopped.
//! 2. The *remover* reads a pipe from the killer. At the end of that pipe it removes the folders of this process.
//!
//! A forked child has a copy of the first pipe, so after a kill the janitor also waits for that child's end.

use std::hash::{BuildHasher, RandomState};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::{Mutex, OnceLock};

/// The shells ignore the signals with which a service manager or a closed terminal ends all processes of a session.
const DEAF: &str = "trap '' HUP INT TERM";
const KILLER: &str = "read -r _; kill -s KILL 0";
/// The remover's shell script. It retries because a child that is being killed may still create a file, and because
/// some tests remove their own permissions on folders.
const REMOVER: &str = r#"read -r _; for _ in 1 2 3 4 5; do rm -rf "$@" && break; chmod -R u+rwx "$@"; sleep 0.1; done"#;

pub(crate) struct Janitor {
    /// The parent of all temporary folders of this process in shared memory.
    pub(crate) in_memory: PathBuf,
    /// The parent of all temporary folders of this process on disk.
    pub(crate) on_disk: PathBuf,
    owner: u32,
    /// The killer's process group.
    group: i32,
    pipe: ChildStdin,
    shells: Mutex<[Child; 2]>,
}

static JANITOR: OnceLock<Janitor> = OnceLock::new();

/// The janitor of this process. The first call starts it.
pub(crate) fn janitor() -> &'static Janitor {
    JANITOR.get_or_init(Janitor::start)
}

/// Makes sure that the process of `command`, and all processes that it starts, are killed when this process ends.
pub fn supervised(command: &mut Command) -> &mut Command {
    command.process_group(janitor().group)
}

impl Janitor {
    fn start() -> Janitor {
        // Use a random name, not the PID: processes of several PID namespaces may share one /dev/shm.
        // The default seed of fastrand is the time, which two processes may share.
        let mut random = fastrand::Rng::with_seed(RandomState::new().hash_one(()));
        let name: String = "shoal-test-".chars().chain((0..6).map(|_| random.alphanumeric())).collect();
        let folders = [Path::new("/dev/shm").join(&name), std::env::temp_dir().join(&name)];
        let mut killer = shell(KILLER).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("sh starts");
        let (pipe, end) = (killer.stdin.take().expect("a pipe"), killer.stdout.take().expect("a pipe"));
        let remover = shell(REMOVER).args(&folders).stdin(end).stdout(Stdio::null()).spawn().expect("sh starts");
        for folder in &folders {
            // Some tests start processes of other users, which have to reach their folders.
            let open = std::fs::Permissions::from_mode(0o755);
            let made = std::fs::create_dir_all(folder).and_then(|()| std::fs::set_permissions(folder, open));
            made.unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
        }
        // SAFETY: the handler is a plain function, which does not unwind.
        unsafe { libc::atexit(clean_up_now) };
        let [in_memory, on_disk] = folders;
        let (owner, group) = (std::process::id(), killer.id() as i32);
        Janitor { in_memory, on_disk, owner, group, pipe, shells: Mutex::new([killer, remover]) }
    }
}

fn shell(script: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.arg("-c").arg(format!("{DEAF}; {script}")).arg("janitor");
    shell.env_remove("LD_PRELOAD").stderr(Stdio::null()).process_group(0);
    shell
}

/// At a normal exit this process waits for the janitor, so that its parent finds nothing left.
extern "C" fn clean_up_now() {
    // A forked child inherits this handler, but must not clean up for its parent.
    let Some(janitor) = JANITOR.get().filter(|janitor| janitor.owner == std::process::id()) else { return };
    // The calls fail only if a shell has ended already.
    let _ = (&janitor.pipe).write_all(b"\n");
    if let Ok(mut shells) = janitor.shells.lock() {
        for shell in shells.iter_mut() {
            let _ = shell.wait();
        }
    }
}
