//! A C message of any type. Its first string, its first sequence of bytes and its time stamp can be set and read.

use super::library::Extensions;
use super::types::Members;
use super::{MessageType, Result, ServiceType};
use rmw_shoal::sys;
use std::alloc::{Layout, alloc_zeroed, dealloc, handle_alloc_error};
use std::ffi::{CStr, c_void};

/// `builtin_interfaces/msg/Time`, as its C header has it.
#[repr(C)]
struct Time {
    sec: i32,
    nanosec: u32,
}

type Member = sys::rosidl_typesupport_introspection_c__MessageMember;

const SECOND: u64 = 1_000_000_000;

/// A ROS message in memory, initialised with its default values.
pub struct Message {
    at: *mut c_void,
    layout: Layout,
    members: &'static Members,
    /// Whether this is a C++ message. Its containers differ from those of C, so its fields cannot be accessed.
    is_cpp: bool,
    /// The function that releases zero-copy arrays; `None` until the message is used with the zero-copy API.
    release: Option<unsafe extern "C" fn(*mut c_void) -> sys::rmw_ret_t>,
}

impl Message {
    /// Creates a message of this type.
    ///
    /// # Errors
    /// The type has no introspection.
    pub fn new(ty: MessageType) -> Result<Message> {
        let mut message = Message::of(ty.members()?);
        message.is_cpp = ty.is_cpp();
        Ok(message)
    }

    /// Creates a request message and a response message for a service type.
    ///
    /// # Errors
    /// The type has no introspection.
    pub fn of_service(ty: ServiceType) -> Result<(Message, Message)> {
        let (request, response) = ty.members()?;
        Ok((Message::of(request), Message::of(response)))
    }

    fn of(members: &'static Members) -> Message {
        let layout = Layout::from_size_align(members.size_of_.max(1), 16).expect("messages are small");
        // SAFETY: a layout of at least a byte; the initialiser gets memory of the size that its type has.
        let at = unsafe {
            let at = alloc_zeroed(layout).cast::<c_void>();
            if let Some(init) = members.init_function
                && !at.is_null()
            {
                init(at, sys::ROSIDL_RUNTIME_C_MSG_INIT_ALL);
            }
            at
        };
        if at.is_null() {
            handle_alloc_error(layout);
        }
        Message { at, layout, members, is_cpp: false, release: None }
    }

    /// The message for the C API.
    pub(super) fn as_ptr(&self) -> *mut c_void {
        self.at
    }

    /// The message's address for the zero-copy functions. From now on the message releases its zero-copy arrays.
    pub(super) fn for_zero_copy(&mut self, extensions: &Extensions) -> *mut c_void {
        self.release = Some(extensions.shoal_message_release);
        self.at
    }

    /// Releases the message's zero-copy arrays, as rclcpp does when a callback returns.
    pub fn release(&mut self) {
        if let Some(release) = self.release {
            // SAFETY: an initialised message, which nobody else uses.
            unsafe { release(self.at) };
        }
    }

    /// Sets the message's first string field, if it has one.
    pub fn set_text(&mut self, text: &[u8]) {
        if let Some(string) = self.string() {
            // SAFETY: an initialised string, and bytes that live across the call.
            unsafe { sys::rosidl_runtime_c__String__assignn(string, text.as_ptr().cast(), text.len()) };
        }
    }

    /// The message's first string field; empty if it has none.
    pub fn text(&mut self) -> &[u8] {
        match self.string() {
            // SAFETY: an initialised string has `size` bytes at `data`; nobody changes it while it is borrowed.
            Some(string) => unsafe { std::slice::from_raw_parts((*string).data.cast(), (*string).size) },
            None => &[],
        }
    }

    /// Sets the length of the message's first sequence of bytes, if it has one, and writes to all of its pages.
    pub fn set_bytes(&mut self, len: usize) {
        if let Some(sequence) = self.sequence() {
            // SAFETY: the sequence is initialised, and is finalized before it is initialised again. A failure leaves it
            // empty.
            unsafe {
                sys::rosidl_runtime_c__uint8__Sequence__fini(sequence);
                sys::rosidl_runtime_c__uint8__Sequence__init(sequence, len);
            }
            self.bytes().fill(1);
        }
    }

    /// The first sequence of bytes of a message; empty where there is none.
    pub fn bytes(&mut self) -> &mut [u8] {
        match self.sequence() {
            // SAFETY: an initialised sequence that is not empty has `size` bytes at `data`, and only this message
            // points to them.
            Some(bytes) => unsafe {
                if (*bytes).data.is_null() {
                    &mut []
                } else {
                    std::slice::from_raw_parts_mut((*bytes).data, (*bytes).size)
                }
            },
            None => &mut [],
        }
    }

    /// Reads the first sequence of bytes of a message, which may be in the memory of its publisher.
    pub fn read_bytes(&mut self) -> &[u8] {
        let Some(bytes) = self.sequence() else { return &[] };
        // SAFETY: an initialised sequence has `size` bytes at `data`. Zero-copy bytes do not change before the message
        // is released, which needs a mutable borrow of the message.
        unsafe { if (*bytes).data.is_null() { &[] } else { std::slice::from_raw_parts((*bytes).data, (*bytes).size) } }
    }

    /// Sets the field `stamp`, where the message has one, to a time in ns.
    pub fn set_stamp(&mut self, ns: u64) {
        if let Some(stamp) = self.time() {
            let time = Time { sec: (ns / SECOND) as i32, nanosec: (ns % SECOND) as u32 };
            // SAFETY: the message's own field of this type; nobody else uses the message.
            unsafe { stamp.write(time) };
        }
    }

    /// The time that `set_stamp` has set; 0 for a message without the field.
    pub fn stamp(&mut self) -> u64 {
        self.time().map_or(0, |stamp| {
            // SAFETY: the message's own initialised field of this type.
            let Time { sec, nanosec } = unsafe { stamp.read() };
            u64::from(sec.unsigned_abs()) * SECOND + u64::from(nanosec)
        })
    }

    fn string(&mut self) -> Option<*mut sys::rosidl_runtime_c__String> {
        self.field(sys::rosidl_typesupport_introspection_c__ROS_TYPE_STRING, false, |_| true)
    }

    fn sequence(&mut self) -> Option<*mut sys::rosidl_runtime_c__uint8__Sequence> {
        self.field(sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT8, true, |_| true)
    }

    fn time(&mut self) -> Option<*mut Time> {
        self.field(sys::rosidl_typesupport_introspection_c__ROS_TYPE_MESSAGE, false, |name| name == c"stamp")
    }

    /// Finds the first field of the type `ty` whose name `is_wanted` accepts: a sequence if `many`, otherwise a single
    /// value. `T` is the field's C type.
    fn field<T>(&mut self, ty: u32, many: bool, is_wanted: impl Fn(&CStr) -> bool) -> Option<*mut T> {
        // SAFETY: as many members as the type support says, static, with NUL-terminated names.
        let (members, name) = unsafe {
            let count = self.members.member_count_ as usize;
            (std::slice::from_raw_parts(self.members.members_, count), |m: &Member| CStr::from_ptr(m.name_))
        };
        let is_it = |m: &&Member| m.is_array_ == many && u32::from(m.type_id_) == ty && is_wanted(name(m));
        let found = members.iter().find(is_it).filter(|_| !self.is_cpp)?;
        Some(self.at.cast::<u8>().wrapping_add(found.offset_ as usize).cast())
    }
}

impl Drop for Message {
    fn drop(&mut self) {
        self.release();
        // SAFETY: initialised by `new`, with the same layout.
        unsafe {
            if let Some(fini) = self.members.fini_function {
                fini(self.at);
            }
            dealloc(self.at.cast(), self.layout);
        }
    }
}
