//! Answers to the plugin, which starts `shoal record` and `shoal tail` for programs in C and C++.
//!
//! A frame is a byte for its kind, the length of its body in eight bytes, and the body. Numbers are little endian.
//! `ffi/src/captures` reads them.
//! - `o`: the name of an outcome
//! - `e`: the text of an error
//! - `m`: a message: log time (8 bytes), publish time (8), sequence number (4), topic and type with a NUL each, data

use shoal_capture::Message;
use std::io::{Result, Write};

/// Checks the version of the frames that the plugin wants.
pub fn version(text: &str) -> std::result::Result<u8, &'static str> {
    (text == "1").then_some(1).ok_or("the plugin and `shoal` are of different versions; install both from one package")
}

/// Writes the last frame of an answer: the name of an outcome, or an error.
pub fn end(out: &mut impl Write, answer: std::result::Result<&str, String>) -> Result<()> {
    match answer {
        Ok(outcome) => frame(out, b'o', &[outcome.as_bytes()])?,
        Err(error) => frame(out, b'e', &[error.as_bytes()])?,
    }
    out.flush()
}

pub fn message(out: &mut impl Write, message: &Message<'_>) -> Result<()> {
    let type_name = message.channel.schema.as_ref().map_or("", |schema| &schema.name);
    let [topic, type_name] = [&message.channel.topic, type_name].map(|name| name.replace('\0', "\u{fffd}") + "\0");
    let [logged, published] = [message.log_time, message.publish_time].map(u64::to_le_bytes);
    let sequence = message.sequence.to_le_bytes();
    frame(out, b'm', &[&logged, &published, &sequence, topic.as_bytes(), type_name.as_bytes(), &message.data])
}

fn frame(out: &mut impl Write, kind: u8, parts: &[&[u8]]) -> Result<()> {
    out.write_all(&[kind])?;
    out.write_all(&parts.iter().map(|part| part.len() as u64).sum::<u64>().to_le_bytes())?;
    parts.iter().try_for_each(|part| out.write_all(part))
}
