//! Runs containers without Docker. Like Docker's, each has namespaces of its own for PIDs, mounts, IPC and users. All
//! but the second host share one `/dev/shm`. This needs no special rights, as long as the kernel lets users create
//! namespaces.

use super::{Engine, Verb};
use crate::containers::{self, Role, Side, User};
use crate::problem::{Problem, Result, at};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{Pid, getegid, geteuid};
use shoal_tests::process::{die_with_parent, fork_into, own_proc, own_tmpfs};
use std::collections::HashMap;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The size of `/dev/shm` in bytes: Docker's default.
const SHARED: u64 = 64 << 20;

pub struct Namespaces {
    nodes: usize,
    /// The folder for the containers' output.
    folder: PathBuf,
    running: HashMap<String, Running>,
}

struct Running {
    /// The process that created the namespaces. It is outside of them and ends last. All processes of the container are
    /// in its process group.
    outside: Child,
    /// The first process inside. When it dies, all others die, too.
    first: Pid,
}

impl Running {
    /// Waits until the first process exists, or `unshare` has failed.
    fn new(mut outside: Child) -> Result<Running> {
        loop {
            if let [first] = shoal_test_support::children_of(outside.id())[..] {
                return Ok(Running { outside, first: Pid::from_raw(first) });
            }
            if let Some(status) = at("waiting for unshare", outside.try_wait())? {
                return Err(Problem::Command { what: "unshare".into(), said: status.to_string() });
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Repeats the signal until the container has ended. The kernel drops a SIGTERM that comes before the first process
    /// has blocked it.
    fn wait(mut self, verb: Verb) -> Result<()> {
        while at("waiting for a container", self.outside.try_wait())?.is_none() {
            // This fails if the first process has just ended.
            let _ = self.act(verb);
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(())
    }

    fn act(&self, verb: Verb) -> nix::Result<()> {
        let group = Pid::from_raw(self.outside.id() as i32);
        match verb {
            Verb::Start => Ok(()),
            Verb::Pause => killpg(group, Signal::SIGSTOP),
            Verb::Resume => killpg(group, Signal::SIGCONT),
            Verb::Stop => kill(self.first, Signal::SIGTERM),
            // Also signal the process outside the namespaces, because a pause has stopped it too.
            Verb::Kill => kill(self.first, Signal::SIGKILL).and_then(|()| killpg(group, Signal::SIGCONT)),
        }
    }
}

/// Runs `body` as the first process of a new PID namespace and returns its exit code. The namespace has its own
/// `/dev/shm`, which the containers share. When `body` ends, the kernel kills all other processes there. When this
/// process ends, the kernel kills `body`. This process must have a single thread.
pub fn apart(body: impl FnOnce() -> i32) -> Result<i32> {
    let refused = |e: nix::Error| Problem::Refused(e.into());
    let (user, group) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWPID).map_err(refused)?;
    for (file, text) in
        [("setgroups", "deny".to_owned()), ("uid_map", format!("0 {user} 1")), ("gid_map", format!("0 {group} 1"))]
    {
        std::fs::write(Path::new("/proc/self").join(file), text).map_err(Problem::Refused)?;
    }
    own_tmpfs(Path::new("/dev/shm"), SHARED).map_err(refused)?;
    let child = fork_into(|| {
        die_with_parent();
        match own_proc() {
            Ok(()) => body(),
            Err(e) => refused(e).report(),
        }
    });
    match at("waiting for the containers", child.and_then(|child| waitpid(child, None)))? {
        WaitStatus::Exited(_, code) => Ok(code),
        ended => Err(Problem::Command { what: "the storm".into(), said: format!("{ended:?}") }),
    }
}

/// Gives this process, and so the containers, a network that has only a loopback device. Must be called in a process
/// that [`apart`] has started.
pub fn own_network() -> Result<()> {
    unshare(CloneFlags::CLONE_NEWNET).map_err(|e| Problem::Refused(e.into()))?;
    match at("starting ip", Command::new("ip").args(["link", "set", "lo", "up"]).status())? {
        status if status.success() => Ok(()),
        status => Err(Problem::Command { what: "ip link set lo up".into(), said: status.to_string() }),
    }
}

impl Namespaces {
    /// Must be called in a process that [`apart`] has started. `folder` is for the containers' output.
    pub fn new(folder: &Path, nodes: usize) -> Namespaces {
        Namespaces { nodes, folder: folder.to_owned(), running: HashMap::new() }
    }

    fn start(&mut self, name: &str) -> Result<()> {
        let container = containers::named(name)?;
        let file = |kind| {
            let path = self.folder.join(format!("{name}.{kind}"));
            at(path.display(), File::options().create(true).append(true).open(&path))
        };
        let user = if container.user == User::Root { "--map-user=0" } else { "--map-user=1000" };
        let mut command = Command::new("unshare");
        command.args(["--user", user, "--map-group=2000", "--pid", "--fork", "--kill-child", "--mount", "--ipc"]);
        let mounts = match container.role {
            Role::Bridge(Side::Remote) => format!("mount -t tmpfs -o size={SHARED} tmpfs /dev/shm && "),
            _ if container.read_only => "mount -o remount,bind,ro / && ".into(),
            _ => String::new(),
        };
        // If this program itself runs in a container, the kernel may not allow a new /proc.
        let script = format!("mount -t proc proc /proc 2>/dev/null; {mounts}exec \"$0\" crew {name} 2>&1");
        command.args(["sh", "-c", &script]).arg(at("this program's path", std::env::current_exe())?);
        command.env("SHOAL_GROUP", "2000").env("SHOAL_NODES", self.nodes.to_string());
        // Both hosts are on one network here. Without `SHOAL_DIR`, each bridge would warn about the other bridge's
        // /dev/shm.
        command.env("SHOAL_DIR", "/dev/shm");
        // Errors of `unshare` must not go to the records. The process group lets a pause stop all processes together.
        let child =
            command.process_group(0).stdin(Stdio::null()).stdout(file("jsonl")?).stderr(file("errors")?).spawn();
        self.running.insert(name.to_owned(), Running::new(at("starting unshare", child)?)?);
        Ok(())
    }
}

impl Engine for Namespaces {
    fn act(&mut self, verb: Verb, names: &[&str]) -> Result<()> {
        if verb == Verb::Start {
            return names.iter().try_for_each(|name| self.start(name));
        }
        for name in names {
            let running = self.running.get(*name).ok_or_else(|| Problem::Unknown((*name).to_owned()))?;
            at(format!("{verb:?} {name}"), running.act(verb))?;
        }
        if matches!(verb, Verb::Kill | Verb::Stop) {
            let ended = names.iter().filter_map(|name| self.running.remove(*name)).collect::<Vec<_>>();
            for running in ended {
                running.wait(verb)?;
            }
        }
        Ok(())
    }

    fn written(&self, name: &str) -> Result<String> {
        let path = self.folder.join(format!("{name}.jsonl"));
        at(path.display(), std::fs::read_to_string(&path))
    }

    fn last_line(&self, name: &str) -> Result<String> {
        Ok(self.written(name)?.lines().last().unwrap_or_default().to_owned())
    }
}
