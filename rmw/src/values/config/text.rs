//! Helpers for hand-written TOML files: tolerant parsing of names and keywords, and helpful errors for wrong encodings.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// Checks that a TOML file is UTF-8, and returns it as text. Some editors save UTF-16 or a legacy code page.
///
/// # Errors
/// The bytes are not UTF-8. The message gives the line, and says what to do.
pub fn toml_text(bytes: &[u8]) -> Result<&str, String> {
    if bytes.contains(&0) {
        return Err("line 1: this is not UTF-8, but looks like UTF-16; save it as UTF-8".to_owned());
    }
    std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        format!("line {}: the byte {:#04x} is not UTF-8; save it as UTF-8", line_at(bytes, at), bytes[at])
    })
}

/// The message for an error in `text`. It points out a non-ASCII character in the line, such as a pasted curly quote.
pub fn toml_error(text: &str, error: &toml::de::Error) -> String {
    let mut message = error.to_string().trim_end().to_owned();
    let line = error.span().and_then(|span| text.lines().nth(line_at(text.as_bytes(), span.start) - 1));
    let mut characters = line.unwrap_or_default().chars().take_while(|character| *character != '#');
    if let Some(odd) = characters.find(|character| !character.is_ascii() && *character != '\u{feff}') {
        message += &format!("\nthis line has the character U+{:04X}; type it again in plain ASCII", u32::from(odd));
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
    name.strip_prefix('/').unwrap_or(name).split('/').all(is_part)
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
