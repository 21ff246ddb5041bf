//! `shoal echo`: prints the messages of a topic as YAML or JSON.
//!
//! The command joins the domain as a hidden node. Its subscription is compatible with every QoS profile, reads latched
//! messages, and never makes a publisher wait.

use crate::diagnosis::cause::similar_names::closest;
use crate::format::{count, plain};
use crate::problem::Problem;
use crate::ros2_compat::{CompatArgs, CompatOption, CompatTable, no_effect};
use crate::seconds::seconds;
use crate::waiting::{Awaited, DelayedExplanation};
use crate::{contents, place};
use shoal_bags::{DecodeError, Decoder, full_topic};
use shoal_client::{FirstMessages, FoundPublisher, Tap, TapOptions, ending_signals};
use shoal_rmw::action_names::{self, FEEDBACK};
use shoal_rmw::tools::{Start, kept};
use shoal_rmw::{
    Context, ContextOptions, Durability, EventKind, GuardCondition, Kind, Node, Reliability, Subscription,
    TOPIC_NAME_MAX, TypeHash, TypeInfo, Waitable, graph, wait,
};
use signal_hook::iterator::Signals;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How many messages may wait while the output is slow, in addition to the latched messages.
const QUEUE: u32 = 100;
/// The maximum queue depth. The subscription to a journal from `SHOAL_CONFIG` always has this depth.
const MAX_QUEUE: u32 = 1 << 16;

#[derive(clap::Args)]
pub struct Options {
    /// The topic, such as /scan
    topic: String,
    #[arg(hide = true)]
    message_type: Option<String>,
    /// Print one message and end. Of a publisher's latched messages, that is the oldest
    #[arg(long)]
    once: bool,
    /// End with status 1 when no message has come for this many seconds
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    timeout: Option<Duration>,
    /// Print a line of JSON for each message. NaN and infinity become the strings "nan", "inf" and "-inf"
    #[arg(long)]
    json: bool,
    /// Leave out the messages that were latched before the start
    #[arg(long)]
    no_latched: bool,
    #[command(flatten)]
    contents: contents::Options,
    #[command(flatten)]
    ros2_options: CompatArgs<Ros2Options>,
}

/// Options of `ros2 topic echo`.
struct Ros2Options;

impl CompatTable for Ros2Options {
    const OPTIONS: &'static [CompatOption] = &[
        CompatOption::no_effect("qos-profile", 1..=1, ANY_QOS),
        CompatOption::no_effect("qos-reliability", 1..=1, ANY_QOS),
        CompatOption::no_effect("qos-history", 1..=1, ANY_QOS),
        CompatOption::no_effect("qos-depth", 1..=1, ANY_QOS),
        CompatOption::no_effect("qos-durability", 1..=1, "latched messages are printed, unless you give --no-latched"),
        CompatOption::refused("csv", 0..=0, "use --json, and convert its lines with a program such as jq"),
        CompatOption::refused("filter", 1..=1, "use --json, and select its lines with a program such as jq"),
        CompatOption::refused("no-str", 0..=0, "use --truncate-length"),
    ];
}

const ANY_QOS: &str = "the subscription is compatible with every publisher";

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    options.ros2_options.check()?;
    if let Some(name) = &options.message_type {
        no_effect(&plain(name), "the type is that of each publisher");
    }
    let topic = full_topic(&options.topic);
    let is_word = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !topic.split('/').skip(1).all(is_word) {
        return Err(Problem::Usage(format!("'{topic}' is not a topic name; `shoal ls` lists the topics")));
    }
    if topic.len() > TOPIC_NAME_MAX {
        return Err(Problem::Usage(format!(
            "a topic name has at most {TOPIC_NAME_MAX} characters, not {}",
            topic.len()
        )));
    }
    let context = Context::new(ContextOptions::of_tool(place.joinable()?)?)?;
    let name = format!("_shoal_echo_{}", std::process::id());
    let node = Node::new(&context, &name, "/")?;
    let awaited = Awaited::Message { topic: topic.clone(), node: name };
    // A publisher that starts later keeps its first messages until this process has subscribed.
    let first_messages = FirstMessages::keep_for(&node, Some(&[&topic]))?;
    let mut echo = Echo { options, node, topic, first_messages, inputs: BTreeMap::new(), reported_losses: 0 };
    let result = echo.run(awaited.explain_later(place.location()?, place.domain())?);
    echo.report_losses();
    drop(echo);
    context.shutdown()?;
    result
}

type Type = (String, TypeHash);

struct Echo<'a> {
    options: &'a Options,
    node: Arc<Node>,
    topic: String,
    first_messages: FirstMessages,
    /// Each type that was seen on the topic. `None`: the type cannot be decoded.
    inputs: BTreeMap<Type, Option<Input>>,
    reported_losses: u64,
}

/// The subscriptions and the decoder for one message type.
struct Input {
    tap: Tap,
    decoder: Decoder,
    has_checked_journal: bool,
}

impl Input {
    /// Takes the next message of one of the tap's subscriptions. Returns false if there is none.
    fn take(&mut self, index: usize, buffer: &mut Vec<u8>) -> Result<bool, Problem> {
        let Some((_, origin)) = self.tap.take(index, buffer)? else { return Ok(false) };
        if origin.is_journaled && origin.is_history && !self.has_checked_journal {
            self.has_checked_journal = true;
            warn_of_long_journal(&self.tap.subscriptions()[index])?;
        }
        Ok(true)
    }
}

/// Warns if older messages of a journal may have been skipped: a subscription starts at most `depth` messages before
/// the journal's end, and does not count older ones as lost. Call this after taking the first message.
fn warn_of_long_journal(subscription: &Subscription) -> Result<(), Problem> {
    let depth = subscription.qos().depth;
    let unread: u64 = subscription.bounds().lag()?.iter().map(|lag| lag.messages).sum();
    if unread + 1 >= u64::from(depth) {
        eprintln!(
            "the journal may have older messages than the newest {depth}; `shoal tail --decode` with its folder prints \
             all of them"
        );
    }
    Ok(())
}

impl Echo<'_> {
    /// Prints messages until stopped. `explanation` tells the user why nothing arrives; the first message cancels it.
    fn run(&mut self, explanation: DelayedExplanation) -> Result<(), Problem> {
        let mut explanation = Some(explanation);
        let stop = GuardCondition::new(self.node.context());
        let is_stopped = stop_on_signals(&stop)?;
        if !self.options.no_latched {
            self.subscribe_to_journals()?;
        }
        self.subscribe(if self.options.no_latched { Start::Now } else { Start::Latched })?;
        if self.inputs.is_empty() {
            self.report_waiting()?;
        }
        let mut last_message = Instant::now();
        let mut buffer = Vec::new();
        while !is_stopped.load(Ordering::Relaxed) {
            if self.print_pending(&mut buffer)? {
                explanation = None;
                if self.options.once {
                    return Ok(());
                }
                last_message = Instant::now();
            }
            self.report_losses();
            let left = self.options.timeout.map(|timeout| timeout.saturating_sub(last_message.elapsed()));
            if left == Some(Duration::ZERO) {
                if let Some(explanation) = explanation {
                    explanation.explain_now();
                }
                return Err(Problem::TimedOut("`shoal why` with the same topic reports the reason"));
            }
            self.wait(&stop, left)?;
        }
        Ok(())
    }

    /// Prints the next message of each subscription, or only one message with `--once`. Returns true if it printed any.
    fn print_pending(&mut self, buffer: &mut Vec<u8>) -> Result<bool, Problem> {
        let mut has_printed = false;
        for input in self.inputs.values_mut().flatten() {
            for index in 0..input.tap.subscriptions().len() {
                buffer.clear();
                if (has_printed && self.options.once) || !input.take(index, buffer)? {
                    continue;
                }
                match self.options.contents.render(&input.decoder, buffer, self.options.json) {
                    Ok(text) => {
                        writeln!(std::io::stdout(), "{text}{}", if self.options.json { "" } else { "\n---" })?;
                        has_printed = true;
                    }
                    Err(reason) if self.options.once => return Err(Problem::Usage(reason)),
                    Err(reason) => eprintln!("{}", plain(&reason)),
                }
            }
        }
        Ok(has_printed)
    }

    /// Waits for a message, a loss, a signal or a change of the graph, and subscribes to new types.
    fn wait(&mut self, stop: &GuardCondition, timeout: Option<Duration>) -> Result<(), Problem> {
        let mut items = vec![Waitable::Guard(self.node.graph_guard()), Waitable::Guard(stop)];
        let subscriptions = self.inputs.values().flatten().flat_map(|input| input.tap.subscriptions());
        items.extend(subscriptions.clone().map(|subscription| Waitable::Subscription(subscription)));
        // A bridge reports a loss without sending a message.
        let losses = subscriptions.map(|subscription| subscription.event(EventKind::MessageLost));
        items.extend(losses.clone().map(Waitable::Event));
        let mut ready = vec![false; items.len()];
        wait(self.node.context(), &items, &mut ready, timeout)?;
        for event in losses {
            event.take()?;
        }
        let has_graph_changed = ready[0];
        if has_graph_changed { self.subscribe(Start::Oldest) } else { Ok(()) }
    }

    fn publishers_by_type(&self) -> Result<BTreeMap<Type, Vec<FoundPublisher>>, Problem> {
        let mut by_type = BTreeMap::<Type, Vec<FoundPublisher>>::new();
        for publisher in self.first_messages.publishers()?.into_iter().filter(|it| it.detail.name == self.topic) {
            let ty = (publisher.detail.type_name.clone(), publisher.detail.type_hash);
            by_type.entry(ty).or_default().push(publisher);
        }
        Ok(by_type)
    }

    /// Subscribes to the types of the topic's journals in `SHOAL_CONFIG`. A type that cannot be decoded is no failure,
    /// because the next publisher may have another type.
    fn subscribe_to_journals(&mut self) -> Result<(), Problem> {
        let journals = self.node.context().journaled_topics().into_iter().filter(|journal| journal.name == self.topic);
        let types: BTreeSet<Type> = journals.map(|journal| (journal.ty.name, journal.ty.hash)).collect();
        for ty in types {
            match self.input(&ty, MAX_QUEUE, Start::Latched) {
                Ok(mut input) => {
                    input.tap.cover(&self.publishers_by_type()?.remove(&ty).unwrap_or_default())?;
                    self.inputs.insert(ty, Some(input));
                }
                Err(error) => eprintln!("{}", plain(&format!("a journal is left out: {error}"))),
            }
        }
        Ok(())
    }

    /// Subscribes to the publishers that are new on the topic. Fails if there are types and none can be decoded.
    fn subscribe(&mut self, start: Start) -> Result<(), Problem> {
        let mut errors = Vec::new();
        for (ty, publishers) in self.publishers_by_type()? {
            if !self.inputs.contains_key(&ty) {
                let input = match self.input(&ty, queue_depth(&publishers), start) {
                    Ok(input) => Some(input),
                    Err(error) => {
                        errors.push(error);
                        None
                    }
                };
                self.inputs.insert(ty.clone(), input);
            }
            if let Some(Some(input)) = self.inputs.get_mut(&ty) {
                input.tap.cover(&publishers)?;
            }
        }
        self.first_messages.release();
        let fatal = if self.inputs.values().all(Option::is_none) { errors.pop() } else { None };
        for error in &errors {
            eprintln!("{}", plain(&format!("some messages are left out: {error}")));
        }
        fatal.map_or(Ok(()), |error| Err(error.into()))
    }

    fn input(&self, (name, hash): &Type, depth: u32, start: Start) -> Result<Input, DecodeError> {
        let decoder = Decoder::installed(name, hash)?;
        self.options.contents.check(&decoder)?;
        let since = Some(self.first_messages.since());
        let options = TapOptions { start, since, depth, reliability: Reliability::Reliable };
        let ty = TypeInfo { name: name.clone(), hash: *hash, fixed_size: None, loanable_size: None };
        Ok(Input { tap: Tap::new(&self.node, &self.topic, ty, options), decoder, has_checked_journal: false })
    }

    fn report_waiting(&self) -> Result<(), Problem> {
        let hint = self.hint()?.map(|hint| format!("; {hint}")).unwrap_or_default();
        eprintln!("{}", plain(&format!("waiting for a publisher of {}{hint}", self.topic)));
        Ok(())
    }

    /// What the user may have meant by a name that has no publisher.
    fn hint(&self) -> Result<Option<String>, Problem> {
        let (context, topic) = (self.node.context(), &self.topic);
        let topics = graph::topic_names_and_types(context)?;
        let names = || topics.iter().map(|(name, _)| name.as_str());
        let feedback = action_names::join(topic, FEEDBACK);
        if names().any(|name| name == feedback) {
            return Ok(Some(format!("it is an action, whose feedback is on {feedback}")));
        }
        if !graph::endpoints(context, Kind::Service, topic)?.is_empty() {
            return Ok(Some("it is a service".into()));
        }
        let field = names().find_map(|name| Some((name, topic.strip_prefix(name)?.strip_prefix('/')?)));
        let field = field.map(|(name, rest)| format!("for a field, write {name} --field {}", rest.replace('/', ".")));
        Ok(closest(topic, names()).map(|(name, _)| format!("did you mean {name}?")).or(field))
    }

    /// Reports new losses on standard error, so that standard output has only messages, even with `--json`.
    fn report_losses(&mut self) {
        let total: u64 = self.inputs.values().flatten().map(|input| input.tap.lost()).sum();
        let new = total.saturating_sub(self.reported_losses);
        self.reported_losses = total;
        if new > 0 {
            let lost = count(new as usize, "message");
            eprintln!("{lost} skipped: the output or a bridge is slower than the topic, or shared memory is short");
        }
    }
}

fn queue_depth(publishers: &[FoundPublisher]) -> u32 {
    let offers = publishers.iter().map(|publisher| publisher.detail.qos);
    let latched = offers.filter(|qos| qos.durability == Durability::TransientLocal);
    latched.fold(QUEUE, |sum, qos| sum.saturating_add(kept(qos.history, qos.depth))).min(MAX_QUEUE)
}

/// The first signal sets the returned flag and triggers `stop`, so that the node leaves the domain cleanly. A second
/// signal ends the process, because the main thread may be blocked on its output.
fn stop_on_signals(stop: &Arc<GuardCondition>) -> std::io::Result<Arc<AtomicBool>> {
    let mut signals = Signals::new(ending_signals())?;
    let is_stopped = Arc::new(AtomicBool::new(false));
    let (stop, flag) = (Arc::downgrade(stop), Arc::clone(&is_stopped));
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever() {
            if flag.swap(true, Ordering::Relaxed) {
                let _ = signal_hook::low_level::emulate_default_handler(signal);
            }
            if let Some(stop) = stop.upgrade() {
                stop.trigger();
            }
        }
    })?;
    Ok(is_stopped)
}
