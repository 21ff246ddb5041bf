//! The part of a storm that concerns the second host: what has to arrive there, and what has to come from there.

use crate::containers::{self, BRIDGED, Container};
use crate::engine::Engine;
use crate::judge::crossing::{Crossing, LastSamples, sent_by};
use crate::judge::droppable::Droppable;
use crate::problem::Result;
use shoal_test_support::{patience, slowed};
use std::time::{Duration, Instant};

/// How long to wait for something that must cross, while it makes progress.
const LIMIT: Duration = Duration::from_secs(300);
/// How often to read the records meanwhile.
const TICK: Duration = Duration::from_millis(500);

/// Whether this node is a bridge, or the node next to a bridge.
pub fn is_of_bridge(node: &str) -> bool {
    node.starts_with("envoy_") || node.starts_with("_shoal_bridge")
}

/// Waits until both hosts see exactly these nodes, apart from the bridges and the witness, which has no topic that
/// may cross. Returns the faults.
pub fn wait_for_graph(engine: &dyn Engine, nodes: &[String]) -> Result<Vec<String>> {
    let crosses = |node: &&String| !is_of_bridge(node) && !node.starts_with("witness_");
    wait(engine, |crossing| {
        let envoys = crossing.graph.iter().filter(|node| node.starts_with("envoy_")).count();
        let is_right =
            envoys == BRIDGED.len() && crossing.graph.iter().filter(crosses).eq(nodes.iter().filter(crosses));
        (!is_right).then(|| format!("sees {:?}", crossing.graph))
    })
}

/// Waits until everything that the live nodes have sent so far has reached the other host. Returns the faults.
pub fn wait_for_samples(engine: &dyn Engine) -> Result<Vec<String>> {
    let living = Crossing::of(&engine.written(BRIDGED[0].name)?).graph;
    let records = containers::talkers().chain(&BRIDGED).map(|container| engine.written(container.name));
    let sent = sent_by(&living, &records.collect::<Result<Vec<_>>>()?.join("\n"));
    wait(engine, |crossing| crossing.lacks(&sent))
}

fn wait(engine: &dyn Engine, missing: impl Fn(&Crossing) -> Option<String>) -> Result<Vec<String>> {
    let (begin, mut faults) = (Instant::now(), Vec::new());
    for container in &BRIDGED {
        let (mut missing_before, mut changed) = (String::new(), Instant::now());
        while let Some(what) = missing(&Crossing::of(&engine.written(container.name)?)) {
            if what != missing_before {
                missing_before = what;
                changed = Instant::now();
            }
            if changed.elapsed() > patience() || begin.elapsed() > slowed(LIMIT) {
                faults.push(format!("after {} s, {} {missing_before}", begin.elapsed().as_secs(), container.name));
                break;
            }
            std::thread::sleep(TICK);
        }
    }
    Ok(faults)
}

/// Checks the records of the containers with a bridge, prints how much has crossed, and returns the faults.
pub fn judge(written: &[(&Container, String)], droppable: &Droppable, sent: &LastSamples) -> Vec<String> {
    let mut faults = Vec::new();
    for ((Container { name, .. }, records), (_, of_other_host)) in written.iter().zip(written.iter().rev()) {
        let crossing = Crossing::allowing(records, droppable, &sent.beyond_budget(of_other_host));
        println!("{name} read {} samples of the other host", crossing.samples);
        faults.extend(crossing.faults.iter().map(|fault| format!("{name} {fault}")));
    }
    faults
}
