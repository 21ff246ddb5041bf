//! A decoded message, and the reasons why a message cannot be decoded.

use shoal_message::{ByteOrder, FieldPath, Number, PathStep, Scalar};
use std::borrow::Cow;

/// A message, or one of its fields. It borrows from the serialized message and from the decoder.
#[derive(Clone, Debug)]
pub enum Value<'a> {
    /// A `bool`.
    Bool(bool),
    /// An integer of any size, a `byte` or a `char`.
    Integer(i128),
    /// A `float64`, or a `float32` widened as rclpy widens it.
    Float(f64),
    /// A string. Nodes should send UTF-8, but nothing checks that.
    Text(Cow<'a, [u8]>),
    /// An array or sequence.
    Array(Array<'a>),
    /// The fields of a message, in the order of its definition.
    Message(Vec<(&'a str, Value<'a>)>),
}

impl<'a> Value<'a> {
    /// The field at `path`. `None`: an array is too short, or the path does not fit the type.
    pub fn select(&self, path: &FieldPath) -> Option<Cow<'_, Value<'a>>> {
        path.0.iter().try_fold(Cow::Borrowed(self), |value, step| match (value, step) {
            (Cow::Borrowed(Value::Message(fields)), PathStep::Field(wanted)) => {
                fields.iter().find(|(name, _)| name == wanted).map(|(_, field)| Cow::Borrowed(field))
            }
            (Cow::Borrowed(Value::Array(array)), PathStep::Index(index)) => array.get(*index),
            _ => None,
        })
    }
}

impl From<Number> for Value<'_> {
    fn from(number: Number) -> Self {
        match number {
            Number::Bool(value) => Value::Bool(value),
            Number::Integer(value) => Value::Integer(value),
            Number::Float32(value) => Value::Float(value.into()),
            Number::Float64(value) => Value::Float(value),
        }
    }
}

/// The elements of an array or sequence.
#[derive(Clone, Debug)]
pub struct Array<'a>(pub(super) Elements<'a>);

#[derive(Clone, Debug)]
pub(super) enum Elements<'a> {
    /// Numbers stay serialized until they are needed, because an image has millions.
    Numbers(NumberFormat, &'a [u8]),
    /// `first` has all `len` elements, unless the caller has asked for fewer.
    Decoded { first: Vec<Value<'a>>, len: usize },
}

impl<'a> Array<'a> {
    /// The number of elements.
    pub fn len(&self) -> usize {
        match &self.0 {
            Elements::Numbers(format, bytes) => bytes.len() / format.scalar.width(),
            Elements::Decoded { len, .. } => *len,
        }
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether the elements are numbers or `bool`s, and not strings or messages.
    pub fn has_numbers(&self) -> bool {
        matches!(self.0, Elements::Numbers(..))
    }

    /// Whether the elements are floats.
    pub fn has_floats(&self) -> bool {
        matches!(self.0, Elements::Numbers(NumberFormat { scalar: Scalar::Float32 | Scalar::Float64, .. }, _))
    }

    /// The serialized elements, if they are numbers or `bool`s.
    pub(crate) fn bytes(&self) -> Option<&'a [u8]> {
        match self.0 {
            Elements::Numbers(_, bytes) => Some(bytes),
            Elements::Decoded { .. } => None,
        }
    }

    /// The elements, if they are strings or messages.
    pub(crate) fn decoded(&self) -> Option<&[Value<'a>]> {
        match &self.0 {
            Elements::Numbers(..) => None,
            Elements::Decoded { first, .. } => Some(first),
        }
    }

    /// The element at `index`.
    pub fn get(&self, index: usize) -> Option<Cow<'_, Value<'a>>> {
        match &self.0 {
            Elements::Numbers(NumberFormat { scalar, order }, bytes) => {
                Some(Cow::Owned(order.number(*scalar, bytes.chunks(scalar.width()).nth(index)?)?.into()))
            }
            Elements::Decoded { first, .. } => first.get(index).map(Cow::Borrowed),
        }
    }

    /// All elements that were decoded.
    pub fn iter(&self) -> impl Iterator<Item = Cow<'_, Value<'a>>> {
        (0..).map_while(|index| self.get(index))
    }

    /// The elements, if they are unsigned bytes, as in an image.
    pub fn unsigned_bytes(&self) -> Option<&'a [u8]> {
        let Elements::Numbers(NumberFormat { scalar, .. }, bytes) = self.0 else { return None };
        matches!(scalar, Scalar::Uint8 | Scalar::Byte | Scalar::Char).then_some(bytes)
    }

    /// Whether both arrays hold numbers with the same bytes. This is much faster than comparing the elements.
    pub fn has_same_bytes(&self, other: &Array<'_>) -> bool {
        matches!((&self.0, &other.0), (Elements::Numbers(a, these), Elements::Numbers(b, those)) if a == b && these == those)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NumberFormat {
    pub(super) scalar: Scalar,
    pub(super) order: ByteOrder,
}

/// Why messages cannot be decoded.
#[derive(Clone, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum DecodeError {
    #[error("the definition of {0} is not in AMENT_PREFIX_PATH; source the workspace that has its package")]
    NotInstalled(String),
    #[error(
        "the publisher was built with another definition of {type_name} ({used}) than the installed one \
         ({installed}); source the workspace of the publisher"
    )]
    OtherDefinition { type_name: String, used: String, installed: String },
    #[error("only ROS 2 messages (cdr, with a type) can be decoded, and the encoding is '{0}'")]
    NotRos(String),
    #[error("the message is not a valid {type_name}: {reason}")]
    Malformed { type_name: String, reason: String },
    #[error(
        "this {type_name} has so many nested fields that decoding it would take more than {megabytes} MB; \
         `shoal tail --json --data` prints the bytes of a recorded message"
    )]
    TooLarge { type_name: String, megabytes: usize },
    #[error("{type_name} has no field {path}; {hint}")]
    NoField { type_name: String, path: String, hint: String },
}
