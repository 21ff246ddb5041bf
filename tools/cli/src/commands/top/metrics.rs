//! `shoal top --prometheus`: the counters of a domain in the text format of Prometheus.

use super::meter::{Meter, Reading};
use crate::diagnosis::names::is_builtin;
use crate::diagnosis::traffic::{TopicTraffic, Traffic};
use crate::place;
use crate::problem::Problem;
use prometheus::{CounterVec, GaugeVec, Opts, Registry, TextEncoder};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

/// Prints one measurement, or replaces `file` after each.
pub fn run(place: &place::Options, file: Option<&Path>, interval: Duration, is_once: bool) -> Result<(), Problem> {
    let mut meter = Meter::new(place)?;
    loop {
        let traffic = match meter.measure()? {
            Reading::Traffic(traffic) => Some(*traffic),
            Reading::NoDomain(_) => Some(Traffic { domain: place.domain().to_owned(), ..Traffic::default() }),
            Reading::First => None,
        };
        if let Some(traffic) = traffic {
            let text = text(&traffic).map_err(std::io::Error::other)?;
            let Some(file) = file else { return Ok(std::io::stdout().write_all(text.as_bytes())?) };
            replace(file, &text)
                .map_err(|error| Problem::Usage(format!("cannot write {}: {error}", file.display())))?;
            if is_once {
                return Ok(());
            }
        }
        meter.monitor.poll_for(interval);
    }
}

/// node_exporter never sees a part of the file, and ignores the temporary one because of its extension. If this process
/// dies in between, the next run overwrites the temporary file.
fn replace(file: &Path, text: &str) -> std::io::Result<()> {
    if file.metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(std::io::Error::other("it is not a regular file"));
    }
    let temporary = file.with_added_extension("tmp");
    std::fs::write(&temporary, text)?;
    std::fs::rename(&temporary, file)
}

struct Metrics(Registry);

impl Metrics {
    fn counter(&self, name: &str, help: &str, labels: &[&str]) -> prometheus::Result<CounterVec> {
        let counter = CounterVec::new(Opts::new(name, help), labels)?;
        self.0.register(Box::new(counter.clone()))?;
        Ok(counter)
    }

    fn gauge(&self, name: &str, help: &str, labels: &[&str]) -> prometheus::Result<GaugeVec> {
        let gauge = GaugeVec::new(Opts::new(name, help), labels)?;
        self.0.register(Box::new(gauge.clone()))?;
        Ok(gauge)
    }

    /// The endpoints that one node has on one name count together.
    fn add_endpoints<'a>(&self, all: impl Iterator<Item = (&'a str, &'a TopicTraffic)>) -> prometheus::Result<()> {
        let labels = ["kind", "name", "node"];
        let sent = self.counter("sent_messages_total", "Messages or requests that a node has sent.", &labels)?;
        let taken = self.counter("taken_messages_total", "Messages or requests that a node has taken.", &labels)?;
        let missed = self.counter("missed_messages_total", "Messages that a node has skipped or lost.", &labels)?;
        let lost = self.counter("lost_messages_total", "Missed messages that the QoS would have kept.", &labels)?;
        let size = self.gauge("message_size_bytes", "The size of a node's newest message.", &labels)?;
        let silence = self.gauge("silence_seconds", "The time since a node's newest message.", &labels)?;
        let age = self.gauge("message_age_seconds", "The mean time from the publish to a node's take.", &labels)?;
        let callback = self.gauge("callback_seconds", "The median duration of a node's callback.", &labels)?;
        let raise = |gauge: &GaugeVec, labels: &[&str], value: Option<f64>| {
            if let Some(value) = value {
                let gauge = gauge.with_label_values(labels);
                gauge.set(gauge.get().max(value));
            }
        };
        let seconds = |ns: u64| ns as f64 / 1e9;
        for (kind, topic) in all {
            for sender in &topic.senders {
                let labels = [kind, &topic.name, &sender.node];
                sent.with_label_values(&labels).inc_by(sender.total as f64);
                raise(&size, &labels, sender.size.map(f64::from));
                raise(&silence, &labels, sender.silence.map(seconds));
            }
            for receiver in &topic.receivers {
                let labels = [kind, &topic.name, &receiver.node];
                taken.with_label_values(&labels).inc_by(receiver.totals.taken.into());
                missed.with_label_values(&labels).inc_by(receiver.totals.missed.into());
                lost.with_label_values(&labels).inc_by(receiver.lost as f64);
                raise(&age, &labels, receiver.age.map(seconds));
                raise(&callback, &labels, receiver.callback.map(|it| seconds(it.median)));
            }
        }
        Ok(())
    }

    fn add_domain(&self, traffic: &Traffic) -> prometheus::Result<()> {
        let memory = self.gauge("shared_memory_bytes", "The shared memory of the domain.", &[])?;
        memory.with_label_values::<&str>(&[]).set(traffic.memory as f64);
        let problems = self.gauge("problems", "How many problems `shoal top` shows.", &[])?;
        problems.with_label_values::<&str>(&[]).set(traffic.findings.len() as f64);
        let nodes = self.gauge("nodes", "How many nodes with this name run.", &["node"])?;
        for node in traffic.contexts.iter().flat_map(|context| &context.nodes) {
            nodes.with_label_values(&[node]).inc();
        }
        let labels = ["bridge", "name", "direction"];
        let passed = self.counter("bridge_messages_total", "Messages that have crossed a bridge.", &labels)?;
        let bytes = self.counter("bridge_bytes_total", "The bytes of the messages that have crossed.", &labels)?;
        let dropped = self.counter("bridge_dropped_messages_total", "Messages that a bridge has dropped.", &labels)?;
        for bridge in &traffic.bridges {
            for topic in &bridge.topics {
                let labels = [bridge.kind(), &topic.name, &topic.direction];
                passed.with_label_values(&labels).inc_by(topic.traffic.messages as f64);
                bytes.with_label_values(&labels).inc_by(topic.traffic.bytes as f64);
                dropped.with_label_values(&labels).inc_by(topic.traffic.dropped as f64);
            }
        }
        Ok(())
    }
}

fn text(traffic: &Traffic) -> prometheus::Result<String> {
    let domain = [("domain".to_owned(), traffic.domain.clone())];
    let metrics = Metrics(Registry::new_custom(Some("shoal".into()), Some(domain.into()))?);
    metrics.add_domain(traffic)?;
    // Each node has seven services for its parameters and types, which hardly any client calls.
    let services = traffic.services.iter().filter(|service| !is_builtin(&service.name) || !service.senders.is_empty());
    metrics.add_endpoints(traffic.topics.iter().map(|it| ("topic", it)).chain(services.map(|it| ("service", it))))?;
    TextEncoder::new().encode_to_string(&metrics.0.gather())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::traffic::SenderTraffic;

    #[test]
    fn the_publishers_of_one_node_are_one_series_and_any_name_is_escaped() {
        let sender = |total| SenderTraffic { node: "/a".into(), total, ..SenderTraffic::default() };
        let name = "/b\"\\\n".into();
        let topics = vec![TopicTraffic { name, senders: vec![sender(2), sender(3)], ..TopicTraffic::default() }];
        let text = text(&Traffic { domain: "7".into(), topics, ..Traffic::default() }).expect("valid metrics");
        let series = Vec::from_iter(text.lines().filter(|line| line.starts_with("shoal_sent_")));
        assert_eq!(series, [r#"shoal_sent_messages_total{kind="topic",name="/b\"\\\n",node="/a",domain="7"} 5"#]);
    }
}
