//! The type of one field, as REP 2011 and `type_description_interfaces/msg/FieldType` describe it.

use serde::{Deserialize, Serialize};

/// A number, a character or a boolean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Scalar {
    Int8,
    /// Also the `char` of a `.msg` file, which ROS translates to `uint8`.
    Uint8,
    Int16,
    Uint16,
    Int32,
    Uint32,
    Int64,
    Uint64,
    Float32,
    Float64,
    LongDouble,
    /// The `char` of IDL.
    Char,
    WChar,
    Bool,
    Byte,
}

impl Scalar {
    /// All scalars, in the order of their type IDs.
    pub const ALL: [Scalar; 15] = [
        Self::Int8,
        Self::Uint8,
        Self::Int16,
        Self::Uint16,
        Self::Int32,
        Self::Uint32,
        Self::Int64,
        Self::Uint64,
        Self::Float32,
        Self::Float64,
        Self::LongDouble,
        Self::Char,
        Self::WChar,
        Self::Bool,
        Self::Byte,
    ];

    /// The size of a value in CDR, in bytes.
    #[inline]
    pub fn width(self) -> usize {
        match self {
            Self::Int8 | Self::Uint8 | Self::Char | Self::Bool | Self::Byte => 1,
            Self::Int16 | Self::Uint16 | Self::WChar => 2,
            Self::Int32 | Self::Uint32 | Self::Float32 => 4,
            Self::Int64 | Self::Uint64 | Self::Float64 => 8,
            Self::LongDouble => 16,
        }
    }

    /// The name in OMG IDL, as rosidl writes it.
    pub fn idl_name(self) -> &'static str {
        match self {
            Self::Int8 => "int8",
            Self::Uint8 => "uint8",
            Self::Int16 => "int16",
            Self::Uint16 => "uint16",
            Self::Int32 => "int32",
            Self::Uint32 => "uint32",
            Self::Int64 => "int64",
            Self::Uint64 => "uint64",
            Self::Float32 => "float",
            Self::Float64 => "double",
            Self::LongDouble => "long double",
            Self::Char => "char",
            Self::WChar => "wchar",
            Self::Bool => "boolean",
            Self::Byte => "octet",
        }
    }
}

/// The type of a field's value, or of each of its elements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Element {
    /// A number, a character or a boolean.
    Scalar(Scalar),
    /// A string of bytes.
    String {
        /// The largest length, if there is one.
        bound: Option<usize>,
    },
    /// A string of UTF-16 units.
    WString {
        /// The largest length, if there is one.
        bound: Option<usize>,
    },
    /// A message, by the full name of its type, such as `std_msgs/msg/Header`.
    Message(String),
}

/// How many elements a field has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Container {
    /// One value.
    Single,
    /// Always this many elements.
    Array(usize),
    /// Each message contains the number of its elements.
    Sequence {
        /// The largest number of elements, if there is one.
        bound: Option<usize>,
    },
}

/// The type of a field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldType {
    /// The type of the elements.
    pub element: Element,
    /// How many elements there are.
    pub container: Container,
}

/// The type IDs of elements. Those of the scalars are consecutive.
const NESTED_ID: u32 = 1;
const FIRST_SCALAR_ID: u32 = 2;
const STRING_ID: u32 = 17;
const WSTRING_ID: u32 = 18;
const BOUNDED_STRING_ID: u32 = 21;
const BOUNDED_WSTRING_ID: u32 = 22;

/// What a container adds to the type ID of its element.
const ARRAY_OFFSET: u32 = 48;
const BOUNDED_SEQUENCE_OFFSET: u32 = 96;
const SEQUENCE_OFFSET: u32 = 144;

impl FieldType {
    /// The type that the four members of a `type_description_interfaces/msg/FieldType` describe. `None`: ROS generates
    /// no field with this type ID.
    pub fn from_description(type_id: u32, capacity: usize, string_capacity: usize, nested: &str) -> Option<Self> {
        let element_id = type_id % ARRAY_OFFSET;
        let element = match element_id {
            NESTED_ID => Element::Message(nested.to_owned()),
            STRING_ID => Element::String { bound: None },
            WSTRING_ID => Element::WString { bound: None },
            BOUNDED_STRING_ID => Element::String { bound: Some(string_capacity) },
            BOUNDED_WSTRING_ID => Element::WString { bound: Some(string_capacity) },
            _ => Element::Scalar(*Scalar::ALL.get(element_id.checked_sub(FIRST_SCALAR_ID)? as usize)?),
        };
        let container = match type_id - element_id {
            0 => Container::Single,
            ARRAY_OFFSET => Container::Array(capacity),
            BOUNDED_SEQUENCE_OFFSET => Container::Sequence { bound: Some(capacity) },
            SEQUENCE_OFFSET => Container::Sequence { bound: None },
            _ => return None,
        };
        Some(Self { element, container })
    }

    /// The type ID of REP 2011.
    pub fn type_id(&self) -> u32 {
        let element = match self.element {
            Element::Message(_) => NESTED_ID,
            Element::Scalar(scalar) => FIRST_SCALAR_ID + scalar as u32,
            Element::String { bound: None } => STRING_ID,
            Element::WString { bound: None } => WSTRING_ID,
            Element::String { bound: Some(_) } => BOUNDED_STRING_ID,
            Element::WString { bound: Some(_) } => BOUNDED_WSTRING_ID,
        };
        let container = match self.container {
            Container::Single => 0,
            Container::Array(_) => ARRAY_OFFSET,
            Container::Sequence { bound: Some(_) } => BOUNDED_SEQUENCE_OFFSET,
            Container::Sequence { bound: None } => SEQUENCE_OFFSET,
        };
        element + container
    }

    /// The length of an array, or the bound of a sequence. Otherwise 0.
    pub fn capacity(&self) -> usize {
        match self.container {
            Container::Array(capacity) | Container::Sequence { bound: Some(capacity) } => capacity,
            Container::Single | Container::Sequence { bound: None } => 0,
        }
    }

    /// The bound of a string. Otherwise 0.
    pub fn string_capacity(&self) -> usize {
        match self.element {
            Element::String { bound } | Element::WString { bound } => bound.unwrap_or(0),
            Element::Scalar(_) | Element::Message(_) => 0,
        }
    }

    /// The name of the element's type, if that is a message.
    pub fn nested(&self) -> Option<&str> {
        match &self.element {
            Element::Message(name) => Some(name),
            _ => None,
        }
    }
}

/// A field of a message type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Field {
    /// For example `frame_id`.
    pub name: String,
    /// The field's type.
    pub ty: FieldType,
    /// Whether the field has the annotation `@key`. The type hash does not depend on this.
    pub is_key: bool,
}

impl Field {
    /// A field that is not a key.
    pub fn new(name: impl Into<String>, element: Element, container: Container) -> Self {
        Self { name: name.into(), ty: FieldType { element, container }, is_key: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_is_described_by_the_numbers_from_which_it_was_read() {
        let known: Vec<_> =
            (0..=255).filter_map(|id| Some((id, FieldType::from_description(id, 3, 5, "a")?))).collect();
        assert_eq!(known.len(), 4 * 20);
        assert!(known.iter().all(|(id, ty)| ty.type_id() == *id));
        let byte_array = FieldType { element: Element::Scalar(Scalar::Byte), container: Container::Array(3) };
        assert_eq!(FieldType::from_description(64, 3, 0, ""), Some(byte_array));
    }
}
