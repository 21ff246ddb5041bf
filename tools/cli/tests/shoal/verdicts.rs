//! The verdict of `shoal why` is about the robot's own nodes, and about now.

use crate::peer::{Peer, Root};
use crate::why::why;
use serde_json::Value;
use shoal_test_support::until;
use std::time::Duration;

/// The verdict, and the cause of the first finding.
fn outcome(answer: &Value) -> (&str, &str) {
    (answer["verdict"].as_str().unwrap_or(""), answer["findings"][0]["cause"].as_str().unwrap_or(""))
}

/// Starts the peers, lets each publish and then take a message, and returns them.
fn robot<const N: usize>(root: &Root, plans: [&str; N]) -> [Peer; N] {
    let mut peers = plans.map(|plan| Peer::start(root, plan));
    peers.iter_mut().for_each(Peer::publish);
    peers.iter_mut().for_each(Peer::take);
    peers
}

fn doctor(root: &Root) -> Vec<Value> {
    serde_json::from_slice(&root.shoal(&["doctor", "--json"]).stdout).expect("JSON")
}

/// Asks until the first finding has this cause.
fn awaited(root: &Root, arguments: &[&str], cause: &str) -> Value {
    let mut answer = Value::Null;
    until(cause, || {
        answer = why(root, arguments);
        outcome(&answer).1 == cause
    });
    answer
}

#[test]
fn a_watcher_does_not_hide_a_misnamed_subscriber() {
    let root = Root::new();
    let watchers = ["_ros2cli_7; sub /cmd_vel", "rviz2; sub /cmd_vel", "mine; sub /cmd_vel; srv /mine/split_bagfile"];
    let _watchers = watchers.map(|plan| Peer::start(&root, plan));
    let _peers = robot(&root, ["teleop; pub /cmd_vel", "base; sub /robot/cmd_vel"]);
    let answer = why(&root, &["/cmd_vel"]);
    let named = answer["findings"].as_array().expect("findings").iter().any(|finding| finding["cause"] == "name");
    assert!(answer["verdict"] == "no" && named, "{answer:#}");
}

#[test]
fn only_a_viewer_is_enough_for_a_topic_that_no_node_misses() {
    let root = Root::new();
    let _peers = robot(&root, ["a; pub /x; pub /markers", "shoal_black_box; sub /x", "rviz2; sub /markers"]);
    assert_eq!(outcome(&why(&root, &["/x"])), ("no", "nobody"));
    assert_eq!(outcome(&why(&root, &["/x", "shoal_black_box"])), ("yes", ""));
    assert_eq!(outcome(&why(&root, &["/markers"])), ("yes-but", "only-viewed"));
    root.add_dds_node();
    let answer = why(&root, &["/markers"]);
    assert_eq!(outcome(&answer), ("yes-but", "only-viewed"));
    assert!(answer["findings"][1]["what"].to_string().contains("dds_node"), "{answer:#}");
}

#[test]
fn the_trouble_of_a_tool_is_no_trouble_of_the_robot() {
    let root = Root::new();
    let _peers = robot(&root, ["a; pub /x best_effort", "b; sub /x best_effort", "_ros2cli_7; sub /x"]);
    assert_eq!(outcome(&why(&root, &["/x"])), ("yes-but", "qos"));
}

#[test]
fn a_killed_subscriber_is_named_beside_other_readers() {
    let root = Root::new();
    let plans = ["a; pub /x", "motor; sub /x", "monitor; sub /x", "rosbag2_recorder; sub /x"];
    let [_a, mut motor, monitor, _recorder] = robot(&root, plans);
    motor.kill();
    assert_eq!(outcome(&why(&root, &["/x"])), ("yes-but", "ended"));
    monitor.finish();
    root.add_dds_node();
    for name in ["/x", "/motor"] {
        let answer = why(&root, &[name]);
        assert!(answer["findings"].to_string().contains("dds_node"), "it may run on DDS now: {answer:#}");
        assert_eq!(outcome(&answer), ("no", "ended"), "{answer:#}");
        assert_eq!(answer["findings"][0]["nodes"][0], "/motor");
    }
    assert!(doctor(&root).iter().any(|finding| finding["cause"] == "ended" && finding["nodes"][0] == "/motor"));
}

#[test]
fn a_stream_that_has_stopped_is_a_hint_and_is_found_through_the_node_that_it_feeds() {
    stopped_stream("", "", "cannot-tell", "note");
}

#[test]
fn a_stream_that_has_broken_its_deadline_is_a_fault() {
    stopped_stream("", "deadline=200", "no", "wrong");
}

#[test]
fn sensor_data_that_have_stopped_do_not_arrive_but_may_have_been_switched_off() {
    stopped_stream("type=sensor_msgs/msg/LaserScan", "", "no", "note");
}

fn stopped_stream(ty: &str, qos: &str, verdict: &str, level: &str) {
    let root = Root::new();
    // The stream has lasted for two seconds, and has ended three seconds ago.
    let start = (shoal_test_fixtures::clock::now() - Duration::from_secs(5)).as_nanos();
    let plans = [
        format!("lidar clock_ns={start}; pub /scan {ty} {qos}"),
        format!("filter clock_ns={start}; sub /scan {ty}; pub /clean"),
        format!("mapper clock_ns={start}; sub /clean"),
    ];
    let mut peers = plans.map(|plan| Peer::start(&root, &plan));
    for _ in 0..40 {
        peers.iter_mut().for_each(Peer::tick);
        let [lidar, filter, mapper] = &mut peers;
        lidar.publish();
        filter.take();
        filter.publish();
        mapper.take();
    }
    assert_eq!(outcome(&why(&root, &["/scan"])).1, if verdict == "no" { "overdue" } else { "quiet" });
    let answer = why(&root, &["/clean"]);
    assert_eq!(outcome(&answer).1, "quiet", "{answer:#}");
    assert_eq!((&answer["verdict"], &answer["findings"][1]["name"]), (&verdict.into(), &"/scan".into()), "{answer:#}");
    let scan = doctor(&root).into_iter().find(|finding| finding["name"] == "/scan").expect("a finding");
    assert_eq!(scan["level"], level);
}

#[test]
fn a_tool_that_waits_in_vain_learns_of_the_missing_input_first() {
    let root = Root::new();
    let _peers = ["ekf; sub /odom; pub /filtered", "_ros2cli_7; sub /filtered"].map(|plan| Peer::start(&root, plan));
    let answer = why(&root, &["/filtered"]);
    assert_eq!(outcome(&answer), ("no", "silent"), "{answer:#}");
    assert!(answer["findings"].to_string().contains("/ekf waits for /odom"), "{answer:#}");
}

#[test]
fn a_depth_of_one_ends_the_alarm_about_skipped_messages() {
    let root = Root::new();
    let [mut talker, mut listener] = ["a; pub /x", "b; sub /x depth=1"].map(|plan| Peer::start(&root, plan));
    talker.burst();
    listener.take();
    assert_eq!(outcome(&why(&root, &["/x"])), ("yes-but", "slow-reader"));
    assert!(doctor(&root).iter().all(|finding| finding["cause"] != "slow-reader"));
}

#[test]
fn messages_that_were_missed_in_a_burst_need_a_larger_depth() {
    let root = Root::new();
    let [mut talker, mut listener] = ["a; pub /x", "b; sub /x depth=2"].map(|plan| Peer::start(&root, plan));
    talker.burst();
    listener.take();
    listener.take();
    let answer = why(&root, &["/x"]);
    assert_eq!(outcome(&answer), ("partly", "slow-reader"), "{answer:#}");
    assert!(answer["advice"].as_str().is_some_and(|advice| advice.contains("whole burst")), "{answer:#}");
    assert!(answer["endpoints"][0]["jitter_ns"].is_null(), "{answer:#}");
}

#[test]
fn an_action_is_as_healthy_as_its_worst_part() {
    let parts = |kinds: [&str; 2], changed: &str| {
        let names = ["send_goal", "get_result", "cancel_goal", "feedback", "status"];
        let part = |(index, name): (usize, &str)| {
            format!("{} /go/_action/{name} hash={}", kinds[usize::from(index > 2)], u8::from(name == changed))
        };
        names.into_iter().enumerate().map(part).collect::<Vec<_>>().join("; ")
    };
    for changed in ["", "get_result", "feedback"] {
        let root = Root::new();
        let plans =
            [format!("server; {}", parts(["srv", "pub"], "")), format!("client; {}", parts(["cli", "sub"], changed))];
        let [mut server, mut client] = plans.map(|plan| Peer::start(&root, &plan));
        client.publish();
        server.take();
        server.publish();
        client.take();
        let expected = if changed.is_empty() { ("yes", "") } else { ("no", "type-hash") };
        assert_eq!(outcome(&why(&root, &["/go"])), expected, "{changed}");
        let expected = if changed.is_empty() { expected } else { ("partly", "type-hash") };
        assert_eq!(outcome(&why(&root, &["/server"])), expected, "{changed}");
        assert_eq!(doctor(&root)[0]["cause"] == "type-hash", !changed.is_empty(), "{changed}");
    }
}

#[test]
fn a_call_that_hangs_names_the_side_that_does_not_continue() {
    let root = Root::new();
    let [mut server, mut client] = ["server; srv /add", "client; cli /add"].map(|plan| Peer::start(&root, plan));
    client.publish();
    server.take();
    assert_eq!(awaited(&root, &["/add"], "unanswered")["verdict"], "no");
    server.publish();
    let answer = awaited(&root, &["/add"], "stuck");
    assert_eq!((&answer["verdict"], &answer["findings"][0]["nodes"][0]), (&"no".into(), &"/client".into()));
    client.take();
    let answer = why(&root, &["/add"]);
    assert_eq!(outcome(&answer), ("yes", ""));
    let stages = &answer["endpoints"][0]["stages"];
    assert_eq!(["sent", "taken", "answered", "received"].map(|stage| stages[stage].as_u64()), [Some(1); 4], "{stages}");
}

#[test]
fn a_lifespan_of_the_publisher_is_named_too() {
    let root = Root::new();
    let _peers = robot(&root, ["a; pub /x lifespan_ns=1", "b; sub /x"]);
    assert_eq!(outcome(&why(&root, &["/x"])), ("no", "lifespan"));
}

#[test]
fn each_command_that_finds_nothing_names_the_domain_with_the_nodes() {
    let root = Root::new();
    let _peer = Peer::start(&root, "lidar domain=147; pub /scan");
    for line in ["ls", "top --once", "graph --dot", "doctor", "why /map", "why /lidar", "echo /scan --timeout 10ms"] {
        let out = root.shoal(&line.split(' ').collect::<Vec<_>>());
        let text = String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned();
        assert!(text.contains("147"), "shoal {line}: {text}");
    }
    for topics in ["/scan", "--all"] {
        let log = root.path().join("errors");
        let mut command = root.command("0", &["record", topics, "--min-free=1M", "--output"]);
        command.arg(root.path().join(topics.trim_start_matches(['/', '-'])));
        let mut recorder = command.stderr(std::fs::File::create(&log).expect("a file")).spawn().expect("shoal starts");
        until("the recorder's hint", || std::fs::read_to_string(&log).is_ok_and(|text| text.contains("domain 147")));
        recorder.kill().and_then(|()| recorder.wait()).expect("the recorder ends");
    }
}

#[test]
fn a_missing_publisher_leads_to_the_bridge_with_advice_only_at_a_sign_of_another_computer() {
    let root = Root::new();
    let _peer = Peer::start(&root, "base; sub /cmd_vel");
    for arguments in [&["why", "/cmd_vel"][..], &["doctor"]] {
        for peers in ["", "127.0.0.1"] {
            let out = root.command("0", arguments).env("ROS_STATIC_PEERS", peers).output().expect("shoal starts");
            let text = String::from_utf8_lossy(&out.stdout);
            assert_eq!((text.contains("--dds"), text.contains("--connect")), (true, !peers.is_empty()), "{text}");
        }
    }
}

#[test]
fn nothing_is_said_of_what_one_remote_node_takes_from_another() {
    let root = Root::new();
    let plans = ["bridge; remote_pub /scan lidar; remote /scan slam", "viewer; sub /scan"];
    let [mut bridge, mut viewer] = plans.map(|plan| Peer::start(&root, plan));
    bridge.publish();
    viewer.take();
    let text = String::from_utf8(root.shoal(&["why", "/scan"]).stdout).expect("UTF-8");
    assert!(text.starts_with("Yes") && !text.contains("/slam"), "{text}");
}

#[test]
fn a_node_that_is_limited_to_localhost_is_named_only_beside_a_bridge() {
    let root = Root::new();
    let _peers = ["test localhost; pub /cmd_vel", "base; pub /odom"].map(|plan| Peer::start(&root, plan));
    let warned =
        || doctor(&root).into_iter().find(|finding| finding["cause"] == "limited").map(|it| it["nodes"].clone());
    assert_eq!(warned(), None);
    let _bridge = Peer::start(&root, "b network; bridge _shoal_bridge");
    assert_eq!(warned(), Some(serde_json::json!(["/test"])));
}

#[test]
fn no_override_is_advised_that_would_cut_off_another_publisher() {
    let root = Root::new();
    let _safety = robot(&root, ["safety; pub /stop transient_local"]);
    let _base = Peer::start(&root, "base; sub /stop");
    assert!(awaited(&root, &["/stop"], "too-early")["findings"][0]["config"].is_string());
    let _joystick = Peer::start(&root, "joystick; pub /stop");
    assert!(awaited(&root, &["/stop"], "too-early")["findings"][0]["config"].is_null());
}

#[test]
fn a_node_that_has_died_without_endpoints_is_a_marked_guess() {
    let root = Root::new();
    let [_base, mut mux] = ["base; sub /cmd_vel", "mux; sub /other"].map(|plan| Peer::start(&root, plan));
    mux.kill();
    let answer = why(&root, &["/cmd_vel"]);
    assert_eq!(outcome(&answer), ("no", "nobody"));
    assert!(answer["findings"][1]["guess"] == true && answer["findings"][1]["nodes"][0] == "/mux", "{answer:#}");
}

#[test]
fn an_action_whose_server_does_not_take_the_request_for_the_result_is_stuck() {
    let root = Root::new();
    let plans = ["server; srv /go/_action/send_goal; srv /go/_action/get_result", "client; cli /go/_action/get_result"];
    let [_server, mut client] = plans.map(|plan| Peer::start(&root, plan));
    client.publish();
    assert_eq!(awaited(&root, &["/go"], "stuck")["verdict"], "no");
}

#[test]
fn transforms_that_do_not_form_one_tree_are_named() {
    for (plan, words) in [
        ("b; tf /tf_static base laser", None),
        ("b; tf /tf_static base camera", Some("/lidar publishes /scan in the frame laser, which no transform has")),
        ("b; tf /tf_static body laser", Some("frame laser, whose tree begins at body, and is not connected to odom")),
        ("b; tf /tf_static base laser; tf /tf_static base laser w=-1", None),
        ("b; tf /tf_static base laser; tf /tf_static base laser x=0.4", Some("the frame laser has several sources")),
        ("b; tf /tf_static base laser; tf /tf_static map laser", Some("/b (base -> laser) and /b (map -> laser)")),
    ] {
        let root = Root::new();
        let listener = "mapper; sub /tf type=tf2_msgs/msg/TFMessage; sub /scan type=sensor_msgs/msg/LaserScan";
        let _peers = robot(&root, [listener, "a; tf /tf odom base", "lidar; scan /scan laser", plan]);
        let answer = why(&root, &["/tf"]);
        assert_eq!(outcome(&answer), if words.is_some() { ("yes-but", "tf") } else { ("yes", "") }, "{answer:#}");
        assert!(answer["answer"].to_string().contains(words.unwrap_or("/mapper gets")), "{answer:#}");
    }
}

#[test]
fn the_tree_of_tf_shows_each_edge_with_what_is_wrong_with_it() {
    let root = Root::new();
    let edges = ["a; tf /tf odom base stamp=0", "b; tf /tf map odom age=20", "c; tf /tf_static base laser"];
    let others = ["d; tf /tf_static arm laser", "e; tf /tf_static dock marker"];
    let _peers = edges.iter().chain(&others).map(|plan| Peer::start(&root, plan)).collect::<Vec<_>>();
    let frames = &why(&root, &["/tf"])["frames"];
    assert_eq!(frames["roots"], serde_json::json!(["arm", "dock", "map"]));
    let edge = |child: &str| {
        frames["edges"].as_array().and_then(|all| all.iter().find(|it| it["child"] == child)).expect(child)
    };
    assert_eq!([&edge("base")["marks"][0], &edge("laser")["marks"][0]], ["the stamp is 0", "two parents"]);
    assert!(edge("odom")["marks"].to_string().contains("s behind the clock") && edge("odom")["node"] == "/b");
    assert_eq!(edge("marker")["marks"], serde_json::json!([]));
    let text = String::from_utf8(root.shoal(&["why", "/tf"]).stdout).expect("UTF-8");
    assert!(text.contains("\ndock [separate tree]\n  marker: from /e, static\n"), "{text}");
}

#[test]
fn transforms_that_do_not_reach_the_listener_are_named_with_the_tree() {
    for (plan, verdict, words) in [
        ("b; tf /tf_static base laser", "partly", "asks for earlier messages"),
        ("b; tf /robot/tf base laser", "yes-but", "transforms on /robot/tf, which no node reads"),
        ("b; tf /tf base odom", "yes-but", "form a circle"),
        ("b; tf /tf base laser w=0", "yes-but", "tf2 ignores the transform base -> laser from /b: its quaternion"),
        ("b; tf /tf base laser w=nan", "yes-but", "it contains NaN"),
        ("b; tf /tf base laser w=0.7", "yes", "/mapper gets"),
        ("b; tf /tf base base", "yes-but", "its own parent"),
        ("b; pub /tf type=tf2_msgs/msg/TFMessage", "yes-but", "/b has a publisher of transforms"),
        ("b; tf /tf map odom age=1", "yes-but", "old when it is sent"),
    ] {
        let root = Root::new();
        let ty = "type=tf2_msgs/msg/TFMessage";
        let listener = format!("mapper; sub /tf {ty}; sub /tf_static {ty} transient_local");
        let mut peers = [&listener, "a; tf /tf odom base", plan].map(|plan| Peer::start(&root, plan));
        // With an unread message, the listener would soon count as stuck.
        peers[0].take();
        peers[0].take();
        let answer = why(&root, &["/tf"]);
        assert!(answer["verdict"] == verdict && answer["answer"].to_string().contains(words), "{answer:#}");
    }
}

#[test]
fn a_call_whose_server_was_started_again_gets_no_answer() {
    let root = Root::new();
    let [mut server, mut client] = ["server; srv /add", "client; cli /add"].map(|plan| Peer::start(&root, plan));
    client.publish();
    server.take();
    server.kill();
    let _server = Peer::start(&root, "server; srv /add");
    let answer = why(&root, &["/add"]);
    assert_eq!(outcome(&answer), ("no", "too-early"));
    assert!(!answer["findings"].to_string().contains("TRANSIENT_LOCAL"), "{answer:#}");
}

#[test]
fn a_call_stays_answered_when_the_one_of_two_servers_that_has_answered_it_leaves() {
    for client in ["client; cli /add", "bridge; remote_cli /add client"] {
        let root = Root::new();
        let plans = ["old; srv /add", "new; srv /add", client];
        let [mut old, mut new, mut client] = plans.map(|plan| Peer::start(&root, plan));
        client.publish();
        old.take();
        new.take();
        old.publish();
        client.take();
        old.finish();
        assert_eq!(outcome(&why(&root, &["/add"])), ("yes", ""));
        client.publish();
        new.take();
        assert_eq!(awaited(&root, &["/add"], "unanswered")["verdict"], "no");
    }
}

#[test]
fn a_silent_node_that_listens_to_tf_is_told_which_frames_exist() {
    let root = Root::new();
    let mapper = "mapper; sub /tf type=tf2_msgs/msg/TFMessage; pub /map";
    let mut peers = [mapper, "planner; sub /map", "a; tf /tf base laser"].map(|plan| Peer::start(&root, plan));
    peers[0].take();
    let answer = why(&root, &["/map"]);
    assert!(answer["findings"].to_string().contains("tf, which has base and laser"), "{answer:#}");
}

#[test]
fn a_second_node_with_the_same_name_is_named() {
    let root = Root::new();
    let [_first, _second, mut mapper] = robot(&root, ["lidar; pub /scan", "lidar; pub /scan", "mapper; sub /scan"]);
    mapper.take();
    assert_eq!(outcome(&why(&root, &["/lidar"])), ("yes-but", "same-name"));
    assert!(doctor(&root).iter().any(|finding| finding["cause"] == "same-name"));
}

#[test]
fn a_node_that_was_restarted_after_its_death_is_named() {
    let root = Root::new();
    let mut mapper = Peer::start(&root, "mapper; sub /scan");
    let mut lidar = Peer::start(&root, "lidar; pub /scan");
    lidar.publish();
    lidar.kill();
    // The unread message keeps the dead publisher in the registry.
    let _lidar = robot(&root, ["lidar; pub /scan"]);
    assert!(doctor(&root).iter().any(|finding| finding["cause"] == "restarted" && finding["nodes"][0] == "/lidar"));
    mapper.take();
}
