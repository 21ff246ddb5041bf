//! Random values in C messages, through introspection.

use std::hash::{DefaultHasher, Hash, Hasher};

use rmw_shoal::sys;
use shoal_test_support::Rng;

use super::message::{Members, Message};

type Member = sys::rosidl_typesupport_introspection_c__MessageMember;

/// Longest unbounded sequence and string; bounded ones go up to their bound.
const MAX_UNBOUNDED_LENGTH: usize = 5;

/// A generator that gives a type the same values in each run.
pub fn random(seed: u64, name: &str) -> Rng {
    let mut hasher = DefaultHasher::new();
    (seed, name).hash(&mut hasher);
    Rng::with_seed(hasher.finish())
}

pub fn fill(message: &mut Message, random: &mut Rng) {
    // SAFETY: a message is as its introspection says.
    unsafe { structure(message.members, message.ptr_mut(), random) }
}

/// # Safety
/// `at` is an initialised C message of that type.
unsafe fn structure(members: &Members, at: *mut u8, random: &mut Rng) {
    for i in 0..members.member_count_ as usize {
        // SAFETY: the members say where each field lies.
        unsafe {
            let member = &*members.members_.add(i);
            field(member, at.add(member.offset_ as usize), random);
        }
    }
}

/// # Safety
/// `at` is that field of an initialised C message.
unsafe fn field(member: &Member, at: *mut u8, random: &mut Rng) {
    if !member.is_array_ {
        // SAFETY: the caller's promise.
        return unsafe { value(member, at, random) };
    }
    let sequence = member.array_size_ == 0 || member.is_upper_bound_;
    // SAFETY: the caller's promise; the functions are those of the field.
    unsafe {
        let len = if sequence {
            let len = random.usize(..=if member.is_upper_bound_ { member.array_size_ } else { MAX_UNBOUNDED_LENGTH });
            assert!(member.resize_function.expect("resize")(at.cast(), len));
            len
        } else {
            member.array_size_
        };
        let get = member.get_function.expect("get");
        for i in 0..len {
            value(member, get(at.cast(), i).cast(), random);
        }
    }
}

/// # Safety
/// `at` is an initialised value of the type of that field.
unsafe fn value(member: &Member, at: *mut u8, random: &mut Rng) {
    let bound = if member.string_upper_bound_ > 0 { member.string_upper_bound_ } else { MAX_UNBOUNDED_LENGTH };
    // SAFETY: the caller's promise, for each kind of field.
    unsafe {
        match u32::from(member.type_id_) {
            sys::rosidl_typesupport_introspection_c__ROS_TYPE_MESSAGE => {
                structure(&*(*member.members_).data.cast::<Members>(), at, random)
            }
            sys::rosidl_typesupport_introspection_c__ROS_TYPE_STRING => {
                let bytes: Vec<u8> = (0..random.usize(..=bound)).map(|_| random.u8(1..)).collect();
                let ok = sys::rosidl_runtime_c__String__assignn(at.cast(), bytes.as_ptr().cast(), bytes.len());
                assert!(ok);
            }
            sys::rosidl_typesupport_introspection_c__ROS_TYPE_WSTRING => {
                let units: Vec<u16> = (0..random.usize(..=bound)).map(|_| random.u16(..)).collect();
                assert!(sys::rosidl_runtime_c__U16String__assignn(at.cast(), units.as_ptr(), units.len()));
            }
            sys::rosidl_typesupport_introspection_c__ROS_TYPE_BOOLEAN => at.write(random.u8(0..=1)),
            other => {
                let bits = random.u64(..).to_le_bytes();
                std::ptr::copy_nonoverlapping(bits.as_ptr(), at, width(other));
            }
        }
    }
}

fn width(type_id: u32) -> usize {
    use sys::{
        rosidl_typesupport_introspection_c__ROS_TYPE_DOUBLE as DOUBLE,
        rosidl_typesupport_introspection_c__ROS_TYPE_FLOAT as FLOAT,
        rosidl_typesupport_introspection_c__ROS_TYPE_INT16 as INT16,
        rosidl_typesupport_introspection_c__ROS_TYPE_INT32 as INT32,
        rosidl_typesupport_introspection_c__ROS_TYPE_INT64 as INT64,
        rosidl_typesupport_introspection_c__ROS_TYPE_UINT16 as UINT16,
        rosidl_typesupport_introspection_c__ROS_TYPE_UINT32 as UINT32,
        rosidl_typesupport_introspection_c__ROS_TYPE_UINT64 as UINT64,
        rosidl_typesupport_introspection_c__ROS_TYPE_WCHAR as WCHAR,
    };
    match type_id {
        DOUBLE | INT64 | UINT64 => 8,
        FLOAT | INT32 | UINT32 => 4,
        INT16 | UINT16 | WCHAR => 2,
        _ => 1,
    }
}
