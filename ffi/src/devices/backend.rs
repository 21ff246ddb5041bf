//! Safe wrappers of the buffer back ends, whose C functions `backends.h` declares.
//!
//! A back end is ROS's plugin for one kind of device memory, such as that of a GPU. On the publisher's side, it makes a
//! *descriptor* of a buffer: a small message from which the same back end in another process can *import* (map) the
//! buffer. The import is then *installed*: moved into its field of the received message.

use std::ffi::{CStr, CString, c_char, c_void};
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::sync::{Arc, OnceLock};

use shoal_message::cdr::{MAX_REASON_BYTES, Plan};
use shoal_message::devices::{Backends, Descriptor};
use shoal_rmw::{CDR_LITTLE_ENDIAN, Gid, Incoming};

use crate::distribution::{buffer_backends, stored_gid};
use crate::message::Typed;
use crate::text::from_pointer;
use crate::typesupport::{MessageType, Scratch, test_device};
use crate::{log, sys};

/// `rosidl::kMaxBufferDescriptorSize`.
const MAX_DESCRIPTOR_BYTES: usize = 4096;

const NO_NULL_FUNCTIONS: &str = "backends.h allows no NULL function";

/// A publisher or subscription, as a back end sees it.
#[derive(Clone)]
pub struct Endpoint {
    pub gid: Gid,
    is_publisher: bool,
    type_name: Arc<CStr>,
}

impl Endpoint {
    pub fn publisher(gid: Gid, message: &MessageType) -> Endpoint {
        Endpoint { gid, is_publisher: true, type_name: to_c(&message.name).into() }
    }

    pub fn subscription(gid: Gid, message: &MessageType) -> Endpoint {
        Endpoint { is_publisher: false, ..Endpoint::publisher(gid, message) }
    }

    /// An endpoint on the other side of the same topic.
    pub fn peer(&self, gid: Gid) -> Endpoint {
        Endpoint { gid, is_publisher: !self.is_publisher, type_name: self.type_name.clone() }
    }

    /// This endpoint as a C struct, which points into `self`.
    fn info(&self) -> sys::rmw_topic_endpoint_info_t {
        sys::rmw_topic_endpoint_info_t {
            node_name: c"".as_ptr(),
            node_namespace: c"".as_ptr(),
            topic_type: self.type_name.as_ptr(),
            endpoint_type: if self.is_publisher { sys::RMW_ENDPOINT_PUBLISHER } else { sys::RMW_ENDPOINT_SUBSCRIPTION },
            endpoint_gid: stored_gid(self.gid),
            // SAFETY: the C function only returns a struct by value.
            ..unsafe { sys::rmw_get_zero_initialized_topic_endpoint_info() }
        }
    }
}

/// A buffer on a device, in a message that is being published.
pub struct DeviceField<'a> {
    field: sys::shoal_buffer_field_t,
    /// The index of this buffer among all buffers of the message.
    position: usize,
    pub size: usize,
    message: PhantomData<Typed<'a>>,
}

impl<'a> DeviceField<'a> {
    /// The buffers of a message that have bytes on a device. Allocates nothing if there is none.
    pub fn all_in(message: &Typed<'a>, message_type: &MessageType) -> Vec<Self> {
        let mut found = Vec::new();
        let mut position = 0;
        message.for_each_buffer(&mut |at, size| {
            if size > 0 {
                found.push(DeviceField { field: field(at, message_type), position, size, message: PhantomData });
            }
            position += 1;
        });
        found
    }
}

fn field(at: *const u8, message_type: &MessageType) -> sys::shoal_buffer_field_t {
    sys::shoal_buffer_field_t { at: at.cast_mut().cast(), is_cpp: message_type.is_cpp() }
}

/// One back end, which stays loaded until the process ends.
pub struct Backend {
    pub name: String,
    metadata: String,
    descriptor_type: Arc<MessageType>,
    functions: &'static sys::shoal_backends_t,
    object: *mut c_void,
}

// SAFETY: `object` is only passed to the functions of `backends.h`, which any thread may call.
unsafe impl Send for Backend {}
// SAFETY: as for Send.
unsafe impl Sync for Backend {}

impl Backend {
    /// Announces a new endpoint to each available back end whose name is `wanted`. Returns those that accept it.
    pub fn for_endpoint(own: &Endpoint, wanted: impl Fn(&str) -> bool) -> Vec<&'static Backend> {
        static AVAILABLE: OnceLock<Vec<Backend>> = OnceLock::new();
        let accepts_endpoint = |backend: &&Backend| {
            let on_created = backend.functions.created.expect(NO_NULL_FUNCTIONS);
            // SAFETY: the back end's own object, and arguments that outlive the call.
            let created = try_call(|why| unsafe { on_created(backend.object, &own.info(), why) });
            created.inspect_err(|reason| warn_of_unused(&backend.name, reason)).is_ok()
        };
        AVAILABLE.get_or_init(load).iter().filter(|backend| wanted(&backend.name)).filter(accepts_endpoint).collect()
    }

    /// The names and metadata of these back ends, for peers.
    pub fn advertisement(backends: &[&Backend]) -> Backends {
        backends.iter().map(|backend| (backend.name.clone(), backend.metadata.clone())).collect()
    }

    /// Announces a peer to the back end. Returns whether the back end can share buffers with that peer.
    pub fn discover(&self, peer: &Endpoint, backends: &Backends) -> bool {
        let texts: Vec<_> = backends.iter().flat_map(|(name, metadata)| [to_c(name), to_c(metadata)]).collect();
        let list: Vec<_> = texts.iter().map(|text| text.as_ptr()).chain([std::ptr::null()]).collect();
        // SAFETY: the back end's own object, and pairs of strings that end with NULL and outlive the call.
        unsafe { self.functions.discovered.expect(NO_NULL_FUNCTIONS)(self.object, &peer.info(), list.as_ptr()) }
    }

    /// The back end that owns the buffer, if it is among `backends`.
    pub fn owner_of(backends: &[&'static Backend], buffer: &DeviceField<'_>) -> Option<&'static Backend> {
        // SAFETY: the back end's own object, and a field of a message that outlives `buffer`.
        backends
            .iter()
            .copied()
            .find(|backend| unsafe { backend.functions.owns.expect(NO_NULL_FUNCTIONS)(backend.object, buffer.field) })
    }

    /// Makes the descriptor with which `peer` can import a buffer that this back end owns.
    pub fn describe(&self, buffer: &DeviceField<'_>, peer: &Endpoint) -> Result<Descriptor, String> {
        struct Output<'a> {
            plan: &'a Plan,
            body: Option<Vec<u8>>,
        }
        unsafe extern "C" fn serialize(output: *mut c_void, descriptor: *const c_void) {
            let mut bytes = [0; MAX_DESCRIPTOR_BYTES];
            // SAFETY: `output` is the value below. The back end passes a message of its descriptor type.
            unsafe {
                let output = &mut *output.cast::<Output<'_>>();
                output.body = output.plan.encode(descriptor.cast(), &mut bytes).ok().map(|len| bytes[..len].to_vec());
            }
        }
        let mut output = Output { plan: &self.descriptor_type.plan, body: None };
        let (describe, user) = (self.functions.describe.expect(NO_NULL_FUNCTIONS), (&raw mut output).cast());
        // SAFETY: the back end's own object, and arguments that outlive the call.
        try_call(|why| unsafe { describe(self.object, buffer.field, &peer.info(), Some(serialize), user, why) })
            .map_err(|reason| format!("the back end {} has made no descriptor: {reason}", self.name))?;
        let too_long = || format!("a descriptor of {} does not fit into {MAX_DESCRIPTOR_BYTES} bytes", self.name);
        let body = output.body.ok_or_else(too_long)?;
        Ok(Descriptor { position: buffer.position, size: buffer.size, backend: self.name.clone(), body })
    }

    /// Imports a buffer. This may wait for the publisher's process.
    pub fn import(&self, descriptor: &Descriptor, publisher: &Endpoint) -> Result<Imported, String> {
        let mut message = Scratch::new(&self.descriptor_type).map_err(|error| error.to_string())?;
        message.fill(incoming(&descriptor.body)).map_err(|error| error.to_string())?;
        let open = self.functions.open.expect(NO_NULL_FUNCTIONS);
        let mut buffer = std::ptr::null_mut();
        let mut size = 0;
        try_call(|why| {
            // SAFETY: the back end's own object, a message of its descriptor type, and arguments that outlive the call.
            buffer = unsafe { open(self.object, message.as_mut_ptr().cast(), &publisher.info(), &mut size, why) };
            !buffer.is_null()
        })?;
        let imported = Imported { functions: self.functions, buffer, position: descriptor.position };
        // Some back ends report a failure with an empty buffer.
        if size != descriptor.size {
            return Err(format!("the back end {} has returned {size} of {} bytes", self.name, descriptor.size));
        }
        Ok(imported)
    }
}

fn load() -> Vec<Backend> {
    let Some(functions) = test_device::backends().or(buffer_backends()) else { return Vec::new() };
    // SAFETY: `at` takes any index, and returns NULL or a back end that stays valid.
    let found = (0..).map_while(|index| unsafe { functions.at.expect(NO_NULL_FUNCTIONS)(index).as_ref() });
    let wrap = |found: &sys::shoal_backend_t| {
        // SAFETY: the strings and the type support of a back end stay valid.
        let (name, metadata, compiled) =
            unsafe { (from_pointer(found.name), from_pointer(found.metadata), MessageType::of(found.descriptor_type)) };
        let descriptor_type = compiled.inspect_err(|error| warn_of_unused(&name, &error.to_string())).ok()?;
        Some(Backend { name, metadata, descriptor_type, functions, object: found.self_ })
    };
    found.filter_map(wrap).collect()
}

fn warn_of_unused(name: &str, reason: &str) {
    log::warn(&format!("the buffer back end {name} is not used: {reason}"));
}

/// An imported buffer. Its back end does not reuse the memory as long as this value lives.
pub struct Imported {
    functions: &'static sys::shoal_backends_t,
    buffer: *mut c_void,
    position: usize,
}

// SAFETY: this value owns the buffer, and any thread may install or release it.
unsafe impl Send for Imported {}

impl Imported {
    /// Moves each buffer into its field.
    ///
    /// # Safety
    /// `message` is an initialized message of this type, which no other thread uses during the call.
    pub unsafe fn install(buffers: Vec<Imported>, message_type: &MessageType, message: *mut u8) -> Result<(), String> {
        let mut fields = Vec::new();
        // SAFETY: the caller guarantees a valid message.
        unsafe { message_type.plan.for_each_buffer(message, &mut |at, _| fields.push(field(at, message_type))) };
        for imported in buffers {
            let field = *fields.get(imported.position).ok_or("a descriptor is for a field that the message lacks")?;
            let imported = ManuallyDrop::new(imported);
            // SAFETY: a field that this call may write, and a buffer that is not used afterwards.
            unsafe { imported.functions.install.expect(NO_NULL_FUNCTIONS)(imported.buffer, field) };
        }
        Ok(())
    }
}

impl Drop for Imported {
    fn drop(&mut self) {
        // SAFETY: a buffer from `open` that was not installed.
        unsafe { self.functions.close.expect(NO_NULL_FUNCTIONS)(self.buffer) };
    }
}

/// Wraps a CDR body that rmw_shoal has written, which is always little endian.
pub fn incoming(body: &[u8]) -> Incoming<'_> {
    Incoming { encapsulation: CDR_LITTLE_ENDIAN, body: body.into() }
}

/// Calls a C function with a buffer for an error text, and returns that text if the function returns false.
fn try_call(call: impl FnOnce(*mut c_char) -> bool) -> Result<(), String> {
    let mut why = [0_u8; MAX_REASON_BYTES];
    if call(why.as_mut_ptr().cast()) {
        return Ok(());
    }
    Err(CStr::from_bytes_until_nul(&why).unwrap_or_default().to_string_lossy().into_owned())
}

fn to_c(text: &str) -> CString {
    CString::new(text).unwrap_or_default()
}
