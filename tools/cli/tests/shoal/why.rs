//! `shoal why` and `shoal doctor`: the cause and its cure come first.

use crate::peer::{Peer, Root};
use serde_json::Value;
use shoal_test_support::until;

/// The answer to `shoal why` with these arguments.
pub fn why(root: &Root, arguments: &[&str]) -> Value {
    let out = root.shoal(&[&["why", "--json"], arguments].concat());
    assert!(out.status.code().is_some_and(|code| code < 2), "{out:?}");
    serde_json::from_slice(&out.stdout).expect("JSON")
}

/// Starts nodes by their plans and asks. The first finding has this cause, and answer and advice these words.
fn check(plans: &[&str], arguments: &[&str], cause: &str, words: &[&str]) {
    let root = Root::new();
    let _peers: Vec<Peer> = plans.iter().map(|plan| Peer::start(&root, plan)).collect();
    let said = why(&root, arguments);
    assert_eq!(said["findings"][0]["cause"], cause, "{said:#}");
    let text = format!("{} -> {}", said["answer"].as_str().unwrap_or(""), said["advice"].as_str().unwrap_or(""));
    for word in words {
        assert!(text.contains(word), "'{word}' is missing in: {text}");
    }
}

#[test]
fn profiles_that_do_not_fit_are_named_with_both_values() {
    let plans = ["lidar; pub /scan best_effort deadline=1000", "mapper; sub /scan deadline=100"];
    let words = ["/mapper asks for RELIABLE, but /lidar offers BEST_EFFORT", "every 0.1 s", "promises one every 1 s"];
    check(&plans, &["/scan"], "qos", &words);
}

#[test]
fn a_lifespan_that_discards_every_message_is_named() {
    let root = Root::new();
    let (mut lidar, mut mapper) =
        (Peer::start(&root, "lidar; pub /scan"), Peer::start(&root, "mapper; sub /scan lifespan_ns=1"));
    lidar.publish();
    mapper.take();
    let said = why(&root, &["/scan"]);
    assert_eq!((&said["verdict"], &said["findings"][0]["cause"]), (&"no".into(), &"lifespan".into()), "{said:#}");
}

#[test]
fn types_and_their_definitions_are_compared() {
    let plans = ["a; pub /x type=Int32", "b; sub /x type=String"];
    check(&plans, &["x"], "type", &["/b expects test/msg/String on /x, but /a publishes test/msg/Int32"]);
    let plans = ["a; pub /x hash=1", "b; sub /x hash=2"];
    check(
        &plans,
        &["x"],
        "type-hash",
        &["different definitions of test/msg/Bytes", "same version of test", "RIHS01_0101", "RIHS01_0202"],
    );
}

#[test]
fn names_that_were_mixed_up_are_found() {
    for (published, expected, why) in [
        ("/scan", "/Scan", "upper and lower case"),
        ("/robot/scan", "/scan", "its namespace"),
        ("/chatter", "/chater", "its spelling"),
    ] {
        let plans = [format!("a; pub {published}"), format!("b; sub {expected}")];
        let plans: Vec<&str> = plans.iter().map(String::as_str).collect();
        check(&plans, &[expected], "name", &[why, &format!("A guess: /a publishes {published}")]);
    }
}

#[test]
fn doctor_does_not_take_names_that_differ_on_purpose_for_mistakes() {
    for (plans, is_mistake) in [
        (["a; sub /scan; pub /filtered/scan", "b; pub /map"], false),
        (["a; pub /ping; pub /wheel_fl", "b; sub /pong; sub /wheel_rr"], false),
        (["a; pub /cmd_vel", "b; sub /cmd_vle"], true),
        (["a; pub /map", "b; sub /Map"], true),
        (["a; pub /imu/raw", "b; sub /imu_raw"], true),
    ] {
        let root = Root::new();
        let _peers = plans.map(|plan| Peer::start(&root, plan));
        let said = String::from_utf8(root.shoal(&["doctor", "--json"]).stdout).expect("UTF-8");
        assert_eq!(said.contains("\"guess\": true"), is_mistake, "{plans:?}: {said}");
    }
}

#[test]
fn a_qos_mismatch_comes_with_the_lines_for_the_configuration_file() {
    let root = Root::new();
    let topic = format!("/{}", "long_name_".repeat(9));
    let plans = [format!("/ns/a; pub {topic} best_effort"), format!("b; sub {topic} transient_local")];
    let _peers = plans.map(|plan| Peer::start(&root, &plan));
    let expected = format!(
        "[[qos]]\ntopic = \"{topic}\"\nside = \"publisher\"\nnode = \"/ns/a\"\nreliability = \"reliable\"\n\
         durability = \"transient-local\""
    );
    assert_eq!(why(&root, &[&topic])["findings"][0]["config"], expected);
    let text = String::from_utf8(root.shoal(&["why", &topic]).stdout).expect("UTF-8");
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    assert!(lines.len() <= 24 && lines.join("\n").contains(&expected), "{text}");
}

#[test]
fn a_node_that_uses_another_name_is_told_so() {
    let plans = ["a; pub /scan", "b; sub /scan", "/ns/mapper; sub /scans"];
    check(&plans, &["/scan", "mapper"], "name", &["/ns/mapper does not use /scan, but /scans"]);
    check(&plans, &["/scan", "maper"], "no-node", &["there is no node /maper", "do you mean"]);
    check(&plans, &["/scam"], "name", &["nobody uses /scam, but there is /scan", "shoal why /scan"]);
}

#[test]
fn the_missing_end_is_found_in_another_domain() {
    let there = ["a domain=5; pub /x", "b; sub /x"];
    check(&there, &["/x"], "domain", &["/b is in domain 0, and /a in domain 5", "export ROS_DOMAIN_ID=0"]);
    let alone = ["a off; pub /x", "b; sub /x"];
    check(&alone, &["/x"], "discovery-off", &["/a was started with ROS_AUTOMATIC_DISCOVERY_RANGE=OFF"]);
    check(&["a domain=5; pub /x; sub /x"], &["/x"], "domain", &["nobody uses /x in domain 0", "ROS_DOMAIN_ID=5"]);
}

#[test]
fn a_service_without_a_server_and_one_that_is_misspelt() {
    check(&["a; cli /add"], &["/add"], "no-server", &["/a calls /add, but no node offers it"]);
    check(
        &["a; cli /addd", "b; srv /add"],
        &["/addd"],
        "name",
        &["/a calls /addd, but no node offers it. A guess: /b offers /add"],
    );
}

#[test]
fn the_answer_for_a_node_says_where_its_missing_peer_could_be() {
    for (plan, cause) in [("a; cli /add", "no-server"), ("a; sub /add", "nobody")] {
        let root = Root::new();
        let _peer = Peer::start(&root, plan);
        for name in ["/add", "/a"] {
            let said = why(&root, &[name]);
            let findings = said["findings"].as_array().expect("a list");
            assert_eq!(findings[0]["cause"], cause, "{said:#}");
            assert!(findings.iter().any(|finding| finding["cause"] == "no-bridge"), "{said:#}");
        }
    }
}

#[test]
fn what_a_process_does_not_hear_from_itself() {
    check(&["a; pub /x; sub /x ignore_local"], &["/x"], "own-process", &["ignore_local_publications"]);
}

#[test]
fn a_reader_that_takes_nothing_is_found() {
    let root = Root::new();
    let mut peers = [Peer::start(&root, "talker"), Peer::start(&root, "listener")];
    let silent = why(&root, &["/chatter"]);
    assert_eq!((&silent["verdict"], &silent["findings"][0]["cause"]), (&"cannot-tell".into(), &"silent".into()));
    assert!(root.shoal(&["why", "/chatter"]).status.success(), "an event that has not happened is no fault");
    peers[0].publish();
    let mut stuck = Value::Null;
    // A reader counts as stuck only when it has taken nothing for some time.
    until("the finding that the reader is stuck", || {
        stuck = why(&root, &["/chatter", "listener"]);
        stuck["findings"][0]["cause"] == "stuck"
    });
    assert_eq!((&stuck["verdict"], &stuck["findings"][0]["cause"]), (&"no".into(), &"stuck".into()), "{stuck:#}");
    let reader = stuck["endpoints"].as_array().and_then(|all| all.iter().find(|e| e["kind"] == "subscription"));
    assert_eq!(reader.map(|reader| (&reader["taken"], &reader["hears"][0])), Some((&0.into(), &"/talker".into())));
}

#[test]
fn the_answer_comes_first_and_then_its_fix() {
    let root = Root::new();
    let _peers = [Peer::start(&root, "a; pub /scan"), Peer::start(&root, "b; sub /Scan")];
    let out = root.shoal(&["why", "/Scan"]);
    let text = String::from_utf8(out.stdout).expect("UTF-8");
    assert_eq!((out.status.code(), out.stderr.len()), (Some(1), 0), "{text}");
    assert!(text.starts_with("No: /b subscribes to /Scan, but no node publishes it. A guess: /a"), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(text.lines().nth(2).is_some_and(|line| line.starts_with("  -> if both should be the same")), "{text}");
    let doctor = String::from_utf8(root.shoal(&["doctor"]).stdout).expect("UTF-8");
    assert!(doctor.lines().any(|line| line.starts_with("note   /b subscribes to /Scan")), "{doctor}");
    assert!(doctor.contains("shoal why /Scan"), "{doctor}");
}

#[test]
fn a_plugin_that_does_not_fit_this_shell_is_named() {
    let root = Root::new();
    let library = root.path().join("librmw_shoal.so");
    let found = |distribution: &str| {
        let mut command = root.command("0", &["doctor", "--json"]);
        command.env("ROS_DISTRO", distribution).env("RMW_IMPLEMENTATION", "rmw_shoal").env_remove("LD_PRELOAD");
        let out = command.env("LD_LIBRARY_PATH", root.path()).output().expect("shoal starts");
        let findings: Vec<Value> = serde_json::from_slice(&out.stdout).expect("JSON");
        let about = findings.into_iter().find(|f| f["cause"].as_str().is_some_and(|cause| cause.starts_with("plugin")));
        about.map(|finding| (finding["cause"].clone(), finding["advice"].clone()))
    };
    let (cause, advice) = found("jazzy").expect("a finding");
    assert!(cause == "plugin-missing" && advice.to_string().contains("source install/setup.bash"), "{advice}");
    std::fs::write(&library, [&[0; 99][..], &shoal_rmw::Label::new("kilted").to_bytes()].concat()).expect("written");
    let (cause, advice) = found("jazzy").expect("a finding");
    assert!(cause == "plugin-distribution" && advice.to_string().contains("cargo xtask build jazzy"), "{advice}");
    assert_eq!(found("kilted"), None);
    std::fs::write(&library, "an old plugin").expect("written");
    assert_eq!(found("kilted").expect("a finding").0, "plugin-version");
}

#[test]
fn a_ros2_daemon_that_does_not_see_the_nodes_is_named() {
    const DDS: &str = "/opt/ros/jazzy/lib/librmw_fastrtps_cpp.so";
    const ELSEWHERE: &str = "/dev/shm/other/shoal-0/0/registry";
    let root = Root::new();
    let mapping = |file: &str| format!("7f00-7f10 r--p 00000000 08:01 12 {file}\n");
    let stat = std::fs::read_to_string("/proc/self/stat").expect("a state");
    let run = |pid: u32, command: &str, domain: u32, maps: &str| {
        let environment = format!("ROS_DOMAIN_ID={domain}\0");
        for (file, text) in [("cmdline", command), ("environ", &environment), ("maps", maps), ("stat", &stat)] {
            root.machine.write(&format!("proc/{pid}/{file}"), text);
        }
    };
    let reported = |rmw: &str, domain: u32, maps: &str| {
        run(1, "python3\0-c\0from ros2cli.daemon.daemonize import main; main()\0", domain, maps);
        let mut command = root.command("0", &["doctor", "--json"]);
        let out = command.env("RMW_IMPLEMENTATION", rmw).env_remove("LD_PRELOAD").output().expect("shoal starts");
        let findings: Vec<Value> = serde_json::from_slice(&out.stdout).expect("JSON");
        findings.iter().find(|finding| finding["cause"] == "daemon").map(Value::to_string).unwrap_or_default()
    };
    assert_eq!(reported("", 0, &mapping(ELSEWHERE)), "", "no node runs");
    run(2, "talker\0", 0, &mapping(DDS));
    assert!(reported("", 0, &mapping(ELSEWHERE)).contains("uses rmw_shoal"));
    assert_eq!(reported("", 0, &mapping(DDS)), "");
    assert_eq!(reported("rmw_shoal", 0, &mapping(ELSEWHERE)), "", "this shell does not want the nodes on DDS");

    let peer = Peer::start(&root, "talker; pub /chatter");
    assert!(reported("rmw_shoal", 0, &mapping(DDS)).contains("uses rmw_fastrtps_cpp"));
    assert!(reported("rmw_shoal", 0, &mapping(ELSEWHERE)).contains(&format!("another registry, {ELSEWHERE}")));
    assert_eq!(reported("rmw_shoal", 5, &mapping(DDS)), "", "each domain has its own daemon");
    let joined = std::fs::read_to_string(format!("/proc/{}/maps", peer.pid())).expect("the peer runs");
    for rmw in ["rmw_shoal", ""] {
        assert_eq!(reported(rmw, 0, &joined), "", "the daemon sees the talker");
    }
}

#[test]
fn a_middleware_that_is_not_installed_is_named_although_no_node_runs() {
    let root = Root::new();
    for library in ["librmw_shoal.so", "librmw_other_cpp.so"] {
        std::fs::write(root.path().join(library), "").expect("written");
    }
    // An environment of pip has no distribution.
    for distribution in ["jazzy", ""] {
        for (rmw, is_missing) in
            [("rmw_shoal_cpp", true), ("shoal", true), ("rmw_shoal\r", true), ("rmw_other_cpp", false)]
        {
            let mut command = root.command("0", &["doctor", "--json"]);
            command.env("ROS_DISTRO", distribution).env("RMW_IMPLEMENTATION", rmw).env_remove("LD_PRELOAD");
            let out = command.env("LD_LIBRARY_PATH", root.path()).output().expect("shoal starts");
            let findings: Vec<Value> = serde_json::from_slice(&out.stdout).expect("JSON");
            let advice = findings.iter().find(|f| f["cause"] == "plugin-missing").and_then(|f| f["advice"].as_str());
            assert_eq!(advice, is_missing.then_some("export RMW_IMPLEMENTATION=rmw_shoal"), "{rmw}: {findings:?}");
        }
    }
}

#[test]
fn ls_shows_the_robot_first_and_the_usual_in_one_line() {
    let root = Root::new();
    let robot = "lidar; pub /scan best_effort; pub /rosout; pub /parameter_events; srv /lidar/get_parameters";
    let _peers = [Peer::start(&root, robot), Peer::start(&root, "mapper; sub /scan")];
    let lines = root.lines(&["ls"]);
    let place = |text: &str| lines.iter().position(|line| line.contains(text)).unwrap_or(usize::MAX);
    assert!(place("NODE") < place("topic /scan") && place("topic /scan") < place("CONTEXT"), "{lines:#?}");
    assert_eq!(lines.iter().filter(|line| line.contains("/rosout")).count(), 1, "{lines:#?}");
    assert!(place("shoal why /scan") < usize::MAX && !lines.iter().any(|line| line.contains("get_parameters")));
    let all = root.lines(&["ls", "--all"]);
    assert!(
        all.iter().any(|line| line.starts_with("topic /rosout")) && all.iter().any(|l| l.contains("get_parameters"))
    );
}

#[test]
fn the_rule_of_a_bridge_is_named_also_if_the_topic_works_locally() {
    let root = Root::new();
    let [mut talker, mut listener, _bridge] =
        ["talker; pub /x", "listener; sub /x", "bridge; denied /x"].map(|plan| Peer::start(&root, plan));
    assert_eq!(why(&root, &["/x"])["findings"][1]["cause"], "bridge", "after the finding that nothing was published");
    talker.publish();
    listener.take();
    let said = root.text(&["why", "/x"]);
    assert!(said.starts_with("Yes: "), "{said}");
    assert!(said.contains("Also: the bridge robot keeps topic:/x from crossing, by --deny /x"), "{said}");
}

#[test]
fn lost_messages_are_reported_although_no_later_message_arrives() {
    let root = Root::new();
    let (mut talker, mut listener) = (Peer::start(&root, "a; pub /x"), Peer::start(&root, "b; sub /x"));
    for _ in 0..3 {
        talker.publish();
    }
    // Without the publisher's only segment, the subscription finds none of the messages.
    let files = std::fs::read_dir(root.domain()).expect("the domain").flatten().map(|entry| entry.path());
    for segment in files.filter(|path| path.extension().is_some_and(|extension| extension == "0")) {
        std::fs::remove_file(&segment).expect("the segment");
        // A reader would find a removed file through its owner.
        std::fs::write(segment, "").expect("an empty file");
    }
    listener.take();
    let said = why(&root, &["/x"]);
    let finding = said["findings"].as_array().expect("findings").iter().find(|finding| finding["cause"] == "lost");
    assert!(finding.is_some(), "{said:#}");
    let reader = said["endpoints"].as_array().expect("endpoints").iter().find(|end| end["taken"].is_u64());
    assert_eq!(reader.map(|reader| (&reader["lost"], &reader["missed"])), Some((&3.into(), &3.into())), "{said:#}");
    for command in [&["why", "/x"][..], &["why", "/b"], &["doctor"]] {
        let text = String::from_utf8(root.shoal(command).stdout).expect("UTF-8");
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains("/b has lost 3 messages of /x") && text.contains("damaged or removed"), "{text}");
    }
}
