//! What content filters need from a message type.
//!
//! A filter in this process reads single values of a message in memory. A path like `poses[2].position.x` is compiled
//! to a few steps, which lead from the first byte of the message to the value. A bridge has no type support, so it gets
//! a description of the type instead.

use std::borrow::Cow;
use std::ffi::c_void;

use shoal_message::cdr::{BoolVectorFunctions, RawSequence, Resize, SequenceAccess, Span, StringAccess};
use shoal_message::filter::{Fields, Schema, Type, Unresolved, Value};
use shoal_message::{FieldPath, Segment, filter};

use super::introspection::{
    Binding, Member, Members, Scalar, find, is_fixed, is_wide, list, name_of, names, nested, scalar,
};
use super::scratch::Scratch;
use super::types::MessageType;

/// A field that a content filter reads: the steps to its value, and the kind of the value.
#[derive(Debug)]
pub struct Field {
    steps: Vec<Step>,
    leaf: Leaf,
}

#[derive(Debug)]
enum Step {
    /// Advance the address by this many bytes.
    Offset(usize),
    /// Go from a sequence to one of its elements.
    Element { access: SequenceAccess, index: usize, stride: usize },
}

/// The kind of value at the end of a path.
#[derive(Debug)]
enum Leaf {
    Scalar(Scalar),
    String(StringAccess),
    WString(StringAccess),
    /// An element of a `std::vector<bool>`. It has no address, so the steps end at the vector.
    PackedBool {
        functions: &'static BoolVectorFunctions,
        index: usize,
    },
}

impl Leaf {
    fn type_of(&self) -> Type {
        match self {
            Self::Scalar(scalar) => scalar.type_of(),
            Self::String(_) | Self::WString(_) => Type::Text,
            Self::PackedBool { .. } => Type::Bool,
        }
    }

    /// Bytes from one element of an array to the next.
    fn stride(&self) -> usize {
        match self {
            Self::Scalar(scalar) => scalar.width(),
            Self::String(access) | Self::WString(access) => access.size_of(),
            Self::PackedBool { .. } => 0,
        }
    }
}

impl Scalar {
    fn type_of(self) -> Type {
        match self {
            Self::Bool => Type::Bool,
            Self::U8 => Type::Character(u8::MAX.into()),
            Self::U16Character => Type::Character(u16::MAX.into()),
            Self::F32 => Type::Float32,
            Self::F64 => Type::Float64,
            _ => Type::Integer,
        }
    }

    /// # Safety
    /// `at` points to a value of this kind, of any alignment.
    unsafe fn read(self, at: *const u8) -> Value<'static> {
        macro_rules! integer {
            ($ty:ty) => {
                // SAFETY: the caller guarantees what `# Safety` of this function requires.
                Value::Integer(i128::from(unsafe { at.cast::<$ty>().read_unaligned() }))
            };
        }
        match self {
            // SAFETY: `at` points to a boolean. It is read as a byte, because the byte may be neither 0 nor 1.
            Self::Bool => Value::Bool(unsafe { at.read() } != 0),
            Self::I8 => integer!(i8),
            Self::U8 => integer!(u8),
            Self::I16 => integer!(i16),
            Self::U16 | Self::U16Character => integer!(u16),
            Self::I32 => integer!(i32),
            Self::U32 => integer!(u32),
            Self::I64 => integer!(i64),
            Self::U64 => integer!(u64),
            // SAFETY: the caller guarantees what `# Safety` of this function requires.
            Self::F32 => Value::Float32(unsafe { at.cast::<f32>().read_unaligned() }),
            // SAFETY: the caller guarantees what `# Safety` of this function requires.
            Self::F64 => Value::Float64(unsafe { at.cast::<f64>().read_unaligned() }),
        }
    }
}

impl Schema for MessageType {
    type Field = Field;

    fn resolve(&self, path: &FieldPath) -> Result<(Field, Type), Unresolved> {
        let introspection = &self.introspection;
        resolve(introspection.binding(), introspection.members(), &self.name, path)
    }
}

impl Fields<Field> for Scratch {
    fn value(&self, field: &Field) -> Option<Value<'_>> {
        let mut at = self.ptr();
        for step in &field.steps {
            // SAFETY: `ContentFilter` compiles a filter for the type whose messages it reads, so the steps fit this
            // message. The message is initialized, and each step begins where the one before it ended.
            at = unsafe { step.apply(at)? };
        }
        // SAFETY: the steps have led to the field's value, which is borrowed from the message.
        unsafe { field.leaf.read(at) }
    }
}

impl Step {
    /// # Safety
    /// `at` is the place in a valid message where this step begins.
    unsafe fn apply(&self, at: *const u8) -> Option<*const u8> {
        match *self {
            // SAFETY: a field is within its structure.
            Self::Offset(bytes) => Some(unsafe { at.add(bytes) }),
            Self::Element { access: SequenceAccess::Struct { .. }, index, stride } => {
                // SAFETY: `at` points to a sequence of the C runtime.
                let sequence = unsafe { at.cast::<RawSequence>().read() };
                let inside = index < sequence.size && !sequence.data.is_null();
                // SAFETY: `index` is within the elements.
                inside.then(|| unsafe { sequence.data.cast_const().cast::<u8>().add(index * stride) })
            }
            Self::Element { access: SequenceAccess::Functions { size, get_const, .. }, index, .. } => {
                // SAFETY: the access functions belong to this container, and `index` is within its elements.
                let element = unsafe {
                    if index >= size(at.cast()) {
                        return None;
                    }
                    get_const(at.cast(), index)
                };
                (!element.is_null()).then(|| element.cast())
            }
            Self::Element { access: SequenceAccess::Buffer(functions), index, .. } => {
                // SAFETY: the access functions belong to this container.
                let Span { data, len } = unsafe { (functions.view)(at.cast()) };
                // SAFETY: `index` is within the bytes.
                (index < len && !data.is_null()).then(|| unsafe { data.cast::<u8>().add(index) })
            }
        }
    }
}

impl Leaf {
    /// # Safety
    /// `at` points to such a value, which outlives 'a and does not change.
    unsafe fn read<'a>(&self, at: *const u8) -> Option<Value<'a>> {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        unsafe {
            match *self {
                Self::Scalar(scalar) => Some(scalar.read(at)),
                Self::String(access) => Some(Value::Text(Cow::Borrowed(characters::<u8>(access, at)))),
                Self::WString(access) => {
                    let wide = characters::<u16>(access, at);
                    Some(Value::Text(String::from_utf16_lossy(wide).into_bytes().into()))
                }
                Self::PackedBool { functions, index } => {
                    let container: *const c_void = at.cast();
                    if index >= (functions.len)(container) {
                        return None;
                    }
                    let mut bits = vec![0; index + 1];
                    (functions.read)(container, bits.as_mut_ptr(), bits.len());
                    Some(Value::Bool(bits[index] != 0))
                }
            }
        }
    }
}

/// # Safety
/// `at` points to a string of this kind with characters of type `C`. The string outlives 'a and does not change.
unsafe fn characters<'a, C>(access: StringAccess, at: *const u8) -> &'a [C] {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let Span { data, len } = unsafe {
        match access {
            StringAccess::Struct => {
                let string = at.cast::<RawSequence>().read();
                Span { data: string.data, len: string.size }
            }
            StringAccess::Functions(functions) => (functions.view)(at.cast()),
        }
    };
    if data.is_null() || len == 0 {
        return &[];
    }
    // SAFETY: the string has `len` characters at `data`.
    unsafe { std::slice::from_raw_parts(data.cast(), len) }
}

/// Compiles a path in the type `name`. Each segment but the last must name a message, and the last one a value.
fn resolve(binding: &Binding, members: &Members, name: &str, path: &FieldPath) -> Result<(Field, Type), Unresolved> {
    let mut steps = Vec::new();
    let (mut members, mut owner) = (members, name.to_owned());
    for (segment, part) in path.segments().enumerate() {
        let unresolved = |why| Unresolved { segment, why };
        let member = find(members, &owner, part.name).map_err(unresolved)?;
        let last = segment + 1 == path.segments().count();
        steps.push(Step::Offset(member.offset_ as usize));
        // SAFETY: introspection of a loaded library, which was checked when the `MessageType` was created.
        match (unsafe { nested(member) }, last) {
            (Some((inner, inner_name)), false) => {
                steps.extend(element_step(binding, member, part, inner.size_of_).map_err(unresolved)?);
                members = inner;
                owner = inner_name;
            }
            (None, true) => {
                let leaf = leaf(binding, member, part).map_err(unresolved)?;
                if !matches!(leaf, Leaf::PackedBool { .. }) {
                    steps.extend(element_step(binding, member, part, leaf.stride()).map_err(unresolved)?);
                }
                let found = leaf.type_of();
                return Ok((Field { steps, leaf }, found));
            }
            (Some((inner, inner_name)), true) => {
                let fields = names(inner);
                return Err(unresolved(format!("'{}' is a {inner_name}; name one of its fields: {fields}", part.name)));
            }
            (None, false) => {
                let why = format!("'{}' is a value and has no fields", part.name);
                return Err(Unresolved { segment: segment + 1, why });
            }
        }
    }
    Err(Unresolved { segment: 0, why: "an empty name".to_owned() })
}

/// The step to the element that the path names, in a field whose elements are `stride` bytes apart. `None` when the
/// field is not an array.
fn element_step(binding: &Binding, member: &Member, part: Segment, stride: usize) -> Result<Option<Step>, String> {
    let Some(index) = index_of(member, part)? else { return Ok(None) };
    if is_fixed(member) {
        return Ok(Some(Step::Offset(index * stride)));
    }
    let function = member.resize_function.map_or(std::ptr::null(), |resize| resize as *const ());
    let access = (binding.sequence)(member, Resize { call: binding.call_resize, function });
    let access =
        access.ok_or_else(|| format!("the type support has no functions to access the elements of '{}'", part.name))?;
    Ok(Some(Step::Element { access, index, stride }))
}

fn index_of(member: &Member, part: Segment) -> Result<Option<usize>, String> {
    let name = &part.name;
    match (member.is_array_, part.index) {
        (false, None) => Ok(None),
        (false, Some(_)) => Err(format!("'{name}' is not an array; leave the index out")),
        (true, None) => Err(format!("'{name}' is an array; name an element, as in {name}[0]")),
        (true, Some(index)) if member.array_size_ > 0 && index >= member.array_size_ => {
            Err(format!("'{name}' has at most {} elements, counted from 0", member.array_size_))
        }
        (true, index) => Ok(index),
    }
}

fn leaf(binding: &Binding, member: &Member, part: Segment) -> Result<Leaf, String> {
    let found = scalar(member);
    if let (Some(Scalar::Bool), Some(functions), Some(index)) = (found, binding.bool_vector, index_of(member, part)?)
        && !is_fixed(member)
    {
        return Ok(Leaf::PackedBool { functions, index });
    }
    match found {
        Some(scalar) => Ok(Leaf::Scalar(scalar)),
        None if is_wide(member) => Ok(Leaf::WString(binding.wstring)),
        None => Ok(Leaf::String(binding.string)),
    }
}

impl MessageType {
    /// Describes this type in the form of [`Portable::types`](filter::Portable::types).
    pub fn portable_types(&self) -> Vec<Vec<filter::Member>> {
        let mut types = Vec::new();
        describe(self.introspection.members(), &mut types);
        types
    }
}

/// Appends a type to `types`, after the types that it contains, and returns its index.
fn describe(members: &Members, types: &mut Vec<Vec<filter::Member>>) -> usize {
    let described = list(members).iter().map(|member| {
        // SAFETY: introspection of a loaded library, which was checked when the `MessageType` was created.
        let element = match (unsafe { nested(member) }, scalar(member)) {
            (Some((inner, _)), _) => filter::Element::Message(describe(inner, types)),
            (None, Some(scalar)) => portable_scalar(scalar),
            (None, None) if is_wide(member) => filter::Element::WideText,
            (None, None) => filter::Element::Text,
        };
        // In the portable form, a single value has the count 1, and a sequence 0.
        let count = if is_fixed(member) { member.array_size_ } else { usize::from(!member.is_array_) };
        filter::Member { name: name_of(member), element, count }
    });
    let described = described.collect();
    types.push(described);
    types.len() - 1
}

fn portable_scalar(scalar: Scalar) -> filter::Element {
    let width = scalar.width() as u8;
    match scalar {
        Scalar::Bool => filter::Element::Bool,
        Scalar::I8 | Scalar::I16 | Scalar::I32 | Scalar::I64 => filter::Element::Signed(width),
        Scalar::U16 | Scalar::U32 | Scalar::U64 => filter::Element::Unsigned(width),
        Scalar::U8 | Scalar::U16Character => filter::Element::Character(width),
        Scalar::F32 | Scalar::F64 => filter::Element::Float(width),
    }
}
