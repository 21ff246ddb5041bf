//! Characters and small integers as filters compare them. The messages of rosidl have no field of type `char` (it comes
//! from IDL files alone), so the types are made by hand.

use std::ffi::{CStr, c_void};
use std::mem::zeroed;

use crate::common::find_itself;
use rmw_shoal::sys::{self, rosidl_message_type_support_t as Support};
use rmw_shoal::typesupport::{MessageType, Scratch};
use shoal_rmw::Incoming;
use shoal_rmw::cdr::ENCAPSULATION;
use shoal_rmw::filter::Filter;

use crate::typesupport::message::Members;
use sys::{
    rosidl_typesupport_introspection_c__ROS_TYPE_CHAR as CHAR,
    rosidl_typesupport_introspection_c__ROS_TYPE_INT8 as INT8,
    rosidl_typesupport_introspection_c__ROS_TYPE_INT16 as INT16,
    rosidl_typesupport_introspection_c__ROS_TYPE_OCTET as OCTET,
    rosidl_typesupport_introspection_c__ROS_TYPE_UINT8 as UINT8,
    rosidl_typesupport_introspection_c__ROS_TYPE_UINT16 as UINT16,
    rosidl_typesupport_introspection_c__ROS_TYPE_WCHAR as WCHAR,
};

type Member = sys::rosidl_typesupport_introspection_c__MessageMember;

const LATIN: &[&str] = &["x = 233", "x = 'é'", "x > 127", "x BETWEEN 'à' AND 'ÿ'", "x IN ('e', 'é')"];

/// The type of a field, the bytes of its value in memory, and conditions that this value meets.
const FIELDS: &[(u32, [u8; 2], &[&str])] = &[
    (CHAR, [0xe9, 0], LATIN),
    (OCTET, [0xe9, 0], LATIN),
    (UINT8, [0xe9, 0], LATIN),
    (INT8, [0xe9, 0], &["x = -23", "x < 0"]),
    (WCHAR, [0xa3, 0xd7], &["x = 0xd7a3", "x = '힣'"]),
    (UINT16, [0xa3, 0xd7], &["x = 0xd7a3"]),
    (INT16, [0xa3, 0xd7], &["x = -10333", "x < 0"]),
];

#[test]
fn a_character_or_small_integer_has_one_value_whatever_the_language_of_the_message_is() {
    for identifier in [c"rosidl_typesupport_introspection_c", c"rosidl_typesupport_introspection_cpp"] {
        for (type_id, value, conditions) in FIELDS {
            with_field(*type_id, identifier, |support| {
                // SAFETY: all of the type outlives the call, and nothing of it is kept.
                let message = unsafe { MessageType::of(support) }.expect("a type with one field");
                let mut scratch = Scratch::new(&message).expect("a message");
                let sample = Incoming { encapsulation: ENCAPSULATION, body: value[..].into() };
                scratch.fill(sample).expect("a value");
                for condition in *conditions {
                    let filter = Filter::compile(condition, &[""; 0], &*message).expect(condition);
                    assert!(filter.accepts(&scratch), "{identifier:?}, type {type_id}: {condition}");
                }
            });
        }
    }
}

/// Shows a type of two bytes whose field `x` lies at their start.
fn with_field(type_id: u32, identifier: &CStr, show: impl FnOnce(&Support)) {
    // SAFETY: NULL, zero, false and no function are values of every field.
    let (mut member, mut members, mut support) =
        unsafe { (zeroed::<Member>(), zeroed::<Members>(), zeroed::<Support>()) };
    member.name_ = c"x".as_ptr();
    member.type_id_ = type_id as u8;
    members.message_namespace_ = c"made_msgs__msg".as_ptr();
    members.message_name_ = c"One".as_ptr();
    members.member_count_ = 1;
    members.size_of_ = 2;
    members.members_ = &member;
    members.init_function = Some(init);
    members.fini_function = Some(fini);
    support.typesupport_identifier = identifier.as_ptr();
    support.func = Some(find_itself);
    support.data = (&raw const members).cast();
    show(&support);
}

unsafe extern "C" fn init(_: *mut c_void, _: sys::rosidl_runtime_c__message_initialization) {}

unsafe extern "C" fn fini(_: *mut c_void) {}
