//! Messages of sensor_msgs with long arrays, and a publisher and a subscription for them.

use std::ffi::{CStr, CString, c_char, c_void};
use std::mem::zeroed;
use std::ptr::null_mut;

use rmw_shoal::sys::{self, rosidl_message_type_support_t as Support};

use super::{World, message_type, ok};

type Member = sys::rosidl_typesupport_introspection_c__MessageMember;
type Members = sys::rosidl_typesupport_introspection_c__MessageMembers;

pub const LANGUAGES: [&str; 2] = ["c", "cpp"];

/// A type of sensor_msgs.
#[derive(Clone, Copy)]
pub struct Type {
    support: *const Support,
    is_cpp: bool,
}

impl Type {
    pub fn new(language: &str, message: &str) -> Type {
        let support = message_type(language, "sensor_msgs", message);
        Type { support, is_cpp: language == "cpp" }
    }

    pub fn members(&self) -> &'static Members {
        // SAFETY: the data of introspection are its members, which stay loaded.
        unsafe { &*(*self.support).data.cast() }
    }

    pub fn member(&self, name: &str) -> &'static Member {
        let members = self.members();
        // SAFETY: introspection tells how many members there are, and each has a name.
        unsafe {
            let list = std::slice::from_raw_parts(members.members_, members.member_count_ as usize);
            list.iter().find(|member| CStr::from_ptr(member.name_).to_bytes() == name.as_bytes()).expect("a field")
        }
    }
}

/// An initialised message.
pub struct Message {
    ty: Type,
    memory: Vec<u128>,
}

impl Message {
    pub fn new(ty: Type) -> Message {
        let mut message = Message { ty, memory: vec![0; ty.members().size_of_.div_ceil(16)] };
        let init = ty.members().init_function.expect("an init function");
        // SAFETY: zeroed memory of the type's size. In C++ the second argument is an enum with the same values.
        unsafe { init(message.at(), sys::ROSIDL_RUNTIME_C_MSG_INIT_ALL) };
        message
    }

    pub fn at(&mut self) -> *mut c_void {
        self.memory.as_mut_ptr().cast()
    }

    /// Gives a sequence so many elements.
    pub fn resize(&mut self, field: &str, size: usize) {
        let member = self.ty.member(field);
        let resize = member.resize_function.expect("a resize function");
        // SAFETY: the member's function, called with its field. The one of C++ returns nothing.
        unsafe { resize(self.at().cast::<u8>().add(member.offset_ as usize).cast(), size) };
    }

    /// Shortens a sequence of bytes and keeps its memory. The resize function of C would free the memory.
    pub fn shorten(&mut self, field: &str, size: usize) {
        if self.ty.is_cpp {
            return self.resize(field, size);
        }
        let offset = self.ty.member(field).offset_ as usize;
        // SAFETY: a sequence of C begins with the address of its elements, and their number.
        unsafe { self.at().byte_add(offset).cast::<usize>().add(1).write(size) };
    }

    /// The elements of a sequence of bytes, wherever they are.
    pub fn bytes(&mut self, field: &str) -> Vec<u8> {
        let member = self.ty.member(field);
        let size = member.size_function.expect("the size function of a sequence");
        let get = member.get_const_function.expect("the get function of a sequence");
        // SAFETY: the member's functions, called with its field and with the indices of its elements.
        unsafe {
            let sequence = self.at().byte_add(member.offset_ as usize);
            (0..size(sequence)).map(|index| get(sequence, index).cast::<u8>().read()).collect()
        }
    }

    /// The elements of a sequence of numbers of this width, which is not empty.
    pub fn elements(&mut self, field: &str, width: usize) -> &mut [u8] {
        let member = self.ty.member(field);
        let size = member.size_function.expect("the size function of a sequence");
        let get = member.get_function.expect("the get function of a sequence");
        // SAFETY: the member's functions, called with its field.
        unsafe {
            let sequence = self.at().byte_add(member.offset_ as usize);
            std::slice::from_raw_parts_mut(get(sequence, 0).cast(), size(sequence) * width)
        }
    }

    /// The arrays that are in place: path, type and elements as bytes.
    pub fn arrays(&mut self) -> Vec<(String, char, Vec<u8>)> {
        // SAFETY: zero is a value of all fields.
        let mut arrays: [sys::shoal_array_t; 8] = unsafe { zeroed() };
        let mut count = 77;
        // SAFETY: a message, and places that live across the call.
        ok(unsafe { sys::shoal_message_arrays(self.at(), arrays.as_mut_ptr(), arrays.len(), &mut count) });
        arrays[..count].iter().map(described).collect()
    }
}

impl Drop for Message {
    fn drop(&mut self) {
        // SAFETY: an initialised message, which is not used afterwards.
        unsafe {
            ok(sys::shoal_message_release(self.at()));
            self.ty.members().fini_function.expect("a fini function")(self.at());
        }
    }
}

fn width(format: c_char) -> usize {
    match format as u8 {
        b'B' => 1,
        b'f' => 4,
        other => panic!("an element of type {}", char::from(other)),
    }
}

fn described(array: &sys::shoal_array_t) -> (String, char, Vec<u8>) {
    let bytes = array.size * width(array.format);
    // SAFETY: the plugin has described the array.
    unsafe {
        let path = CStr::from_ptr(array.path).to_str().expect("a path").to_owned();
        (path, char::from(array.format as u8), std::slice::from_raw_parts(array.data.cast(), bytes).to_vec())
    }
}

pub struct Pair<'w> {
    world: &'w World,
    pub ty: Type,
    pub publisher: *mut sys::rmw_publisher_t,
    pub subscription: *mut sys::rmw_subscription_t,
}

impl<'w> Pair<'w> {
    pub fn new(world: &'w World, ty: Type) -> Pair<'w> {
        let (publisher, subscription) = world.endpoints(ty.support, c"/t");
        Pair { world, ty, publisher, subscription }
    }

    /// Publishes with the elements of these arrays: path, type and bytes.
    pub fn publish(&self, message: &mut Message, arrays: &[(&str, char, &[u8])]) -> sys::rmw_ret_t {
        let paths: Vec<_> = arrays.iter().map(|(path, ..)| CString::new(*path).expect("a path")).collect();
        let arrays = arrays.iter().zip(&paths).map(|((_, format, bytes), path)| {
            let format = *format as u8 as c_char;
            let size = bytes.len() / width(format);
            sys::shoal_array_t { path: path.as_ptr(), data: bytes.as_ptr().cast(), size, format }
        });
        let arrays: Vec<_> = arrays.collect();
        // SAFETY: a handle, a message of its type, and arrays that live across the call.
        unsafe { sys::shoal_publisher_publish_arrays(self.publisher, message.at(), arrays.as_ptr(), arrays.len()) }
    }

    pub fn lend(&self, message: &mut Message, path: &CStr, size: usize) -> sys::rmw_ret_t {
        // SAFETY: a handle, a message of its type, and a path.
        unsafe { sys::shoal_publisher_lend_array(self.publisher, message.at(), path.as_ptr(), size) }
    }

    pub fn take_into(&self, message: &mut Message) -> bool {
        // SAFETY: zero is a value of all fields. A handle, a message of its type, and places that live across the call.
        unsafe {
            let (mut info, mut taken) = (zeroed(), false);
            ok(sys::shoal_subscription_take_in_place(self.subscription, message.at(), &mut info, &mut taken));
            taken
        }
    }

    pub fn take(&self) -> Message {
        let mut message = Message::new(self.ty);
        assert!(self.take_into(&mut message));
        message
    }

    /// Takes as a client library does, without any announcement.
    pub fn take_a_copy(&self, message: &mut Message) {
        let mut taken = false;
        // SAFETY: as above.
        ok(unsafe { sys::rmw_take(self.subscription, message.at(), &mut taken, null_mut()) });
        assert!(taken);
    }
}

impl Drop for Pair<'_> {
    fn drop(&mut self) {
        // SAFETY: what `new` made.
        unsafe { self.world.destroy(self.publisher, self.subscription) };
    }
}

pub fn owned(arrays: &[(&str, char, &[u8])]) -> Vec<(String, char, Vec<u8>)> {
    arrays.iter().map(|(path, format, bytes)| (path.to_string(), *format, bytes.to_vec())).collect()
}

/// The address of the only array.
pub fn first(message: &mut Message) -> *mut u8 {
    // SAFETY: zero is a value of all fields.
    let (mut array, mut count) = unsafe { (zeroed::<sys::shoal_array_t>(), 0) };
    // SAFETY: a message, and places that live across the call.
    ok(unsafe { sys::shoal_message_arrays(message.at(), &mut array, 1, &mut count) });
    assert_eq!(count, 1);
    array.data.cast_mut().cast()
}
