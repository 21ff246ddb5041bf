//! Filters that carry a description of their message type, so that a process without type support can apply them to
//! serialized messages. A bridge on the publisher's computer does that, so that unwanted messages do not cross the
//! network.
//!
//! The description comes from another computer. [`CdrCursor`] bounds the work for a message, even with a damaged
//! description. [`Portable`], [`Member`] and [`Element`] are the format that nodes and bridges exchange. They are
//! converted to a [`TypeModel`] for reading.

use std::cell::Cell;

use serde::{Deserialize, Serialize};

use super::evaluate::Condition;
use super::value::{Fields, Schema, Type, Unresolved, Value};
use super::{compile, parser};
use crate::cursor::CdrCursor;
use crate::field::{self, Container, Field, Scalar};
use crate::model::TypeModel;
use crate::path::FieldPath;

/// A filter as the user has written it, with the type of the messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Portable {
    /// The filter expression, for example `data > %0`.
    pub expression: String,
    /// The values of the expression's parameters.
    pub parameters: Vec<String>,
    /// The fields of the message type and of all types nested in it. The last type is the message itself.
    pub types: Vec<Vec<Member>>,
}

/// A field of a type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The field's name.
    pub name: String,
    /// The type of the field's elements.
    pub element: Element,
    /// The number of elements: 1, or the length of an array. 0 means a sequence, whose length is in each message.
    pub count: usize,
}

/// The type of a field, or of its elements. The numeric variants hold their width in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Element {
    /// True or false.
    Bool,
    /// A signed integer.
    Signed(u8),
    /// An unsigned integer.
    Unsigned(u8),
    /// An unsigned integer that may be written as a character.
    Character(u8),
    /// A float.
    Float(u8),
    /// A string.
    Text,
    /// A wide string.
    WideText,
    /// A message, by its index in [`Portable::types`].
    Message(usize),
}

impl Member {
    /// The field in a model whose types are named by their indices. `None`: a number has an invalid width.
    fn to_field(&self) -> Option<Field> {
        let element = match self.element {
            Element::Text => field::Element::String { bound: None },
            Element::WideText => field::Element::WString { bound: None },
            Element::Message(index) => field::Element::Message(index.to_string()),
            number => field::Element::Scalar(number.scalar()?),
        };
        let container = match self.count {
            0 => Container::Sequence { bound: None },
            1 => Container::Single,
            count => Container::Array(count),
        };
        Some(Field::new(&self.name, element, container))
    }
}

impl Element {
    fn scalar(self) -> Option<Scalar> {
        Some(match self {
            Self::Bool => Scalar::Bool,
            Self::Signed(1) => Scalar::Int8,
            Self::Signed(2) => Scalar::Int16,
            Self::Signed(4) => Scalar::Int32,
            Self::Signed(8) => Scalar::Int64,
            Self::Unsigned(1) => Scalar::Uint8,
            Self::Unsigned(2) => Scalar::Uint16,
            Self::Unsigned(4) => Scalar::Uint32,
            Self::Unsigned(8) => Scalar::Uint64,
            Self::Character(1) => Scalar::Char,
            Self::Character(2) => Scalar::WChar,
            Self::Float(4) => Scalar::Float32,
            Self::Float(8) => Scalar::Float64,
            _ => return None,
        })
    }
}

fn type_of(element: &field::Element) -> Option<Type> {
    Some(match element {
        field::Element::Scalar(Scalar::Bool) => Type::Bool,
        field::Element::Scalar(Scalar::Char) => Type::Character(u8::MAX.into()),
        field::Element::Scalar(Scalar::WChar) => Type::Character(u16::MAX.into()),
        field::Element::Scalar(Scalar::Float32) => Type::Float32,
        field::Element::Scalar(Scalar::Float64) => Type::Float64,
        field::Element::Scalar(_) => Type::Integer,
        field::Element::String { .. } | field::Element::WString { .. } => Type::Text,
        field::Element::Message(_) => return None,
    })
}

/// One step of the path to a value: element `index` of field number `field` of the type `owner`.
#[derive(Debug)]
struct Step {
    owner: String,
    field: usize,
    index: usize,
}

#[derive(Debug)]
struct Types(TypeModel);

impl Types {
    fn steps(&self, path: &FieldPath) -> Option<(Vec<Step>, Type)> {
        let mut element = &field::Element::Message(self.0.name().to_owned());
        let mut steps = Vec::new();
        for segment in path.segments() {
            let field::Element::Message(owner) = element else { return None };
            let fields = self.0.fields(owner);
            let field = fields.iter().position(|field| field.name == segment.name)?;
            steps.push(Step { owner: owner.clone(), field, index: segment.index.unwrap_or(0) });
            element = &fields[field].ty.element;
        }
        Some((steps, type_of(element)?))
    }
}

impl Schema for Types {
    type Field = Vec<Step>;

    fn resolve(&self, path: &FieldPath) -> Result<(Vec<Step>, Type), Unresolved> {
        self.steps(path).ok_or_else(|| Unresolved { segment: 0, why: "the type has no such value".into() })
    }
}

/// A compiled [`Portable`].
#[derive(Debug)]
pub struct SerializedFilter {
    condition: Condition<Vec<Step>>,
    types: Types,
}

impl Portable {
    /// Compiles the filter. `None` if the expression or the type description is invalid.
    pub fn compile(self) -> Option<SerializedFilter> {
        let main = self.types.len().checked_sub(1)?;
        // The description has no type names, so the model names each type by its index.
        let types = Types(TypeModel::collect(&main.to_string(), |name| {
            let members = self.types.get(name.parse::<usize>().ok()?).filter(|members| !members.is_empty())?;
            members.iter().map(Member::to_field).collect()
        })?);
        let parameters: Vec<&str> = self.parameters.iter().map(String::as_str).collect();
        let condition = compile::compile(&parser::parse(&self.expression).ok()?, &parameters, &types).ok()?;
        Some(SerializedFilter { condition, types })
    }
}

impl SerializedFilter {
    /// Whether a serialized message, including its encapsulation header, passes the filter. A message that cannot be
    /// parsed here passes, so that the subscription decides.
    pub fn accepts(&self, message: &[u8]) -> bool {
        let Some(start) = CdrCursor::of_message(message) else { return true };
        let message = Serialized { model: &self.types.0, start, is_unreadable: Cell::new(false) };
        self.condition.holds(&message) || message.is_unreadable.get()
    }
}

struct Serialized<'a> {
    model: &'a TypeModel,
    start: CdrCursor<'a>,
    /// Set when a field cannot be read because the message is malformed.
    is_unreadable: Cell<bool>,
}

impl Fields<Vec<Step>> for Serialized<'_> {
    fn value(&self, steps: &Vec<Step>) -> Option<Value<'_>> {
        let found = self.follow(steps);
        if found.is_none() {
            self.is_unreadable.set(true);
        }
        found.flatten()
    }
}

impl<'a> Serialized<'a> {
    /// Reads the value at the end of `steps`. `Some(None)` if a sequence is too short to have the element, and `None`
    /// if the message is not valid.
    fn follow(&self, steps: &[Step]) -> Option<Option<Value<'a>>> {
        let mut cursor = self.start.clone();
        let mut element = None;
        for step in steps {
            let fields = self.model.fields(&step.owner);
            let ty = &fields[step.field].ty;
            cursor.skip_fields(self.model, &fields[..step.field])?;
            if step.index >= cursor.count(ty.container)? {
                return Some(None);
            }
            cursor.skip_elements(self.model, &ty.element, step.index)?;
            element = Some(&ty.element);
        }
        Some(Some(match element? {
            field::Element::Scalar(scalar) => cursor.number(*scalar)?.into(),
            field::Element::String { .. } => Value::Text(cursor.string()?.into()),
            field::Element::WString { .. } => Value::Text(cursor.wide_string()?),
            field::Element::Message(_) => return None,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The filter `b = 1`, for a message with a field `a` followed by a byte `b`.
    fn filter_after(element: Element, count: usize) -> Option<SerializedFilter> {
        let member = |name: &str, element, count| Member { name: name.into(), element, count };
        let types = vec![vec![member("a", element, count), member("b", Element::Unsigned(1), 1)]];
        Portable { expression: "b = 1".into(), parameters: Vec::new(), types }.compile()
    }

    #[test]
    fn what_cannot_be_read_passes() {
        let message = [0, 1, 0, 0, 0, 0, 0, 0, 2];
        let filter = filter_after(Element::Float(8), 0).expect("a filter");
        assert!(!filter.accepts(&message));
        assert!((0..message.len()).all(|length| filter.accepts(&message[..length])));
        for (element, count) in [(Element::Message(0), 1), (Element::Text, usize::MAX)] {
            assert!(filter_after(element, count).expect("a filter").accepts(&message), "{element:?}");
        }
    }

    #[test]
    fn an_invalid_description_is_no_filter() {
        for element in [Element::Message(9), Element::Signed(0), Element::Signed(99)] {
            assert!(filter_after(element, 1).is_none(), "{element:?}");
        }
    }

    #[test]
    fn big_endian_messages_are_filtered_too() {
        let filter = filter_after(Element::Unsigned(1), 0).expect("a filter");
        assert!(filter.accepts(&[0, 0, 0, 0, 0, 0, 0, 1, 7, 1]));
        assert!(!filter.accepts(&[0, 0, 0, 0, 0, 0, 0, 1, 7, 2]));
    }
}
