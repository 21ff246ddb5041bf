//! Reads hand-written settings: variables, and TOML files with tolerant names and keywords and helpful errors.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

const MAX_FILE_BYTES: u64 = 1 << 20;

/// The value of an environment variable, unless it is unset or empty.
pub fn value(name: &str) -> Option<String> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

/// Reads a hand-written file, which has to be UTF-8. Some editors save UTF-16 or a legacy code page.
///
/// # Errors
/// The file cannot be read. If it is too large or not UTF-8, the kind is `InvalidData`, and the message says what to do.
pub fn read_text(path: &Path) -> io::Result<String> {
    let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidData, message);
    let mut bytes = Vec::new();
    if File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(invalid(format!("it has more than {MAX_FILE_BYTES} bytes; name another file")));
    }
    String::from_utf8(bytes).map_err(|error| {
        let (bytes, at) = (error.as_bytes(), error.utf8_error().valid_up_to());
        invalid(format!("line {}: the byte {:#04x} is not UTF-8; save it as UTF-8", line_at(bytes, at), bytes[at]))
    })
}

/// The message for an error in `text`. It names a character of the line that is not printable ASCII, because a pasted
/// curly quote or no-break space looks right in toml's own message.
pub fn toml_error(text: &str, error: &toml::de::Error) -> String {
    let mut message = error.to_string().trim_end().to_owned();
    let line = error.span().and_then(|span| text.lines().nth(line_at(text.as_bytes(), span.start) - 1));
    let mut characters = line.unwrap_or_default().chars().take_while(|character| *character != '#');
    if let Some(odd) = characters.find(|character| !matches!(character, '\t' | ' '..='~' | '\u{feff}')) {
        message += &format!(
            "\nthis line has the character U+{:04X}; type it in plain ASCII, and save the file as UTF-8",
            u32::from(odd)
        );
    }
    message
}

pub(super) fn line_at(text: &[u8], at: usize) -> usize {
    1 + text[..at].iter().filter(|byte| **byte == b'\n').count()
}

/// What a valid name of a topic or node looks like.
pub(super) const NAME_RULE: &str = "names have letters, digits and _, separated by /, and no part begins with a digit";

/// As `rmw_validate_full_topic_name`, but the first slash may be missing.
pub(super) fn is_name_of_topic(name: &str) -> bool {
    let allowed = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_part = |part: &str| part.chars().all(allowed) && part.starts_with(|c: char| !c.is_ascii_digit());
    name.trim_prefix('/').split('/').all(is_part)
}

/// Reads the name of a topic or node, and adds its first slash if that is missing.
///
/// # Errors
/// No topic or node of ROS can have this name.
pub fn full_name<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let given = String::deserialize(from)?;
    if !is_name_of_topic(&given) {
        return Err(D::Error::custom(format!("{given:?} is not the name of a topic or node: {NAME_RULE}")));
    }
    Ok(format!("/{}", given.trim_start_matches('/')))
}

/// Parses one of these keywords, ignoring case and accepting `_` for `-`.
pub(super) fn word<'de, T: Copy, D: Deserializer<'de>>(key: &str, words: &[(&str, T)], from: D) -> Result<T, D::Error> {
    let given = String::deserialize(from)?;
    let plain = given.to_ascii_lowercase().replace('_', "-");
    if let Some((_, meaning)) = words.iter().find(|(word, _)| *word == plain) {
        return Ok(*meaning);
    }
    let choices: Vec<String> = words.iter().map(|(word, _)| format!("\"{word}\"")).collect();
    Err(D::Error::custom(format!("{key} = \"{given}\": give {}", choices.join(" or "))))
}
