//! Whether one version of a type can read the serialized messages of another. CDR has no names, so only the order and
//! the kinds of the values count.

use shoal_message::{Container, Element, MAX_NESTING, Scalar, TypeModel};

/// The most parts of a layout. Without a limit, a short definition with nested types could expand to billions.
const MAX_PARTS: usize = 1 << 16;

#[derive(PartialEq)]
enum Part {
    /// An integer, a character or a boolean, with its size in bytes.
    Integer(usize),
    Float(usize),
    String,
    WString,
    /// The parts up to the matching [`Part::End`] are one element.
    Array(usize),
    Sequence,
    End,
}

/// Whether each field of `reader` finds a value of its kind in a message of `writer`. More values may follow.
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
        match field.ty.container {
            Container::Single => {}
            Container::Array(length) => parts.push(Part::Array(length)),
            Container::Sequence { .. } => parts.push(Part::Sequence),
        }
        match &field.ty.element {
            Element::Scalar(float @ (Scalar::Float32 | Scalar::Float64 | Scalar::LongDouble)) => {
                parts.push(Part::Float(float.width()));
            }
            Element::Scalar(integer) => parts.push(Part::Integer(integer.width())),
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
    fn names_signs_bounds_and_nesting_do_not_count() {
        let doubling: String = (0..40).map(|n| format!("MSG: a/T{n}\nT{0} x\nT{0} y\n", n + 1)).collect();
        let huge = format!("T0 all\n{doubling}MSG: a/T40\nint8 x");
        for (reader, writer, expected) in [
            ("float64[] d\nfloat64[9] k", "float64[] D\nfloat64[9] K", true),
            ("uint8 a\nint32 b\nstring<=5 c\nint8[<=2] d", "byte a\nuint32 b\nstring c\nint8[] d", true),
            ("P[] points\nMSG: a/P\nfloat32 x", "float32[] points", true),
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
