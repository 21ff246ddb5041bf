//! The type `uint8[N] data` with all that the other RMWs need of a type: a hash, and a type support for Fast CDR. It
//! does what the generated C code of such a type does.

use super::error::{Error, Result};
use super::library::open;
use super::types::{INTROSPECTION, MessageType};
use rmw_shoal::sys;
use std::ffi::{CStr, c_char, c_void};
use std::path::Path;
use std::ptr::{from_ref, null};
use std::sync::OnceLock;

type Support = sys::rosidl_message_type_support_t;

/// A method of `eprosima::fastcdr::Cdr` that copies an array of bytes. It throws if its buffer is too short.
type CopyArray = unsafe extern "C-unwind" fn(cdr: *mut c_void, bytes: *mut c_void, len: usize) -> *mut c_void;

const FAST_CDR: &CStr = c"rosidl_typesupport_fastrtps_c";

/// `ROSIDL_TYPESUPPORT_FASTRTPS_PLAIN_TYPE`.
const PLAIN: c_char = 3;

/// `message_type_support_callbacks_t` of rosidl_typesupport_fastrtps_cpp.
#[repr(C)]
struct Callbacks {
    namespace: *const c_char,
    name: *const c_char,
    serialize: unsafe extern "C-unwind" fn(*mut c_void, *mut c_void) -> bool,
    deserialize: unsafe extern "C-unwind" fn(*mut c_void, *mut c_void) -> bool,
    serialized_size: extern "C" fn(*const c_void) -> u32,
    max_serialized_size: unsafe extern "C" fn(*mut c_char) -> usize,
    key_callbacks: *const c_void,
}

struct Plain {
    size: usize,
    introspection: Support,
    fast_cdr: Support,
}

// SAFETY: the type supports point to leaked memory that is never written again.
unsafe impl Send for Plain {}
// SAFETY: as for `Send`.
unsafe impl Sync for Plain {}

struct Methods {
    serialize: CopyArray,
    deserialize: CopyArray,
}

/// The callbacks have no argument for their type, so a process has only one such type.
static TYPE: OnceLock<Plain> = OnceLock::new();

fn plain() -> &'static Plain {
    TYPE.get().expect("the callbacks are only reachable through the type")
}

impl MessageType {
    /// Like [`fixed`](Self::fixed), for every RMW.
    ///
    /// # Errors
    /// This process has already made such a type of another size.
    pub fn plain(size: usize) -> Result<MessageType> {
        let mut members = *MessageType::fixed(size).members()?;
        members.init_function = Some(init);
        members.fini_function = Some(fini);
        let callbacks = Callbacks {
            namespace: c"bench_msgs::msg".as_ptr(),
            name: members.message_name_,
            serialize,
            deserialize,
            serialized_size,
            max_serialized_size,
            key_callbacks: null(),
        };
        let plain = TYPE.get_or_init(|| Plain {
            size,
            introspection: support(INTROSPECTION, members),
            fast_cdr: support(FAST_CDR, callbacks),
        });
        if plain.size != size {
            return Err(Error::Argument(format!("this process already has a plain type of {} bytes", plain.size)));
        }
        Ok(MessageType(&plain.introspection))
    }
}

fn support<T>(identifier: &'static CStr, data: T) -> Support {
    Support {
        typesupport_identifier: identifier.as_ptr(),
        data: Box::into_raw(Box::new(data)).cast(),
        func: Some(find),
        get_type_hash_func: Some(hash),
        get_type_description_func: None,
        get_type_description_sources_func: None,
    }
}

/// Loads Fast CDR when an RMW first asks for it.
fn methods() -> Option<&'static Methods> {
    static METHODS: OnceLock<Option<Methods>> = OnceLock::new();
    let load = || {
        let library = Box::leak(Box::new(open(Path::new("libfastcdr.so.2")).ok()?));
        // SAFETY: the mangled names state the signatures, and the library stays loaded.
        unsafe {
            Some(Methods {
                serialize: *library.get(b"_ZN8eprosima7fastcdr3Cdr15serialize_arrayEPKcm").ok()?,
                deserialize: *library.get(b"_ZN8eprosima7fastcdr3Cdr17deserialize_arrayEPcm").ok()?,
            })
        }
    };
    METHODS.get_or_init(load).as_ref()
}

unsafe extern "C" fn find(_: *const Support, identifier: *const c_char) -> *const Support {
    // SAFETY: the RMW passes a string that ends with NUL.
    let identifier = unsafe { CStr::from_ptr(identifier) };
    if identifier == INTROSPECTION {
        from_ref(&plain().introspection)
    } else if identifier == FAST_CDR && methods().is_some() {
        from_ref(&plain().fast_cdr)
    } else {
        null()
    }
}

extern "C" fn hash(_: *const Support) -> *const sys::rosidl_type_hash_t {
    static HASH: sys::rosidl_type_hash_t = sys::rosidl_type_hash_t { version: 1, value: [1; 32] };
    &HASH
}

extern "C" fn init(_: *mut c_void, _: sys::rosidl_runtime_c__message_initialization) {}

extern "C" fn fini(_: *mut c_void) {}

unsafe extern "C-unwind" fn serialize(message: *mut c_void, cdr: *mut c_void) -> bool {
    let Some(methods) = methods() else { return false };
    // SAFETY: the RMW passes its serializer and a message of this type.
    unsafe { (methods.serialize)(cdr, message, plain().size) };
    true
}

unsafe extern "C-unwind" fn deserialize(cdr: *mut c_void, message: *mut c_void) -> bool {
    let Some(methods) = methods() else { return false };
    // SAFETY: the RMW passes its deserializer and a writable message of this type.
    unsafe { (methods.deserialize)(cdr, message, plain().size) };
    true
}

extern "C" fn serialized_size(_: *const c_void) -> u32 {
    plain().size as u32
}

unsafe extern "C" fn max_serialized_size(bounds: *mut c_char) -> usize {
    // SAFETY: the RMW passes a C++ reference.
    unsafe { bounds.write(PLAIN) };
    plain().size
}
