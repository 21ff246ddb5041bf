//! Reads a message in plain CDR (XCDR1), in either byte order. The bytes and the definition may both be damaged.

use super::selection::FieldSelection;
use super::types::{Member, Types};
use super::value::{Array, DecodeError, Elements, NumberFormat, Value};
use shoal_message::{CdrCursor, Container, Element, Field, MAX_NESTING, PLACEHOLDER, Scalar};

/// Writers pad a message to a multiple of 4 or 8 bytes. More bytes after the last field mean that the definition is wrong.
const MAX_PADDING: usize = 7;

/// Fast DDS may send its size estimate as the length. That estimate includes padding for an empty sequence of 64-bit
/// numbers, and a NUL for a wstring. Each such field can make a message this many bytes too long.
const MAX_OVERESTIMATE: usize = 8;

/// A decoded message may use this much memory, plus [`MEMORY_PER_BYTE`] for each of its serialized bytes.
const BASE_MEMORY: usize = 32 << 20;

/// The most demanding common type, an array of `Point32`, needs 25 bytes of memory per serialized byte.
const MEMORY_PER_BYTE: usize = 32;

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

pub(super) fn decode<'a>(
    types: &'a Types,
    message: &'a [u8],
    selection: FieldSelection<'_>,
) -> std::result::Result<Value<'a>, DecodeError> {
    let type_name = || types.model.name().to_owned();
    read(types, message, selection).map_err(|fault| match fault {
        Fault::Invalid(reason) => DecodeError::Malformed { type_name: type_name(), reason },
        Fault::TooLarge => DecodeError::TooLarge { type_name: type_name(), megabytes: allowance(message) >> 20 },
    })
}

fn allowance(message: &[u8]) -> usize {
    message.len().saturating_mul(MEMORY_PER_BYTE).saturating_add(BASE_MEMORY)
}

fn read<'a>(types: &'a Types, message: &'a [u8], selection: FieldSelection<'_>) -> Result<Value<'a>> {
    let Some(cursor) = CdrCursor::of_message(message) else {
        return Err(Fault::Invalid("it does not begin with the header of plain CDR".into()));
    };
    let mut reader =
        ValueReader { types, selection, names: Vec::new(), cursor, slack: MAX_PADDING, memory: allowance(message) };
    let value = reader.message(Types::ROOT)?;
    let extra = reader.cursor.remaining();
    if extra > reader.slack {
        return Err(format!("{extra} bytes follow its last field").into());
    }
    Ok(value)
}

struct ValueReader<'a, 's> {
    types: &'a Types,
    selection: FieldSelection<'s>,
    /// The names that lead to the field which is being read.
    names: Vec<&'a str>,
    cursor: CdrCursor<'a>,
    /// How many bytes may follow the last field.
    slack: usize,
    /// How many more bytes the decoded message may take.
    memory: usize,
}

impl<'a> ValueReader<'a, '_> {
    fn message(&mut self, type_index: usize) -> Result<Value<'a>> {
        let depth = self.names.len();
        let members = self.members(type_index, depth)?;
        let mut fields = Vec::with_capacity(members.len());
        for member in members {
            let name = member.field.name.as_str();
            // Some writers of bags leave out the one byte of a message without fields.
            if name == PLACEHOLDER && depth == 0 && self.cursor.remaining() == 0 {
                break;
            }
            // Also charge for the name and the indentation, because a printed message repeats them for each element.
            self.charge(size_of::<(&str, Value<'_>)>() + name.len() + 2 * depth)?;
            self.names.push(name);
            let value = self.field(member)?;
            self.names.pop();
            if name != PLACEHOLDER {
                fields.push((name, value));
            }
        }
        Ok(Value::Message(fields))
    }

    fn members(&self, type_index: usize, depth: usize) -> Result<&'a [Member]> {
        if depth > MAX_NESTING {
            return Err(format!("its types are nested more than {MAX_NESTING} deep").into());
        }
        Ok(self.types.members(type_index))
    }

    fn field(&mut self, member: &Member) -> Result<Value<'a>> {
        let field = &member.field;
        let count = self.count(field)?;
        if field.ty.container == Container::Single {
            return self.element(member);
        }
        if let Element::Scalar(scalar) = field.ty.element {
            let format = NumberFormat { scalar, order: self.cursor.order() };
            return Ok(Value::Array(Array(Elements::Numbers(format, self.numbers(field, scalar, count)?))));
        }
        let wanted = self.selection.wanted_elements(&self.names).min(count);
        self.charge(wanted.saturating_mul(size_of::<Value<'_>>()))?;
        let mut first = Vec::with_capacity(wanted);
        for _ in 0..wanted {
            first.push(self.element(member)?);
        }
        self.skip(member, count - wanted, self.names.len())?;
        Ok(Value::Array(Array(Elements::Decoded { first, len: count })))
    }

    /// The number of elements of the field that begins here.
    #[inline]
    fn count(&mut self, field: &Field) -> Result<usize> {
        match (&field.ty.element, field.ty.container) {
            (Element::Scalar(Scalar::LongDouble), _) => {
                Err(format!("the field {} is a long double, which is not supported", field.name).into())
            }
            // Refusing empty arrays ensures that every element takes at least a byte, which bounds the work.
            (_, Container::Array(0)) => Err(format!("the array {} has no elements", field.name).into()),
            (_, Container::Single) => Ok(1),
            (_, container) => {
                let count = self.cursor.count(container).filter(|count| *count <= self.cursor.remaining());
                count.ok_or_else(|| ends_inside(field))
            }
        }
    }

    #[inline]
    fn numbers(&mut self, field: &Field, scalar: Scalar, count: usize) -> Result<&'a [u8]> {
        if count == 0 && scalar.width() == 8 {
            self.slack += MAX_OVERESTIMATE;
        }
        self.cursor.take(count, scalar.width()).ok_or_else(|| ends_inside(field))
    }

    /// Checks `count` elements of a field as [`element`](Self::element) would, but makes no values of them.
    fn skip(&mut self, member: &Member, count: usize, depth: usize) -> Result<()> {
        for _ in 0..count {
            if member.field.ty.nested().is_none() {
                self.element(member)?;
                continue;
            }
            for inner in self.members(member.nested, depth)? {
                let count = self.count(&inner.field)?;
                match inner.field.ty.element {
                    Element::Scalar(scalar) => _ = self.numbers(&inner.field, scalar, count)?,
                    _ => self.skip(inner, count, depth + 1)?,
                }
            }
        }
        Ok(())
    }

    fn charge(&mut self, bytes: usize) -> Result<()> {
        self.memory = self.memory.checked_sub(bytes).ok_or(Fault::TooLarge)?;
        Ok(())
    }

    fn element(&mut self, member: &Member) -> Result<Value<'a>> {
        let value = match &member.field.ty.element {
            Element::Message(_) => return self.message(member.nested),
            Element::Scalar(scalar) => self.cursor.number(*scalar).map(Value::from),
            Element::String { .. } => self.cursor.string().map(|text| Value::Text(text.into())),
            Element::WString { .. } => {
                self.slack += MAX_OVERESTIMATE;
                self.cursor.wide_string().map(Value::Text)
            }
        };
        value.ok_or_else(|| ends_inside(&member.field))
    }
}

#[cold]
fn ends_inside(field: &Field) -> Fault {
    Fault::Invalid(format!("it ends inside the field {}", field.name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_message::msg::parse_definition;

    fn types_of(definition: &str) -> Types {
        Types::new(parse_definition("a/msg/B", definition).expect("a type"))
    }

    fn decoded(definition: &str, message: &[u8]) -> std::result::Result<String, String> {
        let types = types_of(definition);
        let whole = decode(&types, message, FieldSelection::ALL).map_err(|error| error.to_string());
        // Skipping the elements of arrays finds the same faults as decoding them.
        let skipped = decode(&types, message, FieldSelection { fields: &[], max_elements: 0 });
        if !whole.as_ref().is_err_and(|reason| reason.contains(" MB")) {
            assert_eq!(skipped.err().map(|error| error.to_string()), whole.clone().err(), "{definition}");
        }
        let Value::Message(fields) = whole? else { panic!("no message") };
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
        let points = types_of("P[] points\nMSG: a/P\nfloat32 x\nfloat32 y\nfloat32 z");
        assert!(read(&points, &array(500_000, 12), FieldSelection::ALL).is_ok());
    }

    #[test]
    fn only_the_selected_elements_of_arrays_become_values() {
        let types = types_of("P[3] first\nP[3] second\nuint8 last\nMSG: a/P\nuint8 x");
        let message = [0, 1, 0, 0, 1, 2, 3, 4, 5, 6, 7];
        for (field, max_elements, expected) in
            [("last", 9, [0, 0]), ("second", 2, [0, 2]), ("second", 9, [0, 3]), ("first[1].x", 0, [2, 0])]
        {
            let fields = &[field.parse().expect("a path")];
            let value = decode(&types, &message, FieldSelection { fields, max_elements }).expect("a valid message");
            let Value::Message(fields) = value else { panic!("no message") };
            let [(_, Value::Array(first)), (_, Value::Array(second)), (_, Value::Integer(7))] = &fields[..] else {
                panic!("{fields:?}")
            };
            assert_eq!([first, second].map(|array| (array.iter().count(), array.len())), expected.map(|it| (it, 3)));
        }
    }

    #[test]
    fn damaged_messages_and_definitions_are_errors() {
        for (definition, message, reason) in [
            ("string[] a", &[0, 1, 0, 0, 0xff, 0xff, 0xff, 0xff][..], "ends inside the field a"),
            ("float64[18446744073709551615] a", &[0, 1, 0, 0], "ends inside the field a"),
            ("B again", &[0, 1, 0, 0], "nested more than"),
            ("B[1] again", &[0, 1, 0, 0, 0], "nested more than"),
            ("P[2] a\nMSG: a/P\nint16 x", &[0, 1, 0, 0, 1, 0, 2], "ends inside the field x"),
            ("int8[0] a", &[0, 1, 0, 0], "has no elements"),
            ("int8 a", &[0, 1, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9], "8 bytes follow"),
            ("int8 a", &[0, 7, 0, 0, 1], "plain CDR"),
            ("int8 a", &[], "plain CDR"),
        ] {
            assert!(decoded(definition, message).is_err_and(|found| found.contains(reason)), "{definition}");
        }
    }
}
