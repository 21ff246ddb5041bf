//! The way of a topic's data through the nodes before it, with the time at each hop.

use super::cause::topic::Topic;
use super::observe::{Endpoint, Host, CLOCK, TF_TYPE};
use super::timing::Response;
use super::usual::is_usual;
use shoal_registry::Kind;

/// One node on the way. All times are in ns.
pub struct Hop<'a> {
    /// The node's subscription and publisher.
    pub input: Endpoint<'a>,
    pub output: Endpoint<'a>,
    /// From the publish of the input to its take.
    pub in_queue: u64,
    /// From that take to the publish of the output.
    pub in_node: u64,
    /// False: the output was not seen to come from the input's callback. The input is only the node's newest one.
    pub is_in_callback: bool,
}

impl Hop<'_> {
    pub fn total(&self) -> u64 {
        self.in_queue.saturating_add(self.in_node)
    }
}

/// The hops that lead to the busiest publisher of a topic, from the source on. The way begins at a publisher without
/// an input, or one that is remote or runs on an older release.
pub fn hops<'a>(host: &'a Host, senders: &[Endpoint<'a>]) -> Vec<Hop<'a>> {
    let mut hops: Vec<Hop<'a>> = Vec::new();
    let mut next = busiest(senders);
    while let Some(hop) = next.and_then(hop_to) {
        // In a control loop, the way comes back.
        if hops.iter().chain([&hop]).any(|known| known.output.detail.name == hop.input.detail.name) {
            break;
        }
        next = busiest(&Topic::of(host, hop.input).pairing(hop.input).senders);
        hops.push(hop);
    }
    hops.reverse();
    hops
}

fn busiest<'a>(senders: &[Endpoint<'a>]) -> Option<Endpoint<'a>> {
    let publishers = senders.iter().filter(|end| end.detail.kind == Kind::Publisher && end.sent().per_second > 0.0);
    publishers.max_by(|a, b| a.sent().per_second.total_cmp(&b.sent().per_second)).copied()
}

fn hop_to(output: Endpoint<'_>) -> Option<Hop<'_>> {
    let is_data =
        |end: &Endpoint<'_>| !is_usual(&end.detail.name) && end.detail.name != CLOCK && end.detail.type_name != TF_TYPE;
    let of_process = output.domain.all(Kind::Subscription).filter(|end| end.detail.ctx_id == output.detail.ctx_id);
    let inputs: Vec<Endpoint<'_>> = of_process.filter(is_data).collect();
    let response = |is_wanted: &dyn Fn(&Endpoint<'_>) -> bool| {
        output
            .timing()?
            .response(output.subject(), |slot| inputs.iter().any(|it| it.subject() == slot && is_wanted(it)))
    };
    let in_callback = response(&|_| true).filter(|response| response.is_in_callback);
    // A timer does not respond to a map that came long ago, or to a topic on which its own node sends heartbeats.
    let is_stream = |input: &Endpoint<'_>| {
        let mut publishers = input.domain.endpoints(Kind::Publisher, &input.detail.name);
        let is_own = |end: &Endpoint<'_>| end.detail.node == output.detail.node;
        is_own(input) && input.received().taken > 0 && !publishers.any(|publisher| is_own(&publisher))
    };
    let of_same_type = || response(&|input| is_stream(input) && input.detail.type_name == output.detail.type_name);
    let Response { input, delay, is_in_callback } =
        in_callback.or_else(of_same_type).or_else(|| response(&is_stream))?;
    let input = *inputs.iter().find(|end| end.subject() == input)?;
    Some(Hop { input, output, in_queue: input.received().age?, in_node: delay, is_in_callback })
}
