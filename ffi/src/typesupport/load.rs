//! Compiles the type support handle of an endpoint into a `MessageType` or `ServiceType`, with its serialization plan.
//!
//! All endpoints of a process share one compiled type. The cache is keyed by the address of the introspection data, and
//! holds only weak references. An entry thus expires before its library can be unloaded, and a library that is later
//! loaded at the same address is not mistaken for the old one. A type that is used without an endpoint is pinned,
//! together with its library.

use std::collections::HashMap;
use std::ffi::c_void;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use shoal_message::cdr::Plan;
use shoal_message::{TypeHash, TypeModel};
use shoal_rmw::ForkSafe;

use super::heap;
use super::introspection::{Binding, Introspection, Members, TypeSupportError, broken, layout, type_name};
use super::lookup::find_introspection;
use super::model;
use super::types::{MessageType, ServiceType};
use crate::programs::rclpy::is_python_thread;
use crate::{distribution, sys};

type ServiceMembers = sys::rosidl_typesupport_introspection_c__ServiceMembers;

static CACHE: ForkSafe<Option<HashMap<usize, Weak<MessageType>>>> = ForkSafe::new(None);
static PINNED: ForkSafe<Vec<Arc<MessageType>>> = ForkSafe::new(Vec::new());

impl MessageType {
    /// The compiled message type for a type support handle that rcl passes.
    ///
    /// # Errors
    /// The handle has no introspection type support, or the type cannot be compiled. The result has the error text; the
    /// error state of rcutils is cleared.
    ///
    /// # Safety
    /// `handle` is NULL or a message type support. Its libraries stay loaded as long as the result lives.
    pub unsafe fn of(handle: *const sys::rosidl_message_type_support_t) -> Result<Arc<Self>, TypeSupportError> {
        // SAFETY: the caller guarantees a valid type support. The `data` of a message introspection points to its
        // members.
        unsafe {
            let found = find_introspection(handle)?;
            get_or_compile(found.binding, found.handle.data.cast::<Members>().as_ref(), Some(found.handle))
        }
    }

    /// Keeps this type compiled until the process ends. Does nothing if the program has built the introspection data at
    /// run time, because it may free that data.
    pub fn keep(self: &Arc<Self>) {
        let address = std::ptr::from_ref(self.introspection.members()).cast();
        if !self.is_kept.load(Ordering::Relaxed) && pin_library(address) {
            // If two threads get here at once, the type is listed twice, which is harmless.
            self.is_kept.store(true, Ordering::Relaxed);
            PINNED.lock().push(self.clone());
        }
    }
}

/// Keeps the library that contains `address` loaded. Returns false if the address is neither in a library nor in the
/// program itself.
#[cold]
fn pin_library(address: *const c_void) -> bool {
    // SAFETY: zeros are a valid `Dl_info`. `dladdr` accepts any address, and on success it gives the name of a loaded
    // file. With RTLD_NOLOAD, `dlopen` loads nothing.
    unsafe {
        let file_at = |address| {
            let mut file: libc::Dl_info = std::mem::zeroed();
            (libc::dladdr(address, &mut file) != 0).then_some(file)
        };
        let Some(file) = file_at(address) else { return false };
        // The program's own headers locate the executable, which is never unloaded.
        let program = file_at(libc::getauxval(libc::AT_PHDR) as *const c_void);
        program.is_some_and(|program| program.dli_fbase == file.dli_fbase)
            || !libc::dlopen(file.dli_fname, libc::RTLD_LAZY | libc::RTLD_NOLOAD | libc::RTLD_NODELETE).is_null()
    }
}

impl ServiceType {
    /// The compiled service type for a type support handle that rcl passes.
    ///
    /// # Errors
    /// As for [`MessageType::of`].
    ///
    /// # Safety
    /// `handle` is NULL or a service type support. Its libraries stay loaded as long as the result lives.
    pub unsafe fn of(handle: *const sys::rosidl_service_type_support_t) -> Result<Arc<Self>, TypeSupportError> {
        // SAFETY: the caller guarantees a valid type support. The `data` of a service introspection points to its
        // service members, whose strings and members are in a loaded library.
        unsafe {
            let found = find_introspection(handle)?;
            let handle = found.handle;
            let members = handle.data.cast::<ServiceMembers>().as_ref();
            let members = members.ok_or_else(|| broken("a service", "it has no members".to_owned()))?;
            let name = type_name(members.service_namespace_, members.service_name_);
            let (request, response) = (members.request_members_.as_ref(), members.response_members_.as_ref());
            let [request_handle, response_handle] = distribution::service_messages(handle);
            let request = get_or_compile(found.binding, request, request_handle.as_ref())?;
            let response = get_or_compile(found.binding, response, response_handle.as_ref())?;
            let hash = distribution::service_hash(handle, || model::of_service(&name, &request, &response).hash());
            Ok(Arc::new(ServiceType { name, hash, request, response }))
        }
    }
}

/// The compiled type of these members, from the cache if it is there.
///
/// # Safety
/// `members` and `handle` are introspection of one type of this binding, and are in a loaded library.
unsafe fn get_or_compile(
    binding: &'static Binding,
    members: Option<&Members>,
    handle: Option<&sys::rosidl_message_type_support_t>,
) -> Result<Arc<MessageType>, TypeSupportError> {
    let members = members.ok_or_else(|| broken("a message", "it has no members".to_owned()))?;
    let key = std::ptr::from_ref(members).addr();
    if let Some(known) = CACHE.lock().get_or_insert_default().get(&key).and_then(Weak::upgrade) {
        return Ok(known);
    }
    // SAFETY: the caller guarantees what `# Safety` of this function requires.
    let message = Arc::new(unsafe { compile(binding, members, handle)? });
    let mut cache = CACHE.lock();
    let cache = cache.get_or_insert_default();
    cache.retain(|_, known| known.strong_count() > 0);
    // Another thread may have compiled the type in the meantime. Then use that thread's result.
    let known = cache.entry(key).or_insert_with(|| Arc::downgrade(&message));
    Ok(known.upgrade().unwrap_or(message))
}

/// # Safety
/// As for [`get_or_compile`].
unsafe fn compile(
    binding: &'static Binding,
    members: &Members,
    handle: Option<&sys::rosidl_message_type_support_t>,
) -> Result<MessageType, TypeSupportError> {
    // SAFETY: the caller guarantees valid introspection data.
    let layout = unsafe { layout(binding, members)? };
    // SAFETY: the caller guarantees that the handle's library is loaded.
    let hash = unsafe { distribution::message_hash(handle, || model::of_members(members).hash()) };
    let mut plan = Plan::compile(&layout)?;
    if binding.identifier == super::c::BINDING.identifier && is_python_thread() {
        // Reject invalid UTF-16 here. rclpy would raise an exception after the take, which kills the node.
        plan.check_utf16();
    }
    heap::prepare();
    // SAFETY: the members are for the language of `binding`, and a compiled type lives no longer than its library.
    let introspection = unsafe { Introspection::new(binding, members) };
    Ok(MessageType {
        name: layout.name,
        hash,
        plan,
        size_of: layout.size_of,
        introspection,
        is_kept: AtomicBool::new(false),
    })
}

/// The model of the message or service type with this name and hash, if this process has that type compiled.
pub(crate) fn find_type(name: &str, hash: &TypeHash) -> Option<TypeModel> {
    let loaded: Vec<_> = CACHE.lock().iter().flat_map(HashMap::values).filter_map(Weak::upgrade).collect();
    let named = |name: &str| loaded.iter().find(|message| message.name == name);
    if let Some(message) = loaded.iter().find(|message| message.name == name && message.hash == *hash) {
        return Some(message.model());
    }
    let service = model::of_service(name, named(&format!("{name}_Request"))?, named(&format!("{name}_Response"))?);
    Some(service).filter(|service| service.hash() == *hash)
}
