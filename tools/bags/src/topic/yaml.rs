//! Parses YAML files of other programs into a tree that can be edited and written back.
//!
//! Aliases and merge keys are resolved up to a size limit, so a short text cannot take much memory.

use std::collections::HashMap;
use std::fmt::Write;
use std::io::Read;
use std::path::Path;
use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;

const MAX_FILE_BYTES: u64 = 64 << 20;

const MAX_NESTING: usize = 32;

/// The most bytes that anchors and aliases may copy in one text.
const MAX_COPIED_BYTES: usize = 16 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Node {
    /// An unquoted scalar. Other YAML parsers may read it as a number or as null.
    Plain(String),
    /// A scalar that is a string.
    Text(String),
    List(Vec<Node>),
    /// The entries in file order. Each key appears once.
    Map(Vec<(String, Node)>),
}

static NOTHING: Node = Node::Plain(String::new());

pub(crate) struct Document {
    pub(crate) root: Node,
    /// The keys that a map has twice. Here the last value wins, but some YAML parsers reject such a text.
    pub(crate) repeated_keys: Vec<String>,
}

/// Reads a file as UTF-8, or as the UTF-16 that its byte order mark names. Other bytes, such as those of a comment in
/// Latin-1, become U+FFFD.
pub(crate) fn read_text(path: &Path) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    if std::fs::File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(std::io::Error::other("it is longer than 64 MB"));
    }
    Ok(encoding_rs::UTF_8.decode(&bytes).0.into_owned())
}

/// Parses a text with one document. The error says what is wrong.
pub(crate) fn parse(text: &str) -> Result<Document, String> {
    let mut all = parse_all(text)?;
    let last = all.pop().unwrap_or_else(|| Document { root: NOTHING.clone(), repeated_keys: Vec::new() });
    if !all.is_empty() {
        return Err("it has several documents; keep one".into());
    }
    Ok(last)
}

/// The documents of a text, without the empty ones.
pub(crate) fn parse_all(text: &str) -> Result<Vec<Document>, String> {
    let parser = Parser::new_from_str(text);
    let mut builder = TreeBuilder { parser, anchors: HashMap::new(), copied: 0, repeated_keys: Vec::new() };
    let mut all = Vec::new();
    loop {
        match builder.event()? {
            Event::StreamEnd => return Ok(all),
            Event::StreamStart | Event::DocumentStart | Event::DocumentEnd => {}
            event => match builder.node(event, 0)? {
                node if node.is_nothing() => {}
                root => all.push(Document { root, repeated_keys: std::mem::take(&mut builder.repeated_keys) }),
            },
        }
    }
}

struct TreeBuilder<'a> {
    parser: Parser<std::str::Chars<'a>>,
    anchors: HashMap<usize, Node>,
    copied: usize,
    repeated_keys: Vec<String>,
}

impl TreeBuilder<'_> {
    fn event(&mut self) -> Result<Event, String> {
        self.parser.next_token().map(|(event, _)| event).map_err(|error| error.to_string())
    }

    /// The value that begins with this event.
    fn node(&mut self, event: Event, depth: usize) -> Result<Node, String> {
        if depth > MAX_NESTING {
            return Err(format!("it is nested deeper than {MAX_NESTING} levels"));
        }
        let (node, anchor) = match event {
            Event::Scalar(text, TScalarStyle::Plain, anchor, _) => (Node::Plain(text), anchor),
            Event::Scalar(text, _, anchor, _) => (Node::Text(text), anchor),
            Event::SequenceStart(anchor, _) => (Node::List(self.items(depth)?), anchor),
            Event::MappingStart(anchor, _) => (self.map(depth)?, anchor),
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).ok_or("an alias refers to a value that contains it")?.clone();
                return self.count_copy(&node).map(|()| node);
            }
            _ => return Err("a value is missing".into()),
        };
        if anchor != 0 {
            self.count_copy(&node)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn count_copy(&mut self, node: &Node) -> Result<(), String> {
        self.copied += node.size();
        if self.copied > MAX_COPIED_BYTES {
            return Err("its aliases repeat more than 16 MB".into());
        }
        Ok(())
    }

    /// The values up to the end of a list or map.
    fn items(&mut self, depth: usize) -> Result<Vec<Node>, String> {
        let mut items = Vec::new();
        loop {
            match self.event()? {
                Event::SequenceEnd | Event::MappingEnd => return Ok(items),
                event => items.push(self.node(event, depth + 1)?),
            }
        }
    }

    fn map(&mut self, depth: usize) -> Result<Node, String> {
        let (mut entries, mut merged, mut places) = (Vec::new(), Vec::new(), HashMap::new());
        let mut items = self.items(depth)?.into_iter();
        while let (Some(key), Some(value)) = (items.next(), items.next()) {
            match (key, value) {
                (Node::Plain(key), Node::List(maps)) if key == "<<" => merged.extend(maps),
                (Node::Plain(key), map @ Node::Map(_)) if key == "<<" => merged.push(map),
                (key, value) => match *places.entry(key.text().to_owned()).or_insert(entries.len()) {
                    at if at == entries.len() => entries.push((key.text().to_owned(), value)),
                    at => {
                        entries[at].1 = value;
                        self.repeated_keys.push(key.text().to_owned());
                    }
                },
            }
        }
        // The map's own keys take precedence over merged keys.
        let merged = merged.iter().flat_map(Node::entries);
        entries.extend(merged.filter(|(key, _)| places.insert(key.clone(), 0).is_none()).cloned());
        Ok(Node::Map(entries))
    }
}

impl Node {
    pub(crate) fn number(number: u64) -> Node {
        Node::Plain(number.to_string())
    }

    pub(crate) fn map<const N: usize>(entries: [(&str, Node); N]) -> Node {
        Node::Map(entries.map(|(key, value)| (key.to_owned(), value)).into())
    }

    /// Whether the value is missing or null.
    pub(crate) fn is_nothing(&self) -> bool {
        matches!(self, Node::Plain(text) if matches!(&**text, "" | "~" | "null"))
    }

    /// The text of a scalar; empty for other values.
    pub(crate) fn text(&self) -> &str {
        match self {
            Node::Plain(text) | Node::Text(text) => text,
            _ => "",
        }
    }

    /// The items of a list; none for other values.
    pub(crate) fn items(&self) -> &[Node] {
        match self {
            Node::List(items) => items,
            _ => &[],
        }
    }

    /// The entries of a map; none for other values.
    pub(crate) fn entries(&self) -> &[(String, Node)] {
        match self {
            Node::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The value of a key, or [nothing](Self::is_nothing).
    pub(crate) fn at(&self, key: &str) -> &Node {
        self.entries().iter().find(|(known, _)| known == key).map_or(&NOTHING, |(_, value)| value)
    }

    /// Sets the value of a key. If this node is not a map, it is replaced by a map.
    pub(crate) fn set(&mut self, key: &str, value: Node) {
        let Node::Map(entries) = self else { return *self = Node::map([(key, value)]) };
        match entries.iter_mut().find(|(known, _)| known == key) {
            Some((_, known)) => *known = value,
            None => entries.push((key.to_owned(), value)),
        }
    }

    /// The bytes that the node and its children take in memory.
    fn size(&self) -> usize {
        let items = self.items().iter().map(Node::size);
        let entries = self.entries().iter().map(|(key, value)| key.len() + value.size());
        size_of::<Node>() + self.text().len() + items.chain(entries).sum::<usize>()
    }

    /// The text of a document with this value.
    pub(crate) fn document(&self) -> String {
        let mut out = String::new();
        self.write(&mut out, 0);
        out
    }

    /// Writes lines with this indentation. The first line is already indented.
    fn write(&self, out: &mut String, indent: usize) {
        for (number, item) in self.items().iter().enumerate() {
            let _ = write!(out, "{:1$}- ", "", if number == 0 { 0 } else { indent });
            item.write(out, indent + 2);
        }
        for (number, (key, value)) in self.entries().iter().enumerate() {
            let key = key_text(key);
            let _ = write!(out, "{:1$}{key}:", "", if number == 0 { 0 } else { indent });
            let _ = if value.items().is_empty() && value.entries().is_empty() {
                write!(out, " ")
            } else {
                write!(out, "\n{:1$}", "", indent + 2)
            };
            value.write(out, indent + 2);
        }
        let _ = match self {
            Node::Plain(text) if text.is_empty() => writeln!(out, "~"),
            Node::Plain(text) if !text.contains(char::is_control) => writeln!(out, "{text}"),
            Node::Plain(text) | Node::Text(text) => writeln!(out, "{}", quoted(text)),
            Node::List(items) if items.is_empty() => writeln!(out, "[]"),
            Node::Map(entries) if entries.is_empty() => writeln!(out, "{{}}"),
            Node::List(_) | Node::Map(_) => Ok(()),
        };
    }
}

/// Formats a key, with quotes unless every YAML parser would read it as a string.
fn key_text(key: &str) -> String {
    let is_word = key.starts_with(|c: char| c.is_ascii_lowercase()) && super::is_word(key);
    let is_value = matches!(key, "true" | "false" | "yes" | "no" | "on" | "off" | "null" | "y" | "n");
    if is_word && !is_value { key.to_owned() } else { quoted(key) }
}

/// Formats a string as a double-quoted YAML scalar on one line.
pub(crate) fn quoted(text: &str) -> String {
    let mut out = "\"".to_owned();
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            '\n' => out.push_str("\\n"),
            // YAML 1.1 takes the first two for line breaks, and forbids the next three.
            c if matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}') || c.is_control() => {
                let _ = write!(out, "\\u{:04x}", u32::from(c));
            }
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_quoted_so_that_each_stays_on_its_line() {
        assert_eq!(quoted("a\"b\\c\nd\te\u{85}ü"), r#""a\"b\\c\nd\u0009e\u0085ü""#);
        assert_eq!(quoted("\u{2028}\u{ffff}"), r#""\u2028\uffff""#);
    }

    #[test]
    fn a_document_that_is_written_again_has_the_same_values() {
        let text = "a:\n- b: 1\n  c: {d: 'x: y', e: [2, [3], []]}\n- &f \"4\"\n- *f\n\"no\": {}\n/g: |\n  h\n  i\n";
        let root = parse(text).expect("YAML").root;
        assert_eq!(root.at("a").items()[2], Node::Text("4".into()));
        assert_eq!(parse(&root.document()).expect("YAML").root, root);
    }

    #[test]
    fn deep_and_multiplied_texts_are_refused() {
        assert!(parse(&"[".repeat(100_000)).is_err() && parse(&"- ".repeat(100_000)).is_err());
        let laughs = (1..30).map(|n| format!("a{n}: &a{n} [{}]\n", format!("*a{},", n - 1).repeat(10)));
        let text = format!("a0: &a0 ha\n{}", laughs.collect::<String>());
        assert!(parse(&text).is_err_and(|error| error.contains("aliases repeat")));
    }
}
