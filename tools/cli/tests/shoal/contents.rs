//! `shoal diff` and `shoal tail --decode`, on bags that the `mcap` crate writes.

use crate::peer::Root;
use mcap::records::MessageHeader;
use serde_json::Value;

const TRACK: &str = "string name\nPoint[] points\n===\nMSG: test/Point\nint32 stamp\nfloat32 x";

/// A serialized `test/msg/Track`. `name` has three bytes, so no padding follows it.
fn track(name: &[u8; 3], points: &[(i32, f32)]) -> Vec<u8> {
    let mut data = [&[0, 1, 0, 0, 4, 0, 0, 0], &name[..], &[0], &(points.len() as u32).to_le_bytes()].concat();
    data.extend(points.iter().flat_map(|(stamp, x)| [stamp.to_le_bytes(), x.to_le_bytes()]).flatten());
    data
}

/// Writes a bag whose log times count up from `start`, and returns its path.
fn bag(root: &Root, name: &str, start: u64, messages: &[(&str, Vec<u8>)]) -> String {
    bag_of(root, name, TRACK, start, messages)
}

fn bag_of(root: &Root, name: &str, definition: &str, start: u64, messages: &[(&str, Vec<u8>)]) -> String {
    let path = root.path().join(format!("{name}.mcap"));
    let mut writer = mcap::Writer::new(std::fs::File::create(&path).expect("a file")).expect("a writer");
    let schema = writer.add_schema("test/msg/Track", "ros2msg", definition.as_bytes()).expect("a type");
    for (log_time, (topic, data)) in (start..).zip(messages) {
        let channel_id = writer.add_channel(schema, topic, "cdr", &Default::default()).expect("a channel");
        let header = MessageHeader { channel_id, sequence: 0, log_time, publish_time: log_time };
        writer.write_to_known_channel(&header, data).expect("a message");
    }
    writer.finish().expect("an end");
    path.to_str().expect("UTF-8").to_owned()
}

/// The exit status, and everything that `shoal` prints.
fn run(root: &Root, arguments: &[&str]) -> (i32, String) {
    let out = root.shoal(arguments);
    (out.status.code().expect("no signal"), String::from_utf8([out.stdout, out.stderr].concat()).expect("UTF-8"))
}

#[track_caller]
fn check(root: &Root, arguments: &[&str], status: i32, text: &str) {
    let (found, printed) = run(root, arguments);
    assert!(found == status && printed.contains(text), "{arguments:?} ends with {found}: {printed}");
}

#[test]
fn bags_are_equal_whatever_the_order_between_topics_and_the_log_times() {
    let root = Root::new();
    let [one, two] = [track(b"one", &[(1, f32::NAN)]), track(b"two", &[])];
    let a = bag(&root, "a", 0, &[("/x", one.clone()), ("/x", two.clone()), ("/y", one.clone())]);
    let b = bag(&root, "b", 50, &[("/y", one.clone()), ("/x", one), ("/x", two)]);
    assert_eq!(run(&root, &["diff", &a, &b]), (0, "equal: 3 messages on 2 topics\n".into()));
    check(&root, &["diff", &a, &b, "--times"], 1, "/x, message 1 at 0.000000000: (log time)");
}

#[test]
fn the_first_field_that_differs_is_shown_unless_it_is_ignored() {
    let root = Root::new();
    let messages = |stamp, x| [("/x", track(b"one", &[])), ("/x", track(b"two", &[(1, 1.0), (stamp, x)]))];
    let (a, b) = (bag(&root, "a", 0, &messages(2, 0.5)), bag(&root, "b", 0, &messages(3, 0.75)));
    let expected = format!("/x, message 2 at 0.000000001: points[1].stamp\n  < {a}: 2\n  > {b}: 3\n");
    assert_eq!(run(&root, &["diff", &a, &b]), (1, expected + "different: 1 of 1 topic\n"));
    for ignored in ["points.stamp", "x:points.stamp", "*.stamp"] {
        check(&root, &["diff", &a, &b, "--ignore", ignored], 1, "points[1].x");
        check(&root, &["diff", &a, &b, "--ignore", ignored, "--tolerance", "0.25"], 0, "equal: 2 messages");
    }
    for other in ["stamp", "/y:points"] {
        check(&root, &["diff", &a, &b, "--ignore", other], 1, &format!("--ignore {other} had no effect"));
    }
    let json: Value = serde_json::from_str(&run(&root, &["diff", &a, &b, "--json"]).1).expect("JSON");
    assert_eq!((&json["equal"], &json["differences"][0]["field"]), (&false.into(), &"points[1].stamp".into()));
}

#[test]
fn missing_messages_topics_and_elements_are_differences() {
    let root = Root::new();
    let message = |topic| (topic, track(b"one", &[]));
    let short = bag(&root, "short", 0, &[message("/x")]);
    for (messages, text) in [
        (vec![message("/x"); 5], "/x, message 2 at 0.000000001: (number of messages)"),
        (vec![message("/y"), message("/x")], "/y, message 1 at 0.000000000: (number of messages)"),
        (vec![("/x", track(b"one", &[(0, 0.0)]))], ": length 1"),
        (vec![("/x", track(b"one", &[])[..14].to_vec())], "(byte 14; the message cannot be decoded)"),
    ] {
        let other = bag(&root, "other", 0, &messages);
        check(&root, &["diff", &short, &other], 1, text);
        check(&root, &["diff", &other, &short], 1, text);
    }
}

/// Runs `shoal diff` on two bags, with options that have no spaces in them.
#[track_caller]
fn check_diff(root: &Root, bags: [&str; 2], options: &str, status: i32, text: &str) {
    check(root, &["diff"].into_iter().chain(bags).chain(options.split_whitespace()).collect::<Vec<_>>(), status, text);
}

#[test]
fn a_drift_is_reported_with_the_counts_and_its_largest_deviation() {
    let root = Root::new();
    let drift = |step: f32| [0.0, 1.0, 4.0, 2.0].map(|n| ("/x", track(b"one", &[(0, 0.0), (0, 4.0 + n * step)])));
    let (a, b) = (bag(&root, "a", 0, &drift(0.0)), bag(&root, "b", 0, &drift(0.25)));
    let largest = "largest deviation of points[1].x: 1.0 in message 3 (4.0 and 5.0)";
    check_diff(&root, [&a, &b], "", 1, &format!("  4 and 4 messages; 3 of 4 pairs differ\n  {largest}\n"));
    check_diff(&root, [&a, &b], "--tolerance 1 --deviations", 0, &format!("{largest}, within the tolerance"));
    let json: Value = serde_json::from_str(&run(&root, &["diff", &a, &b, "--json"]).1).expect("JSON");
    let (topic, deviation) = (&json["compared"][0], &json["compared"][0]["deviations"][0]);
    assert_eq!([&json["equal_messages"], &topic["messages_b"], &topic["differing"]], [1, 4, 3]);
    assert_eq!((&deviation["field"], &deviation["largest"]), (&"points.x".into(), &1.0.into()));
}

#[test]
fn each_field_has_the_tolerance_of_the_innermost_rule() {
    let root = Root::new();
    let a = bag(&root, "a", 0, &[("/x", track(b"one", &[(1, 1.0)]))]);
    let b = bag(&root, "b", 0, &[("/x", track(b"one", &[(3, 1.5)]))]);
    for (options, status, text) in [
        ("--tolerance 9", 1, "points[0].stamp"),
        ("--tolerance points=2", 0, "equal"),
        ("--tolerance points.x=0.4 --tolerance points=2", 1, "points[0].x"),
        ("--tolerance 0.5 --tolerance /x:*.stamp=2", 0, "equal"),
        ("--tolerance /y:points=2", 1, "--tolerance /y:points had no effect"),
        ("--tolerance points=much", 2, "'much' is not a tolerance"),
    ] {
        check_diff(&root, [&a, &b], options, status, text);
    }
}

#[test]
fn topics_are_compared_under_other_names_also_within_one_bag() {
    let root = Root::new();
    let point = |topic, x| (topic, track(b"one", &[(0, x)]));
    let both = bag(&root, "both", 0, &[point("/p", 1.0), point("/p_new", 1.5), point("/q", 0.0)]);
    for (options, status, text) in [
        ("--remap /p:=/p_new", 1, "/p against /p_new, message 1"),
        ("--remap p:=p_new --tolerance p_new:points=0.5", 0, "equal: 2 messages on 2 topics"),
        ("--remap /p:=/typo", 1, "/p against /typo, message 1 at 0.000000000: (number of messages)"),
        ("--remap /typo:=/other", 2, "no message of /typo"),
        ("--remap /p:=/p_new /q:=/p_new", 2, "/p_new is remapped twice"),
    ] {
        check_diff(&root, [&both, &both], options, status, text);
    }
}

/// A serialized message of 32-bit words.
fn words(words: &[u32]) -> Vec<u8> {
    [0, 1, 0, 0].into_iter().chain(words.iter().flat_map(|word| word.to_le_bytes())).collect()
}

#[test]
fn tolerances_know_times_and_rotations() {
    let root = Root::new();
    let definition = "Time stamp\nQuaternion turn\n===\nMSG: test/Time\nint32 sec\nuint32 nanosec\n===\n\
                      MSG: test/Quaternion\nfloat32 x\nfloat32 y\nfloat32 z\nfloat32 w";
    let pose = |name, sec, nanosec, z: f32, w: f32| {
        bag_of(&root, name, definition, 0, &[("/x", words(&[sec, nanosec, 0, 0, z.to_bits(), w.to_bits()]))])
    };
    let a = pose("a", 1, 999_000_000, 0.6, 0.8);
    let (same, inverse) = (pose("same", 2, 0, -0.6, -0.8), pose("inverse", 2, 0, 0.6, -0.8));
    check_diff(&root, [&a, &same], "--tolerance stamp=0.002 --tolerance 1e-6", 0, "equal");
    check_diff(&root, [&a, &same], "--tolerance stamp=0.0005 --tolerance 1e-6", 1, ": stamp\n");
    check_diff(&root, [&a, &same], "--ignore stamp", 1, ": turn.z\n");
    check_diff(&root, [&a, &inverse], "--ignore stamp --tolerance 1e-6", 1, ": turn.z\n");
}

#[test]
fn a_point_cloud_is_compared_point_by_point_without_its_padding() {
    let root = Root::new();
    let definition = "uint32 height\nuint32 width\nPointField[] fields\nbool is_bigendian\nuint32 point_step\n\
                      uint8[] data\n===\nMSG: test/PointField\nstring name\nuint32 offset\nuint8 datatype\nuint32 count";
    let cloud = |name, x: f32, colour, padding| {
        let [x_name, rgb_name] = [*b"x\0\0\0", *b"rgb\0"].map(u32::from_le_bytes);
        let layout = [1, 2, 2, 2, x_name, 0, 7, 1, 4, rgb_name, 4, 7, 1, 0, 12, 24];
        let points = [0, 0, padding, x.to_bits(), colour, padding];
        bag_of(&root, name, definition, 0, &[("/x", words(&[&layout[..], &points].concat()))])
    };
    let (a, moved) = (cloud("a", 1.0, 1, 0), cloud("moved", 1.25, 1, 9));
    check_diff(&root, [&a, &moved], "", 1, ": data[1].x\n");
    check_diff(&root, [&a, &moved], "--tolerance 0.25", 0, "equal");
    check_diff(&root, [&a, &moved], "--ignore data.x", 0, "equal");
    check_diff(&root, [&a, &cloud("red", 1.0, 2, 0)], "--tolerance 0.25", 1, ": data[1].rgb\n");
}

#[test]
fn a_comparison_of_nothing_or_of_an_unclosed_bag_is_an_error() {
    let root = Root::new();
    let (a, empty) = (bag(&root, "a", 0, &[("/x", track(b"one", &[]))]), bag(&root, "empty", 0, &[]));
    check(&root, &["diff", &empty, &empty], 2, "no message to compare");
    check(&root, &["diff", &a, &a, "--exclude-topics", "x"], 2, "no message to compare");
    check(&root, &["diff", &a, &a, "--topics", "/x", "/z"], 2, "no message of /z");
    check(&root, &["diff", &a, &a, "--ignore", "points[0]"], 2, "leave out the index");
    let bytes = std::fs::read(&a).expect("the bag");
    std::fs::write(&empty, &bytes[..bytes.len() / 2]).expect("half of the bag");
    check(&root, &["diff", &a, &empty], 2, "is not closed");
}

#[test]
fn tail_decodes_with_the_schemas_of_the_bag_and_escapes_control_characters() {
    let root = Root::new();
    let a = bag(&root, "a", 0, &[("/x", track(b"\x1b[J", &[(1, 0.5), (2, f32::INFINITY)]))]);
    let yaml = "\nname: \"\\u001B[J\"\npoints:\n- stamp: 1\n  x: 0.5\n- stamp: 2\n  x: .inf\n---\n";
    check(&root, &["tail", &a, "--decode"], 0, yaml);
    check(&root, &["tail", &a, "--field", "points", "-l", "1"], 0, "\n- stamp: 1\n  x: 0.5\n- '...'\n---\n");
    check(
        &root,
        &["tail", &a, "--field", "points[0].x", "--field", "points[1].x"],
        0,
        "\npoints[0].x: 0.5\npoints[1].x: .inf\n",
    );
    check(&root, &["tail", &a, "--field", "name"], 0, "\n\u{fffd}[J\n---\n");
    check(&root, &["tail", &a, "--json", "--field", "points[1]"], 0, r#","message":{"stamp":2,"x":"inf"}}"#);
    check(&root, &["tail", &a, "--field", "points[0].y"], 2, "test/msg/Point has stamp, x");
    check(&root, &["tail", &a, "--field", "name[0]"], 2, "name is not an array");
    check(&root, &["tail", &a, "--field", "points.x"], 2, "points is an array, so name an element, as in points[0]");
    check(
        &root,
        &["tail", &a, "--json", "--field", "points[0].x", "--field", "points.[0].x"],
        0,
        r#":{"points[0].x":0.5}}"#,
    );
}
