//! A take writes each byte of a long array or string once: it does not fill the memory with zeros before the copy.
//!
//! The tests map the same pages twice. One mapping is the source of the copy, and the other one is its target. So the
//! copy changes nothing, and a fill would destroy the source.

use std::cell::Cell;
use std::ffi::{CStr, c_void};
use std::ptr::null_mut;

use rmw_shoal::sys::{self, rosidl_message_type_support_t as Support};
use rmw_shoal::typesupport::MessageType;

type Members = sys::rosidl_typesupport_introspection_c__MessageMembers;

/// The length of the arrays and strings in bytes: a multiple of the size of each element.
const LONG: usize = 3 << 20;
/// Room for the other fields.
const PAGE: usize = 1 << 16;

thread_local! {
    /// What `operator new` returns for the next long array of this thread.
    static TARGET: Cell<*mut u8> = const { Cell::new(null_mut()) };
}

/// Takes the place of C++'s `operator new`, in the plugin and in the libraries that this program loads.
#[unsafe(export_name = "_Znwm")]
extern "C" fn operator_new(size: usize) -> *mut c_void {
    if size >= LONG && !TARGET.get().is_null() {
        TARGET.replace(null_mut()).cast()
    } else {
        // SAFETY: any size is allowed.
        unsafe { libc::malloc(size.max(1)) }
    }
}

/// Two mappings of the same zeroed pages, which are never unmapped.
fn twice() -> (&'static mut [u8], *mut u8) {
    let len = LONG + 2 * PAGE;
    // SAFETY: new mappings of a new file of this length.
    unsafe {
        let file = libc::memfd_create(c"twice".as_ptr(), libc::MFD_CLOEXEC);
        assert_eq!(libc::ftruncate(file, len as libc::off_t), 0);
        let map = || libc::mmap(null_mut(), len, libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED, file, 0);
        let (one, other) = (map(), map());
        assert!(one != libc::MAP_FAILED && other != libc::MAP_FAILED);
        libc::close(file);
        (std::slice::from_raw_parts_mut(one.cast(), len), other.cast())
    }
}

/// A type in C++, and a message of it. The message is never destroyed, because its array is not on the heap.
fn message(package: &str, name: &str) -> (std::sync::Arc<MessageType>, &'static Members, *mut u8) {
    let flavour = "rosidl_typesupport_introspection_cpp";
    let symbol = format!("{flavour}__get_message_type_support_handle__{package}__msg__{name}");
    // SAFETY: a library of ROS that stays loaded, the signature that rosidl gives this symbol, and zeroed memory of the
    // type's size.
    unsafe {
        let library =
            Box::leak(Box::new(libloading::Library::new(format!("lib{package}__{flavour}.so")).expect("ROS")));
        let support = library.get::<extern "C" fn() -> *const Support>(symbol.as_bytes()).expect("the type")();
        let members = &*(*support).data.cast::<Members>();
        let at = libc::calloc(1, members.size_of_);
        members.init_function.expect("an init function")(at, sys::ROSIDL_RUNTIME_C_MSG_INIT_ALL);
        (MessageType::of(support).expect("a plan"), members, at.cast())
    }
}

/// Decodes a body that has `before`, a count and the long field into a new message. Returns the field.
fn decode(package: &str, name: &str, field: &CStr, before: usize, count: usize) -> *const [*mut u8; 3] {
    let (ty, members, at) = message(package, name);
    let (source, target) = twice();
    source[PAGE - 4..PAGE].copy_from_slice(&(count as u32).to_le_bytes());
    source[PAGE..PAGE + LONG].fill(b'x');
    // SAFETY: the mappings have these bytes, and the message is of the plan's type.
    unsafe {
        TARGET.set(target.add(PAGE));
        let body = &source[PAGE - 4 - before..];
        ty.plan.decode([0, 1, 0, 0], body.as_ptr(), body.len(), at).expect("a valid body");
        assert!(source[PAGE..PAGE + LONG].iter().all(|byte| *byte == b'x'), "{name} was filled before the copy");
        let list = std::slice::from_raw_parts(members.members_, members.member_count_ as usize);
        let member = list.iter().find(|member| CStr::from_ptr(member.name_) == field).expect("the field");
        assert!(TARGET.replace(null_mut()).is_null(), "{name} did not get the second mapping");
        at.add(member.offset_ as usize).cast()
    }
}

#[test]
fn vectors_of_numbers_and_of_plain_structures_are_written_once() {
    // An empty layout is a count of dimensions and an offset.
    for (package, name, field, before, width) in [
        ("std_msgs", "Int8MultiArray", c"data", 8, 1),
        ("std_msgs", "Float32MultiArray", c"data", 8, 4),
        ("geometry_msgs", "Polygon", c"points", 0, 12),
    ] {
        // SAFETY: the field is a vector.
        let [first, end, limit] = unsafe { decode(package, name, field, before, LONG / width).read() };
        assert_eq!((end.addr() - first.addr(), limit), (LONG, end), "{name}");
    }
}

#[test]
fn a_long_string_is_written_once() {
    decode("std_msgs", "String", c"data", 0, LONG + 1);
}

#[test]
fn a_body_that_ends_in_the_padding_leaves_no_uninitialised_element() {
    let (ty, _, at) = message("std_msgs", "Float64MultiArray");
    // The count says 1, and 8 bytes follow. But 4 of them are padding.
    let body = [0_u32, 0, 1, 0, 0];
    // SAFETY: the body has 20 bytes, and the message is of the plan's type.
    unsafe {
        ty.plan.decode([0, 1, 0, 0], body.as_ptr().cast(), 20, at).expect_err("truncated");
        assert_eq!(ty.plan.size(at).ok(), Some(12), "the array is still empty");
    }
}
