//! Whether one version of a type can read the serialized messages of another, so that each field keeps its meaning.

use shoal_message::{Container, Element, MAX_NESTING, Scalar, TypeModel};

/// The most parts of a layout. Without a limit, a short definition with nested types could expand to billions.
const MAX_PARTS: usize = 1 << 16;

#[derive(PartialEq)]
enum Part {
    /// A field begins. The name is in lower case, because ROS 2 allows no capital letters where ROS 1 did.
    Field(String),
    Scalar(Scalar),
    String,
    WString,
    /// The parts up to the matching [`Part::End`] are one element.
    Array(usize),
    Sequence,
    End,
}

/// Whether each field of `reader` finds a value of its name and kind in a message of `writer`. More values may follow.
pub(crate) fn can_read(reader: &TypeModel, writer: &TypeModel) -> bool {
    layout(reader).zip(layout(writer)).is_some_and(|(read, written)| written.starts_with(&read))
}

fn layout(model: &TypeModel) -> Option<Vec<Part>> {
    let mut parts = Vec::new();
    add_fields(model, model.name(), 0, &mut parts)?;
    Some(parts)
}

fn add_fields(model: &TypeModel, type_name: &str, depth: usize, parts: &mut Vec<Part>) -> Option<()> {
    if depth > MAX_NESTING || parts.len() > MAX_PARTS {
        return None;
    }
    for field in model.fields(type_name) {
        parts.push(Part::Field(field.name.to_ascii_lowercase()));
        match field.ty.container {
            Container::Single => {}
            Container::Array(length) => parts.push(Part::Array(length)),
            Container::Sequence { .. } => parts.push(Part::Sequence),
        }
        match &field.ty.element {
            Element::Scalar(Scalar::Byte | Scalar::Char) => parts.push(Part::Scalar(Scalar::Uint8)),
            Element::Scalar(scalar) => parts.push(Part::Scalar(*scalar)),
            Element::String { .. } => parts.push(Part::String),
            Element::WString { .. } => parts.push(Part::WString),
            Element::Message(nested) => add_fields(model, nested, depth + 1, parts)?,
        }
        if field.ty.container != Container::Single {
            parts.push(Part::End);
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_message::msg::parse_definition;

    #[test]
    fn names_signs_and_nesting_count_but_capitals_and_bounds_do_not() {
        let doubling: String = (0..40).map(|n| format!("MSG: a/T{n}\nT{0} x\nT{0} y\n", n + 1)).collect();
        let huge = format!("T0 all\n{doubling}MSG: a/T40\nint8 x");
        for (reader, writer, expected) in [
            ("float64[] d\nfloat64[9] k", "float64[] D\nfloat64[9] K", true),
            ("uint8 a\nint32 b\nstring<=5 c\nint8[<=2] d", "byte a\nint32 b\nstring c\nint8[] d", true),
            ("int32 a", "uint32 a", false),
            ("int32 a\nint32 b", "int32 b\nint32 a", false),
            ("P[] points\nMSG: a/P\nfloat32 x", "float32[] points", false),
            ("int32 a", "int32 a\nstring more", true),
            ("int32 a\nstring more", "int32 a", false),
            ("P[] p\nMSG: a/P\nint8 x", "P[] p\nMSG: a/P\nint8 x\nint8 more", false),
            ("int32 a", "float32 a", false),
            ("float64 a", "float32 a", false),
            ("int8[3] a", "int8[] a", false),
            ("int8 a", "B again", false),
            ("int8 a", &huge, false),
        ] {
            let [read, written] = [reader, writer].map(|text| parse_definition("a/msg/B", text).expect("a type"));
            assert_eq!(can_read(&read, &written), expected, "{reader} from {writer}");
        }
    }
}
