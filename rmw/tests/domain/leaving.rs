//! Nodes and contexts that leave take everything with them.

use std::time::Duration;

use crate::common::*;
use shoal_client::Deaths;
use shoal_rmw::{FailureReport, History, Kind, Outcome, Qos, graph};

#[test]
fn a_node_that_leaves_takes_its_endpoints_out_of_the_graph() {
    let context = context(domain());
    let (going, staying) = (node(&context, "going"), node(&context, "staying"));
    let (reader, writer) = (subscription(&staying, "/a", depth(5)), publisher(&staying, "/b", depth(5)));
    let caller = client(&staying, "/s");
    let left = (
        publisher(&going, "/a", depth(5)),
        subscription(&going, "/b", depth(5)),
        service(&going, "/s"),
        client(&going, "/s"),
    );
    send(&left.0, [1]);
    assert_eq!((reader.matched_publishers().unwrap(), writer.matched_subscriptions().unwrap()), (1, 1));
    assert!(caller.server_available().unwrap());

    going.leave();
    assert_eq!((reader.matched_publishers().unwrap(), writer.matched_subscriptions().unwrap()), (0, 0));
    assert!(!caller.server_available().unwrap());
    assert_eq!(graph::count(&context, Kind::Client, "/s").unwrap(), 1);
    let names: Vec<_> = graph::node_names(&context).unwrap().iter().map(|node| node.name.clone()).collect();
    assert_eq!(names, ["staying"]);
    assert_eq!(take_all(&reader), [[1]], "what was sent before is still read");

    drop(left);
    let next = publisher(&staying, "/a", depth(5));
    send(&next, [2]);
    assert_eq!(take_all(&reader), [[2]]);
}

#[test]
fn a_subscription_whose_node_has_left_holds_up_no_publisher() {
    let context = context(domain());
    let (going, staying) = (node(&context, "going"), node(&context, "staying"));
    let lossless = Qos { history: History::KeepAll, ..Qos::default() };
    let (writer, _left) = (publisher(&staying, "/t", lossless), subscription(&going, "/t", lossless));
    going.leave();
    send(&writer, [1]);
    let (outcome, behind) = writer.stream().flush(Some(Duration::ZERO)).unwrap();
    assert_eq!((outcome, behind.len()), (Outcome::Ready, 0));
}

/// Whether this process still maps removed files of a domain.
fn maps_removed_files(domain: usize) -> bool {
    let maps = std::fs::read_to_string("/proc/self/maps").expect("Linux has it");
    maps.lines().any(|line| line.contains(&format!("/{domain}/")) && line.ends_with("(deleted)"))
}

#[test]
fn the_memory_of_peers_that_left_is_unmapped_at_the_next_look() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (there, here) = (node(&a, "there"), node(&b, "here"));
    let (writer, server, caller) = (publisher(&there, "/t", depth(5)), service(&there, "/s"), client(&there, "/r"));
    let (reader, client, service) = (subscription(&here, "/t", depth(5)), client(&here, "/s"), service(&here, "/r"));
    send(&writer, vec![1; 50_000]);
    assert_eq!(take_all(&reader).len(), 1);
    client.send(&Bytes(vec![2])).expect("a request");
    let request = server.take(&mut |_| Ok(())).expect("taking works").expect("a request");
    server.respond(request.client, request.sequence, &Bytes(vec![3])).expect("an answer");
    assert!(client.take(&mut |_| Ok(())).expect("taking works").is_some());
    caller.send(&Bytes(vec![4; 50_000])).expect("a request");
    assert!(service.take(&mut |_| Ok(())).expect("taking works").is_some());
    drop((writer, server, caller, there, a));
    assert!(maps_removed_files(domain), "nobody has looked yet");
    assert!(!reader.has_data() && !client.has_data() && !service.has_data());
    assert!(!maps_removed_files(domain));
}

#[test]
fn the_last_context_that_leaves_removes_all_files() {
    let domain = domain();
    {
        let (a, b) = (context(domain), context(domain));
        let publisher = publisher(&node(&a, "p"), "/t", latched(3));
        let reader = subscription(&node(&b, "r"), "/t", latched(3));
        send(&publisher, vec![1; 1 << 20]);
        assert!(take(&reader).is_some());
        assert!(!files(domain).is_empty());
    }
    assert_eq!(files(domain), Vec::<String>::new());
}

#[test]
fn all_contexts_of_a_domain_share_its_counters() {
    let domain = domain();
    let (a, b, elsewhere) = (context(domain), context(domain), context(crate::common::domain()));
    assert_eq!(a.tick(1023, 5).expect("the last one"), 5);
    assert_eq!(b.tick(1023, u64::MAX).expect("the same one"), 4, "it wraps around");
    assert_eq!(b.tock(1023, 100).expect("set"), 4);
    assert_eq!(a.tick(1023, 1).expect("the same one"), 101);
    assert_eq!(elsewhere.tick(1023, 1).expect("another domain's"), 1);
    assert!(a.tick(1024, 1).is_err() && a.tock(1024, 1).is_err());
}

#[test]
fn the_report_of_a_failed_container_names_all_its_nodes() {
    let domain = domain();
    let (watcher, container) = (context(domain), context(domain));
    let mut deaths = Deaths::default();
    deaths.check_graph(&watcher).expect("the context lives");
    let mut report = FailureReport::new(&container);
    let names: Vec<String> = (10..50).map(|number| format!("n{number}")).collect();
    let nodes: Vec<_> = names.iter().map(|name| node(&container, name)).collect();
    for name in &names {
        report.add_node(name, "/");
    }
    drop((nodes, container));
    report.send();
    deaths.check_graph(&watcher).expect("the context lives");
    assert_eq!(deaths.take(), names.iter().map(|name| format!("/{name}")).collect::<Vec<_>>());
}

#[test]
fn the_end_of_ros2_launch_is_no_death_of_the_robot() {
    let domain = domain();
    let watcher = context(domain);
    let mut deaths = Deaths::default();
    deaths.check_graph(&watcher).expect("the context lives");
    for (name, is_death) in [("launch_ros_4711", false), ("launch_ros_monitor", true)] {
        let mut report = FailureReport::new(&watcher);
        report.add_node(name, "/");
        report.send();
        deaths.check_graph(&watcher).expect("the context lives");
        assert_eq!(deaths.since().is_some(), is_death, "{name}");
    }
}
