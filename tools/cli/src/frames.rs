//! The protocol by which `shoal record` and `shoal tail` answer a program in C, C++ or Python that has started them.
//!
//! The program passes `--frames=2` right after the command, writes commands as lines to the standard input, and reads
//! frames from the standard output. The standard error carries no results. The clients are `ffi/src/captures` and
//! `python/shoal/captures.py`.
//!
//! A frame is one byte for its kind, the length of its body in eight bytes, and the body. Numbers are little endian.
//! - `m`: a message: log time (8 bytes), publish time (8), sequence number (4), topic and type with a NUL each, data
//! - `o`: the end of an answer: the name of an outcome
//! - `e`: the end of an answer: the text of an error
//! - `c`: the last frame after success: warnings, one per line
//! - `f`: the last frame after a failure: the reason, and then the warnings
//!
//! Output that ends without `c` or `f` means that the process was killed. The exit status cannot show that, because a
//! program that ignores SIGCHLD gets no status.

use crate::format::plain;
use parking_lot::Mutex;
use shoal_bags::Message;
use std::io::{Result, Write, stderr, stdout};

/// The warnings for the last frame. They are not sent at once, because the client reads only while it waits for an
/// answer, and a full pipe would block the recorder.
static WARNINGS: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Parses the version of the protocol that the client asks for.
pub fn version(text: &str) -> std::result::Result<u8, &'static str> {
    let version = text.parse().ok().filter(|version| *version == 2);
    version.ok_or("the plugin and `shoal` are of different versions; install both from one package")
}

/// Whether a client expects a last frame. This does not use the parsed options, because parsing may be what failed.
pub fn has_client() -> bool {
    std::env::args_os().nth(2).is_some_and(|argument| argument == "--frames=2")
}

/// Prints a line on the standard error, or keeps the line for the client's last frame. A closed terminal is ignored.
pub fn warn(text: &str) {
    if has_client() {
        WARNINGS.lock().push(plain(text).into_owned());
    } else {
        let _ = writeln!(stderr(), "{}", plain(text));
    }
}

/// Writes the last frame. A client that has gone is ignored.
pub fn finish(result: std::result::Result<(), String>) {
    let kind = if result.is_ok() { b'c' } else { b'f' };
    let mut lines = Vec::from_iter(result.err());
    lines.append(&mut WARNINGS.lock());
    let text = lines.join("\n");
    let mut out = stdout().lock();
    let _ = frame(&mut out, kind, &[text.as_bytes()]).and_then(|()| out.flush());
}

/// Writes the end of an answer: the name of an outcome, or an error.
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
