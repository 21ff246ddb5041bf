//! The limits that the first RMW has to meet, compared with the baseline, with other RMWs, and with fewer nodes.

use super::options::Client;
use super::outcome::Outcome;
use shoal_bench_harness::target::Target;

/// Up to this many nodes, the start-up cost per node must stay nearly constant.
const FEW: usize = 100;

struct Checks<'a> {
    all: &'a [Outcome],
    own: &'a str,
    targets: Vec<Target>,
}

/// All targets, for each number of nodes. `own` is the RMW to test. With `from_start`, times begin when the processes
/// start.
pub fn check(all: &[Outcome], own: &str, from_start: bool) -> Vec<Target> {
    let mut checks = Checks { all, own, targets: Vec::new() };
    for outcome in all.iter().filter(|o| o.rmw == own) {
        checks.alone(outcome);
        checks.against_peers(outcome);
        // The cost of events grows with the number of nodes. It is reported, but has no limit.
        if outcome.events_each == 0 {
            checks.against_fewer_nodes(outcome);
            if from_start {
                checks.against_baseline(outcome);
            }
        }
    }
    checks.targets
}

impl Checks<'_> {
    fn target(&mut self, of: &Outcome, text: impl Into<String>, measured: Option<f64>, limit: f64, at_least: bool) {
        let client = if of.client == Client::Rclpy { ", rclpy" } else { "" };
        let events = if of.events_each > 0 { ", events" } else { "" };
        let row = format!("{} nodes{client}{events}", of.nodes);
        self.targets.push(Target { row, text: text.into(), measured, limit, at_least, baseline: None });
    }

    fn alone(&mut self, o: &Outcome) {
        self.target(o, "share up", Some(o.up as f64 / o.nodes as f64), 1.0, true);
        self.target(o, "share delivered", o.load.and_then(|load| load.delivered()), 0.999, true);
        self.target(
            o,
            "share of parameter events delivered",
            o.events.map(|e| e.got as f64 / e.expected as f64),
            1.0,
            true,
        );
        self.target(o, "cores while idle", o.idle.map(|idle| idle.cores), 0.01, false);
        // When a node joins or leaves, only its two neighbours in the ring need to wake up.
        self.target(o, "wake-ups of others for one that comes or goes", o.wakeups_per_change, 2.0, false);
    }

    fn against_baseline(&mut self, o: &Outcome) {
        let Some(baseline) = self.all.iter().find(|f| f.is_baseline() && f.is_comparable_to(o)) else { return };
        let time = o.matched.then_some(o.seconds_matched / baseline.seconds_up);
        self.target(o, "time until all match / the floor's to start", time.or(Some(f64::INFINITY)), 1.5, false);
    }

    fn against_peers(&mut self, o: &Outcome) {
        let others = self.all.iter().filter(|p| !p.is_baseline() && p.rmw != self.own && p.is_comparable_to(o));
        for peer in others.collect::<Vec<_>>() {
            let ratio = |figure: fn(&Outcome) -> Option<f64>| Some(figure(o)? / figure(peer)?);
            let name = &peer.rmw;
            self.target(o, format!("cores under load / {name}"), ratio(|o| Some(o.load?.cores)), 1.0, false);
            self.target(o, format!("p99 / {name}"), ratio(|o| Some(o.load?.latency?.p99)), 1.0, false);
            self.target(o, format!("memory above the floor / {name}"), ratio(Outcome::above_baseline), 0.5, false);
        }
    }

    fn against_fewer_nodes(&mut self, o: &Outcome) {
        let few = self.all.iter().find(|p| p.rmw == o.rmw && p.nodes == FEW && p.is_like(o));
        if let Some(few) = few.filter(|_| o.nodes > FEW) {
            let ratio = o.cpu_per_node() / few.cpu_per_node();
            self.target(o, format!("CPU per node until all match / {FEW} nodes"), Some(ratio), 2.0, false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scale::outcome::{Quantiles, Steady};

    fn outcome(rmw: &str, nodes: usize, cpu: f64, p99: f64) -> Outcome {
        let latency = Some(Quantiles { p50: 1.0, p99, p999: p99 });
        let load = Some(Steady { cores: cpu, expected: 1000, got: 999, latency, ..Steady::default() });
        let (up, matched, seconds_up, seconds_matched, cpu_matched) = (nodes, true, 2.0, 2.0 * cpu, cpu * nodes as f64);
        Outcome {
            up,
            matched,
            seconds_up,
            seconds_matched,
            cpu_matched,
            load,
            ..Outcome::new(rmw, Client::Native, nodes, 0)
        }
    }

    #[test]
    fn the_first_rmw_is_compared_with_baseline_peers_and_fewer_nodes() {
        let baseline = outcome("floor", 1000, 1.0, 1.0);
        let all = [baseline, outcome("a", 100, 1.0, 5.0), outcome("a", 1000, 3.0, 5.0), outcome("b", 1000, 2.0, 10.0)];
        let targets = check(&all, "a", true);
        let found = |text: &str| {
            let target =
                targets.iter().find(|target| target.row == "1000 nodes" && target.text.starts_with(text)).expect(text);
            (target.measured, target.is_met())
        };
        assert_eq!(found("share delivered"), (Some(0.999), Some(true)));
        assert_eq!(found("time until all match"), (Some(3.0), Some(false)));
        assert_eq!(found("cores under load / b"), (Some(1.5), Some(false)));
        assert_eq!(found("p99 / b"), (Some(0.5), Some(true)));
        assert_eq!(found("CPU per node until all match"), (Some(3.0), Some(false)));
        assert_eq!(found("cores while idle"), (None, None));
    }
}
