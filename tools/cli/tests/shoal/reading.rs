//! What `shoal` shows of running nodes. It must not change anything.

use crate::peer::{Peer, Root};
use shoal_test_support::{Right, may};
use std::os::unix::fs::{FileExt, PermissionsExt};

#[test]
fn ls_shows_nodes_topics_and_profiles() {
    let root = Root::new();
    let _peers = [Peer::start(&root, "talker"), Peer::start(&root, "listener")];
    let text = root.lines(&["ls", "--all"]).join("\n");
    for part in ["2 contexts alive, 2 nodes, 4 endpoints", "/talker", "topic /chatter   test/msg/Bytes", "RIHS01_0707"]
    {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
    assert!(text.contains("reliable volatile keep_last(10)") && text.contains("reliable volatile keep_all"), "{text}");
    let json = root.json(&["ls", "--json"]);
    assert_eq!(json["contexts"].as_array().map(Vec::len), Some(2));
    assert_eq!(json["contexts"][0]["state"], "alive");
    let publisher = json["endpoints"].as_array().and_then(|all| all.iter().find(|e| e["kind"] == "publisher")).cloned();
    let publisher = publisher.expect("a publisher");
    assert_eq!((&publisher["node"], &publisher["qos"]["reliability"]), (&"/talker".into(), &"reliable".into()));
}

#[test]
fn nobody_is_there_is_an_answer() {
    let root = Root::new();
    assert!(root.lines(&["ls"])[0].starts_with("nobody is in "));
    assert_eq!(root.json(&["ls", "--json"])["contexts"].as_array().map(Vec::len), Some(0));
    assert_eq!(root.lines(&["clean"]), ["nothing to remove"]);
    assert!(!root.domain().exists(), "looking has made a directory");
}

#[test]
fn write_pages_writes_a_manual_and_completions_of_what_help_shows() {
    let root = Root::new();
    let share = root.domain().join("share");
    let folder = share.to_str().expect("UTF-8");
    assert_eq!(root.lines(&["write-pages", folder]), Vec::<String>::new());
    let read = |file: &str| std::fs::read_to_string(share.join(file)).unwrap_or_else(|e| panic!("{file}: {e}"));
    assert!(read("man/man1/shoal-ls.1").contains("type hashes"));
    let manual = read("man/man1/shoal.1");
    assert!(manual.contains("doctor") && !manual.contains("write-pages"), "{manual}");
    for file in
        ["bash-completion/completions/shoal", "zsh/site-functions/_shoal", "fish/vendor_completions.d/shoal.fish"]
    {
        assert!(read(file).contains("SHOAL_COMPLETE"), "{file}");
    }
}

#[test]
fn tab_offers_commands_and_the_names_that_run_in_the_chosen_domain() {
    let root = Root::new();
    let plans = ["scanner; pub /scan; srv /scale; srv /scanner/get_parameters", "other domain=5; pub /scope"];
    let _peers = plans.map(|plan| Peer::start(&root, plan));
    for (line, expected) in [
        ("w", "why"),
        ("echo /sc", "/scan"),
        ("why /sc", "/scale /scan /scanner"),
        ("why /scan /sc", "/scanner"),
        ("record -o bag /scan /sc", "/scan"),
        ("-d 5 echo /sc", "/scope"),
        ("echo -d 6 /sc", ""),
    ] {
        let words = Vec::from_iter(["--", "shoal"].into_iter().chain(line.split(' ')));
        let mut command = root.command("0", &words);
        command.env("SHOAL_COMPLETE", "bash").env("_CLAP_COMPLETE_INDEX", (words.len() - 2).to_string());
        let offered = command.env("_CLAP_IFS", " ").output().expect("shoal starts").stdout;
        assert_eq!(String::from_utf8_lossy(&offered), expected, "{line}");
    }
}

#[test]
fn the_domain_is_the_one_that_ros_would_take() {
    let root = Root::new();
    for (variable, domain) in [("052", "42"), ("0x2a", "42"), (" 7", "7"), ("", "0")] {
        let out = root.shoal_in(variable, &["ls", "--json"]);
        let listing: serde_json::Value = serde_json::from_slice(&out.stdout).expect("JSON");
        assert_eq!(listing["domain"], domain, "ROS_DOMAIN_ID={variable:?}");
    }
    let refused = root.shoal_in("six", &["ls"]);
    let text = String::from_utf8(refused.stderr).expect("UTF-8");
    assert!(refused.status.code() == Some(2) && text.contains("\"six\" is no number"), "{text}");
}

/// `shoal` adds no context, changes no byte and keeps no lock, so the last node still removes the domain.
#[test]
fn looking_leaves_no_trace() {
    let root = Root::new();
    let mut peer = Peer::start(&root, "talker");
    peer.publish();
    let registry = || std::fs::read(root.domain().join("registry")).expect("the registry");
    let before = registry();
    for arguments in [&["ls"][..], &["top", "--once", "--interval", "0.01"], &["clean", "-n"]] {
        root.lines(arguments);
    }
    root.shoal(&["graph", "--svg"]);
    root.shoal(&["doctor"]);
    assert!(registry() == before, "the registry has changed");
    peer.finish();
    assert!(!root.domain().exists(), "the last one out does not remove the domain");
}

#[test]
fn top_counts_samples_and_says_who_is_behind() {
    let root = Root::new();
    let mut talker = Peer::start(&root, "talker");
    let _listener = Peer::start(&root, "listener");
    let arguments = ["top", "--once", "--interval", "0.3", "--json"];
    let top = || root.json(&arguments);
    let topic = |top: &serde_json::Value, name: &str| {
        top["topics"].as_array().and_then(|all| all.iter().find(|t| t["name"] == name)).cloned().expect("the topic")
    };
    let idle = top();
    assert_eq!(topic(&idle, "/chatter")["per_second"], 0.0);
    assert_eq!(topic(&idle, "/all")["lag"], 0);
    let busy = serde_json::from_str(&root.measure(&arguments, || talker.burst())).expect("JSON");
    let counted = topic(&busy, "/chatter")["per_second"].as_f64().zip(busy["seconds"].as_f64());
    assert_eq!(counted.map(|(rate, seconds)| (rate * seconds).round()), Some(100.0), "{busy}");
    assert_eq!(topic(&busy, "/chatter")["bytes"], 100);
    let quiet = top();
    assert_eq!(topic(&quiet, "/all")["lag"], 100, "the listener has taken nothing");
    assert_eq!(topic(&quiet, "/chatter")["lag"], "some");
    assert_eq!(topic(&quiet, "/chatter")["readers_behind"], 1);
    root.lines(&["top", "--once", "--interval", "0.01"]);
}

#[test]
fn the_graph_is_drawn_from_publisher_to_subscription() {
    let root = Root::new();
    let _peers = [Peer::start(&root, "talker"), Peer::start(&root, "listener")];
    let dot = String::from_utf8(root.shoal(&["graph", "--dot"]).stdout).expect("UTF-8");
    let id = |name: &str| {
        let line = dot.lines().find(|line| line.contains(&format!("\"{name}\""))).expect("the name");
        line.split_whitespace().next().expect("an id").to_owned()
    };
    for (from, to) in [("/talker", "/chatter"), ("/chatter", "/listener")] {
        assert!(dot.contains(&format!("{} -> {};", id(from), id(to))), "{dot}");
    }
    let svg = String::from_utf8(root.shoal(&["graph", "--svg"]).stdout).expect("UTF-8");
    assert!(svg.starts_with("<svg") && svg.trim_end().ends_with("</svg>") && svg.contains(">/talker</text>"), "{svg}");
}

#[test]
fn doctor_names_other_users_whose_nodes_are_not_seen() {
    if !may(Right::OtherUsers) {
        return;
    }
    let root = Root::new();
    std::fs::set_permissions(root.path(), std::fs::Permissions::from_mode(0o1777)).expect("ours");
    let about_them =
        || String::from_utf8(root.shoal(&["doctor", "--json"]).stdout).expect("UTF-8").contains("user 65011");
    let mut peer = Peer::start_as(65011, &root, "talker");
    assert!(about_them());
    peer.kill();
    assert!(!about_them(), "the dead have no nodes");
}

#[test]
fn a_stock_desktop_is_healthy_and_gets_a_note_about_logind() {
    let root = Root::in_tmpfs();
    let _peers = [Peer::start(&root, "talker"), Peer::start(&root, "listener")];
    root.add_dds_node();
    root.machine.write("run/systemd/system/any", "");
    root.machine.write("etc/login.defs", "SYS_UID_MAX 0");
    // logind leaves the files of root alone, and does not know a user without a name.
    let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).expect("the list of users");
    let Some(user) = user.filter(|user| !user.uid.is_root()) else {
        root.lines(&["doctor"]);
        return;
    };
    let said = root.text(&["doctor", "-v"]);
    assert!(said.contains("note   logind removes") && said.contains(&format!("enable-linger {}", user.name)), "{said}");
    root.machine.write("etc/systemd/logind.conf", "RemoveIPC=no");
    let said = root.text(&["doctor", "-v"]);
    assert!(said.contains("logind keeps the files") && !said.contains("loginctl"), "{said}");
}

#[test]
fn another_release_is_named_and_left_alone() {
    let root = Root::new();
    let peer = Peer::start(&root, "talker");
    let registry = std::fs::OpenOptions::new().write(true).open(root.domain().join("registry")).expect("the registry");
    registry.write_all_at(&99_u64.to_le_bytes(), 8).expect("another version");
    for command in [&["ls"][..], &["top", "--once"], &["graph", "--dot"]] {
        let out = root.shoal(command);
        let said = String::from_utf8_lossy(&out.stderr).into_owned();
        assert_eq!(out.status.code(), Some(2), "{said}");
        assert!(said.contains("rmw_shoal 0.6.0 or older") && said.contains("1 of its contexts are alive"), "{said}");
    }
    let doctor = root.shoal(&["doctor", "--json"]);
    assert_eq!(doctor.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&doctor.stdout).contains("rmw_shoal 0.6.0 or older"));
    assert!(root.text(&["clean"]).contains("not changed"));
    drop(peer);
    assert!(String::from_utf8_lossy(&root.shoal(&["ls"]).stderr).contains("Run `shoal clean`"));
    root.lines(&["clean"]);
    assert!(!root.domain().exists(), "once nobody lives there, its layout does not matter");
}
