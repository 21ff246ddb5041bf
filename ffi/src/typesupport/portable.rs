//! Describes a type for processes that do not have its type support.

use shoal_message::filter::{Element, Member};

use super::fields::{is_fixed, list, name_of};
use super::introspection::{is_wide, nested, scalar, Members, Scalar};
use super::types::MessageType;

impl MessageType {
    /// Describes this type in the form of [`Portable::types`](shoal_message::filter::Portable::types).
    pub fn described(&self) -> Vec<Vec<Member>> {
        let mut types = Vec::new();
        describe(self.introspection.members(), &mut types);
        types
    }
}

/// Appends a type to `types`, after the types that it contains, and returns its index.
fn describe(members: &Members, types: &mut Vec<Vec<Member>>) -> usize {
    let described = list(members).iter().map(|member| {
        // SAFETY: introspection of a loaded library, which was checked when the `MessageType` was created.
        let element = match (unsafe { nested(member) }, scalar(member)) {
            (Some((inner, _)), _) => Element::Message(describe(inner, types)),
            (None, Some(scalar)) => number(scalar),
            (None, None) if is_wide(member) => Element::WideText,
            (None, None) => Element::Text,
        };
        let count = if is_fixed(member) { member.array_size_ } else { usize::from(!member.is_array_) };
        Member { name: name_of(member), element, count }
    });
    let described = described.collect();
    types.push(described);
    types.len() - 1
}

fn number(scalar: Scalar) -> Element {
    let width = scalar.width() as u8;
    match scalar {
        Scalar::Bool => Element::Bool,
        Scalar::I8 | Scalar::I16 | Scalar::I32 | Scalar::I64 => Element::Signed(width),
        Scalar::U16 | Scalar::U32 | Scalar::U64 => Element::Unsigned(width),
        Scalar::U8 | Scalar::U16Character => Element::Character(width),
        Scalar::F32 | Scalar::F64 => Element::Float(width),
    }
}
