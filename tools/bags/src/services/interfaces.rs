//! Provides the types of the package `rosbag2_interfaces`, and encodes and decodes their messages by field name.
//!
//! A client matches only a server with the same type hash. So shoal uses the installed version of each type, or Jazzy's
//! version if the package is not installed. Newer versions of rosbag2 have added fields, so the CDR layout is derived
//! from the type at run time. Response fields that shoal does not set are zero.

use crate::topic::installed;
use shoal_message::msg::parse_definition;
use shoal_message::{CDR_LITTLE_ENDIAN, CdrCursor, CdrWriter, Container, Element, PLACEHOLDER, Scalar, TypeModel};
use std::collections::BTreeMap;

/// The name, request fields and response fields of Jazzy's service types. The unlisted types have no fields.
const JAZZY: [(&str, &str, &str); 7] = [
    ("Burst", "uint64 num_messages", "uint64 actually_burst"),
    ("GetRate", "", "float64 rate"),
    ("IsPaused", "", "bool paused"),
    ("PlayNext", "", "bool success"),
    ("Seek", "builtin_interfaces/Time time", "bool success"),
    ("SetRate", "float64 rate", "bool success"),
    ("Snapshot", "", "bool success"),
];

const MAX_NESTING: usize = 8;

/// The type with this short name, such as `Pause`.
pub(super) fn model(short: &str) -> Option<TypeModel> {
    let name = format!("rosbag2_interfaces/srv/{short}");
    let (_, request, response) = JAZZY.into_iter().find(|(known, ..)| *known == short).unwrap_or_default();
    installed::installed_type(&name).or_else(|| service(&name, request, response))
}

/// The type of `/events/write_split`.
pub(crate) fn write_split_event() -> Option<TypeModel> {
    let name = "rosbag2_interfaces/msg/WriteSplitEvent";
    let jazzy = "string closed_file\nstring opened_file\nstring node_name";
    installed::installed_type(name).or_else(|| parse_definition(name, jazzy))
}

fn service(name: &str, request: &str, response: &str) -> Option<TypeModel> {
    let time = "MSG: builtin_interfaces/Time\nint32 sec\nuint32 nanosec";
    let message = |part, fields| parse_definition(&format!("{name}_{part}"), &format!("{fields}\n{time}"));
    Some(TypeModel::service(name, message("Request", request)?, message("Response", response)?))
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Value {
    /// An integer or a `bool`, zero-extended to 64 bits. For a sequence this is its length.
    Bits(u64),
    Float(f64),
    Text(String),
}

/// Values by the names of their fields, such as `time.sec`.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Fields(BTreeMap<String, Value>);

impl Fields {
    pub(crate) fn of(name: &str, value: Value) -> Fields {
        Fields([(name.to_owned(), value)].into())
    }

    pub(crate) fn with(mut self, name: &str, value: Value) -> Fields {
        self.0.insert(name.to_owned(), value);
        self
    }

    /// A response with the field `success`, and the reason if the request is refused.
    pub(crate) fn outcome(outcome: Result<(), String>) -> Fields {
        match outcome {
            Ok(()) => Fields::of("success", Value::Bits(1)),
            Err(reason) => {
                Fields([("return_code".into(), Value::Bits(1)), ("error_string".into(), Value::Text(reason))].into())
            }
        }
    }

    pub(crate) fn bits(&self, name: &str) -> u64 {
        match self.0.get(name) {
            Some(Value::Bits(bits)) => *bits,
            _ => 0,
        }
    }

    pub(crate) fn float(&self, name: &str) -> f64 {
        match self.0.get(name) {
            Some(Value::Float(number)) => *number,
            _ => 0.0,
        }
    }

    /// The name of a field that is set (not zero or empty) and is not listed in `known`.
    pub(super) fn other_than(&self, known: &[&str]) -> Option<&str> {
        let is_set = |value: &Value| ![Value::Bits(0), Value::Float(0.0), Value::Text(String::new())].contains(value);
        self.0.iter().find(|(name, value)| is_set(value) && !known.contains(&name.as_str())).map(|(name, _)| &**name)
    }
}

/// The fields of a message, with nested types flattened: each field's dotted name, and its scalar or `None` for a string.
pub(crate) struct Layout(Vec<(String, Option<Scalar>)>);

impl Layout {
    /// `None`: the type has an array, or an element type that no control service uses. A sequence is represented by its
    /// length.
    pub(crate) fn of(model: &TypeModel, type_name: &str) -> Option<Layout> {
        let mut layout = Layout(Vec::new());
        layout.add(model, type_name, "").map(|()| layout)
    }

    fn add(&mut self, model: &TypeModel, type_name: &str, prefix: &str) -> Option<()> {
        for field in model.fields(type_name) {
            let name = format!("{prefix}{}", field.name);
            match (field.ty.container, &field.ty.element) {
                (Container::Sequence { .. }, _) => self.0.push((name, Some(Scalar::Uint32))),
                (Container::Single, Element::Message(nested)) if name.matches('.').count() < MAX_NESTING => {
                    self.add(model, nested, &format!("{name}."))?;
                }
                (Container::Single, Element::Scalar(scalar)) if *scalar != Scalar::LongDouble => {
                    self.0.push((name, Some(*scalar)));
                }
                (Container::Single, Element::String { .. }) => self.0.push((name, None)),
                _ => return None,
            }
        }
        Some(())
    }

    /// Decodes a message. `None`: the message is too short, or is not plain CDR.
    pub(super) fn read(&self, message: &[u8]) -> Option<Fields> {
        let mut cursor = CdrCursor::of_message(message)?;
        let order = cursor.order();
        let mut fields = Fields::default();
        // rclcpp does not initialize the placeholder byte of an empty message, so that byte is ignored.
        for (name, scalar) in self.0.iter().filter(|(name, _)| name != PLACEHOLDER) {
            let value = match scalar {
                Some(Scalar::Float64) => Value::Float(f64::from_bits(order.bits(cursor.take(1, 8)?))),
                Some(scalar) => Value::Bits(order.bits(cursor.take(1, scalar.width())?)),
                None => Value::Text(String::from_utf8_lossy(cursor.string()?).into()),
            };
            fields.0.insert(name.clone(), value);
        }
        Some(fields)
    }

    /// Encodes `fields` as a CDR message with its encapsulation header.
    pub(crate) fn write(&self, fields: &Fields) -> Vec<u8> {
        let mut writer = CdrWriter::default();
        for (name, scalar) in &self.0 {
            match (scalar, fields.0.get(name)) {
                (None, Some(Value::Text(text))) => writer.string(text),
                (None, _) => writer.string(""),
                (Some(Scalar::Float64), _) => writer.bits(Scalar::Float64, fields.float(name).to_bits()),
                (Some(scalar), _) => writer.bits(*scalar, fields.bits(name)),
            }
        }
        [&CDR_LITTLE_ENDIAN[..], &writer.into_body()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_has_the_hash_that_ros_gives_it() {
        let trigger = service("std_srvs/srv/Trigger", "", "bool success\nstring message").expect("a type");
        let installed = "RIHS01_eeff2cd6fa5ad9d27cdf4dec64818317839b62f212a91e6b5304b634b2062c5f";
        assert_eq!(crate::topic::types::text(&trigger.hash()), installed);
    }
    use shoal_message::msg::parse_definition;

    #[test]
    fn fields_that_a_newer_type_adds_are_written_and_found() {
        let text =
            "bool success\na/T time\nstring error_string\nint32 return_code\nfloat64 rate\n===\nMSG: a/T\nint32 sec";
        let layout = Layout::of(&parse_definition("a/msg/B", text).expect("a type"), "a/msg/B").expect("a layout");
        let message = layout.write(&Fields::outcome(Err("no".into())));
        assert_eq!(message[4..24], [0, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, b'n', b'o', 0, 0, 1, 0, 0, 0]);
        assert_eq!(message.len(), 4 + 32, "the float is aligned");
        let read = layout.read(&message).expect("it is whole");
        assert_eq!(read.other_than(&["error_string"]), Some("return_code"));
        assert_eq!(read.other_than(&["error_string", "return_code"]), None);
        assert_eq!(layout.read(&message[..35]), None);
    }
}
