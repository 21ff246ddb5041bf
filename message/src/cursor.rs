//! Plain CDR (XCDR1) for code without a type support: checked reading in both byte orders, and little-endian writing.
//! Reading trusts neither the bytes nor the type model.
//!
//! The work for a message is bounded by its length and the size of the model: each element that is skipped takes at
//! least one byte, and the nesting of types is limited.

use std::borrow::Cow;

use crate::cdr::incoming::Encapsulation;
use crate::field::{Container, Element, Field, Scalar};
use crate::model::TypeModel;

/// The deepest nesting of messages that is read. A damaged definition may contain itself.
pub const MAX_NESTING: usize = 64;

/// No value is aligned to more bytes than this.
const MAX_ALIGNMENT: usize = 8;

/// The byte order of a serialized message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByteOrder {
    /// The least significant byte comes first.
    Little,
    /// The most significant byte comes first.
    Big,
}

/// The value of a [`Scalar`]. A character is an integer, its code.
#[derive(Clone, Copy, Debug, PartialEq)]
#[allow(missing_docs)]
pub enum Number {
    Bool(bool),
    Integer(i128),
    Float32(f32),
    Float64(f64),
}

impl ByteOrder {
    /// The byte order that an encapsulation header announces. `None`: the message is not in plain CDR.
    #[inline]
    pub fn of(encapsulation: Encapsulation) -> Option<Self> {
        match encapsulation {
            [0, 0, ..] => Some(Self::Big),
            [0, 1, ..] => Some(Self::Little),
            _ => None,
        }
    }

    /// Up to 8 bytes as an unsigned integer.
    #[inline]
    pub fn bits(self, bytes: &[u8]) -> u64 {
        let append = |bits: u64, byte: &u8| bits << 8 | u64::from(*byte);
        match self {
            Self::Big => bytes.iter().fold(0, append),
            Self::Little => bytes.iter().rev().fold(0, append),
        }
    }

    /// The value in the bytes of one scalar. `None` for a `long double`, whose format depends on the publisher's CPU.
    #[inline]
    pub fn number(self, scalar: Scalar, bytes: &[u8]) -> Option<Number> {
        let bits = self.bits(bytes);
        Some(match scalar {
            Scalar::Bool => Number::Bool(bits != 0),
            Scalar::Int8 => Number::Integer((bits as i8).into()),
            Scalar::Int16 => Number::Integer((bits as i16).into()),
            Scalar::Int32 => Number::Integer((bits as i32).into()),
            Scalar::Int64 => Number::Integer((bits as i64).into()),
            Scalar::Float32 => Number::Float32(f32::from_bits(bits as u32)),
            Scalar::Float64 => Number::Float64(f64::from_bits(bits)),
            Scalar::LongDouble => return None,
            Scalar::Uint8 | Scalar::Uint16 | Scalar::Uint32 | Scalar::Uint64 => Number::Integer(bits.into()),
            Scalar::Byte | Scalar::Char | Scalar::WChar => Number::Integer(bits.into()),
        })
    }
}

/// A position in the body of a serialized message. A method that reads returns `None` if the body ends too early, or
/// is not a message of the type. The position is then unspecified.
#[derive(Clone, Debug)]
pub struct CdrCursor<'a> {
    body: &'a [u8],
    offset: usize,
    order: ByteOrder,
}

impl<'a> CdrCursor<'a> {
    /// A cursor at the start of a body, which is a message without its encapsulation header.
    #[inline]
    pub fn new(body: &'a [u8], order: ByteOrder) -> Self {
        Self { body, offset: 0, order }
    }

    /// A cursor after the encapsulation header of `message`. `None`: the message is not in plain CDR.
    #[inline]
    pub fn of_message(message: &'a [u8]) -> Option<Self> {
        let (header, body) = message.split_first_chunk()?;
        Some(Self::new(body, ByteOrder::of(*header)?))
    }

    /// The byte order of the message.
    #[inline]
    pub fn order(&self) -> ByteOrder {
        self.order
    }

    /// How many bytes of the body were read or skipped.
    #[inline]
    pub fn offset(&self) -> usize {
        self.offset
    }

    /// How many bytes follow.
    #[inline]
    pub fn remaining(&self) -> usize {
        self.body.len() - self.offset
    }

    /// The bytes of `count` elements of `width` bytes each. An empty sequence has no padding before its elements.
    #[inline]
    pub fn take(&mut self, count: usize, width: usize) -> Option<&'a [u8]> {
        let alignment = if count == 0 { 1 } else { width.clamp(1, MAX_ALIGNMENT) };
        let start = self.offset.next_multiple_of(alignment);
        let bytes = self.body.get(start..)?.get(..count.checked_mul(width)?)?;
        self.offset = start + bytes.len();
        Some(bytes)
    }

    /// The length that precedes a sequence or string.
    #[inline]
    pub fn length(&mut self) -> Option<usize> {
        Some(self.order.bits(self.take(1, 4)?) as usize)
    }

    /// The number of elements of the field that begins here.
    #[inline]
    pub fn count(&mut self, container: Container) -> Option<usize> {
        match container {
            Container::Single => Some(1),
            Container::Array(0) => None,
            Container::Array(count) => Some(count),
            Container::Sequence { .. } => self.length(),
        }
    }

    /// The bits of one number, character or boolean, zero-extended.
    #[inline]
    pub fn bits(&mut self, scalar: Scalar) -> Option<u64> {
        Some(self.order.bits(self.take(1, scalar.width())?))
    }

    /// One number, character or boolean.
    #[inline]
    pub fn number(&mut self, scalar: Scalar) -> Option<Number> {
        self.order.number(scalar, self.take(1, scalar.width())?)
    }

    /// A string without its final NUL. Nodes should send UTF-8, but nothing checks that.
    #[inline]
    pub fn string(&mut self) -> Option<&'a [u8]> {
        let length = self.length()?;
        let bytes = self.take(length, 1)?;
        Some(bytes.strip_suffix(&[0]).unwrap_or(bytes))
    }

    /// A wide string in UTF-8. Half of a surrogate pair becomes the replacement character.
    pub fn wide_string(&mut self) -> Option<Cow<'a, [u8]>> {
        let order = self.order;
        let units: Vec<_> = self.wide_units()?.as_chunks::<4>().0.iter().map(|unit| order.bits(unit) as u16).collect();
        Some(String::from_utf16_lossy(&units).into_bytes().into())
    }

    /// The serialized units of a wide string. ROS 2 writes each UTF-16 unit as four bytes.
    pub(crate) fn wide_units(&mut self) -> Option<&'a [u8]> {
        let length = self.length()?;
        self.take(length, 4)
    }

    /// Moves past these fields of a type of `model`.
    pub fn skip_fields(&mut self, model: &TypeModel, fields: &[Field]) -> Option<()> {
        self.skip_fields_within(model, fields, MAX_NESTING)
    }

    /// Moves past `count` elements.
    pub fn skip_elements(&mut self, model: &TypeModel, element: &Element, count: usize) -> Option<()> {
        self.skip_elements_within(model, element, count, MAX_NESTING)
    }

    fn skip_fields_within(&mut self, model: &TypeModel, fields: &[Field], depth_left: usize) -> Option<()> {
        for field in fields {
            let count = self.count(field.ty.container)?;
            self.skip_elements_within(model, &field.ty.element, count, depth_left)?;
        }
        Some(())
    }

    fn skip_elements_within(&mut self, model: &TypeModel, of: &Element, count: usize, depth_left: usize) -> Option<()> {
        match of {
            Element::Scalar(scalar) => self.take(count, scalar.width()).map(drop),
            Element::String { .. } => (0..count).try_for_each(|_| self.string().map(drop)),
            Element::WString { .. } => (0..count).try_for_each(|_| self.wide_units().map(drop)),
            Element::Message(name) => {
                let fields = Some(model.fields(name)).filter(|fields| !fields.is_empty())?;
                let depth_left = depth_left.checked_sub(1)?;
                (0..count).try_for_each(|_| self.skip_fields_within(model, fields, depth_left))
            }
        }
    }
}

/// Writes the body of a message in little-endian CDR.
#[derive(Clone, Debug, Default)]
pub struct CdrWriter {
    body: Vec<u8>,
}

impl CdrWriter {
    /// Appends the low bits of `bits` as one number, character or boolean.
    pub fn bits(&mut self, scalar: Scalar, bits: u64) {
        let width = scalar.width();
        self.body.resize(self.body.len().next_multiple_of(width.min(MAX_ALIGNMENT)), 0);
        self.body.extend(&u128::from(bits).to_le_bytes()[..width]);
    }

    /// Appends the length that precedes a sequence.
    pub fn length(&mut self, length: usize) {
        self.bits(Scalar::Uint32, length as u64);
    }

    /// Appends a string, with its length and its final NUL.
    pub fn string(&mut self, text: &str) {
        self.length(text.len() + 1);
        self.body.extend(text.bytes().chain([0]));
    }

    /// The message without its encapsulation header.
    pub fn into_body(self) -> Vec<u8> {
        self.body
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::msg::parse_definition;

    #[test]
    fn both_byte_orders_give_the_same_values() {
        let little = [0, 1, 0, 0, 0xff, 9, 0xfe, 0xff, 0, 0, 0xc0, 0x3f, 2, 0, 0, 0, b'a', 0];
        let big = [0, 0, 0, 0, 0xff, 9, 0xff, 0xfe, 0x3f, 0xc0, 0, 0, 0, 0, 0, 2, b'a', 0];
        for message in [little, big] {
            let mut cursor = CdrCursor::of_message(&message).expect("plain CDR");
            assert_eq!(cursor.number(Scalar::Int8), Some(Number::Integer(-1)));
            assert_eq!(cursor.number(Scalar::Int16), Some(Number::Integer(-2)));
            assert_eq!(cursor.number(Scalar::Float32), Some(Number::Float32(1.5)));
            assert_eq!(cursor.string(), Some(&b"a"[..]));
            assert_eq!(cursor.number(Scalar::Byte), None);
        }
        assert!(CdrCursor::of_message(&[0, 7, 0, 0]).is_none());
    }

    #[test]
    fn the_writer_aligns_each_value() {
        let mut writer = CdrWriter::default();
        writer.bits(Scalar::Byte, 7);
        writer.string("a");
        writer.bits(Scalar::Int16, -2_i64 as u64);
        assert_eq!(writer.into_body(), [7, 0, 0, 0, 2, 0, 0, 0, b'a', 0, 0xfe, 0xff]);
    }

    #[test]
    fn a_damaged_message_or_model_is_not_skipped() {
        let body = [0xff; 64];
        for text in ["string[] a", "float64[18446744073709551615] a", "B again", "int8[0] a", "wstring a"] {
            let model = parse_definition("a/msg/B", text).expect("a type");
            let mut cursor = CdrCursor::new(&body, ByteOrder::Little);
            assert_eq!(cursor.skip_fields(&model, model.fields("a/msg/B")), None, "{text}");
        }
    }
}
