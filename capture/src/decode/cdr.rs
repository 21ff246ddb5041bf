//! Reads a message in plain CDR (XCDR1), in either byte order. The bytes and the definition may both be damaged.

use super::value::{Array, DecodeError, Elements, NumberFormat, NumberKind, Value};
use crate::topic::model::{Container, Field, Model};

/// The deepest nesting of messages. A damaged definition may contain itself.
const MAX_DEPTH: usize = 64;

/// Writers pad a message to a multiple of 4 or 8 bytes. More bytes after the last field mean that the definition is wrong.
const MAX_PADDING: usize = 7;

/// Fast DDS returns its estimate of the size, which counts padding for an empty sequence of 64-bit numbers, and a NUL
/// for a wstring. With the padding that follows, each such field can make a message this many bytes too long.
const MAX_OVERESTIMATE: usize = 8;

/// A decoded message may take this many bytes, and [`MEMORY_PER_BYTE`] for each of its serialized bytes.
const BASE_MEMORY: usize = 32 << 20;

/// The densest common type, an array of `Point32`, needs 25.
const MEMORY_PER_BYTE: usize = 32;

/// The field that ROS adds to a type without fields.
const PLACEHOLDER: &str = "structure_needs_at_least_one_member";

/// Why a message is not decoded.
#[derive(Debug, PartialEq)]
enum Fault {
    /// The message is not valid, for this reason.
    Invalid(String),
    /// The decoded message would exceed its [`allowance`].
    TooLarge,
}

impl From<String> for Fault {
    fn from(reason: String) -> Fault {
        Fault::Invalid(reason)
    }
}

type Result<T> = std::result::Result<T, Fault>;

pub(super) fn decode<'a>(model: &'a Model, message: &'a [u8]) -> std::result::Result<Value<'a>, DecodeError> {
    read(model, message).map_err(|fault| match fault {
        Fault::Invalid(reason) => DecodeError::Malformed { type_name: model.name.clone(), reason },
        Fault::TooLarge => DecodeError::TooLarge { type_name: model.name.clone(), megabytes: allowance(message) >> 20 },
    })
}

/// How many bytes the decoded message may take.
fn allowance(message: &[u8]) -> usize {
    message.len().saturating_mul(MEMORY_PER_BYTE).saturating_add(BASE_MEMORY)
}

fn read<'a>(model: &'a Model, message: &'a [u8]) -> Result<Value<'a>> {
    let [0, byte_order @ (0 | 1), _, _, body @ ..] = message else {
        return Err(Fault::Invalid("it does not begin with the header of plain CDR".into()));
    };
    let is_big_endian = *byte_order == 0;
    let mut cursor =
        CdrCursor { model, body, offset: 0, is_big_endian, slack: MAX_PADDING, memory: allowance(message) };
    let value = cursor.message(&model.name, 0)?;
    let extra = body.len() - cursor.offset;
    if extra > cursor.slack {
        return Err(format!("{extra} bytes follow its last field").into());
    }
    Ok(value)
}

struct CdrCursor<'a> {
    model: &'a Model,
    body: &'a [u8],
    offset: usize,
    is_big_endian: bool,
    /// How many bytes may follow the last field.
    slack: usize,
    /// How many more bytes the decoded message may take.
    memory: usize,
}

impl<'a> CdrCursor<'a> {
    fn message(&mut self, type_name: &str, depth: usize) -> Result<Value<'a>> {
        if depth > MAX_DEPTH {
            return Err(format!("its types are nested more than {MAX_DEPTH} deep").into());
        }
        let mut fields = Vec::with_capacity(self.model.fields(type_name).len());
        for field in self.model.fields(type_name) {
            // Some writers of bags leave out the one byte of a message without fields.
            if field.name == PLACEHOLDER && depth == 0 && self.body.is_empty() {
                break;
            }
            // The name and the indentation count, too, because the printed message repeats them for each element.
            self.charge(size_of::<(&str, Value<'_>)>() + field.name.len() + 2 * depth)?;
            let value = self.field(field, depth)?;
            fields.extend((field.name != PLACEHOLDER).then_some((field.name.as_str(), value)));
        }
        Ok(Value::Message(fields))
    }

    fn field(&mut self, field: &Field, depth: usize) -> Result<Value<'a>> {
        let count = match field.container() {
            Container::Single => return self.element(field, depth),
            // Without such arrays every element takes at least a byte, which bounds the work for a message.
            Container::Array if field.capacity == 0 => {
                return Err(format!("the array {} has no elements", field.name).into())
            }
            Container::Array => field.capacity as usize,
            Container::Sequence => self.length(field)?,
        };
        if let Some(format) = self.number_format(field.element()) {
            if count == 0 && format.size == 8 {
                self.slack += MAX_OVERESTIMATE;
            }
            return Ok(Value::Array(Array(Elements::Numbers(format, self.take(count, format.size, field)?))));
        }
        if count > self.body.len() - self.offset {
            return Err(ends_inside(field));
        }
        self.charge(count.saturating_mul(size_of::<Value<'_>>()))?;
        let mut elements = Vec::with_capacity(count);
        for _ in 0..count {
            elements.push(self.element(field, depth)?);
        }
        Ok(Value::Array(Array(Elements::Decoded(elements))))
    }

    fn charge(&mut self, bytes: usize) -> Result<()> {
        self.memory = self.memory.checked_sub(bytes).ok_or(Fault::TooLarge)?;
        Ok(())
    }

    /// The numbers are those of `type_description_interfaces/msg/FieldType`.
    fn element(&mut self, field: &Field, depth: usize) -> Result<Value<'a>> {
        if let Some(format) = self.number_format(field.element()) {
            return Ok(format.read(self.take(1, format.size, field)?));
        }
        match field.element() {
            1 => self.message(&field.nested, depth + 1),
            17 | 21 => {
                let length = self.length(field)?;
                let bytes = self.take(length, 1, field)?;
                Ok(Value::Text(bytes.strip_suffix(&[0]).unwrap_or(bytes).into()))
            }
            18 | 22 => {
                // ROS 2 writes each UTF-16 unit of a wstring as four bytes.
                let (length, format) = (self.length(field)?, self.uint32());
                self.slack += MAX_OVERESTIMATE;
                let units = self.take(length, 4, field)?.chunks(4).map(|unit| format.bits(unit) as u16);
                Ok(Value::Text(String::from_utf16_lossy(&units.collect::<Vec<_>>()).into_bytes().into()))
            }
            other => Err(format!("the field {} has the unsupported type number {other}", field.name).into()),
        }
    }

    fn number_format(&self, element: u32) -> Option<NumberFormat> {
        let (kind, size) = match element {
            2 | 4 | 6 | 8 => (NumberKind::Signed, 1 << (element / 2 - 1)),
            3 | 5 | 7 | 9 => (NumberKind::Unsigned, 1 << (element / 2 - 1)),
            10 => (NumberKind::Float, 4),
            11 => (NumberKind::Float, 8),
            13 | 16 => (NumberKind::Unsigned, 1),
            15 => (NumberKind::Bool, 1),
            _ => return None,
        };
        Some(NumberFormat { kind, size, is_big_endian: self.is_big_endian })
    }

    fn uint32(&self) -> NumberFormat {
        NumberFormat { kind: NumberKind::Unsigned, size: 4, is_big_endian: self.is_big_endian }
    }

    fn length(&mut self, field: &Field) -> Result<usize> {
        Ok(self.uint32().bits(self.take(1, 4, field)?) as usize)
    }

    /// The bytes of `count` elements of `size` bytes each. An empty sequence has no padding before its elements.
    fn take(&mut self, count: usize, size: usize, field: &Field) -> Result<&'a [u8]> {
        let start = if count == 0 { self.offset } else { self.offset.next_multiple_of(size) };
        let bytes = self.body.get(start..).and_then(|rest| rest.get(..count.checked_mul(size)?));
        let bytes = bytes.ok_or_else(|| ends_inside(field))?;
        self.offset = start + bytes.len();
        Ok(bytes)
    }
}

fn ends_inside(field: &Field) -> Fault {
    Fault::Invalid(format!("it ends inside the field {}", field.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(definition: &str, message: &[u8]) -> std::result::Result<String, String> {
        let model = Model::of_msg("a/msg/B", definition).expect("a type");
        let Value::Message(fields) = decode(&model, message).map_err(|error| error.to_string())? else {
            panic!("no message")
        };
        Ok(fields.iter().map(|(name, value)| format!("{name}={value:?} ")).collect())
    }

    #[test]
    fn both_byte_orders_give_the_same_values() {
        let little = decoded("int8 a\nint16 b\nfloat32 c", &[0, 1, 0, 0, 0xff, 9, 0xfe, 0xff, 0, 0, 0xc0, 0x3f]);
        assert_eq!(little.as_deref(), Ok("a=Integer(-1) b=Integer(-2) c=Float(1.5) "));
        assert_eq!(decoded("int8 a\nint16 b\nfloat32 c", &[0, 0, 0, 0, 0xff, 9, 0xff, 0xfe, 0x3f, 0xc0, 0, 0]), little);
    }

    #[test]
    fn a_message_without_fields_may_lack_its_placeholder_byte() {
        assert_eq!([decoded("", &[0, 1, 0, 0, 0]), decoded("", &[0, 1, 0, 0])], [Ok(String::new()), Ok(String::new())]);
    }

    #[test]
    fn the_bytes_by_which_fast_dds_overestimates_a_size_may_follow_the_last_field() {
        // Each message has only empty sequences or strings, of 4 bytes each.
        for (definition, size, extra) in [
            ("float64[] a\nfloat64[] b", 8, 8),
            ("int64[] a\nuint64[<=3] b\nfloat64[] c", 12, 12),
            ("wstring a\nwstring b\nwstring c", 12, 12),
        ] {
            let message = |length| [&[0, 1, 0, 0][..], &vec![0; length]].concat();
            let exact = decoded(definition, &message(size)).expect("a valid message");
            assert_eq!(decoded(definition, &message(size + extra)), Ok(exact), "{definition}");
            assert!(decoded(definition, &message(size + 32)).is_err_and(|reason| reason.contains("32 bytes follow")));
        }
    }

    #[test]
    fn a_message_that_would_take_far_more_memory_than_its_size_is_refused() {
        let array = |count: usize, size: usize| {
            [&[0, 1, 0, 0][..], &(count as u32).to_le_bytes(), &vec![0; count * size]].concat()
        };
        let chain: String = (0..60).map(|level| format!("MSG: a/T{level}\nT{} inner\n", level + 1)).collect();
        let deep = format!("T0[] items\n{chain}MSG: a/T60\nuint8 value");
        let long_name = format!("T[] items\nMSG: a/T\nuint8 {}", "x".repeat(10_000));
        for definition in [deep, long_name] {
            assert!(decoded(&definition, &array(100, 1)).is_ok());
            assert!(decoded(&definition, &array(300_000, 1)).is_err_and(|reason| reason.contains("more than 41 MB")));
        }
        let points = Model::of_msg("a/msg/B", "P[] points\nMSG: a/P\nfloat32 x\nfloat32 y\nfloat32 z").expect("a type");
        assert!(read(&points, &array(500_000, 12)).is_ok());
    }

    #[test]
    fn damaged_messages_and_definitions_are_errors() {
        for (definition, message, reason) in [
            ("string[] a", &[0, 1, 0, 0, 0xff, 0xff, 0xff, 0xff][..], "ends inside the field a"),
            ("float64[18446744073709551615] a", &[0, 1, 0, 0], "ends inside the field a"),
            ("B again", &[0, 1, 0, 0], "nested more than"),
            ("int8[0] a", &[0, 1, 0, 0], "has no elements"),
            ("int8 a", &[0, 1, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9], "8 bytes follow"),
            ("int8 a", &[0, 7, 0, 0, 1], "plain CDR"),
            ("int8 a", &[], "plain CDR"),
        ] {
            assert!(decoded(definition, message).is_err_and(|found| found.contains(reason)), "{definition}");
        }
    }
}
