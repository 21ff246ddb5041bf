//! Explains a type mismatch: describes how two versions of a type differ, and gets hold of the other side's version,
//! either from a text form that processes exchange or by guessing it from its hash.

use std::collections::BTreeMap;
use std::fmt::Write;

use shoal_registry::TypeHash;

use crate::field::{Container, Element, Field, FieldType, Scalar};
use crate::model::{PLACEHOLDER, TypeModel};

/// A description names at most this many differences.
const MAX_DIFFERENCES: usize = 3;

/// The search for a shorter version computes at most this many hashes.
const MAX_GUESSES: usize = 256;

/// Describes how two versions of a type differ, for example "only A has the field `float32 variance`". Each version
/// comes with a name for the side that uses it ("A" in the example). `None` if the versions are equal.
pub fn describe_differences(versions: [(&str, &TypeModel); 2]) -> Option<String> {
    let [(first_user, first), (second_user, second)] = versions;
    let mut found = Vec::new();
    // A type that only one version uses shows as a difference in the field that uses it.
    for (name, fields) in first.types().filter(|(name, _)| !second.fields(name).is_empty()) {
        let in_type = if name == first.name() { String::new() } else { format!(" of {name}") };
        found.extend(differences([(first_user, fields), (second_user, second.fields(name))], &in_type));
    }
    if found.len() > MAX_DIFFERENCES {
        let more = found.split_off(MAX_DIFFERENCES).len();
        found.push(format!("and {more} more"));
    }
    (!found.is_empty()).then(|| found.join(", "))
}

/// The differences between two lists of fields. `in_type` follows each field's name: " of TYPE" if it is nested.
fn differences(versions: [(&str, &[Field]); 2], in_type: &str) -> Vec<String> {
    let [(first_user, first), (second_user, second)] = versions;
    let type_in = |fields: &[Field], name: &str| Some(msg_syntax(&fields.iter().find(|field| field.name == name)?.ty));
    let mut found = Vec::new();
    for (user, own, other) in [(first_user, first, second), (second_user, second, first)] {
        for field in own.iter().filter(|field| field.name != PLACEHOLDER && type_in(other, &field.name).is_none()) {
            found.push(format!("only {user} has the field `{} {}`{in_type}", msg_syntax(&field.ty), field.name));
        }
    }
    for Field { name, ty, .. } in first {
        let own = msg_syntax(ty);
        if let Some(other) = type_in(second, name).filter(|other| *other != own) {
            found.push(format!("the field `{name}`{in_type} is {own} for {first_user} and {other} for {second_user}"));
        }
    }
    if let Some((one, other)) = first.iter().zip(second).find(|(one, other)| one.name != other.name)
        && found.is_empty()
    {
        found.push(format!("the fields `{}` and `{}`{in_type} are in another order", one.name, other.name));
    }
    found
}

/// The type of a field as a `.msg` file declares it.
fn msg_syntax(ty: &FieldType) -> String {
    let limit = |bound: Option<usize>| bound.map(|bound| format!("<={bound}")).unwrap_or_default();
    let element = match &ty.element {
        Element::Scalar(Scalar::Float32) => "float32".to_owned(),
        Element::Scalar(Scalar::Float64) => "float64".to_owned(),
        Element::Scalar(Scalar::Bool) => "bool".to_owned(),
        Element::Scalar(Scalar::Byte) => "byte".to_owned(),
        Element::Scalar(other) => other.idl_name().to_owned(),
        Element::String { bound } => format!("string{}", limit(*bound)),
        Element::WString { bound } => format!("wstring{}", limit(*bound)),
        Element::Message(name) => name.clone(),
    };
    match ty.container {
        Container::Single => element,
        Container::Array(length) => format!("{element}[{length}]"),
        Container::Sequence { bound } => format!("{element}[{}]", limit(bound)),
    }
}

impl TypeModel {
    /// Guesses the version of this type that has `hash`, by removing one field, or all fields from some position on,
    /// from one of its types. Most types change by gaining fields, so the newer version often explains a mismatch.
    pub fn shorter_version(&self, hash: &TypeHash) -> Option<TypeModel> {
        let mut types: Vec<_> = self.types().collect();
        // Try the main type first.
        types.sort_by_key(|(name, _)| *name != self.name());
        let removals = types.into_iter().flat_map(|(name, fields)| {
            let starts = (0..fields.len()).rev();
            starts.flat_map(move |start| [(name, start..start + 1), (name, start..fields.len())])
        });
        removals.take(MAX_GUESSES).find_map(|(shortened, removed)| {
            let version = TypeModel::collect(self.name(), |name| {
                let mut fields = self.fields(name).to_vec();
                if name == shortened {
                    fields.drain(removed.clone());
                }
                Some(fields)
            });
            version.filter(|version| version.hash() == *hash)
        })
    }

    /// One line for each field: its owner, its name, and the four values of its type in REP 2011.
    pub fn to_lines(&self) -> String {
        let mut text = String::new();
        for (owner, fields) in self.types() {
            for Field { name, ty, .. } in fields {
                let numbers = format!("{} {} {}", ty.type_id(), ty.capacity(), ty.string_capacity());
                // Writing to a String cannot fail.
                let _ = writeln!(text, "{owner} {name} {numbers} {}", ty.nested().unwrap_or("-"));
            }
        }
        text
    }

    /// Reads the type `name` from the text of [`to_lines`](Self::to_lines). `None` if the text is malformed.
    pub fn from_lines(name: &str, text: &str) -> Option<TypeModel> {
        let mut types: BTreeMap<&str, Vec<Field>> = BTreeMap::new();
        for line in text.lines() {
            let words: Vec<_> = line.split(' ').filter(|word| word.chars().all(|c| c.is_ascii_graphic())).collect();
            let [owner, field, id, capacity, bound, nested] = words[..] else { return None };
            let ty =
                FieldType::from_description(id.parse().ok()?, capacity.parse().ok()?, bound.parse().ok()?, nested)?;
            types.entry(owner).or_default().push(Field::new(field, ty.element, ty.container));
        }
        TypeModel::collect(name, |name| types.remove(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::msg::parse_definition;

    fn model(text: &str) -> TypeModel {
        parse_definition("a/msg/B", text).expect("a type")
    }

    #[test]
    fn each_kind_of_change_is_named_with_its_field() {
        for (old, new, expected) in [
            ("int8 a", "int8 a\nfloat32 variance", "only N has the field `float32 variance`"),
            ("int8 a", "", "only O has the field `int8 a`"),
            ("int8 a", "int8 b", "only O has the field `int8 a`, only N has the field `int8 b`"),
            ("string<=3[2] a", "bool[<=4] a", "the field `a` is string<=3[2] for O and bool[<=4] for N"),
            ("int8 a\nint8 b", "int8 b\nint8 a", "the fields `a` and `b` are in another order"),
            ("C c\nMSG: a/C\n", "C c\nMSG: a/C\nbyte[] x", "only N has the field `byte[] x` of a/msg/C"),
        ] {
            assert_eq!(describe_differences([("O", &model(old)), ("N", &model(new))]).as_deref(), Some(expected));
        }
        assert_eq!(describe_differences([("O", &model("int8 a")), ("N", &model("int8 a"))]), None);
        let many = describe_differences([("O", &model("")), ("N", &model("int8 a\nint8 b\nint8 c\nint8 d\nint8 e"))]);
        assert!(many.is_some_and(|text| text.ends_with("`int8 c`, and 2 more")));
    }

    #[test]
    fn a_version_with_fewer_fields_is_found_by_its_hash() {
        let new = model("int8 a\nC c\nint8 d\nMSG: a/C\nint8 x\nint8 y");
        for old in ["int8 a\nint8 d", "int8 a", "int8 a\nC c\nint8 d\nMSG: a/C\nint8 y"].map(model) {
            assert_eq!(new.shorter_version(&old.hash()), Some(old));
        }
        assert_eq!(new.shorter_version(&model("int16 a").hash()), None);
    }

    #[test]
    fn a_model_is_read_from_its_lines_and_damaged_lines_are_no_model() {
        let written = model("string<=3[2] a\nC[] c\nMSG: a/C\n");
        let lines = written.to_lines();
        assert_eq!(TypeModel::from_lines("a/msg/B", &lines), Some(written));
        for damaged in ["", &lines[..lines.len() - 8], &lines.replace(" a ", " \x1b "), "a/msg/B a 99999 0 0 -"] {
            assert_eq!(TypeModel::from_lines("a/msg/B", damaged), None, "{damaged}");
        }
    }
}
