//! Loads type supports, as a C program does: through the generic handle, which finds the one that the RMW supports.

use super::error::{Error, Result};
use super::library::open;
use rmw_shoal::sys;
use std::ffi::{CStr, CString, c_char};
use std::mem::zeroed;
use std::path::Path;

pub(super) type Members = sys::rosidl_typesupport_introspection_c__MessageMembers;

pub(super) const INTROSPECTION: &CStr = c"rosidl_typesupport_introspection_c";
const INTROSPECTION_CPP: &CStr = c"rosidl_typesupport_introspection_cpp";

/// The type support of a message type.
#[derive(Copy, Clone)]
pub struct MessageType(pub(super) *const sys::rosidl_message_type_support_t);

/// The type support of a service type.
#[derive(Copy, Clone)]
pub struct ServiceType(pub(super) *const sys::rosidl_service_type_support_t);

impl MessageType {
    /// Loads a message type, for example `("std_msgs", "String")`. Its library stays loaded.
    ///
    /// # Errors
    /// There is no such package or type in the library path.
    pub fn load(package: &str, name: &str) -> Result<MessageType> {
        let symbol = format!("rosidl_typesupport_c__get_message_type_support_handle__{package}__msg__{name}");
        Ok(MessageType(call_getter(package, "c", &symbol)?))
    }

    /// Like [`load`](Self::load), for C++ messages. They can be taken and published, but their fields cannot be
    /// accessed.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub fn load_cpp(package: &str, name: &str) -> Result<MessageType> {
        let symbol = format!("rosidl_typesupport_cpp__get_message_type_support_handle__{package}__msg__{name}");
        Ok(MessageType(call_getter(package, "cpp", &symbol)?))
    }

    /// Whether messages of this type are C++ objects.
    pub(super) fn is_cpp(self) -> bool {
        // SAFETY: a handle of a library that stays loaded; the identifier is NUL-terminated.
        unsafe { CStr::from_ptr((*self.0).typesupport_identifier) }.to_bytes().ends_with(b"_cpp")
    }

    /// Makes a type that consists of `size` bytes and can be loaned. It has only an introspection type support.
    pub fn fixed(size: usize) -> MessageType {
        // SAFETY: all-zero bytes (NULL, 0, false, no function) are valid for every field of these structures.
        let (mut member, mut members, mut support) = unsafe {
            (
                zeroed::<sys::rosidl_typesupport_introspection_c__MessageMember>(),
                zeroed::<Members>(),
                zeroed::<sys::rosidl_message_type_support_t>(),
            )
        };
        member.name_ = c"data".as_ptr();
        member.type_id_ = sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT8 as u8;
        member.is_array_ = true;
        member.array_size_ = size;
        members.message_namespace_ = c"bench_msgs__msg".as_ptr();
        members.message_name_ = CString::new(format!("Bytes{size}")).unwrap_or_default().into_raw();
        members.member_count_ = 1;
        members.size_of_ = size;
        members.members_ = Box::leak(Box::new(member));
        support.typesupport_identifier = INTROSPECTION.as_ptr();
        support.func = Some(find_itself);
        support.data = std::ptr::from_mut(Box::leak(Box::new(members))).cast();
        MessageType(Box::leak(Box::new(support)))
    }

    /// Describes how to create and destroy messages of this type. Loads the introspection library of the package.
    pub(super) fn members(self) -> Result<&'static Members> {
        // The introspection structures of C and C++ have the same layout.
        let introspection = if self.is_cpp() { INTROSPECTION_CPP } else { INTROSPECTION };
        // SAFETY: a handle of a library that stays loaded; the identifier is NUL-terminated.
        let found = unsafe {
            let find = (*self.0).func.ok_or_else(|| Error::Argument("a type support without a function".into()))?;
            find(self.0, introspection.as_ptr()).as_ref()
        };
        let support = found.ok_or_else(|| Error::Argument("a type without introspection".into()))?;
        // SAFETY: what introspection handles point to, by rosidl_typesupport_introspection_c; it is static.
        Ok(unsafe { &*support.data.cast() })
    }
}

impl ServiceType {
    /// Loads a service type, for example `("rcl_interfaces", "GetParameters")`. Its library stays loaded.
    ///
    /// # Errors
    /// There is no such package or type in the library path.
    pub fn load(package: &str, name: &str) -> Result<ServiceType> {
        let symbol = format!("rosidl_typesupport_c__get_service_type_support_handle__{package}__srv__{name}");
        Ok(ServiceType(call_getter(package, "c", &symbol)?))
    }

    /// Describes how to create and destroy requests and responses.
    pub(super) fn members(self) -> Result<(&'static Members, &'static Members)> {
        // SAFETY: a handle of a library that stays loaded; the identifier is NUL-terminated.
        let found = unsafe {
            let find = (*self.0).func.ok_or_else(|| Error::Argument("a type support without a function".into()))?;
            find(self.0, INTROSPECTION.as_ptr()).as_ref()
        };
        let support = found.ok_or_else(|| Error::Argument("a service type without C introspection".into()))?;
        // SAFETY: what introspection handles of services point to, by rosidl_typesupport_introspection_c; it is static.
        unsafe {
            let service = &*support.data.cast::<sys::rosidl_typesupport_introspection_c__ServiceMembers>();
            Ok((&*service.request_members_, &*service.response_members_))
        }
    }
}

/// Returns the type support if the identifier is its own, as generated type supports do.
unsafe extern "C" fn find_itself(
    support: *const sys::rosidl_message_type_support_t,
    identifier: *const c_char,
) -> *const sys::rosidl_message_type_support_t {
    // SAFETY: `support` is the handle that `fixed` created, and both identifiers end with NUL.
    let same = unsafe { CStr::from_ptr((*support).typesupport_identifier) == CStr::from_ptr(identifier) };
    if same { support } else { std::ptr::null() }
}

/// Loads all libraries that programs load when they use types of these packages.
///
/// # Errors
/// As [`MessageType::load`].
pub fn load_all(types: &[(&str, &str)]) -> Result<()> {
    types.iter().try_for_each(|(package, name)| MessageType::load(package, name)?.members().map(drop))
}

fn call_getter<T>(package: &str, language: &str, symbol: &str) -> Result<*const T> {
    let library = open(Path::new(&format!("lib{package}__rosidl_typesupport_{language}.so")))?;
    // SAFETY: the getter of a type support takes no argument and returns a static handle.
    let getter = unsafe { library.get::<unsafe extern "C" fn() -> *const T>(symbol.as_bytes()) };
    let getter = *getter.map_err(|reason| Error::Load { what: symbol.to_owned(), reason })?;
    std::mem::forget(library);
    // SAFETY: the getter takes no argument, and its library stays loaded.
    Ok(unsafe { getter() })
}
