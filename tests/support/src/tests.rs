//! The promises of this crate, above all that nothing is left however a test process ends.

use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::*;

const SLEEPER: &str = "SHOAL_TEST_SLEEPER";

/// A test process with folders, a running child that has a child, and a stopped child. No destructor cleans up.
#[test]
#[ignore = "role"]
fn untidy() {
    let script: String = parameter(SLEEPER);
    let start = || Process::start(Command::new("sh").args(["-c", &script]).stdout(Stdio::piped()));
    let (folders, children) = ([TempDir::in_shared_memory(), TempDir::on_disk()], [start(), start()]);
    for folder in &folders {
        std::fs::write(folder.join("file"), "content").expect("a file");
        say(folder.parent().expect("the folder of the process").display());
    }
    for child in &children {
        say(format!("/proc/{}", child.id()));
        say(format!("/proc/{}", child.line().expect("the id of the grandchild")));
    }
    children[1].signal(libc::SIGSTOP);
    std::mem::forget((folders, children));
    say("ready");
    if listen().is_some() {
        watchdog(0);
        listen();
    }
}

/// Starts [`untidy`] in a process group of its own, as a shell does. Returns the paths of its folders and processes.
fn start_untidy() -> (std::process::Child, Vec<String>) {
    use std::io::BufRead;
    watchdog(120);
    let mut command = role("untidy");
    // The shell and its child ignore the SIGHUP that the kernel sends to an orphaned group with a stopped member.
    command.env(SLEEPER, "trap '' HUP; sleep 100 & echo $!; wait").stderr(Stdio::null()).process_group(0);
    let mut child = command.spawn().expect("a process");
    let lines = std::io::BufReader::new(child.stdout.as_mut().expect("a pipe")).lines().map_while(Result::ok);
    let said = lines.filter_map(|line| line.strip_prefix('@').map(str::to_owned));
    let paths: Vec<_> = said.take_while(|line| line != "ready").collect();
    assert!(paths.len() == 6 && paths.iter().all(|path| is_there(path)), "{paths:?}");
    (child, paths)
}

/// Whether the folder or process exists. A zombie process counts as gone, even if the init process has not reaped it
/// yet.
fn is_there(path: &str) -> bool {
    let stat = std::fs::read_to_string(Path::new(path).join("stat"));
    Path::new(path).exists() && !stat.is_ok_and(|stat| stat.contains(") Z "))
}

fn until_gone(paths: &[String]) {
    for path in paths {
        until(&format!("the end of {path}"), || !is_there(path));
    }
}

#[test]
fn a_process_that_exits_has_removed_its_folders_and_its_children_end() {
    let (mut child, paths) = start_untidy();
    assert!(child.wait().expect("its end").success());
    assert!(!paths[..2].iter().any(|folder| is_there(folder)), "{paths:?}");
    until_gone(&paths);
}

#[test]
fn a_signal_to_a_process_or_to_its_group_leaves_no_folder_and_no_child() {
    for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGKILL] {
        for whole_group in [false, true] {
            let (mut child, paths) = start_untidy();
            let id = child.id() as libc::pid_t;
            // SAFETY: takes no pointer. The child leads its group, and was not waited for.
            assert_eq!(unsafe { libc::kill(if whole_group { -id } else { id }, signal) }, 0);
            // In a background job of a script SIGINT is ignored. The child then ends with its input.
            let ended = child.wait().expect("its end");
            assert!(ended.signal() == Some(signal) || signal == libc::SIGINT, "{ended}");
            until_gone(&paths);
        }
    }
}

#[test]
fn the_watchdog_aborts_a_test_that_hangs_and_nothing_is_left() {
    let (mut child, paths) = start_untidy();
    let mut input = child.stdin.take().expect("a pipe");
    std::io::Write::write_all(&mut input, b"hang\n").expect("it listens");
    assert_eq!(child.wait().expect("its end").signal(), Some(libc::SIGABRT));
    until_gone(&paths);
}

#[test]
fn a_role_fails_without_the_parameters_of_its_parent() {
    let output = role("untidy").output().expect("a process");
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("this is a role"));
}

#[test]
#[should_panic(expected = "has to name one")]
fn a_name_that_is_no_role_fails_the_parent() {
    role("a_role_fails_without_the_parameters_of_its_parent");
}

#[test]
fn an_isolated_test_changes_another_process() {
    let mut has_run_here = false;
    isolated(|| has_run_here = true);
    assert_eq!(has_run_here, std::env::var_os("SHOAL_TEST_ISOLATED").is_some());
}

#[test]
#[should_panic(expected = "in the other process")]
fn an_isolated_test_that_fails_fails() {
    // `should_panic` also applies in the child process, so the child has to fail in a way other than this panic.
    isolated(|| {
        eprintln!("in the other process");
        std::process::exit(1);
    });
}
