//! `shoal tail`: prints the messages of a file or bag as they are written, and reports how the recording ended.
//!
//! With the hidden option `--frames`, it serves a parent program instead: [`serve`] reads the same way, but writes the
//! messages to a pipe in the binary format of `crate::frames`.

use crate::format::{bytes, count, plain, plain_json};
use crate::problem::Problem;
use crate::ros2_compat::no_effect;
use crate::seconds::seconds;
use crate::{contents, frames, parent};
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;
use shoal_bags::{Decoders, Feed, Message, Next, full_topic};
use shoal_client::command_line;
use shoal_rmw::Outcome;
use std::collections::HashMap;
use std::fs::File;
use std::io::{BufWriter, Write, stderr, stdin, stdout};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::{Duration, Instant};

#[derive(clap::Args)]
pub struct Options {
    /// An .mcap file or a bag, which may still be written; or anything else that `shoal play` takes
    #[arg(required = true)]
    file: Vec<PathBuf>,
    /// Print only messages of this topic. May be given several times
    #[arg(long, short, value_name = "TOPIC")]
    topic: Vec<String>,
    /// End when no message of the chosen topics has come for this many seconds
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    timeout: Option<Duration>,
    /// Print a line of JSON for each message, and a last line with the outcome
    #[arg(long)]
    json: bool,
    /// With --json: print also the bytes of each message, in base64
    #[arg(long, requires = "json")]
    data: bool,
    /// Print the fields of each message, too: as YAML, or with --json under the key "message"
    #[arg(long)]
    decode: bool,
    #[command(flatten)]
    contents: contents::Options,
    /// Answer a program in frames of this version
    #[arg(long, hide = true, value_parser = frames::version)]
    frames: Option<u8>,
}

impl Options {
    fn selects(&self, topic: &str) -> bool {
        self.topic.is_empty() || self.topic.iter().any(|wanted| is_named(topic, wanted))
    }
}

pub fn run(options: &Options) -> Result<(), Problem> {
    if options.frames.is_some() {
        parent::drop_inherited_state()?;
    }
    let mut out = stdout().lock();
    let mut reader = Feed::open(&options.file)?;
    if options.frames.is_some() {
        return serve(&mut reader, options);
    }
    if options.timeout.is_some() && !reader.follows() {
        no_effect("--timeout", "only one MCAP file or bag is followed, and this input is read as it is now");
    }
    let mut last_printed = Instant::now();
    let mut unseen_topics = options.topic.clone();
    let mut printer =
        MessagePrinter { options, decoders: Decoders::default(), errors: HashMap::new(), decoded: 0, undecodable: 0 };
    loop {
        let time_left = options.timeout.map(|timeout| timeout.saturating_sub(last_printed.elapsed()));
        let next = reader.next(time_left)?;
        print_warnings(reader.take_warnings());
        let outcome = match next {
            Next::Message(message) => {
                let topic = &message.channel.topic;
                if options.selects(topic) {
                    unseen_topics.retain(|wanted| !is_named(topic, wanted));
                    writeln!(out, "{}", printer.text(&message))?;
                    last_printed = Instant::now();
                }
                continue;
            }
            Next::Nothing(outcome) => outcome,
        };
        if options.json {
            writeln!(out, "{}", json!({ "outcome": name(outcome) }))?;
        }
        let file = command_line(options.file.iter().map(|file| file.display()));
        print_gaps(&reader, options);
        for topic in &unseen_topics {
            eprintln!("{}", plain(&format!("{file} has no message of {topic}; `shoal info {file}` lists its topics")));
        }
        return match outcome {
            Outcome::Broken => {
                let whole = count(reader.messages() as usize, "message");
                Err(Problem::NotClosed { path: file.into(), count: whole })
            }
            Outcome::TimedOut => Err(Problem::TimedOut(if reader.knows_its_writer() {
                "the recorder still runs"
            } else {
                "this file does not say whether its recorder still runs"
            })),
            _ if printer.decoded == 0 && !printer.errors.is_empty() => {
                Err(Problem::Usage("no message could be decoded, for the reasons above".into()))
            }
            _ if printer.undecodable > 0 => Err(Problem::NotAllDecoded(count(printer.undecodable, "message"))),
            _ => Ok(()),
        };
    }
}

/// Serves a parent program. After an initial "ready", each line on standard input is a request. The response has all
/// new messages of the file, followed by the reason why there are no more. This function never waits for messages: the
/// client polls, and applies backpressure by not reading.
fn serve(reader: &mut Feed, options: &Options) -> Result<(), Problem> {
    // Bypass `Stdout`, whose line buffering would scan each message for line breaks.
    let mut out = BufWriter::with_capacity(1 << 16, File::from(stdout().as_fd().try_clone_to_owned()?));
    frames::end(&mut out, Ok(name(Outcome::Ready)))?;
    let mut has_ended = false;
    for _ in stdin().lines().map_while(Result::ok) {
        let end = loop {
            match reader.try_next() {
                Ok(Next::Message(message)) if !options.selects(&message.channel.topic) => {}
                Ok(Next::Message(message)) => frames::message(&mut out, &message)?,
                Ok(Next::Nothing(outcome)) => break Ok(outcome),
                Err(error) => break Err(error.to_string()),
            }
        };
        print_warnings(reader.take_warnings());
        if !has_ended && matches!(end, Ok(Outcome::EndOfStream | Outcome::Broken)) {
            has_ended = true;
            print_gaps(reader, options);
        }
        frames::end(&mut out, end.map(name))?;
    }
    Ok(())
}

fn print_gaps(reader: &Feed, options: &Options) {
    print_warnings(reader.gaps(|topic| options.selects(topic)));
}

fn print_warnings(warnings: Vec<String>) {
    for warning in warnings {
        // A program that follows a bag may have closed its standard error.
        let _ = writeln!(stderr(), "{}", plain(&warning));
    }
}

/// Whether a topic has this name. The first slash may be left out.
fn is_named(topic: &str, name: &str) -> bool {
    full_topic(topic) == full_topic(name)
}

/// The name of an outcome in JSON and in frames.
pub fn name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Ready => "ready",
        Outcome::EndOfStream => "end_of_stream",
        Outcome::TimedOut => "timed_out",
        Outcome::Interrupted => "interrupted",
        Outcome::Broken => "broken",
        Outcome::EndOfDay => "end_of_day",
        Outcome::Shed => "shed",
    }
}

struct MessagePrinter<'a> {
    options: &'a Options,
    decoders: Decoders,
    /// The last reason why a message of each topic could not be decoded. A reason that repeats is reported once.
    errors: HashMap<String, String>,
    decoded: u64,
    /// How many messages have no definition, or do not fit it. A message that only lacks a field does not count.
    undecodable: usize,
}

impl MessagePrinter<'_> {
    fn text(&mut self, message: &Message<'static>) -> String {
        let Options { json, data, decode, ref contents, .. } = *self.options;
        let summary = if json { as_json(message, data) } else { line(message) };
        if !decode && !contents.is_given() {
            return summary;
        }
        // The fields are appended as text, because `serde_json` would sort them by name.
        let unclosed_object = if json { summary.strip_suffix('}') } else { None };
        match (self.fields(message), unclosed_object) {
            (fields, Some(object)) => format!("{object},\"message\":{}}}", fields.as_deref().unwrap_or("null")),
            (Some(fields), None) => format!("# {summary}\n{fields}\n---"),
            (None, None) => format!("# {summary}"),
        }
    }

    fn fields(&mut self, message: &Message<'static>) -> Option<String> {
        let decoder = self.decoders.get(&message.channel).map_err(ToString::to_string);
        let fields =
            decoder.clone().and_then(|decoder| self.options.contents.render(decoder, &message.data, self.options.json));
        if fields.is_ok() {
            self.decoded += 1;
        }
        if let Err(reason) = &fields {
            self.undecodable += usize::from(!decoder.is_ok_and(|decoder| decoder.decode(&message.data).is_ok()));
            let topic = &message.channel.topic;
            if self.errors.insert(topic.clone(), reason.clone()).as_ref() != Some(reason) {
                eprintln!("{}", plain(&format!("{topic}: {reason}")));
            }
        }
        fields.ok()
    }
}

fn line(message: &Message<'_>) -> String {
    let received = i128::from(message.log_time);
    let time = Timestamp::from_nanosecond(received).unwrap_or_default().to_zoned_datetime(TimeZone::system());
    let type_name = message.channel.schema.as_ref().map_or("", |schema| &schema.name);
    let text = format!("{}   {type_name}   {}", message.channel.topic, bytes(message.data.len() as u64));
    format!("{}   {}", time.strftime("%H:%M:%S%.6f"), plain(&text))
}

fn as_json(message: &Message<'_>, with_data: bool) -> String {
    let mut value = json!({
        "topic": message.channel.topic,
        "type": message.channel.schema.as_ref().map_or("", |schema| &schema.name),
        "log_time": message.log_time,
        "publish_time": message.publish_time,
        "sequence": message.sequence,
        "bytes": message.data.len(),
    });
    if with_data {
        value["data"] = BASE64_STANDARD.encode(&message.data).into();
    }
    plain_json(&value)
}
