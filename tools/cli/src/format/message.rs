//! The fields of a message as YAML and as JSON. The YAML is that of `ros2 topic echo`, but has each array of numbers in
//! one line.

use super::escape::{is_control, plain_json};
use shoal_bags::{Array, Value};
use std::fmt::Write;

/// From this length on, an array of bytes is worth the table of [`write_bytes`].
const MANY_BYTES: usize = 4096;

/// Which parts of a message are left out.
#[derive(Clone, Copy)]
pub struct Shortening {
    /// The most elements of an array, and the most characters of a string. `...` marks the cut.
    pub max_length: usize,
    /// Print only the length of each array.
    pub hides_arrays: bool,
}

impl Shortening {
    pub const NONE: Shortening = Shortening { max_length: usize::MAX, hides_arrays: false };

    /// The value as lines of YAML. Each line ends with a line break.
    pub fn yaml(self, value: &Value<'_>) -> String {
        let mut out = String::new();
        self.write_yaml(&mut out, value, 0);
        out
    }

    /// Writes a value from the current position in the line. Its further lines are indented by `indent`.
    fn write_yaml(self, out: &mut String, value: &Value<'_>, indent: usize) {
        let begin_line = |out: &mut String, position| out.push_str(&" ".repeat(if position > 0 { indent } else { 0 }));
        match value {
            Value::Message(fields) if !fields.is_empty() => {
                for (position, (name, field)) in fields.iter().enumerate() {
                    begin_line(out, position);
                    // The elements of an array are not indented below their key.
                    let inner = if matches!(field, Value::Array(_)) { indent } else { indent + 2 };
                    let gap = if self.is_block(field) { format!("\n{:inner$}", "") } else { " ".into() };
                    let _ = write!(out, "{}:{gap}", yaml_text(name));
                    self.write_yaml(out, field, inner);
                }
            }
            Value::Array(array) if self.is_block(value) => {
                for (position, element) in array.iter().enumerate().take(self.max_length) {
                    begin_line(out, position);
                    out.push_str("- ");
                    self.write_yaml(out, &element, indent + 2);
                }
                if array.len() > self.max_length {
                    begin_line(out, self.max_length);
                    out.push_str("- '...'\n");
                }
            }
            Value::Array(array) if !self.hides_arrays => {
                self.write_list(out, array, ", ", "'...'", |out, number| self.write_inline(out, number));
                out.push('\n');
            }
            _ => {
                let _ = writeln!(out, "{}", self.inline(value));
            }
        }
    }

    /// Writes an array in brackets. `cut` stands for the elements that are left out.
    fn write_list(
        self,
        out: &mut String,
        array: &Array<'_>,
        separator: &str,
        cut: &str,
        write: impl Fn(&mut String, &Value<'_>),
    ) {
        out.push('[');
        if let Some(bytes) = array.unsigned_bytes().filter(|bytes| bytes.len().min(self.max_length) >= MANY_BYTES) {
            write_bytes(out, &bytes[..bytes.len().min(self.max_length)], separator);
        } else {
            for element in array.iter().take(self.max_length) {
                write(out, &element);
                out.push_str(separator);
            }
        }
        if array.len() > self.max_length {
            out.push_str(cut);
        } else if !array.is_empty() {
            out.truncate(out.len() - separator.len());
        }
        out.push(']');
    }

    /// Whether the value takes lines of its own.
    fn is_block(self, value: &Value<'_>) -> bool {
        match value {
            Value::Message(fields) => !fields.is_empty(),
            Value::Array(array) => !array.is_empty() && !array.has_numbers() && !self.hides_arrays,
            _ => false,
        }
    }

    fn write_inline(self, out: &mut String, value: &Value<'_>) {
        match value {
            Value::Integer(number) => out.push_str(itoa::Buffer::new().format(*number)),
            other => out.push_str(&self.inline(other)),
        }
    }

    /// The value as YAML in one line. An array or message that has content is only described.
    pub fn inline(self, value: &Value<'_>) -> String {
        match value {
            Value::Bool(is_true) => is_true.to_string(),
            Value::Integer(number) => number.to_string(),
            Value::Float(number) => yaml_float(*number),
            Value::Text(bytes) => yaml_text(&self.text(bytes)),
            Value::Array(array) if array.is_empty() => "[]".into(),
            Value::Array(array) => format!("'<length: {}>'", array.len()),
            Value::Message(fields) if fields.is_empty() => "{}".into(),
            Value::Message(_) => "'<message>'".into(),
        }
    }

    /// The value as one line of JSON. JSON has no numbers for NaN and infinity, so they become strings.
    pub fn json(self, value: &Value<'_>) -> String {
        let mut out = String::new();
        self.write_json(&mut out, value);
        out
    }

    fn write_json(self, out: &mut String, value: &Value<'_>) {
        let quoted = |text: String| plain_json(&text.into());
        match value {
            Value::Float(number) if !number.is_finite() => out.push_str(&quoted(number.to_string().to_lowercase())),
            Value::Text(bytes) => out.push_str(&quoted(self.text(bytes))),
            Value::Array(array) if self.hides_arrays => out.push_str(&quoted(format!("<length: {}>", array.len()))),
            Value::Array(array) => self.write_list(out, array, ",", "\"...\"", |out, it| self.write_json(out, it)),
            Value::Message(fields) => {
                out.push('{');
                for (position, (name, value)) in fields.iter().enumerate() {
                    out.push_str(if position > 0 { "," } else { "" });
                    out.push_str(&quoted((*name).into()));
                    out.push(':');
                    self.write_json(out, value);
                }
                out.push('}');
            }
            Value::Bool(_) | Value::Integer(_) | Value::Float(_) => self.write_inline(out, value),
        }
    }

    fn text(self, bytes: &[u8]) -> String {
        let text = String::from_utf8_lossy(bytes);
        match text.char_indices().nth(self.max_length) {
            Some((cut, _)) => format!("{}...", &text[..cut]),
            None => text.into_owned(),
        }
    }
}

/// Writes each byte as a number, followed by the separator. Copies of one size from a table are several times as fast as
/// formatting millions of bytes.
fn write_bytes(out: &mut String, bytes: &[u8], separator: &str) {
    const WIDTH: usize = 8;
    let entry = |byte| {
        let text = format!("{byte}{separator}");
        (format!("{text:WIDTH$}"), WIDTH - text.len())
    };
    let table: [_; 256] = std::array::from_fn(entry);
    for byte in bytes {
        let (padded, padding) = &table[usize::from(*byte)];
        out.push_str(&padded[..WIDTH]);
        out.truncate(out.len() - padding);
    }
}

/// Formats a float. YAML 1.1 reads a number with an exponent as a float only if it has a point and a signed exponent.
fn yaml_float(number: f64) -> String {
    let text = format!("{number:?}");
    match (text.as_str(), text.split_once('e')) {
        ("NaN", _) => ".nan".into(),
        ("inf" | "-inf", _) => text.replace("inf", ".inf"),
        (_, Some((digits, exponent))) => {
            let point = if digits.contains('.') { "" } else { ".0" };
            format!("{digits}{point}e{:+03}", exponent.parse::<i32>().unwrap_or(0))
        }
        _ => text,
    }
}

/// A string, in quotes if YAML would read it as something else. Control characters become escape sequences.
fn yaml_text(text: &str) -> String {
    const KEYWORDS: [&str; 7] = ["true", "false", "yes", "no", "on", "off", "null"];
    if text.contains(is_control) {
        let escape = |c| match c {
            '\n' => "\\n".into(),
            '\t' => "\\t".into(),
            '"' | '\\' => format!("\\{c}"),
            _ if is_control(c) => format!("\\u{:04X}", u32::from(c)),
            _ => c.to_string(),
        };
        return format!("\"{}\"", text.chars().map(escape).collect::<String>());
    }
    let is_plain = text.starts_with(|c: char| c.is_alphabetic() || c == '/' || c == '_')
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !text.contains(" #")
        && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(text));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', "''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_from_the_table_are_written_as_other_numbers_are() {
        let bytes: Vec<u8> = (0..=255).collect();
        let mut out = String::new();
        write_bytes(&mut out, &bytes, ", ");
        assert_eq!(out, bytes.iter().map(|byte| format!("{byte}, ")).collect::<String>());
    }

    #[test]
    fn numbers_and_strings_are_written_as_pyyaml_reads_them() {
        let floats = [1.0, 1e-5, -2.5e300, f64::NAN, f64::NEG_INFINITY].map(yaml_float);
        assert_eq!(floats, ["1.0", "1.0e-05", "-2.5e+300", ".nan", "-.inf"]);
        let texts = ["base_link", "", "12", "No", "a: b", "it's #1", "a\x1b[2J\n\"\u{202e}"].map(yaml_text);
        assert_eq!(texts, ["base_link", "''", "'12'", "'No'", "'a: b'", "'it''s #1'", r#""a\u001B[2J\n\"\u202E""#]);
    }
}
