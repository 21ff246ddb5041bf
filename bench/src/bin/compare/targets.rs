//! The targets that rmw_shoal has to meet. Most are ratios between medians of the same run.

use shoal_bench_harness::target::Target;

use crate::contender::ICEORYX2;
use crate::executors::{RATES, SLEEPING_CPU};
use crate::figures::{BASELINE, CPU, Figures, LATENCY, TAIL};
use crate::work::SIZES;

/// The name of the RMW under test.
const OWN: &str = "shoal";
const FAST_DDS: &str = "fastrtps";
const UNIX_SOCKET: &str = "unix_socket";
const CYCLONE: &str = "cyclonedds";

struct Checks<'a> {
    figures: &'a Figures,
    targets: Vec<Target>,
}

impl Checks<'_> {
    fn own(&self, row: &str, figure: &str) -> Option<f64> {
        self.figures.median(row, OWN, figure)
    }

    fn target(&mut self, row: &str, text: String, measured: Option<f64>, limit: f64, at_least: bool) {
        self.targets.push(Target { row: row.into(), text, measured, limit, at_least, baseline: None });
    }

    /// Adds a target: rmw_shoal's result divided by `to` must be at most `limit`. The row's baseline is divided by `to`
    /// too.
    fn ratio(&mut self, row: &str, figure: &str, text: String, to: Option<f64>, limit: f64) {
        let over = |value: Option<f64>| value.zip(to).map(|(value, to)| value / to);
        // The baseline of a round-trip latency is the figure "carry": a futex round trip that copies the payload.
        let baseline = if figure == "p50" { "carry" } else { figure };
        let (measured, baseline) = (over(self.own(row, figure)), over(self.figures.median(row, BASELINE, baseline)));
        self.targets.push(Target { row: row.into(), text, measured, limit, at_least: false, baseline });
    }

    /// Adds a target for rmw_shoal's result divided by the result of the RMW `peer`.
    fn peer(&mut self, row: &str, figure: &str, peer: &str, limit: f64) {
        self.ratio(row, figure, format!("{figure} / {peer}"), self.figures.median(row, peer, figure), limit);
    }

    /// Adds a target for rmw_shoal's result divided by the same figure of the baseline.
    fn baseline(&mut self, row: &str, figure: &str, limit: f64) {
        let baseline = self.figures.median(row, BASELINE, figure);
        let measured = self.own(row, figure).zip(baseline).map(|(own, baseline)| own / baseline);
        self.target(row, format!("{figure} / baseline"), measured, limit, false);
    }

    /// Adds a target for the median latency divided by the sum of a futex round trip (`fx`) and `copies` memcpys
    /// (`mc`).
    fn parts(&mut self, row: &str, copies: f64, limit: f64) {
        let baseline = |figure| self.figures.median(row, BASELINE, figure);
        let parts = baseline("fx").zip(baseline("mc")).map(|(fx, mc)| fx + copies * mc);
        let text = if copies > 0.0 { format!("p50 / (fx + {copies} mc)") } else { "p50 / fx".into() };
        self.ratio(row, "p50", text, parts, limit);
    }

    /// Adds a target for rmw_shoal's throughput divided by the best throughput of the other RMWs.
    fn rate(&mut self, row: &str, peers: &[&str], limit: f64) {
        let best = peers.iter().filter_map(|peer| self.figures.median(row, peer, "sink rate")).max_by(f64::total_cmp);
        let measured = self.own(row, "sink rate").zip(best).map(|(own, its)| own / its);
        self.target(row, format!("received per second / best of {}", peers.join(", ")), measured, limit, true);
    }

    fn forwarding(&mut self) {
        for rate in RATES {
            let row = format!("forward-{rate}hz");
            self.ratio(&row, CPU, format!("{CPU} / without polling"), self.own(&row, SLEEPING_CPU), 1.3);
            let peers = self.figures.contenders(&row).into_iter().filter(|contender| !contender.starts_with(OWN));
            let best = peers.filter_map(|peer| self.figures.median(&row, peer, CPU)).min_by(f64::total_cmp);
            self.ratio(&row, CPU, format!("{CPU} / best peer"), best, 1.0);
        }
    }

    fn headline(&mut self) {
        for row in ["robot-64-100hz", "robot-64-100hz-to-8"] {
            for figure in [LATENCY, CPU] {
                self.baseline(row, figure, 1.2);
                self.peer(row, figure, ICEORYX2, 1.0);
            }
        }
        self.baseline("robot-1m-30hz", LATENCY, 0.7);
        self.baseline("robot-6m-30hz", LATENCY, 0.6);
        self.baseline("robot-6m-30hz", CPU, 1.15);
        for row in ["tail-20", "tail-100", "tail-200"] {
            for peer in [ICEORYX2, "fastrtps-tuned", "cyclonedds-tuned"] {
                self.peer(row, TAIL, peer, 1.0);
            }
        }
        self.peer("poll-64", LATENCY, ICEORYX2, 1.0);
        self.peer("poll-loaned-64", LATENCY, ICEORYX2, 1.5);
        self.peer("poll-loaned-8m", LATENCY, ICEORYX2, 1.5);
    }

    fn round_trips(&mut self) {
        for row in ["rtt-64", "rtt-1k"] {
            self.parts(row, 0.0, 1.4);
            self.peer(row, "p50", UNIX_SOCKET, 0.6);
            self.peer(row, "p50", FAST_DDS, 0.25);
            let jitter = self.own(row, "p99").zip(self.own(row, "p50")).map(|(p99, p50)| p99 / p50);
            self.target(row, "p99 / p50".into(), jitter, 2.5, false);
        }
        for row in ["rtt-16k", "rtt-64k", "rtt-256k"] {
            self.parts(row, 4.0, 1.5);
            self.peer(row, "p50", UNIX_SOCKET, 0.7);
            self.peer(row, "p50", FAST_DDS, 0.25);
        }
        for (row, of_baseline, of_peers) in [("rtt-1m", 2.0, 0.4), ("rtt-8m", 1.3, 0.75)] {
            self.parts(row, 4.0, of_baseline);
            self.peer(row, "p50", UNIX_SOCKET, of_peers);
            self.peer(row, "p50", FAST_DDS, of_peers);
        }
        for (name, _) in &SIZES[1..] {
            let row = format!("loan-{name}");
            let flat = self.own(&row, "p50").zip(self.own("loan-64", "p50")).map(|(own, small)| own / small);
            self.target(&row, "p50 / p50 of loan-64".into(), flat, 1.2, false);
        }
    }

    fn streams(&mut self) {
        self.rate("stream-64-keep-all", &[UNIX_SOCKET, FAST_DDS, CYCLONE], 8.0);
        let lossless = self.own("stream-64-keep-all", "delivered of sent");
        self.target("stream-64-keep-all", "delivered of sent".into(), lossless, 1.0, true);
        self.peer("stream-64-keep-last", "source cpu per message", UNIX_SOCKET, 0.4);
        self.peer("stream-64-keep-last", "source cpu per message", FAST_DDS, 0.1);
        self.rate("stream-1m", &[FAST_DDS], 3.0);
        self.peer("fan-out-8", "source cpu per message", UNIX_SOCKET, 0.3);
        self.peer("fan-out-8", "sink p50", UNIX_SOCKET, 0.7);
        self.peer("fan-in-32", "sink cpu per message", UNIX_SOCKET, 0.5);
    }

    /// Adds the targets for zero-copy images.
    fn images(&mut self) {
        // Compare with two small images: one that uses the zero-copy API, and one that is copied into its ring slot.
        for short in ["image-64", "image-64-copied"] {
            for row in ["image-64k", "image-1m", "image-8m", "image-32m"] {
                self.ratio(row, "p50", format!("p50 / p50 of {short}"), self.own(short, "p50"), 1.2);
            }
        }
        self.ratio("cloud-8m", "p50", "p50 / p50 of cloud-64".into(), self.own("cloud-64", "p50"), 1.2);
        let payload_file_size = self.figures.median("image-copied-in", BASELINE, "carry");
        self.ratio(
            "image-copied-in",
            "p50",
            "p50 / (fx + 2 copies into shared memory)".into(),
            payload_file_size,
            1.15,
        );
        let (cost, copied) = ("sink cpu per message", self.own("cloud-fan-copied", "sink cpu per message"));
        self.ratio("cloud-fan", cost, format!("{cost} / cloud-fan-copied"), copied, 0.05);
        let copies = self.own("cloud-held", "copies");
        // Less than one copy means that the memory could not be measured.
        let off = copies.map(|copies| (copies - 1.0).abs());
        self.target("cloud-held", "copies in the system, beside one".into(), off, 0.1, false);
    }

    /// Adds the targets for zero-copy images in rclpy: relative to receiving with Fast DDS, and relative to one memcpy.
    fn rclpy_images(&mut self) {
        let (row, events, cost) = ("rclpy-in-place", "rclpy-events-in-place", "sink cpu per message");
        // The ratio of the events executor includes the gain from that executor itself.
        for (in_place, copied) in [(row, "rclpy-images"), (events, "rclpy-images"), (events, "rclpy-events-images")] {
            self.ratio(
                in_place,
                cost,
                format!("{cost} / {FAST_DDS} {copied}"),
                self.figures.median(copied, FAST_DDS, cost),
                0.02,
            );
        }
        let cost = "source cpu per call";
        for (text, copy) in [("a memcpy at that rate", cost), ("mc", "mc")] {
            self.ratio(row, cost, format!("{cost} / {text}"), self.figures.median(row, BASELINE, copy), 1.3);
        }
    }

    /// Adds the targets for images between nodes that use only the standard ROS API.
    fn unmodified_nodes(&mut self) {
        let (row, cost) = ("rclcpp-images", "sink cpu per message");
        self.peer("rclpy-images", cost, FAST_DDS, 0.25);
        self.peer(row, cost, FAST_DDS, 0.35);
        self.ratio(row, "source publish p99", "publish p99 / p50".into(), self.own(row, "source publish p50"), 2.0);
    }

    fn others(&mut self) {
        self.peer("late-join", "p50", UNIX_SOCKET, 0.5);
        self.peer("late-join", "p50", FAST_DDS, 0.05);
        self.peer("service", "p50", FAST_DDS, 0.5);
        self.peer("service", "p50", UNIX_SOCKET, 0.8);
        self.peer("bring-up-50", "wall s", UNIX_SOCKET, 0.8);
        self.peer("bring-up-50", "cpu s", UNIX_SOCKET, 0.5);
        self.peer("bring-up-50", "pss MiB", UNIX_SOCKET, 0.75);
        let fewest = self.figures.rounds("bring-up-100", OWN, "complete").iter().copied().min_by(f64::total_cmp);
        let rounds = self.figures.rounds("bring-up-100", OWN, "complete").len();
        self.target("bring-up-100", format!("complete, the fewest of {rounds} runs"), fewest, 100.0, true);
        let wakes = self.figures.rounds("idle", OWN, "wake-ups").iter().copied().max_by(f64::total_cmp);
        let seconds = self.own("idle", "seconds").unwrap_or(0.0);
        self.target("idle", format!("wake-ups in {seconds} s"), wakes, 0.0, false);
    }
}

/// All targets, in the order of the rows.
pub fn check(figures: &Figures) -> Vec<Target> {
    let mut checks = Checks { figures, targets: Vec::new() };
    checks.forwarding();
    checks.headline();
    checks.round_trips();
    checks.streams();
    checks.images();
    checks.rclpy_images();
    checks.unmodified_nodes();
    checks.others();
    checks.targets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_compares_medians_with_the_baseline_and_with_the_peers() {
        let mut figures = Figures::default();
        for (contender, figure, value) in [
            (OWN, "p50", 20.0),
            (OWN, "p99", 60.0),
            (UNIX_SOCKET, "p50", 40.0),
            (BASELINE, "fx", 10.0),
            (BASELINE, "mc", 1.0),
        ] {
            figures.add("rtt-64", contender, figure, value);
        }
        let targets = check(&figures);
        let met = |text: &str| {
            targets.iter().find(|target| target.row == "rtt-64" && target.text == text).map(Target::is_met)
        };
        assert_eq!(met("p50 / fx"), Some(Some(false)));
        assert_eq!(met("p50 / unix_socket"), Some(Some(true)));
        assert_eq!(met("p99 / p50"), Some(Some(false)));
        assert_eq!(met("p50 / fastrtps"), Some(None));
    }

    #[test]
    fn a_target_that_the_baseline_misses_too_is_marked() {
        let mut figures = Figures::default();
        for (contender, figure, value) in
            [(OWN, "p50", 60.0), (UNIX_SOCKET, "p50", 100.0), (FAST_DDS, "p50", 140.0), (BASELINE, "carry", 50.0)]
        {
            figures.add("rtt-1m", contender, figure, value);
        }
        let targets = check(&figures);
        let line = |text: &str| {
            targets
                .iter()
                .find(|target| target.row == "rtt-1m" && target.text == text)
                .and_then(Target::line)
                .expect("a line")
        };
        assert!(line("p50 / unix_socket").starts_with("BASELINE") && line("p50 / unix_socket").contains("ours 1.20×"));
        assert!(line("p50 / fastrtps").starts_with("NOT MET"), "the baseline would meet it");
    }

    #[test]
    fn a_rate_is_compared_with_the_best_peer() {
        let mut figures = Figures::default();
        for (contender, value) in [(OWN, 900.0), (UNIX_SOCKET, 100.0), (FAST_DDS, 150.0)] {
            figures.add("stream-64-keep-all", contender, "sink rate", value);
        }
        let targets = check(&figures);
        let target = targets.iter().find(|target| target.row == "stream-64-keep-all").expect("a target");
        assert_eq!((target.measured, target.is_met()), (Some(6.0), Some(false)));
    }
}
