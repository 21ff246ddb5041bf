//! Escapes text that comes from nodes or files, so that the text cannot control the terminal or reorder a line.

use serde_json::Value;
use shoal_bridge_core::json;
use std::borrow::Cow;

/// Whether a terminal or a browser would act on this character instead of showing it.
pub(super) fn is_control(c: char) -> bool {
    let reorders = matches!(c, '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}');
    c.is_control() || reorders || matches!(c, '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{fffe}' | '\u{ffff}')
}

/// The text with U+FFFD in place of each control character.
pub fn plain(text: &str) -> Cow<'_, str> {
    if text.contains(is_control) { text.replace(is_control, "\u{fffd}").into() } else { text.into() }
}

/// Works like [`plain`], but keeps line breaks and tabs.
pub fn plain_lines(text: &str) -> String {
    let line = |line: &str| line.split('\t').map(plain).collect::<Vec<_>>().join("\t");
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// One line of JSON that is safe to print: some terminals act on characters that JSON does not have to escape.
pub fn plain_json(value: &Value) -> String {
    json::escape(&value.to_string(), is_control)
}

/// Works like [`plain_json`], with one indented line for each value.
pub fn indented_json(value: &Value) -> String {
    json::escape(&format!("{value:#}"), is_control)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_shown_and_not_obeyed() {
        assert_eq!(plain("/a\x1b[2J\u{9b}1m\nb\u{202e}c"), "/a\u{fffd}[2J\u{fffd}1m\u{fffd}b\u{fffd}c");
        assert_eq!(plain("/ünïcödé"), "/ünïcödé");
    }

    #[test]
    fn json_keeps_every_character_and_is_safe_to_print() {
        let value = serde_json::json!({"name": "/a\x1b\u{9b}\u{202e}\"ü"});
        let line = plain_json(&value);
        assert!(!line.contains(is_control), "{line}");
        assert_eq!(serde_json::from_str::<Value>(&line).expect("JSON"), value);
    }
}
