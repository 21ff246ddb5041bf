//! Finds the first field in which two decoded messages differ.

use crate::format::Shortening;
use shoal_capture::{full_topic, FieldPath, PathStep, Value};
use std::cell::Cell;
use std::str::FromStr;

/// How many characters of two long strings are shown, around their first difference.
const EXCERPT: usize = 60;

/// A field that `--ignore` names.
#[derive(Clone)]
pub struct IgnoredField {
    /// The argument, for messages.
    pub argument: String,
    /// `None`: the field is ignored in all topics.
    topic: Option<String>,
    /// The argument began with `*.`, so the field may be at any depth.
    is_anywhere: bool,
    names: Vec<String>,
}

impl FromStr for IgnoredField {
    type Err = String;

    fn from_str(argument: &str) -> Result<IgnoredField, String> {
        let (topic, field) = argument.split_once(':').map_or((None, argument), |(topic, field)| (Some(topic), field));
        let name = |step| match step {
            PathStep::Field(name) => Ok(name),
            PathStep::Index(_) => Err("leave out the index: the field is ignored in all elements of an array"),
        };
        let path: FieldPath = field.strip_prefix("*.").unwrap_or(field).parse()?;
        let names = path.0.into_iter().map(name).collect::<Result<_, _>>()?;
        let (topic, is_anywhere) = (topic.map(full_topic), field.starts_with("*."));
        Ok(IgnoredField { argument: argument.to_owned(), topic, is_anywhere, names })
    }
}

impl IgnoredField {
    fn matches(&self, topic: &str, names: &[&str]) -> bool {
        let start = if self.is_anywhere { names.len().saturating_sub(self.names.len()) } else { 0 };
        self.topic.as_ref().is_none_or(|only| only == topic) && names[start..] == self.names[..]
    }
}

/// A field that differs, with its value in each bag.
pub struct FieldDifference {
    pub path: FieldPath,
    pub values: [String; 2],
}

impl FieldDifference {
    fn new(values: [String; 2]) -> FieldDifference {
        FieldDifference { path: FieldPath::default(), values }
    }

    fn inside(mut self, step: PathStep) -> FieldDifference {
        self.path.0.insert(0, step);
        self
    }
}

/// The rules by which messages are compared.
pub struct Comparison {
    /// Each ignored field, and whether a compared message has had that field.
    ignored: Vec<(IgnoredField, Cell<bool>)>,
    /// The largest difference between two floats that still count as equal.
    tolerance: f64,
    /// Whether any floats were compared.
    has_met_floats: Cell<bool>,
}

impl Comparison {
    pub fn new(ignored: &[IgnoredField], tolerance: f64) -> Comparison {
        let ignored = ignored.iter().map(|field| (field.clone(), Cell::new(false))).collect();
        Comparison { ignored, tolerance, has_met_floats: Cell::new(false) }
    }

    /// Whether the user has given a tolerance, and no float was compared so far.
    pub fn has_unused_tolerance(&self) -> bool {
        self.tolerance > 0.0 && !self.has_met_floats.get()
    }

    /// The ignored fields that no compared message has had so far.
    pub fn unused(&self) -> impl Iterator<Item = &IgnoredField> {
        self.ignored.iter().filter(|(_, is_used)| !is_used.get()).map(|(field, _)| field)
    }

    pub fn first_difference(&self, topic: &str, a: &Value<'_>, b: &Value<'_>) -> Option<FieldDifference> {
        self.compare(topic, &mut Vec::new(), a, b)
    }

    /// `names` leads from the message to `a` and `b`, without indices.
    fn compare<'a>(
        &self,
        topic: &str,
        names: &mut Vec<&'a str>,
        a: &Value<'a>,
        b: &Value<'a>,
    ) -> Option<FieldDifference> {
        if matches!(a, Value::Float(_)) || matches!(a, Value::Array(array) if array.has_floats()) {
            self.has_met_floats.set(true);
        }
        let is_equal = match (a, b) {
            (Value::Message(a), Value::Message(b)) => return self.compare_fields(topic, names, a, b),
            (Value::Array(a), Value::Array(b)) if a.has_same_bytes(b) => true,
            (Value::Array(a), Value::Array(b)) => {
                let in_element = a.iter().zip(b.iter()).enumerate().find_map(|(index, (a, b))| {
                    Some(self.compare(topic, names, &a, &b)?.inside(PathStep::Index(index)))
                });
                let lengths = || FieldDifference::new([a, b].map(|array| format!("length {}", array.len())));
                return in_element.or_else(|| (a.len() != b.len()).then(lengths));
            }
            (Value::Text(a), Value::Text(b)) => return (a != b).then(|| FieldDifference::new(excerpts(a, b))),
            (Value::Float(a), Value::Float(b)) => a == b || a.is_nan() && b.is_nan() || (a - b).abs() <= self.tolerance,
            (Value::Integer(a), Value::Integer(b)) => a == b,
            (Value::Bool(a), Value::Bool(b)) => a == b,
            _ => false,
        };
        (!is_equal).then(|| FieldDifference::new([a, b].map(|value| Shortening::NONE.inline(value))))
    }

    /// Fields are paired by name, because the two bags may have different versions of a type.
    fn compare_fields<'a>(
        &self,
        topic: &str,
        names: &mut Vec<&'a str>,
        a: &[(&'a str, Value<'a>)],
        b: &[(&'a str, Value<'a>)],
    ) -> Option<FieldDifference> {
        let only_in_b = b.iter().filter(|(name, _)| a.iter().all(|(other, _)| other != name));
        a.iter().chain(only_in_b).find_map(|(name, _)| {
            names.push(name);
            let difference =
                match [a, b].map(|fields| fields.iter().find(|(other, _)| other == name)) {
                    _ if self.is_ignored(topic, names) => None,
                    [Some((_, a)), Some((_, b))] => self.compare(topic, names, a, b),
                    fields => Some(FieldDifference::new(fields.map(|field| {
                        field.map_or("(no such field)".into(), |(_, value)| Shortening::NONE.inline(value))
                    }))),
                };
            names.pop();
            Some(difference?.inside(PathStep::Field((*name).to_owned())))
        })
    }

    fn is_ignored(&self, topic: &str, names: &[&str]) -> bool {
        let matching = self.ignored.iter().filter(|(field, _)| field.matches(topic, names));
        matching.inspect(|(_, is_used)| is_used.set(true)).count() > 0
    }
}

/// Two different strings, each cut to the part around the first difference.
fn excerpts(a: &[u8], b: &[u8]) -> [String; 2] {
    let [a, b] = [a, b].map(String::from_utf8_lossy);
    let start = a.chars().zip(b.chars()).take_while(|(a, b)| a == b).count().saturating_sub(EXCERPT / 2);
    [a, b].map(|text| {
        let rest: String = if start > 0 { "..." } else { "" }.chars().chain(text.chars().skip(start)).collect();
        Shortening { max_length: EXCERPT, ..Shortening::NONE }.inline(&Value::Text(rest.into_bytes().into()))
    })
}
