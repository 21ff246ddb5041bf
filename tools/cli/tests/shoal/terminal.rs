//! `shoal top` and `shoal play` in a terminal: they listen to keys, and leave the terminal as it was.

use crate::peer::{Peer, Root};
use nix::fcntl::OFlag;
use nix::pty::{grantpt, posix_openpt, ptsname_r, unlockpt};
use nix::sys::signal::Signal;
use nix::sys::termios::{Termios, tcgetattr};
use shoal_test_support::{Process, TempDir, patience, supervised, until};
use std::fs::{File, OpenOptions};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// A terminal with `shoal` in it.
struct Terminal {
    keyboard: File,
    /// The side that programs see. Kept open, so that its settings can be read at the end.
    inside: OwnedFd,
    before: Termios,
    shown: Arc<Mutex<String>>,
    /// Set when the terminal is about to be closed.
    is_closed: Arc<AtomicBool>,
    shoal: Process,
}

impl Terminal {
    /// Starts `shoal top`.
    fn start(root: &Root, columns: u16, rows: u16, arguments: &[&str]) -> Terminal {
        Terminal::run(root, columns, rows, &[&["top", "--interval", "0.1"], arguments].concat())
    }

    fn run(root: &Root, columns: u16, rows: u16, arguments: &[&str]) -> Terminal {
        Terminal::run_program(root, columns, rows, &[&[env!("CARGO_BIN_EXE_shoal")], arguments].concat())
    }

    fn run_program(root: &Root, columns: u16, rows: u16, command_line: &[&str]) -> Terminal {
        // The processes of other tests must not inherit either side. They would keep the terminal open.
        let flags = OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC;
        let outside = posix_openpt(flags).expect("a pseudo-terminal");
        grantpt(&outside).and_then(|()| unlockpt(&outside)).expect("its other side");
        let name = ptsname_r(&outside).expect("its name");
        let inside = OpenOptions::new().read(true).write(true).custom_flags(OFlag::O_NOCTTY.bits()).open(&name);
        let inside = OwnedFd::from(inside.expect("its other side"));
        let (rows, columns) = (rows.to_string(), columns.to_string());
        let sized = Command::new("stty").args(["-F", &name, "rows", &rows, "cols", &columns]).status();
        assert!(sized.expect("stty starts").success());
        let before = tcgetattr(&inside).expect("its settings");
        let side = || Stdio::from(inside.try_clone().expect("a descriptor"));
        // Give the program a session of its own. Otherwise it would use the terminal of the person who runs the tests.
        let mut command = Command::new("setsid");
        root.machine.supply(&mut command).arg("--ctty").args(command_line);
        command.env("SHOAL_DIR", root.path()).env("ROS_DOMAIN_ID", "0").env_remove("SHOAL_GROUP");
        command.env("TERM", "xterm").env_remove("NO_COLOR");
        let shoal = Process::start(command.stdin(side()).stdout(side()).stderr(side()));
        let screen = File::from(OwnedFd::from(outside));
        let keyboard = screen.try_clone().expect("a descriptor");
        let shown = Arc::new(Mutex::new(String::new()));
        let is_closed = Arc::new(AtomicBool::new(false));
        std::thread::spawn({
            let (shown, is_closed) = (shown.clone(), is_closed.clone());
            move || copy(screen, &shown, &is_closed)
        });
        Terminal { keyboard, inside, before, shown, is_closed, shoal }
    }

    fn shown(&self) -> String {
        self.shown.lock().expect("the screen").clone()
    }

    fn wait_for(&self, text: &str) {
        self.wait_for_many(text, 1);
    }

    fn wait_for_many(&self, text: &str, times: usize) {
        let end = Instant::now() + patience();
        while self.shown().matches(text).count() < times {
            assert!(Instant::now() < end, "no {text:?} in {:?}", self.shown());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    fn press(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).expect("a key");
    }

    /// Waits for the end of `shoal top`, which has to have restored everything.
    fn restored(mut self) -> ExitStatus {
        let status = self.wait();
        // The normal screen, the cursor, and lines that wrap.
        for end in ["\x1b[?1049l", "\x1b[?25h", "\x1b[?7h"] {
            self.wait_for(end);
        }
        status
    }

    /// Waits for the end of the program, which has to have restored the settings.
    fn wait(&mut self) -> ExitStatus {
        let end = Instant::now() + patience();
        let status = loop {
            match self.shoal.try_wait() {
                Some(status) => break status,
                None => assert!(Instant::now() < end, "it goes on: {:?}", self.shown()),
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        assert!(tcgetattr(self.inside.as_fd()).expect("its settings") == self.before, "the settings have changed");
        status
    }
}

/// Adds everything that the program shows to `shown`. Once `is_closed` is set, it ends after the next output.
fn copy(mut screen: File, shown: &Mutex<String>, is_closed: &AtomicBool) {
    let mut part = [0; 4096];
    while let Ok(n @ 1..) = screen.read(&mut part) {
        shown.lock().expect("the screen").push_str(&String::from_utf8_lossy(&part[..n]));
        if is_closed.load(Ordering::Relaxed) {
            return;
        }
    }
}

#[test]
fn q_ends_top_and_restores_the_terminal() {
    let root = Root::new();
    let _peers = [Peer::start(&root, "talker"), Peer::start(&root, "listener")];
    let mut terminal = Terminal::start(&root, 80, 24, &[]);
    terminal.wait_for("/chatter");
    assert!(tcgetattr(terminal.inside.as_fd()).expect("its settings") != terminal.before, "keys come one by one");
    terminal.press("n");
    terminal.wait_for("/listener");
    terminal.wait_for("tab topics");
    terminal.press("q");
    assert!(terminal.restored().success());
}

#[test]
fn an_interruption_and_a_signal_restore_the_terminal() {
    let root = Root::new();
    let _peer = Peer::start(&root, "talker");
    let mut terminal = Terminal::start(&root, 80, 24, &[]);
    terminal.wait_for("/chatter");
    terminal.press("\x03");
    assert!(terminal.restored().success());
    let terminal = Terminal::start(&root, 80, 24, &[]);
    terminal.wait_for("/chatter");
    terminal.shoal.signal(Signal::SIGTERM as i32);
    assert_eq!(terminal.restored().signal(), Some(Signal::SIGTERM as i32));
}

/// A terminal is gone when the user closes its window, or when the connection to the robot ends.
#[test]
fn top_ends_with_its_terminal() {
    let root = Root::new();
    let _peer = Peer::start(&root, "talker");
    let terminal = Terminal::start(&root, 80, 24, &[]);
    terminal.wait_for("/chatter");
    let Terminal { keyboard, is_closed, shoal: mut top, .. } = terminal;
    is_closed.store(true, Ordering::Relaxed);
    drop(keyboard);
    until("the end of a program without a terminal", || top.try_wait().is_some());
}

/// The next message of the bag is an hour away.
#[test]
fn keys_pause_a_bag_play_its_next_message_and_change_its_rate() {
    let root = Root::new();
    let folder = TempDir::on_disk();
    let file = folder.join("keys.mcap");
    let mut writer = mcap::Writer::new(File::create(&file).expect("a file")).expect("a writer");
    let schema = writer.add_schema("a/msg/B", "ros2msg", b"").expect("a type");
    let channel_id = writer.add_channel(schema, "/t", "cdr", &Default::default()).expect("a channel");
    for hour in 0..5 {
        let header = mcap::records::MessageHeader {
            channel_id,
            sequence: 0,
            log_time: hour * 3_600_000_000_000,
            publish_time: 0,
        };
        writer.write_to_known_channel(&header, &[0, 1, 0, 0]).expect("a message");
    }
    writer.finish().expect("an end");
    let mut terminal = Terminal::run(&root, 80, 24, &["play", file.to_str().expect("UTF-8")]);
    terminal.wait_for(" of 240:00   1 message");
    terminal.press(" ");
    terminal.wait_for("paused; space");
    terminal.press("\x1b[C\x1bOC");
    terminal.wait_for("120:00 of 240:00   3 messages   paused");
    terminal.press("\x1b[A");
    terminal.wait_for("rate 1.10");
    terminal.press(" ");
    terminal.wait_for("resumed");
    terminal.press("\x03");
    assert!(terminal.wait().success());
    terminal.wait_for("stopped after 3 messages");
}

/// The recorder clears its status line before each ordinary line, so its first line shows whether it has one.
#[test]
fn a_background_job_draws_no_status_line() {
    for (shell_options, ending, has_status_line) in
        [("-mc", "; true", true), ("-mc", "& wait", false), ("-c", "& wait", false)]
    {
        let (root, folder) = (Root::new(), TempDir::on_disk());
        // The recorder ends by itself, because no disk has that much room.
        let script = format!("\"$0\" record /t -o \"$1/bag\" --min-free 1000000G {ending}; echo over");
        let line = ["bash", shell_options, &script, env!("CARGO_BIN_EXE_shoal"), folder.to_str().expect("UTF-8")];
        let terminal = Terminal::run_program(&root, 80, 24, &line);
        terminal.wait_for("over\r\n");
        let shown = terminal.shown();
        assert!(shown.contains("writes to"), "{shown:?}");
        assert_eq!(shown.contains("\x1b[K"), has_status_line, "{shell_options} {ending}: {shown:?}");
    }
}

#[test]
fn a_tiny_terminal_is_no_problem() {
    let root = Root::new();
    let _peer = Peer::start(&root, "talker");
    for (columns, rows) in [(20, 5), (3, 2), (1, 1)] {
        let mut terminal = Terminal::start(&root, columns, rows, &["--nodes"]);
        // Each drawing ends so.
        terminal.wait_for_many("\x1b[?2026l", 5);
        terminal.press("q");
        assert!(terminal.restored().success());
    }
}

#[test]
fn without_a_terminal_top_prints_one_table_and_no_colours() {
    let root = Root::new();
    let _peer = Peer::start(&root, "talker");
    let lines = root.lines(&["top", "--interval", "0.01"]);
    assert_eq!(lines.iter().filter(|line| line.starts_with("TOPIC")).count(), 1, "{lines:?}");
    assert!(lines.iter().any(|line| line.starts_with("/chatter") && line.contains("nobody")), "{lines:?}");
    assert!(!lines.iter().any(|line| line.contains('\x1b')), "{lines:?}");
    let lines = root.lines(&["top", "--interval", "0.01", "--nodes", "--filter", "TALK"]);
    assert!(lines.iter().any(|line| line.starts_with("/talker")), "{lines:?}");
}

/// As in `shoal top --json | head -1`.
#[test]
fn a_closed_pipe_ends_top_quietly() {
    let root = Root::new();
    let _peer = Peer::start(&root, "talker");
    let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
    command.args(["top", "--json", "--interval", "0.01"]).env("SHOAL_DIR", root.path()).env_remove("SHOAL_GROUP");
    command.env("ROS_DOMAIN_ID", "0").stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut top = supervised(&mut command).spawn().expect("shoal starts");
    let mut first = String::new();
    BufReader::new(top.stdout.take().expect("piped")).read_line(&mut first).expect("a line");
    serde_json::from_str::<serde_json::Value>(&first).expect("JSON");
    let output = top.wait_with_output().expect("its end");
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
}
