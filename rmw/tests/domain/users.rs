//! Several users: each has a domain of its own, or a group shares one with `SHOAL_GROUP`.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::common::*;
use shoal_rmw::{Context, ContextOptions, Reach, Scope};
use shoal_test_support::{DOCKER_SHM, in_default_container, system_v_segments};
use shoal_test_support::{Process, Right, TempDir, listen, may, parameter, say, until};

const GROUP: u32 = 65020;
/// Users that do not have to exist.
const ONE: u32 = 65011;
const OTHER: u32 = 65012;
const STRANGER: u32 = 65013;

/// A process that becomes another user before it does anything.
#[test]
#[ignore = "role"]
fn child() {
    let role: String = parameter("SHOAL_TEST_ROLE");
    become_user(parameter("SHOAL_TEST_UID"), parameter("SHOAL_TEST_MEMBER"));
    match role.as_str() {
        "talk" => {
            let publisher = publisher(&node(&context(1), "talker"), "/t", latched(3));
            send(&publisher, vec![1; 100]);
            send(&publisher, vec![2; 100_000]);
            say("ready");
            listen();
        }
        "latch a map" => {
            let publisher = publisher(&node(&context(1), "talker"), "/t", latched(3));
            say(format!("{:?}", publisher.publish(&Bytes(vec![3; DOCKER_SHM])).map_err(|error| error.to_string())));
            listen();
        }
        "listen" => {
            let subscription = subscription(&node(&context(1), "listener"), "/t", latched(3));
            let sizes: Vec<_> = take_all(&subscription).iter().map(|body| (body[0], body.len())).collect();
            say(format!("{sizes:?}"));
        }
        "meet" | "meet elsewhere" | "meet nobody" | "have met" => meet(&role),
        _ => {
            let options = ContextOptions::new(1);
            say(Context::new(options).err().expect("refused"));
        }
    }
}

/// Joins a domain, and says what was logged.
fn meet(role: &str) {
    logged::listen();
    let scope = Scope::Node(if role == "meet nobody" { Reach::Off } else { Reach::Network });
    let domain_id = if role == "meet elsewhere" { 2 } else { 1 };
    let options = ContextOptions { scope, ..ContextOptions::new(domain_id) };
    let context = Context::new(options).expect("the domain can be joined");
    let node = node(&context, "node");
    drop(context);
    let node = (role != "have met").then_some(node);
    say(format!("{:?}", logged::said()));
    listen();
    drop(node);
}

fn become_user(uid: u32, member: bool) {
    let groups = [GROUP];
    let gid = std::env::var("SHOAL_TEST_GID").map_or(uid, |gid| gid.parse().expect("a number"));
    // SAFETY: changes the ids of this process, which has one test thread that uses them; the list outlives the call.
    unsafe {
        assert_eq!(libc::setgroups(usize::from(member), groups.as_ptr()), 0);
        assert_eq!(libc::setresgid(gid, gid, gid), 0);
        assert_eq!(libc::setresuid(uid, uid, uid), 0);
    }
}

/// Starts a process with `SHOAL_GROUP`.
fn start(root: &Path, role: &str, uid: u32, member: bool) -> Process {
    Process::start(process(root, role, uid, member).env("SHOAL_GROUP", GROUP.to_string()))
}

fn process(root: &Path, role: &str, uid: u32, member: bool) -> Command {
    let mut command = shoal_test_support::role("users::child");
    command.env("SHOAL_TEST_ROLE", role).env("SHOAL_TEST_UID", uid.to_string());
    command.env("SHOAL_TEST_MEMBER", member.to_string()).env("SHOAL_DIR", root).env_remove("SHOAL_GROUP");
    command
}

fn hear(child: &Process) -> String {
    child.hear().expect("it says something")
}

/// Makes a folder in which every user may create folders.
fn open_root() -> TempDir {
    let root = TempDir::in_shared_memory();
    std::fs::set_permissions(&root, std::fs::Permissions::from_mode(0o1777)).expect("ours");
    root
}

#[test]
fn files_that_killed_processes_of_one_user_leave_block_no_other_user() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    for umask in [0o022, 0o077] {
        let root = open_root();
        let own = |role, uid| Process::start(&mut with_umask(process(&root, role, uid, false), umask));
        let mut dead: Vec<_> = (0..3).map(|_| own("talk", ONE)).collect();
        for process in &dead {
            assert_eq!(hear(process), "ready");
        }
        for process in &mut dead {
            process.kill();
        }
        assert!(std::fs::read_dir(&root).expect("a directory").next().is_some(), "the dead have left nothing");
        let mut talker = own("talk", OTHER);
        assert_eq!(hear(&talker), "ready");
        let mut listener = own("listen", OTHER);
        assert_eq!(hear(&listener), "[(1, 100), (2, 100000)]", "of its own user's talker alone");
        talker.finish();
        listener.finish();
    }
}

fn with_umask(mut command: Command, umask: libc::mode_t) -> Command {
    // SAFETY: umask may be called between fork and exec.
    unsafe {
        command.pre_exec(move || {
            libc::umask(umask);
            Ok(())
        })
    };
    command
}

#[test]
fn a_group_shares_a_domain_and_keeps_others_out() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    let root = open_root();
    // Nobody is there yet. A stranger cannot create the domain either, as it cannot give a folder to a group that it is
    // not in.
    a_stranger_is_refused(&root);
    let mut talker = start(&root, "talk", ONE, true);
    assert_eq!(hear(&talker), "ready");
    let mut listener = start(&root, "listen", OTHER, true);
    assert_eq!(hear(&listener), "[(1, 100), (2, 100000)]");
    listener.finish();
    a_stranger_is_refused(&root);
    talker.finish();
    // The last process that left has removed everything else.
    std::fs::remove_dir(&root).expect("empty");
}

/// Removes what a user owns, as systemd does for `RemoveIPC`.
fn remove_files_of(uid: u32, folder: &Path) {
    for path in std::fs::read_dir(folder).expect("a folder").flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            remove_files_of(uid, &path);
        }
        if path.metadata().is_ok_and(|found| found.uid() == uid) {
            // A folder with the files of other users stays.
            let _ = std::fs::remove_file(&path).or_else(|_| std::fs::remove_dir(&path));
        }
    }
}

#[test]
fn a_group_stays_whole_when_the_files_of_the_user_who_started_it_are_removed() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    let root = open_root();
    let mut first = start(&root, "meet", ONE, true);
    first.hears("[]");
    let mut talker = start(&root, "talk", OTHER, true);
    talker.hears("ready");
    first.finish();
    for _ in 0..3 {
        remove_files_of(ONE, &root);
        let mut listener = start(&root, "listen", ONE, true);
        assert_eq!(hear(&listener), "[(1, 100), (2, 100000)]");
        listener.finish();
    }
    talker.finish();
    let parent = root.join(format!("shoal-g{GROUP}"));
    assert_eq!(std::fs::read_dir(parent).into_iter().flatten().count(), 0, "the last survivor has left files");
}

#[test]
fn a_newcomer_of_another_user_gets_the_history_of_a_group_after_all_files_were_removed() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    let root = open_root();
    let mut talker = start(&root, "talk", ONE, true);
    talker.hears("ready");
    for _ in 0..2 {
        remove_files_of(ONE, &root);
        let mut listener = start(&root, "listen", OTHER, true);
        assert_eq!(hear(&listener), "[(1, 100), (2, 100000)]");
        listener.finish();
    }
    talker.finish();
}

#[test]
fn system_v_memory_of_a_group_is_open_to_that_group_alone() {
    if !may(Right::OtherUsers) {
        return;
    }
    in_default_container(|| {
        watchdog();
        let start = |role, uid, primary_group: u32| {
            let mut command = process(Path::new(""), role, uid, true);
            Process::start(
                command.env("SHOAL_GROUP", GROUP.to_string()).env("SHOAL_TEST_GID", primary_group.to_string()),
            )
        };
        // The kernel would open the segment to the other primary group too.
        assert!(hear(&start("latch a map", ONE, ONE)).contains("no room"));
        let mut talker = start("latch a map", ONE, GROUP);
        talker.hears("Ok(1)");
        assert_eq!(Vec::from_iter(system_v_segments().iter().map(|segment| segment.mode)), [0o660]);
        assert_eq!(hear(&start("listen", OTHER, OTHER)), format!("[(3, {DOCKER_SHM})]"));
        // Another user frees the pages, but cannot remove the segment.
        let mut other = start("meet", OTHER, OTHER);
        hear(&other);
        talker.kill();
        until("the pages to be freed", || {
            start("meet", OTHER, OTHER).finish();
            system_v_segments().iter().all(|segment| segment.resident == 0)
        });
        other.finish();
    });
}

#[test]
fn a_user_who_may_not_use_the_directory_of_all_domains_is_told_so() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    let root = open_root();
    std::fs::set_permissions(&root, std::fs::Permissions::from_mode(0o700)).expect("ours");
    let mut stranger = Process::start(&mut process(&root, "stranger", STRANGER, false));
    let refusal = hear(&stranger);
    assert!(refusal.contains(&root.display().to_string()) && refusal.contains("Permission denied"), "{refusal}");
    assert!(refusal.contains("may read and write") && !refusal.contains("create it"), "{refusal}");
    stranger.finish();
    std::fs::remove_dir(&root).expect("empty");
}

#[test]
fn a_user_is_told_once_of_another_users_nodes_in_the_same_domain() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    for (first, second, name) in [(0, ONE, "root (uid 0"), (ONE, 0, "65011")] {
        let root = open_root();
        let start = |uid| Process::start(&mut process(&root, "meet", uid, false));
        let (host, fellow) = (start(first), start(first));
        assert_eq!((hear(&host), hear(&fellow)), ("[]".into(), "[]".into()), "one user's nodes meet");
        let told = hear(&start(second));
        assert!(told.contains(&format!("user {name}")) && told.contains("SHOAL_GROUP set to a group"), "{told}");
        assert_eq!(told.matches("domain 1 ").count(), 1, "{told}");
    }
}

#[test]
fn a_user_who_starts_without_the_group_is_told_of_it() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    let root = open_root();
    let host = start(&root, "meet", ONE, true);
    host.hears("[]");
    let told = hear(&Process::start(&mut process(&root, "meet", ONE, true)));
    assert!(told.contains(&format!("SHOAL_GROUP={GROUP}")), "{told}");
}

#[test]
fn nobody_is_told_of_nodes_that_are_dead_or_gone_or_in_other_domains() {
    if !may(Right::OtherUsers) {
        return;
    }
    watchdog();
    let root = open_root();
    let start = |role, uid| Process::start(&mut process(&root, role, uid, false));
    let heard = |guest: &Process| guest.hears("[]");
    // It is killed at the end of this line, so its files stay.
    heard(&start("meet", ONE));
    assert!(root.join(format!("shoal-{ONE}/1/registry")).exists(), "the dead has left nothing");
    let others = [start("meet elsewhere", ONE), start("meet nobody", ONE), start("have met", ONE)];
    for other in &others {
        heard(other);
    }
    heard(&start("meet", OTHER));
    let neighbour = start("meet", ONE);
    heard(&neighbour);
    heard(&start("meet nobody", OTHER));
}

fn a_stranger_is_refused(root: &Path) {
    let mut stranger = start(root, "stranger", STRANGER, false);
    let refusal = hear(&stranger);
    assert!(refusal.contains(&format!("group {GROUP}")) && refusal.contains("not in"), "{refusal}");
    stranger.finish();
}
