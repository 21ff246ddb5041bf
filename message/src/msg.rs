//! Reads the text of `.msg` files.

use std::collections::BTreeMap;

use crate::field::{Container, Element, Field, FieldType, Scalar};
use crate::model::TypeModel;

/// Parses a definition as bags store it. `text` is the type's `.msg` file, followed by the files of the types that it
/// uses, each after a line of `=` and a line `MSG: NAME`. `None`: a used type is missing or malformed.
pub fn parse_definition(type_name: &str, text: &str) -> Option<TypeModel> {
    let mut files = BTreeMap::from([(type_name.to_owned(), Vec::new())]);
    let mut name = type_name.to_owned();
    for line in text.lines() {
        if let Some(next) = line.strip_prefix("MSG: ") {
            name = resolve(next.trim(), "");
            files.insert(name.clone(), Vec::new());
        } else if !line.starts_with("===") {
            files.get_mut(&name)?.push(line);
        }
    }
    TypeModel::collect(type_name, |name| parse_lines(name, files.get(name)?.iter().copied()))
}

/// The fields in the `.msg` file of the type `owner`. `None`: the file is malformed.
pub fn parse_fields(owner: &str, text: &str) -> Option<Vec<Field>> {
    parse_lines(owner, text.lines())
}

/// Normalizes a type name to the ROS 2 form, such as `std_msgs/msg/String`. Accepts the spellings of ROS 1, C++, Python
/// and DDS. Any other name is returned unchanged.
pub fn full_type_name(name: &str) -> String {
    let parts: Vec<_> = name.split(['/', ':', '.']).filter(|part| !part.is_empty()).collect();
    match parts[..] {
        [package, name] => format!("{package}/msg/{name}"),
        [package, kind @ ("msg" | "srv" | "action"), name] => format!("{package}/{kind}/{name}"),
        [package, kind, "dds_", name] => format!("{package}/{kind}/{}", name.strip_suffix('_').unwrap_or(name)),
        _ => name.to_owned(),
    }
}

fn parse_lines<'a>(owner: &str, lines: impl Iterator<Item = &'a str>) -> Option<Vec<Field>> {
    let mut fields = Vec::new();
    for line in lines {
        let line = line.split('#').next().unwrap_or_default().trim();
        // For service events, rosbag2 stores the whole `.srv` file, which is not the definition of the event type.
        if line == "---" {
            return None;
        }
        let Some((ty, rest)) = line.split_once(char::is_whitespace) else { continue };
        let name = rest.split_whitespace().next()?;
        let is_constant = name.contains('=') || rest.trim_start()[name.len()..].trim_start().starts_with('=');
        if !is_constant {
            fields.push(Field { name: name.to_owned(), ty: field_type(ty, owner)?, is_key: false });
        }
    }
    Some(fields)
}

fn field_type(text: &str, owner: &str) -> Option<FieldType> {
    let Some((name, count)) = text.strip_suffix(']').and_then(|array| array.split_once('[')) else {
        return Some(FieldType { element: element(text, owner)?, container: Container::Single });
    };
    let container = match count.strip_prefix("<=") {
        Some(bound) => Container::Sequence { bound: Some(bound.parse().ok()?) },
        None if count.is_empty() => Container::Sequence { bound: None },
        None => Container::Array(count.parse().ok()?),
    };
    Some(FieldType { element: element(name, owner)?, container })
}

fn element(text: &str, owner: &str) -> Option<Element> {
    let (name, bound) = match text.split_once("<=") {
        Some((name, bound)) => (name, Some(bound.parse().ok()?)),
        None => (text, None),
    };
    match name {
        "string" => Some(Element::String { bound }),
        "wstring" => Some(Element::WString { bound }),
        _ if bound.is_some() => None,
        _ => Some(scalar(name).map_or_else(|| Element::Message(resolve(name, owner)), Element::Scalar)),
    }
}

fn scalar(name: &str) -> Option<Scalar> {
    Some(match name {
        "int8" => Scalar::Int8,
        "uint8" | "char" => Scalar::Uint8,
        "int16" => Scalar::Int16,
        "uint16" => Scalar::Uint16,
        "int32" => Scalar::Int32,
        "uint32" => Scalar::Uint32,
        "int64" => Scalar::Int64,
        "uint64" => Scalar::Uint64,
        "float32" => Scalar::Float32,
        "float64" => Scalar::Float64,
        "bool" => Scalar::Bool,
        "byte" => Scalar::Byte,
        _ => return None,
    })
}

/// Expands a type name such as `Name` or `package/Name` that appears in the definition of the type `owner`.
fn resolve(name: &str, owner: &str) -> String {
    if name.contains('/') {
        return full_type_name(name);
    }
    format!("{}/msg/{name}", owner.split('/').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_have_the_hashes_that_ros_gives_them() {
        let clock =
            "# The time\nbuiltin_interfaces/Time clock\n====\nMSG: builtin_interfaces/Time\nint32 sec\nuint32 nanosec";
        for (name, text, hash) in [
            ("rosgraph_msgs/msg/Clock", clock, "692f7a66e93a3c83e71765d033b60349ba68023a8c689a79e48078bcb5c58564"),
            ("std_msgs/msg/Empty", "uint8 X=1\n", "20b625256f32d5dbc0d04fee44f43c41e51c70d3502f84b4a08e7a9c26a96312"),
            ("std_msgs/msg/String", "string data", "df668c740482bbd48fb39d76a70dfd4bd59db1288021743503259e948f6b1a18"),
        ] {
            let model = parse_definition(name, text).expect("a type");
            assert_eq!(model.hash().to_string(), format!("RIHS01_{hash}"), "{name}");
        }
    }

    #[test]
    fn a_malformed_or_incomplete_definition_is_no_type() {
        for text in ["c/D d", "int32<=5 a", "string<=x a", "int8[x] a", "int8 a\n---\nint8 b"] {
            assert_eq!(parse_definition("a/msg/B", text), None, "{text}");
        }
    }

    #[test]
    fn every_spelling_of_a_type_is_the_same_type() {
        for name in ["a/msg/B", "a/B", "/a/msg/B", "a::msg::B", "a.msg.B", "a::msg::dds_::B_"] {
            assert_eq!(full_type_name(name), "a/msg/B", "{name}");
        }
        for name in ["a/srv/B_Event", "B", "", "x.y.z"] {
            assert_eq!(full_type_name(name), name);
        }
    }
}
