//! The key of a message: the values of its fields with the annotation `@key`.
//!
//! A key field that is a message contributes its own key fields, or all its fields if it has no key field. A type that
//! only contains a type with keys has no key. These are the rules of DDS-XTypes 1.3, 7.6.8, and of Fast DDS.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::cursor::{ByteOrder, CdrCursor, MAX_NESTING};
use crate::field::{Container, Element, Field};
use crate::model::TypeModel;

/// A digest of the key fields of a message. Messages with equal keys belong to one instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub [u8; 16]);

/// The variant of CDR in which key fields are serialized.
#[derive(Clone, Copy, Debug)]
pub struct KeyEncoding {
    /// The byte order.
    pub order: ByteOrder,
    /// The alignment of 64-bit numbers: 8 in XCDR1, and 4 in XCDR2.
    pub max_alignment: usize,
}

impl KeyEncoding {
    /// The encoding from which a [`Key`] is computed. All publishers have to agree on it.
    const CANONICAL: Self = Self { order: ByteOrder::Big, max_alignment: 8 };
}

/// Finds the keys in the serialized messages of one type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyFields(TypeModel);

impl KeyFields {
    /// `None`: the type has no key.
    pub fn of(model: TypeModel) -> Option<Self> {
        model.fields(model.name()).iter().any(|field| field.is_key).then_some(Self(model))
    }

    /// The type.
    pub fn model(&self) -> &TypeModel {
        &self.0
    }

    /// The key of a message that begins with its encapsulation header. It does not depend on the byte order. All
    /// malformed messages share one key, which no valid message has.
    pub fn key(&self, message: &[u8]) -> Key {
        let digest: [u8; 32] =
            Sha256::digest(self.serialize(message, KeyEncoding::CANONICAL).unwrap_or_default()).into();
        Key(std::array::from_fn(|index| digest[index]))
    }

    /// The key fields of a message in CDR without a header, from which DDS computes its key hash. `None`: the message
    /// is not valid.
    pub fn serialize(&self, message: &[u8], encoding: KeyEncoding) -> Option<Vec<u8>> {
        let mut copy = KeyCopier { model: &self.0, from: CdrCursor::of_message(message)?, to: Vec::new(), encoding };
        let fields = self.0.fields(self.0.name());
        let last = fields.iter().rposition(|field| field.is_key)?;
        copy.fields(&fields[..=last], MAX_NESTING)?;
        Some(copy.to)
    }

    /// The greatest length of the result of [`serialize`](Self::serialize), if that is at most `limit`.
    pub fn max_length(&self, limit: usize) -> Option<usize> {
        max_end(&self.0, self.0.name(), 0, limit, MAX_NESTING)
    }
}

/// Returns a predicate that selects the key fields among `fields`: those marked `@key`, or all if none is marked.
fn key_field_predicate(fields: &[Field]) -> impl Fn(&Field) -> bool {
    let has_keys = fields.iter().any(|field| field.is_key);
    move |field| field.is_key || !has_keys
}

/// The greatest offset at which the key fields of a type end, if they begin at `offset`. `None`: beyond `limit`.
fn max_end(model: &TypeModel, name: &str, mut offset: usize, limit: usize, depth_left: usize) -> Option<usize> {
    let fields = Some(model.fields(name)).filter(|fields| !fields.is_empty())?;
    let is_key = key_field_predicate(fields);
    for field in fields.iter().filter(|field| is_key(field)) {
        let count = match field.ty.container {
            Container::Single => 1,
            Container::Array(count) => count,
            Container::Sequence { bound } => {
                offset = offset.next_multiple_of(4) + 4;
                bound?
            }
        };
        // Each element takes at least one byte, so `limit + 1` of them are enough to exceed the limit.
        for _ in 0..count.min(limit + 1) {
            offset = match &field.ty.element {
                Element::Scalar(scalar) => offset.next_multiple_of(scalar.width()) + scalar.width(),
                // A length of 4 bytes, the characters, and a terminator. Wide characters take 4 bytes each.
                Element::String { bound } => (offset.next_multiple_of(4) + 5).checked_add((*bound)?)?,
                Element::WString { bound } => {
                    (offset.next_multiple_of(4) + 8).checked_add((*bound)?.checked_mul(4)?)?
                }
                Element::Message(nested) => max_end(model, nested, offset, limit, depth_left.checked_sub(1)?)?,
            };
            if offset > limit {
                return None;
            }
        }
    }
    (offset <= limit).then_some(offset)
}

/// Copies the key fields out of a message.
struct KeyCopier<'a> {
    model: &'a TypeModel,
    from: CdrCursor<'a>,
    to: Vec<u8>,
    encoding: KeyEncoding,
}

impl KeyCopier<'_> {
    fn fields(&mut self, fields: &[Field], depth_left: usize) -> Option<()> {
        let is_key = key_field_predicate(fields);
        for field in fields {
            let count = self.from.count(field.ty.container)?;
            if !is_key(field) {
                self.from.skip_elements(self.model, &field.ty.element, count)?;
                continue;
            }
            if matches!(field.ty.container, Container::Sequence { .. }) {
                self.length(count);
            }
            self.elements(&field.ty.element, count, depth_left)?;
        }
        Some(())
    }

    fn elements(&mut self, element: &Element, count: usize, depth_left: usize) -> Option<()> {
        match element {
            Element::Scalar(scalar) => {
                let bytes = self.from.take(count, scalar.width())?;
                self.numbers(bytes, scalar.width());
            }
            Element::String { .. } => {
                for _ in 0..count {
                    let text = self.from.string()?;
                    self.length(text.len() + 1);
                    self.to.extend(text.iter().chain(&[0]));
                }
            }
            Element::WString { .. } => {
                for _ in 0..count {
                    let units = self.from.wide_units()?;
                    self.length(units.len() / 4);
                    self.numbers(units, 4);
                }
            }
            Element::Message(name) => {
                let fields = Some(self.model.fields(name)).filter(|fields| !fields.is_empty())?;
                for _ in 0..count {
                    self.fields(fields, depth_left.checked_sub(1)?)?;
                }
            }
        }
        Some(())
    }

    fn length(&mut self, length: usize) {
        self.number(&(length as u32).to_le_bytes(), ByteOrder::Little);
    }

    fn numbers(&mut self, bytes: &[u8], width: usize) {
        for number in bytes.chunks_exact(width) {
            self.number(number, self.from.order());
        }
    }

    fn number(&mut self, bytes: &[u8], order: ByteOrder) {
        let alignment = bytes.len().min(self.encoding.max_alignment).max(1);
        self.to.resize(self.to.len().next_multiple_of(alignment), 0);
        if order == self.encoding.order {
            self.to.extend(bytes);
        } else {
            self.to.extend(bytes.iter().rev());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(structs: &str) -> Option<KeyFields> {
        let idl = format!("module a {{ module msg {{ {structs} }}; }};");
        KeyFields::of(crate::idl::parse_definition("a/msg/B", &idl).expect("a type"))
    }

    #[test]
    fn a_key_depends_only_on_the_key_fields_and_not_on_the_byte_order() {
        let keys = keys("struct B { octet before; @key short id; long after; };").expect("a key");
        let key = keys.key(&[0, 1, 0, 0, 1, 0xee, 7, 0, 1, 1, 1, 1]);
        assert_eq!(keys.key(&[0, 1, 0, 0, 2, 0xdd, 7, 0, 2, 2, 2, 2]), key);
        assert_eq!(keys.key(&[0, 0, 0, 0, 1, 0xee, 0, 7, 1, 1, 1, 1]), key);
        assert_ne!(keys.key(&[0, 1, 0, 0, 1, 0xee, 8, 0, 1, 1, 1, 1]), key);
        assert_eq!(keys.serialize(&[0, 1, 0, 0, 1, 0xee, 7], KeyEncoding::CANONICAL), None);
    }

    #[test]
    fn a_nested_key_has_its_own_key_fields_or_else_all_fields() {
        let inner = "struct K { @key string name; long value; }; struct N { a::msg::K k; short n; };";
        let outer = keys(&format!("{inner} struct B {{ @key octet id; @key a::msg::N nested; double x; }};"));
        let message = [0, 1, 0, 0, 5, 9, 9, 9, 2, 0, 0, 0, b'a', 0, 9, 9, 1, 2, 3, 4, 6, 0];
        assert_eq!(
            outer.expect("a key").serialize(&message, KeyEncoding::CANONICAL),
            Some(vec![5, 0, 0, 0, 0, 0, 0, 2, b'a', 0, 0, 6])
        );
        assert_eq!(keys(&format!("{inner} struct B {{ a::msg::K k; }};")), None);
    }

    #[test]
    fn the_greatest_length_of_a_key_counts_padding_and_bounds() {
        for (fields, length) in [
            ("@key long a; string b;", Some(4)),
            ("@key octet a; @key double b;", Some(16)),
            ("@key string<11> a;", Some(16)),
            ("@key string<12> a;", None),
            ("@key string a;", None),
            ("@key sequence<short, 2> a;", Some(8)),
            ("@key octet a[4000000000];", None),
            ("@key a::msg::B again;", None),
        ] {
            assert_eq!(keys(&format!("struct B {{ {fields} }};")).expect("a key").max_length(16), length, "{fields}");
        }
    }
}
