//! The events of `ros2_tracing` that an RMW records. With these events, users trace a message from its publisher to the
//! subscriptions.
//!
//! The tracepoint functions are in libtracetools, which librcl links. The plugin does not link that library: it
//! searches for the functions when the first context is created. If a function is missing, its event is never recorded.
//! Sends are recorded before they happen.

use std::ffi::{CString, c_void};
use std::mem::{transmute, transmute_copy};
use std::sync::OnceLock;

use shoal_rmw::{Encapsulation, Gid, MessageInfo, Outgoing, ServiceInfo, Stamp};

use crate::boundary::In;
use crate::distribution::{IS_HUMBLE, client_of, tracepoint};
use crate::sys;

/// A GID padded to the 24 bytes that it had in older distributions, which Jazzy's libtracetools still reads.
type LongGid = [u8; 24];

/// The functions of libtracetools that check whether one event is enabled, and record it.
struct Event<F> {
    /// `None` if `record` checks that by itself.
    is_enabled: Option<unsafe extern "C" fn() -> bool>,
    record: F,
}

/// Defines the events, each with the arguments that tracetools.h gives its functions.
macro_rules! events {
    ($(fn $name:ident($($field:ident: $ty:ty),* $(,)?);)*) => {
        /// The events that this process can record.
        struct Events {
            $($name: Option<Event<unsafe extern "C" fn($($ty),*)>>,)*
        }

        impl Events {
            fn find() -> Events {
                let library = Library::of_this_process();
                // SAFETY: tracetools.h declares the functions like this.
                unsafe { Events { $($name: library.event(stringify!($name)),)* } }
            }
        }

        $(
            fn $name($($field: $ty),*) {
                let Some(event) = EVENTS.get().and_then(|events| events.$name.as_ref()) else { return };
                // SAFETY: libtracetools stays loaded. It reads the GIDs, and records the other pointers as numbers.
                unsafe {
                    if event.is_enabled.is_none_or(|is_enabled| is_enabled()) {
                        (event.record)($($field),*);
                    }
                }
            }
        )*
    };
}

events! {
    fn rmw_publisher_init(publisher: *const sys::rmw_publisher_t, gid: &LongGid);
    fn rmw_subscription_init(subscription: *const sys::rmw_subscription_t, gid: &LongGid);
    fn rmw_client_init(client: *const sys::rmw_client_t, gid: &Gid);
    fn rmw_publish(publisher: *const sys::rmw_publisher_t, message: *const c_void, timestamp: i64);
    fn rmw_publish_message(message: *const c_void);
    fn rmw_take(subscription: *const sys::rmw_subscription_t, message: *const c_void, timestamp: i64, taken: bool);
    fn rmw_send_request(client: *const sys::rmw_client_t, request: *const c_void, number: i64);
    fn rmw_take_request(
        service: *const sys::rmw_service_t,
        request: *const c_void,
        client: &Gid,
        number: i64,
        taken: bool,
    );
    fn rmw_send_response(
        service: *const sys::rmw_service_t,
        response: *const c_void,
        client: &Gid,
        number: i64,
        timestamp: i64,
    );
    fn rmw_take_response(
        client: *const sys::rmw_client_t,
        response: *const c_void,
        number: i64,
        timestamp: i64,
        taken: bool,
    );
}

fn padded_gid(gid: Gid) -> LongGid {
    let mut padded = LongGid::default();
    padded[..gid.0.len()].copy_from_slice(&gid.0);
    padded
}

pub fn publisher_init(publisher: *const sys::rmw_publisher_t, gid: Gid) {
    rmw_publisher_init(publisher, &padded_gid(gid));
}

pub fn subscription_init(subscription: *const sys::rmw_subscription_t, gid: Gid) {
    rmw_subscription_init(subscription, &padded_gid(gid));
}

/// Records that a client was created. Services identify the client by this GID.
pub fn client_init(client: *const sys::rmw_client_t, gid: Gid) {
    rmw_client_init(client, &gid);
}

pub fn publish(publisher: In<sys::rmw_publisher_t>, message: In<c_void>, stamp: Stamp) {
    if IS_HUMBLE {
        rmw_publish_message(message.pointer_or_null());
    } else {
        rmw_publish(publisher.pointer_or_null(), message.pointer_or_null(), stamp.source_timestamp);
    }
}

/// Records a take by a subscription. `found` describes the message, if there was one.
pub fn take(subscription: In<sys::rmw_subscription_t>, message: *const c_void, found: Option<&MessageInfo>) {
    let timestamp = found.map_or(0, |info| info.source_timestamp);
    rmw_take(subscription.pointer_or_null(), message, timestamp, found.is_some());
}

pub fn send_request(client: In<sys::rmw_client_t>, request: In<c_void>, stamp: Stamp) {
    rmw_send_request(client.pointer_or_null(), request.pointer_or_null(), stamp.sequence as i64);
}

/// Records a take by a service. `found` describes the request, if there was one.
pub fn take_request(service: In<sys::rmw_service_t>, request: *const c_void, found: Option<&ServiceInfo>) {
    let (client, number) = found.map_or((Gid::default(), 0), |info| (info.client, info.sequence));
    rmw_take_request(service.pointer_or_null(), request, &client, number, found.is_some());
}

pub fn send_response(
    service: In<sys::rmw_service_t>,
    response: In<c_void>,
    request: &sys::rmw_request_id_t,
    stamp: Stamp,
) {
    let (service, response) = (service.pointer_or_null(), response.pointer_or_null());
    rmw_send_response(service, response, &client_of(request), request.sequence_number, stamp.source_timestamp);
}

/// Records a take by a client. `found` describes the response, if there was one.
pub fn take_response(client: In<sys::rmw_client_t>, response: *const c_void, found: Option<&ServiceInfo>) {
    let (number, timestamp) = found.map_or((0, 0), |info| (info.sequence, info.source_timestamp));
    rmw_take_response(client.pointer_or_null(), response, number, timestamp, found.is_some());
}

static EVENTS: OnceLock<Events> = OnceLock::new();

/// Searches for the tracepoint functions, at the first call only.
pub fn prepare() {
    EVENTS.get_or_init(Events::find);
}

/// libtracetools, if something has loaded it; NULL otherwise.
struct Library(*mut c_void);

impl Library {
    fn of_this_process() -> Library {
        // SAFETY: the name ends with NUL. This loads nothing, but keeps the library loaded from now on.
        Library(unsafe { libc::dlopen(c"libtracetools.so".as_ptr(), libc::RTLD_LAZY | libc::RTLD_NOLOAD) })
    }

    /// The functions for an event; `None` if one is missing.
    ///
    /// # Safety
    /// `F` is the type of a pointer to the function that records the event.
    unsafe fn event<F>(&self, name: &str) -> Option<Event<F>> {
        let (record, is_enabled) = tracepoint(name)?;
        let record = self.function(&record)?;
        let is_enabled = match is_enabled {
            Some(name) => Some(self.function(&name)?),
            None => None,
        };
        // SAFETY: the function that checks whether an event is enabled has the same type for all events. The caller
        // guarantees that `F` is the type of the recording function.
        unsafe {
            let is_enabled = is_enabled.map(|found| transmute::<*mut c_void, unsafe extern "C" fn() -> bool>(found));
            Some(Event { is_enabled, record: transmute_copy::<*mut c_void, F>(&record) })
        }
    }

    /// Finds the function that librcl would call: a global symbol, or else the one in libtracetools. Python loads the
    /// ROS libraries with RTLD_LOCAL, so their symbols are not global.
    fn function(&self, name: &str) -> Option<*mut c_void> {
        let name = CString::new(name).ok()?;
        // SAFETY: the name ends with NUL, and the library stays loaded.
        let find = |library| unsafe { libc::dlsym(library, name.as_ptr()) };
        let libraries = [libc::RTLD_DEFAULT, self.0];
        let found = libraries.into_iter().map(find).find(|found| !found.is_null());
        // SAFETY: this only clears the error of a failed search, which other code could mistake for its own.
        unsafe { libc::dlerror() };
        found
    }
}

/// A message to send, and a function that records its trace event once the message has its timestamp.
pub struct Traced<M, F>(pub M, pub F);

impl<M: Outgoing, F: Fn(Stamp)> Outgoing for Traced<M, F> {
    fn size(&self) -> shoal_rmw::Result<usize> {
        self.0.size()
    }

    fn encapsulation(&self) -> Encapsulation {
        self.0.encapsulation()
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        self.0.write(out)
    }

    fn write_reporting(&self, out: &mut [u8], progress: &mut dyn shoal_rmw::cdr::Progress) -> shoal_rmw::Result<usize> {
        self.0.write_reporting(out, progress)
    }

    fn write_if_it_fits(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        self.0.write_if_it_fits(out)
    }

    fn stamped(&self, stamp: Stamp) {
        (self.1)(stamp);
    }
}
