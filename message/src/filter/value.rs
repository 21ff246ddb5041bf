//! How a filter sees a message: the types of its fields, their values, and how values compare.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

use crate::cursor;
use crate::path::FieldPath;

/// The fields of a message type, for compiling.
pub trait Schema {
    /// A field that was found, for reading it later.
    type Field;

    /// Finds a field that holds one value.
    ///
    /// # Errors
    /// There is no such field, or the field does not hold a single value.
    fn resolve(&self, path: &FieldPath) -> Result<(Self::Field, Type), Unresolved>;
}

/// Why a path is not a field that holds one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unresolved {
    /// The index of the [segment](FieldPath::segments) that is wrong.
    pub segment: usize,
    /// What is wrong with that part, and what to write instead.
    pub why: String,
}

/// The values of one message, for evaluating.
pub trait Fields<F> {
    /// The value of a field; `None` when it is an element that the message does not have.
    fn value(&self, field: &F) -> Option<Value<'_>>;
}

/// The type of a field, as far as it matters to filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// True or false.
    Bool,
    /// An integer of any width.
    Integer,
    /// An integer that may also be written as a character. The number is the largest possible code.
    Character(u32),
    /// A float of 32 bits.
    Float32,
    /// A float of 64 bits.
    Float64,
    /// A string.
    Text,
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bool => "a boolean",
            Self::Integer => "an integer",
            Self::Character(_) => "a character",
            Self::Float32 | Self::Float64 => "a float",
            Self::Text => "a text",
        })
    }
}

impl Type {
    fn is_number(self) -> bool {
        matches!(self, Self::Integer | Self::Character(_) | Self::Float32 | Self::Float64)
    }

    /// Whether values of the two types can be compared.
    pub(super) fn compares_with(self, other: Type) -> bool {
        match (self, other) {
            (Self::Text, Self::Text) | (Self::Bool, Self::Bool) => true,
            (Self::Bool, Self::Integer | Self::Character(_)) | (Self::Integer | Self::Character(_), Self::Bool) => true,
            _ => self.is_number() && other.is_number(),
        }
    }
}

/// The value of a field or constant. A character is an integer, its code.
#[derive(Clone, Debug, PartialEq)]
pub enum Value<'a> {
    /// True or false.
    Bool(bool),
    /// Any 64-bit integer, signed or not.
    Integer(i128),
    /// A float of 32 bits.
    Float32(f32),
    /// A float of 64 bits.
    Float64(f64),
    /// Bytes that should be UTF-8.
    Text(Cow<'a, [u8]>),
}

impl From<cursor::Number> for Value<'_> {
    fn from(number: cursor::Number) -> Self {
        match number {
            cursor::Number::Bool(value) => Self::Bool(value),
            cursor::Number::Integer(value) => Self::Integer(value),
            cursor::Number::Float32(value) => Self::Float32(value),
            cursor::Number::Float64(value) => Self::Float64(value),
        }
    }
}

enum Number {
    Integer(i128),
    Float(f64),
}

impl Value<'_> {
    fn number(&self) -> Option<Number> {
        match *self {
            Self::Bool(value) => Some(Number::Integer(i128::from(value))),
            Self::Integer(value) => Some(Number::Integer(value)),
            Self::Float32(value) => Some(Number::Float(value.into())),
            Self::Float64(value) => Some(Number::Float(value)),
            Self::Text(_) => None,
        }
    }

    /// Compares two values. `None` if one is NaN, or if their types cannot be compared.
    pub(super) fn order(&self, other: &Value<'_>) -> Option<Ordering> {
        if let (Value::Text(left), Value::Text(right)) = (self, other) {
            return Some(left.cmp(right));
        }
        match (self.number()?, other.number()?) {
            (Number::Integer(left), Number::Integer(right)) => Some(left.cmp(&right)),
            (Number::Float(left), Number::Float(right)) => left.partial_cmp(&right),
            (Number::Integer(left), Number::Float(right)) => order_mixed(left, right),
            (Number::Float(left), Number::Integer(right)) => order_mixed(right, left).map(Ordering::reverse),
        }
    }
}

/// Compares an integer with a float, without rounding the integer: it may have more bits than the float's mantissa. The
/// cast to `i128` saturates only for floats far beyond the 65 bits that values of fields can have, so the result is
/// right for them too.
fn order_mixed(integer: i128, float: f64) -> Option<Ordering> {
    if float.is_nan() {
        return None;
    }
    let whole = float.trunc();
    let by_fraction = 0.0_f64.partial_cmp(&(float - whole)).unwrap_or(Ordering::Equal);
    Some(integer.cmp(&(whole as i128)).then(by_fraction))
}
