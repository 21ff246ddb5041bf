//! Finds arrays of numbers in a message: from a path like `images[2].data` to the array, and from the array to its
//! path.

use std::borrow::Cow;
use std::ffi::{CString, c_char};

use shoal_message::cdr::{BorrowedArray, ContainerLayout, Heap};
use shoal_message::{FieldPath, Segment};

use super::introspection::{
    Binding, Member, Members, container_layout, find, is_fixed, list, name_of, nested, scalar, sequence,
};
use super::types::MessageType;

/// A sequence of numbers in a message. Its container is the C or C++ object that points to the elements.
pub struct Array {
    /// The address of the sequence's container: a C sequence, a `std::vector` or a `rosidl::Buffer`.
    pub container: *mut u8,
    /// The memory layout of the container; `None` if the container cannot point to shared memory.
    pub layout: Option<ContainerLayout>,
    /// The size of an element in bytes.
    pub width: usize,
    /// The type of an element, as a format character like `B` (see `shoal_array_t`).
    pub format: c_char,
}

/// The path of an array, and the type of its elements as in `shoal_array_t`.
#[derive(Debug)]
pub struct ArrayPath {
    /// For example `images[2].data`.
    pub path: CString,
    /// For example `B`.
    pub format: c_char,
}

impl MessageType {
    /// The allocator of this type's sequences.
    pub fn heap(&self) -> &'static Heap {
        &self.introspection.binding().heap
    }

    /// Whether messages of this type have sequences of numbers that can be zero-copy.
    pub fn has_numbers(&self) -> bool {
        has_numbers(self.introspection.binding(), self.introspection.members())
    }

    /// The array at a path.
    ///
    /// # Errors
    /// The message has no array at this path. The text says why.
    ///
    /// # Safety
    /// `message` is a valid message of this type, and nothing writes to it during the call.
    pub unsafe fn array(&self, message: *mut u8, path: &str) -> Result<Array, String> {
        let binding = self.introspection.binding();
        // The message that the path has reached so far: its fields, its type name and its address.
        let mut members = self.introspection.members();
        let mut owner = Cow::from(&self.name);
        let mut at = message;
        let parsed: FieldPath = path.parse()?;
        let mut segments = parsed.segments().peekable();
        while let Some(Segment { name, index }) = segments.next() {
            let member = find(members, &owner, name)?;
            // SAFETY: a field is within its message. The introspection was checked when the `MessageType` was created.
            let (field, inner) = unsafe { (at.add(member.offset_ as usize), nested(member)) };
            match inner {
                Some((inner, inner_name)) if segments.peek().is_some() => {
                    // SAFETY: the message is valid, and so are the messages nested in it.
                    let (first, count) = unsafe { nested_messages(binding, member, field) };
                    let index = checked_index(member, name, index, count)?;
                    // SAFETY: there are more messages than `index`.
                    at = unsafe { first.add(index * inner.size_of_) }.cast_mut();
                    members = inner;
                    owner = inner_name.into();
                }
                None if segments.peek().is_none() && index.is_none() => return as_array(binding, member, field, name),
                _ => return Err(format!("'{path}' does not lead to an array of numbers")),
            }
        }
        Err("an empty path".to_owned())
    }

    /// The path of each array in `borrowed`, which lists zero-copy arrays of the message in the order of the fields.
    ///
    /// # Safety
    /// As for [`array`](Self::array).
    pub unsafe fn paths(&self, message: *const u8, borrowed: &[BorrowedArray]) -> Vec<ArrayPath> {
        let mut search =
            Search { binding: self.introspection.binding(), wanted: borrowed, prefix: Vec::new(), found: Vec::new() };
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        unsafe { search.visit(self.introspection.members(), message) };
        search.found
    }
}

fn has_numbers(binding: &Binding, members: &Members) -> bool {
    list(members).iter().any(|member| {
        // SAFETY: the introspection was checked when the `MessageType` was created.
        match unsafe { nested(member) } {
            Some((inner, _)) => has_numbers(binding, inner),
            None => as_array(binding, member, std::ptr::null_mut(), "").is_ok_and(|array| array.layout.is_some()),
        }
    })
}

/// Checks the index that a path gives for a field with one or several messages.
fn checked_index(member: &Member, name: &str, index: Option<usize>, count: usize) -> Result<usize, String> {
    match (member.is_array_, index) {
        (false, None) => Ok(0),
        (false, Some(_)) => Err(format!("'{name}' is not an array; leave the index out")),
        (true, None) => Err(format!("'{name}' is an array; name an element, as in {name}[0]")),
        (true, Some(index)) if index < count => Ok(index),
        (true, Some(index)) => Err(format!("'{name}' has {count} elements, so there is no {name}[{index}]")),
    }
}

fn as_array(binding: &Binding, member: &Member, container: *mut u8, name: &str) -> Result<Array, String> {
    let is_sequence = member.is_array_ && !is_fixed(member);
    let found = if is_sequence { scalar(member) } else { None };
    let found = found.and_then(|scalar| Some((scalar.width(), scalar.format()?)));
    let (width, format) = found.ok_or_else(|| format!("'{name}' is no sequence of numbers"))?;
    Ok(Array { container, layout: container_layout(binding, member), width, format: format as c_char })
}

/// The address of the first message in a field, and the number of messages there.
///
/// # Safety
/// `at` is a field of a valid message, as `member` describes it, and contains messages.
unsafe fn nested_messages(binding: &Binding, member: &Member, at: *const u8) -> (*const u8, usize) {
    match (member.is_array_, is_fixed(member)) {
        (false, _) => (at, 1),
        (true, true) => (at, member.array_size_),
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        (true, false) => sequence(binding, member).map_or((at, 0), |access| unsafe { access.elements(at) }),
    }
}

/// Visits the fields of a message in their order, and collects the paths of the wanted arrays.
struct Search<'a> {
    binding: &'a Binding,
    /// The wanted arrays that were not found yet, in the order of the fields.
    wanted: &'a [BorrowedArray],
    prefix: Vec<String>,
    found: Vec<ArrayPath>,
}

impl Search<'_> {
    /// # Safety
    /// `message` is a valid message with these members.
    unsafe fn visit(&mut self, members: &Members, message: *const u8) {
        for member in list(members) {
            let Some((next, rest)) = self.wanted.split_first() else { return };
            // SAFETY: a field is within its message.
            let (field, inner) = unsafe { (message.add(member.offset_ as usize), nested(member)) };
            match inner {
                // SAFETY: the message is valid, and so are the messages nested in it.
                Some((inner, _)) => unsafe { self.visit_each(member, inner, field) },
                None if next.container() == field => {
                    self.wanted = rest;
                    self.record_path(member);
                }
                None => {}
            }
        }
    }

    /// # Safety
    /// `field` is a field of a valid message, as `member` describes it, with messages that have the members `inner`.
    unsafe fn visit_each(&mut self, member: &Member, inner: &Members, field: *const u8) {
        // SAFETY: the caller guarantees what `# Safety` of this function requires.
        let (first, count) = unsafe { nested_messages(self.binding, member, field) };
        for index in 0..count {
            let name = name_of(member);
            self.prefix.push(if member.is_array_ { format!("{name}[{index}]") } else { name });
            // SAFETY: there are `count` messages.
            unsafe { self.visit(inner, first.add(index * inner.size_of_)) };
            self.prefix.pop();
        }
    }

    fn record_path(&mut self, member: &Member) {
        let format = scalar(member).and_then(|scalar| scalar.format()).unwrap_or_default();
        let path = self.prefix.iter().cloned().chain([name_of(member)]).collect::<Vec<_>>().join(".");
        self.found.push(ArrayPath { path: CString::new(path).unwrap_or_default(), format: format as c_char });
    }
}
