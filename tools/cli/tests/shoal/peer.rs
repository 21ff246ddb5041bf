//! Sets up a directory for domains, starts nodes in other processes, and runs `shoal`.

use crate::plan;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use shoal_test_fixtures::Bytes;
use shoal_test_support::{Machine, Process, TempDir, listen, parameter, say, supervised, watchdog};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

const ROLE: &str = "SHOAL_CLI_TEST_ROLE";
const USER: &str = "SHOAL_CLI_TEST_USER";

/// A temporary directory for domains, removed on drop, and the machine that `shoal` sees.
pub struct Root {
    folder: TempDir,
    pub machine: Machine,
}

impl Root {
    pub fn new() -> Root {
        Root { folder: TempDir::in_shared_memory(), machine: Machine::with_files(&[]) }
    }

    /// Like [`new`](Self::new), below `/dev/shm` however small that is.
    pub fn in_tmpfs() -> Root {
        Root { folder: TempDir::in_tmpfs(), machine: Machine::with_files(&[]) }
    }

    /// Adds a process that uses Fast DDS in domain 0 to the machine.
    pub fn add_dds_node(&self) {
        let maps = "7f10-7f20 r--p 00000000 08:01 13 /opt/ros/jazzy/lib/librmw_fastrtps_cpp.so";
        let own = std::fs::read_to_string("/proc/self/stat").expect("a state");
        let stat = format!("5000000 (dds_node){}", own.rsplit_once(')').expect("a name").1);
        // No real process has this PID.
        for (file, text) in [("maps", maps), ("stat", &stat), ("environ", "")] {
            self.machine.write(&format!("proc/5000000/{file}"), text);
        }
    }

    pub fn path(&self) -> &Path {
        &self.folder
    }

    /// The directory of domain 0. Its first node creates it.
    pub fn domain(&self) -> PathBuf {
        self.folder.join(format!("shoal-{}", nix::unistd::geteuid())).join("0")
    }

    /// Runs `shoal` on domain 0.
    pub fn shoal(&self, arguments: &[&str]) -> Output {
        self.shoal_in("0", arguments)
    }

    /// Runs `shoal` with this `ROS_DOMAIN_ID`.
    pub fn shoal_in(&self, domain: &str, arguments: &[&str]) -> Output {
        self.command(domain, arguments).output().expect("shoal starts")
    }

    /// The command for that. It knows nothing of the ROS 2 in which the tests run.
    pub fn command(&self, domain: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        self.machine
            .supply(supervised(&mut command))
            .args(arguments)
            .env("SHOAL_DIR", self.path())
            .env("ROS_DOMAIN_ID", domain)
            .env_remove("SHOAL_GROUP");
        for name in ["ROS_DISTRO", "RMW_IMPLEMENTATION", "AMENT_PREFIX_PATH"] {
            command.env_remove(name);
        }
        command
    }

    /// The output of a command that measures rates. All of `traffic` happens between its two measurements.
    pub fn measure(&self, arguments: &[&str], traffic: impl FnOnce()) -> String {
        watchdog(60);
        let start = || Process::start(self.command("0", arguments).stdout(Stdio::piped()));
        let mut shoal = start();
        while !stop_if_asleep(&shoal) {
            if shoal.try_wait().is_some() {
                shoal.finish();
                shoal = start();
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        traffic();
        shoal.signal(Signal::SIGCONT as i32);
        shoal.finish();
        std::iter::from_fn(|| shoal.line()).collect::<Vec<_>>().join("\n")
    }

    /// The output of a run, which has to succeed. No line may be wider than a terminal.
    pub fn lines(&self, arguments: &[&str]) -> Vec<String> {
        let out = self.shoal(arguments);
        assert!(out.status.success(), "{arguments:?}: {out:?}");
        let text = String::from_utf8(out.stdout).expect("UTF-8");
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        assert!(lines.iter().all(|line| line.chars().count() <= 80), "wider than 80 columns:\n{text}");
        lines
    }

    /// The output as one text, without line breaks.
    pub fn text(&self, arguments: &[&str]) -> String {
        self.lines(arguments).iter().map(|line| line.trim()).collect::<Vec<_>>().join(" ")
    }

    pub fn json(&self, arguments: &[&str]) -> Value {
        let out = self.shoal(arguments);
        assert!(out.status.success(), "{arguments:?}: {out:?}");
        serde_json::from_slice(&out.stdout).expect("JSON")
    }

    /// The names of all nodes that `ls` lists, sorted.
    pub fn nodes(&self) -> Vec<String> {
        let listing = self.json(&["ls", "--json"]);
        let nodes = listing["nodes"].as_array().expect("nodes");
        let mut names: Vec<String> = nodes.iter().map(|node| node["name"].as_str().unwrap_or("").to_owned()).collect();
        names.sort();
        names
    }
}

/// Stops `shoal` if it sleeps, which it does only between two measurements. Returns whether it is stopped.
fn stop_if_asleep(shoal: &Process) -> bool {
    let pid = Pid::from_raw(shoal.id() as i32);
    kill(pid, Signal::SIGSTOP).expect("our child");
    if !shoal.stops() {
        return false;
    }
    let call = std::fs::read_to_string(format!("/proc/{pid}/syscall")).expect("a parent may read this");
    let is_asleep = call.starts_with(&format!("{} ", nix::libc::SYS_clock_nanosleep));
    if !is_asleep {
        shoal.signal(Signal::SIGCONT as i32);
    }
    is_asleep
}

/// A node in a process of its own. Killed on drop.
pub struct Peer(Process);

impl Peer {
    /// Starts a peer and waits until it is ready. See [`plan`] for the roles.
    pub fn start(root: &Root, role: &str) -> Peer {
        Peer::start_as(nix::unistd::geteuid().as_raw(), root, role)
    }

    /// Like [`start`](Self::start), but as another user. Only root can do this.
    pub fn start_as(uid: u32, root: &Root, role: &str) -> Peer {
        let mut command = shoal_test_support::role("peer::child");
        command.env(ROLE, role).env(USER, uid.to_string()).env("SHOAL_DIR", root.path()).env_remove("SHOAL_GROUP");
        let process = Process::start(&mut command);
        root.machine.add_process(process.id());
        process.hears("done");
        Peer(process)
    }

    pub fn pid(&self) -> u32 {
        self.0.id()
    }

    /// Makes the peer publish once, call each service, and answer the requests that it has taken.
    pub fn publish(&mut self) {
        self.0.ask("publish");
    }

    /// Makes the peer publish a hundred times.
    pub fn burst(&mut self) {
        self.0.ask("burst");
    }

    /// Makes the peer take a message from each of its subscriptions, services and clients.
    pub fn take(&mut self) {
        self.0.ask("take");
    }

    /// Advances the simulated clock of the peer by 50 ms.
    pub fn tick(&mut self) {
        self.0.ask("tick");
    }

    pub fn kill(&mut self) {
        self.0.kill();
    }

    /// Lets the peer end normally.
    pub fn finish(mut self) {
        self.0.finish();
    }
}

/// A peer carries out its plan, and publishes or takes when it is told to. It ends when its input is closed.
#[test]
#[ignore = "role"]
fn child() {
    let uid = parameter::<u32>(USER).into();
    nix::unistd::setresuid(uid, uid, uid).expect("root, or the same user");
    let made = plan::carry_out(&parameter::<String>(ROLE));
    say("done");
    let mut requests = Vec::new();
    while let Some(word) = listen() {
        if word == "tick" {
            shoal_test_fixtures::clock::advance(Duration::from_millis(50));
        } else if word == "take" {
            for subscription in &made.subscriptions {
                subscription.take(&mut |_| Ok(())).expect("take");
            }
            for service in &made.services {
                requests.extend(service.take(&mut |_| Ok(())).expect("take").map(|request| (service, request)));
            }
            for client in &made.clients {
                client.take(&mut |_| Ok(())).expect("take");
            }
        } else {
            let message = Bytes(vec![1; 100]);
            for publisher in &made.publishers {
                for _ in 0..if word == "burst" { 100 } else { 1 } {
                    publisher.publish(&message).expect("publish");
                }
            }
            for client in &made.clients {
                client.send(&message).expect("a request");
            }
            for (service, request) in requests.drain(..) {
                service.respond(request.client, request.sequence, &message).expect("a response");
            }
        }
        say("done");
    }
}
