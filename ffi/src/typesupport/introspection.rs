//! Reads rosidl's introspection data, which lists the *members* (fields) of a type. This file has the accessors that
//! the rest of `typesupport` uses, the conversion to a [`Layout`] for the serializer, and the errors of both.
//!
//! The introspection structures of C and C++ have the same memory layout, which `bridge.cc` checks when it is compiled.
//! So the same code reads both. Only strings and sequences are accessed differently, which a [`Binding`] describes.

use std::ffi::{CStr, c_char, c_void};
use std::sync::Arc;

use shoal_message::cdr::{
    BoolVectorFunctions, CompileError, ContainerLayout, Extent, Field, Heap, Kind, Layout, Resize, SequenceAccess,
    StringAccess,
};
use thiserror::Error;

use crate::sys::{
    self, rosidl_typesupport_introspection_c__ROS_TYPE_BOOLEAN as BOOLEAN,
    rosidl_typesupport_introspection_c__ROS_TYPE_CHAR as CHAR,
    rosidl_typesupport_introspection_c__ROS_TYPE_DOUBLE as DOUBLE,
    rosidl_typesupport_introspection_c__ROS_TYPE_FLOAT as FLOAT,
    rosidl_typesupport_introspection_c__ROS_TYPE_INT8 as INT8,
    rosidl_typesupport_introspection_c__ROS_TYPE_INT16 as INT16,
    rosidl_typesupport_introspection_c__ROS_TYPE_INT32 as INT32,
    rosidl_typesupport_introspection_c__ROS_TYPE_INT64 as INT64,
    rosidl_typesupport_introspection_c__ROS_TYPE_LONG_DOUBLE as LONG_DOUBLE,
    rosidl_typesupport_introspection_c__ROS_TYPE_MESSAGE as MESSAGE,
    rosidl_typesupport_introspection_c__ROS_TYPE_OCTET as OCTET,
    rosidl_typesupport_introspection_c__ROS_TYPE_STRING as STRING,
    rosidl_typesupport_introspection_c__ROS_TYPE_UINT8 as UINT8,
    rosidl_typesupport_introspection_c__ROS_TYPE_UINT16 as UINT16,
    rosidl_typesupport_introspection_c__ROS_TYPE_UINT32 as UINT32,
    rosidl_typesupport_introspection_c__ROS_TYPE_UINT64 as UINT64,
    rosidl_typesupport_introspection_c__ROS_TYPE_WCHAR as WCHAR,
    rosidl_typesupport_introspection_c__ROS_TYPE_WSTRING as WSTRING,
};
use crate::text::from_pointer;

pub(super) type Member = sys::rosidl_typesupport_introspection_c__MessageMember;
pub(super) type Members = sys::rosidl_typesupport_introspection_c__MessageMembers;

/// The type of the functions that initialize a message in zeroed memory.
pub(super) type InitFunction = unsafe extern "C" fn(*mut c_void, sys::rosidl_runtime_c__message_initialization);

#[derive(Debug)]
pub(super) struct Introspection {
    members: *const Members,
    binding: &'static Binding,
}

// SAFETY: the value points to constants of a loaded library, which nothing writes.
unsafe impl Send for Introspection {}
// SAFETY: the value points to constants of a loaded library, which nothing writes.
unsafe impl Sync for Introspection {}

impl Introspection {
    /// # Safety
    /// `members` is introspection data for the language of `binding`, and its library stays loaded as long as the
    /// result lives.
    pub unsafe fn new(binding: &'static Binding, members: &Members) -> Introspection {
        Introspection { members, binding }
    }

    pub fn members(&self) -> &Members {
        // SAFETY: the caller of `new` guarantees that the members' library is still loaded.
        unsafe { &*self.members }
    }

    pub fn binding(&self) -> &'static Binding {
        self.binding
    }
}

/// The type of a field, or of its elements, that is neither a string nor a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scalar {
    Bool,
    I8,
    U8,
    I16,
    U16,
    U16Character,
    I32,
    U32,
    I64,
    U64,
    F32,
    F64,
}

impl Scalar {
    pub fn width(self) -> usize {
        match self {
            Self::Bool | Self::I8 | Self::U8 => 1,
            Self::I16 | Self::U16 | Self::U16Character => 2,
            Self::I32 | Self::U32 | Self::F32 => 4,
            Self::I64 | Self::U64 | Self::F64 => 8,
        }
    }

    /// The character that Python's module `struct` has for a number of this kind; `None` for other values.
    pub fn format(self) -> Option<u8> {
        match self {
            Self::Bool | Self::U16Character => None,
            Self::I8 => Some(b'b'),
            Self::U8 => Some(b'B'),
            Self::I16 => Some(b'h'),
            Self::U16 => Some(b'H'),
            Self::I32 => Some(b'i'),
            Self::U32 => Some(b'I'),
            Self::I64 => Some(b'q'),
            Self::U64 => Some(b'Q'),
            Self::F32 => Some(b'f'),
            Self::F64 => Some(b'd'),
        }
    }
}

pub(super) fn scalar(member: &Member) -> Option<Scalar> {
    Some(match u32::from(member.type_id_) {
        BOOLEAN => Scalar::Bool,
        // C messages store a `char` as a signed char, and C++ messages as an unsigned one. IDL and CDR define it as a
        // Latin-1 code from 0 to 255.
        CHAR | OCTET | UINT8 => Scalar::U8,
        INT8 => Scalar::I8,
        WCHAR => Scalar::U16Character,
        UINT16 => Scalar::U16,
        INT16 => Scalar::I16,
        UINT32 => Scalar::U32,
        INT32 => Scalar::I32,
        UINT64 => Scalar::U64,
        INT64 => Scalar::I64,
        FLOAT => Scalar::F32,
        DOUBLE => Scalar::F64,
        _ => return None,
    })
}

pub(super) fn list(members: &Members) -> &[Member] {
    if members.members_.is_null() {
        &[]
    } else {
        // SAFETY: the introspection has `member_count_` members at this address.
        unsafe { std::slice::from_raw_parts(members.members_, members.member_count_ as usize) }
    }
}

pub(super) fn name_of(member: &Member) -> String {
    // SAFETY: a name is a string constant of the library.
    unsafe { from_pointer(member.name_) }
}

pub(super) fn names(members: &Members) -> String {
    list(members).iter().map(name_of).collect::<Vec<_>>().join(", ")
}

pub(super) fn find<'a>(members: &'a Members, owner: &str, name: &str) -> Result<&'a Member, String> {
    // SAFETY: a name is NULL, or a string constant of the library.
    let has_name = |own: *const c_char| !own.is_null() && unsafe { CStr::from_ptr(own) }.to_bytes() == name.as_bytes();
    let found = list(members).iter().find(|member| has_name(member.name_));
    found.ok_or_else(|| format!("{owner} has no field '{name}'; it has: {}", names(members)))
}

/// Whether the field is an array of fixed length, as opposed to a sequence or a single value.
pub(super) fn is_fixed(member: &Member) -> bool {
    member.array_size_ > 0 && !member.is_upper_bound_
}

pub(super) fn is_wide(member: &Member) -> bool {
    u32::from(member.type_id_) == WSTRING
}

/// The type of a field that is a message, and its name.
///
/// # Safety
/// `member` is introspection data.
pub(super) unsafe fn nested(member: &Member) -> Option<(&Members, String)> {
    if u32::from(member.type_id_) != MESSAGE {
        return None;
    }
    // SAFETY: the type support of a nested message is introspection for the same language, so its `data` points to a
    // `Members`.
    unsafe {
        let members = member.members_.as_ref()?.data.cast::<Members>().as_ref()?;
        Some((members, type_name(members.message_namespace_, members.message_name_)))
    }
}

/// No real type is nested this deep. The limit keeps broken introspection that refers to itself from overflowing the
/// stack.
const MAX_DEPTH: usize = 64;

/// How messages of one language, C or C++, store strings and sequences.
#[derive(Debug)]
pub(super) struct Binding {
    /// The identifier of the language's introspection type support.
    pub identifier: &'static CStr,
    pub string: StringAccess,
    pub wstring: StringAccess,
    /// Access to a sequence, given its member and resize function; `None` when a function is missing.
    pub sequence: fn(&Member, Resize) -> Option<SequenceAccess>,
    /// Calls a member's resize function.
    pub call_resize: unsafe fn(*const (), *mut c_void, usize) -> bool,
    /// Calls a type's init function on zeroed memory; false when it fails.
    pub call_init: unsafe fn(InitFunction, *mut c_void) -> bool,
    /// The memory layout of a sequence's container; `None` if the container cannot point to shared memory.
    pub container_layout: fn(&Member) -> Option<ContainerLayout>,
    pub heap: Heap,
    /// Set when the language packs sequences of booleans into bits.
    pub bool_vector: Option<&'static BoolVectorFunctions>,
}

/// The ROS name of a type: "std_msgs__msg" or "std_msgs::msg" and "String" become "std_msgs/msg/String".
///
/// # Safety
/// Each argument is NULL or a string that ends with NUL.
pub(super) unsafe fn type_name(namespace: *const c_char, name: *const c_char) -> String {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let (namespace, name) = unsafe { (from_pointer(namespace), from_pointer(name)) };
    format!("{}/{name}", namespace.replace("__", "/").replace("::", "/"))
}

/// The layout of a message and of all that is nested in it.
///
/// # Safety
/// `members` is introspection data of this binding.
pub(super) unsafe fn layout(binding: &Binding, members: &Members) -> Result<Layout, TypeSupportError> {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    unsafe { layout_at(binding, members, 0) }
}

/// # Safety
/// As for [`layout`].
unsafe fn layout_at(binding: &Binding, members: &Members, depth: usize) -> Result<Layout, TypeSupportError> {
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let name = unsafe { type_name(members.message_namespace_, members.message_name_) };
    if depth > MAX_DEPTH {
        return Err(broken(&name, format!("its messages are nested more than {MAX_DEPTH} levels deep")));
    }
    if members.members_.is_null() {
        return Err(broken(&name, "it has no list of members".to_owned()));
    }
    // SAFETY: each member is introspection data for the language of `binding`.
    let fields = list(members).iter().map(|member| unsafe { field(binding, &name, member, depth) });
    let fields = fields.collect::<Result<_, _>>()?;
    Ok(Layout { name, size_of: members.size_of_, fields })
}

/// # Safety
/// `member` is introspection data of this binding.
unsafe fn field(binding: &Binding, message: &str, member: &Member, depth: usize) -> Result<Field, TypeSupportError> {
    let name = name_of(member);
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let kind = unsafe { kind(binding, message, &name, member, depth)? };
    let extent = extent(binding, message, &name, member)?;
    Ok(Field { name, offset: member.offset_ as usize, kind, extent })
}

/// # Safety
/// As for [`field`].
unsafe fn kind(
    binding: &Binding,
    message: &str,
    name: &str,
    member: &Member,
    depth: usize,
) -> Result<Kind, TypeSupportError> {
    match u32::from(member.type_id_) {
        BOOLEAN => Ok(Kind::Bool),
        CHAR | OCTET | UINT8 | INT8 => Ok(Kind::Primitive { width: 1 }),
        WCHAR | UINT16 | INT16 => Ok(Kind::Primitive { width: 2 }),
        FLOAT | UINT32 | INT32 => Ok(Kind::Primitive { width: 4 }),
        DOUBLE | UINT64 | INT64 => Ok(Kind::Primitive { width: 8 }),
        STRING => Ok(Kind::String(binding.string)),
        WSTRING => Ok(Kind::WString(binding.wstring)),
        MESSAGE => {
            // SAFETY: the type support of a nested message is introspection for the same language, so its `data` points
            // to a `Members`.
            let nested = unsafe { member.members_.as_ref().and_then(|handle| handle.data.cast::<Members>().as_ref()) };
            let nested = nested.ok_or_else(|| broken(message, format!("field '{name}' has no nested type")))?;
            // SAFETY: the nested members are introspection data of the same binding.
            Ok(Kind::Message(Arc::new(unsafe { layout_at(binding, nested, depth + 1)? })))
        }
        LONG_DOUBLE => {
            let (message, field) = (message.to_owned(), name.to_owned());
            Err(TypeSupportError::Unsupported { message, field, kind: "long double" })
        }
        other => Err(broken(message, format!("field '{name}' is of the unknown type {other}"))),
    }
}

fn extent(binding: &Binding, message: &str, name: &str, member: &Member) -> Result<Extent, TypeSupportError> {
    if !member.is_array_ {
        return Ok(Extent::One);
    }
    if is_fixed(member) {
        return Ok(Extent::Array(member.array_size_));
    }
    let bound = member.is_upper_bound_.then_some(member.array_size_);
    if let (BOOLEAN, Some(functions)) = (u32::from(member.type_id_), binding.bool_vector) {
        return Ok(Extent::BoolVector { bound, functions });
    }
    let missing = || broken(message, format!("sequence '{name}' has no functions to access its elements"));
    let access = sequence(binding, member).ok_or_else(missing)?;
    Ok(Extent::Sequence { bound, access, layout: container_layout(binding, member) })
}

/// How to access the elements of a sequence; `None` when the introspection lacks a function.
pub(super) fn sequence(binding: &Binding, member: &Member) -> Option<SequenceAccess> {
    let function = member.resize_function? as *const ();
    (binding.sequence)(member, Resize { call: binding.call_resize, function })
}

/// The memory layout of a sequence's container, if the sequence has numbers and can be zero-copy.
pub(super) fn container_layout(binding: &Binding, member: &Member) -> Option<ContainerLayout> {
    scalar(member)?.format()?;
    (binding.container_layout)(member)
}

/// A type support that cannot be used.
#[derive(Debug, Error)]
pub enum TypeSupportError {
    /// The handle is NULL.
    #[error("the type support handle is NULL")]
    NullHandle,
    /// The handle does not lead to introspection of either language.
    #[error(
        "type support '{got}' offers neither rosidl_typesupport_introspection_c nor rosidl_typesupport_introspection_cpp; \
         build and install the introspection type support of the interface package ({details})"
    )]
    NoIntrospection {
        /// Identifier of the handle that was given.
        got: String,
        /// The error texts of the attempts to find an introspection type support.
        details: String,
    },
    /// The introspection lacks something that every type has.
    #[error("type support of {message} is broken: {what}; rebuild the interface package")]
    Broken {
        /// The name of the type, as far as it is known.
        message: String,
        /// What the introspection lacks.
        what: String,
    },
    /// A field has a type whose CDR form differs between machines.
    #[error("type {message}: field '{field}' is a {kind}, which cannot be serialized; use float64")]
    Unsupported {
        /// The name of the type.
        message: String,
        /// The name of the field.
        field: String,
        /// The field's unsupported type.
        kind: &'static str,
    },
    /// No serialization plan can be compiled for the layout of the type.
    #[error(transparent)]
    Compile(#[from] CompileError),
}

pub(super) fn broken(message: &str, what: String) -> TypeSupportError {
    TypeSupportError::Broken { message: message.to_owned(), what }
}
