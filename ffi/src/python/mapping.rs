//! How a C message becomes an rclpy message: the offset of each field, and the Python objects that convert it.
//!
//! `python/shoal/_description.py` writes the description that this module reads, and documents its parts.

use shoal_rmw::cdr::{Extent, Kind, Layout, SequenceAccess, StringAccess};

use super::api::{Api, Object};

/// How to convert one message type. The description from Python keeps the Python objects alive that this struct points
/// to.
pub struct TypeMapping {
    pub class: Object,
    pub size: usize,
    pub fields: Vec<Field>,
    /// The names and values of the Python attributes that are not message fields.
    pub constants: Vec<[Object; 2]>,
}

pub struct Field {
    /// The name of the Python attribute that stores the field.
    pub name: Object,
    pub offset: usize,
    pub element: Element,
    pub shape: Shape,
    /// How the field becomes an array of numbers. `None` if it is a single value or a Python list.
    pub numbers: Option<Numbers>,
}

/// How several numbers become an array.
#[derive(Clone, Copy)]
pub enum Numbers {
    /// A Python function that makes a view of the numbers' memory, and the second argument of that function.
    View(Object, Object),
    /// A Python function that copies a `bytes` object into a new array.
    Copy(Object),
}

pub enum Shape {
    One,
    Array(usize),
    Sequence(SequenceAccess),
}

/// What an element becomes in Python. The `usize` is its size in the C message, in bytes.
pub enum Element {
    Signed(usize),
    Unsigned(usize),
    Float(usize),
    /// A `str` of one character.
    Character(usize),
    /// A `bytes` of one byte.
    Byte,
    Bool,
    String,
    WideString,
    Message(TypeMapping),
}

impl Element {
    /// The size of the element in the C message, in bytes.
    pub fn size(&self) -> usize {
        match self {
            Self::Signed(size) | Self::Unsigned(size) | Self::Float(size) | Self::Character(size) => *size,
            Self::Byte | Self::Bool => 1,
            Self::String | Self::WideString => StringAccess::Struct.size_of(),
            Self::Message(mapping) => mapping.size,
        }
    }
}

/// Parses the description of a type, which consists of nested tuples: `(class, fields, constants)`, where a field is
/// `(name, element, array maker)`. An element is a type letter or another description. The maker has the contents of
/// [`Numbers`], or is empty.
pub struct DescriptionParser<'a>(&'a Api);

impl<'a> DescriptionParser<'a> {
    /// Returns `None` if the description does not match `layout`, the layout of the C message.
    ///
    /// # Safety
    /// The thread holds the GIL. `description` is an object that outlives the result.
    pub unsafe fn read(api: &'a Api, description: Object, layout: &Layout) -> Option<TypeMapping> {
        let mapping = DescriptionParser(api).mapping(description, layout);
        // A part of the wrong type has raised a Python exception. Clear it, because the caller reports a better error.
        // SAFETY: the thread holds the GIL.
        unsafe { (api.PyErr_Clear)() };
        mapping
    }

    fn mapping(&self, description: Object, layout: &Layout) -> Option<TypeMapping> {
        let [class, fields, constants] = self.parts(description)?;
        let described = self.items(fields)?;
        // In C, an empty message has one hidden field, which the Python description does not list.
        if described.len().max(1) != layout.fields.len() {
            return None;
        }
        let fields = described.into_iter().zip(&layout.fields).map(|(described, field)| {
            let [name, element, maker] = self.parts(described)?;
            let shape = match field.extent {
                Extent::One => Shape::One,
                Extent::Array(count) => Shape::Array(count),
                Extent::Sequence { access, .. } => Shape::Sequence(access),
                Extent::BoolVector { .. } => return None,
            };
            let element = self.element(element, &field.kind)?;
            let numbers = match self.items(maker)?[..] {
                [view, argument] => Some(Numbers::View(view, argument)),
                [copy] => Some(Numbers::Copy(copy)),
                _ => None,
            };
            let is_number = matches!(element, Element::Signed(_) | Element::Unsigned(_) | Element::Float(_));
            (is_number || numbers.is_none()).then_some(Field { name, offset: field.offset, element, shape, numbers })
        });
        let constants = self.items(constants)?.into_iter().map(|constant| self.parts(constant));
        let (fields, constants) = (fields.collect::<Option<_>>()?, constants.collect::<Option<_>>()?);
        Some(TypeMapping { class, size: layout.size_of, fields, constants })
    }

    fn element(&self, described: Object, kind: &Kind) -> Option<Element> {
        Some(match *kind {
            // SAFETY: the value is a Python object, and the caller of `read` holds the GIL.
            Kind::Primitive { width } => match u8::try_from(unsafe { (self.0.PyLong_AsLong)(described) }).ok()? {
                b'i' => Element::Signed(width),
                b'u' => Element::Unsigned(width),
                b'f' if width >= 4 => Element::Float(width),
                b'c' => Element::Character(width),
                b'b' if width == 1 => Element::Byte,
                _ => return None,
            },
            Kind::Bool => Element::Bool,
            Kind::String(StringAccess::Struct) => Element::String,
            Kind::WString(StringAccess::Struct) => Element::WideString,
            Kind::String(_) | Kind::WString(_) => return None,
            Kind::Message(ref layout) => Element::Message(self.mapping(described, layout)?),
        })
    }

    /// The items of a Python tuple; `None` unless it is a tuple of exactly `N` items.
    fn parts<const N: usize>(&self, tuple: Object) -> Option<[Object; N]> {
        self.items(tuple)?.try_into().ok()
    }

    fn items(&self, tuple: Object) -> Option<Vec<Object>> {
        // SAFETY: `tuple` is a Python object, and the caller of `read` holds the GIL. Only a tuple has a size here, and
        // then it has that many items.
        unsafe {
            let size = (self.0.PyTuple_Size)(tuple);
            (size >= 0).then(|| (0..size).map(|index| (self.0.PyTuple_GetItem)(tuple, index)).collect())
        }
    }
}
