//! What the tests of the C API share.
#![allow(dead_code, reason = "each test program uses a part")]

pub mod arrays;
pub mod native;

use std::ffi::{CStr, CString, c_char, c_void};
use std::path::PathBuf;

use rmw_shoal::sys::{self, rosidl_message_type_support_t as Support};

/// The text of the rcutils error state, which is reset; empty when none is set.
pub fn take_error() -> String {
    // SAFETY: thread-local state; the string is returned by value.
    unsafe {
        if !sys::rcutils_error_is_set() {
            return String::new();
        }
        let text = CStr::from_ptr(sys::rcutils_get_error_string().str_.as_ptr()).to_string_lossy().into_owned();
        sys::rcutils_reset_error();
        text
    }
}

#[track_caller]
pub fn ok(code: sys::rmw_ret_t) {
    assert_eq!(code, sys::RMW_RET_OK, "{}", take_error());
}

/// Gives the calling test another minute.
pub fn watchdog() {
    shoal_test_support::watchdog(60);
}

/// The time-out of a wait that has to be woken. See [`shoal_test_fixtures::A_DAY`].
pub fn a_day() -> sys::rmw_time_t {
    sys::rmw_time_t { sec: shoal_test_fixtures::A_DAY.as_secs(), nsec: 0 }
}

/// The functions of the rmw headers that the plugin exports, sorted. A header after a name in the list says that only
/// the distributions with that header have the function.
pub fn of_rmw() -> Vec<&'static str> {
    let folders: Vec<PathBuf> = std::env::split_paths(env!("SHOAL_ROS_INCLUDES")).collect();
    let is_installed = |header: &str| folders.iter().any(|folder| folder.join(header).is_file());
    let lines = include_str!("../exported_symbols.txt").lines();
    lines
        .filter_map(|line| match line.split_once(' ') {
            Some((name, header)) => is_installed(header).then_some(name),
            None => Some(line),
        })
        .collect()
}

/// The functions that shoal.h declares: `type shoal_name(`, sorted.
pub fn of_shoal_h() -> Vec<String> {
    let headers = concat!(include_str!("../../include/shoal.h"), include_str!("../../include/shoal_captures.h"));
    let code = headers.lines().filter(|line| !line.trim_start().starts_with("//"));
    let called = |line: &str| -> Option<String> {
        let before = line.split_once('(')?.0;
        before.split_whitespace().last().filter(|name| name.starts_with("shoal_")).map(str::to_owned)
    };
    let mut names: Vec<_> = code.filter_map(called).collect();
    names.sort();
    assert!(!names.is_empty(), "shoal.h declares functions");
    names
}

/// A context of its own domain in a directory of this test process, with a node.
pub struct World {
    pub context: Box<sys::rmw_context_t>,
    pub node: *mut sys::rmw_node_t,
}

/// Initialized options for a domain of this test.
pub fn options(enclave: Option<&CStr>) -> sys::rmw_init_options_t {
    shoal_test_support::domain_root();
    options_of_role(enclave)
}

/// Like [`options`], but with the `SHOAL_DIR` that the process has inherited.
pub fn options_of_role(enclave: Option<&CStr>) -> sys::rmw_init_options_t {
    watchdog();
    // SAFETY: structs by value and out-parameters that live across the calls.
    unsafe {
        let allocator = sys::rcutils_get_default_allocator();
        let mut options = sys::rmw_get_zero_initialized_init_options();
        ok(sys::rmw_init_options_init(&mut options, allocator));
        options.domain_id = shoal_test_fixtures::next_domain();
        options.discovery_options.automatic_discovery_range = sys::RMW_AUTOMATIC_DISCOVERY_RANGE_LOCALHOST;
        if let Some(enclave) = enclave {
            options.enclave = sys::rcutils_strdup(enclave.as_ptr(), allocator);
        }
        options
    }
}

impl World {
    pub fn new() -> World {
        World::with(options(Some(c"/")))
    }

    pub fn with(mut options: sys::rmw_init_options_t) -> World {
        // SAFETY: as in `options`; the context is boxed because the node keeps its address.
        unsafe {
            let mut context = Box::new(sys::rmw_get_zero_initialized_context());
            ok(sys::rmw_init(&options, &mut *context));
            ok(sys::rmw_init_options_fini(&mut options));
            let node = sys::rmw_create_node(&mut *context, c"tester".as_ptr(), c"/".as_ptr());
            assert!(!node.is_null(), "{}", take_error());
            World { context, node }
        }
    }

    pub fn publisher(&self, topic: &CStr) -> *mut sys::rmw_publisher_t {
        self.publisher_with(string_type(), topic, &default_profile())
    }

    pub fn subscription(&self, topic: &CStr) -> *mut sys::rmw_subscription_t {
        self.subscription_with(string_type(), topic, &default_profile())
    }

    pub fn publisher_with(
        &self,
        types: *const Support,
        topic: &CStr,
        profile: &sys::rmw_qos_profile_t,
    ) -> *mut sys::rmw_publisher_t {
        // SAFETY: handles and arguments that live across the call.
        let publisher = unsafe {
            let options = sys::rmw_get_default_publisher_options();
            sys::rmw_create_publisher(self.node, types, topic.as_ptr(), profile, &options)
        };
        assert!(!publisher.is_null(), "{}", take_error());
        publisher
    }

    pub fn subscription_with(
        &self,
        types: *const Support,
        topic: &CStr,
        profile: &sys::rmw_qos_profile_t,
    ) -> *mut sys::rmw_subscription_t {
        // SAFETY: as above.
        let subscription = unsafe {
            let options = sys::rmw_get_default_subscription_options();
            sys::rmw_create_subscription(self.node, types, topic.as_ptr(), profile, &options)
        };
        assert!(!subscription.is_null(), "{}", take_error());
        subscription
    }

    /// Creates a publisher and then a subscription, both with the default QoS profile.
    pub fn endpoints(
        &self,
        types: *const Support,
        topic: &CStr,
    ) -> (*mut sys::rmw_publisher_t, *mut sys::rmw_subscription_t) {
        let profile = default_profile();
        (self.publisher_with(types, topic, &profile), self.subscription_with(types, topic, &profile))
    }

    /// Destroys the subscription and then the publisher.
    ///
    /// # Safety
    /// Both belong to this node, and are not used again.
    pub unsafe fn destroy(&self, publisher: *mut sys::rmw_publisher_t, subscription: *mut sys::rmw_subscription_t) {
        // SAFETY: the caller's promise.
        unsafe {
            ok(sys::rmw_destroy_subscription(self.node, subscription));
            ok(sys::rmw_destroy_publisher(self.node, publisher));
        }
    }
}

impl Drop for World {
    fn drop(&mut self) {
        // SAFETY: what `new` made, in the reverse order.
        unsafe {
            ok(sys::rmw_destroy_node(self.node));
            ok(sys::rmw_shutdown(&mut *self.context));
            ok(sys::rmw_context_fini(&mut *self.context));
        }
    }
}

/// A publisher and a subscription of the topic `/t`.
pub struct Pair {
    pub world: World,
    pub publisher: *mut sys::rmw_publisher_t,
    pub subscription: *mut sys::rmw_subscription_t,
}

impl Pair {
    pub fn new() -> Pair {
        Pair::with(&default_profile(), &default_profile())
    }

    pub fn with(offered: &sys::rmw_qos_profile_t, requested: &sys::rmw_qos_profile_t) -> Pair {
        let world = World::new();
        let publisher = world.publisher_with(string_type(), c"/t", offered);
        let subscription = world.subscription_with(string_type(), c"/t", requested);
        Pair { world, publisher, subscription }
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        // SAFETY: what `new` made.
        unsafe { self.world.destroy(self.publisher, self.subscription) };
    }
}

/// Keep last 10, everything else left to the system.
pub fn default_profile() -> sys::rmw_qos_profile_t {
    // SAFETY: integers and a bool.
    let zero: sys::rmw_qos_profile_t = unsafe { std::mem::zeroed() };
    sys::rmw_qos_profile_t { history: sys::RMW_QOS_POLICY_HISTORY_KEEP_LAST, depth: 10, ..zero }
}

/// The address of a symbol of a library of the ROS prefix, which is loaded.
pub fn symbol(library: &str, name: &str) -> *mut c_void {
    let (file, name) = (CString::new(library).unwrap(), CString::new(name).unwrap());
    // SAFETY: NUL-terminated strings; loading a ROS library runs its harmless constructors.
    unsafe {
        let handle = libc::dlopen(file.as_ptr(), libc::RTLD_NOW);
        assert!(!handle.is_null(), "{library}: {:?}", CStr::from_ptr(libc::dlerror()));
        let found = libc::dlsym(handle, name.as_ptr());
        assert!(!found.is_null(), "{name:?} is not in {library}");
        found
    }
}

/// The introspection type support of a message of the ROS prefix, by language (`c` or `cpp`).
pub fn message_type(language: &str, package: &str, message: &str) -> *const Support {
    let flavour = format!("rosidl_typesupport_introspection_{language}");
    let get = symbol(
        &format!("lib{package}__{flavour}.so"),
        &format!("{flavour}__get_message_type_support_handle__{package}__msg__{message}"),
    );
    // SAFETY: the signature that rosidl_runtime_c/message_type_support_struct.h gives this symbol.
    unsafe { std::mem::transmute::<*mut c_void, extern "C" fn() -> *const Support>(get)() }
}

/// Finds itself when asked for its own identifier, as generated type supports do.
pub unsafe extern "C" fn find_itself(support: *const Support, identifier: *const c_char) -> *const Support {
    // SAFETY: both are what the library under test was given here.
    let same = unsafe { CStr::from_ptr((*support).typesupport_identifier) == CStr::from_ptr(identifier) };
    if same { support } else { std::ptr::null() }
}

/// The C type support of `std_msgs/msg/String`.
pub fn string_type() -> *const Support {
    message_type("c", "std_msgs", "String")
}

/// The C type support of `std_srvs/srv/SetBool`.
pub fn set_bool_type() -> *const sys::rosidl_service_type_support_t {
    let get = symbol(
        "libstd_srvs__rosidl_typesupport_introspection_c.so",
        "rosidl_typesupport_introspection_c__get_service_type_support_handle__std_srvs__srv__SetBool",
    );
    // SAFETY: the signature that rosidl_runtime_c/service_type_support_struct.h gives this symbol.
    unsafe { std::mem::transmute::<*mut c_void, extern "C" fn() -> *const sys::rosidl_service_type_support_t>(get)() }
}

/// A `std_msgs/msg/String`, which is nothing but its string.
pub struct Text(pub sys::rosidl_runtime_c__String);

impl Text {
    pub fn new(text: &str) -> Text {
        let text = CString::new(text).unwrap();
        // SAFETY: an all-zero string is replaced by an initialized one.
        unsafe {
            let mut string: sys::rosidl_runtime_c__String = std::mem::zeroed();
            assert!(sys::rosidl_runtime_c__String__init(&mut string));
            assert!(sys::rosidl_runtime_c__String__assign(&mut string, text.as_ptr()));
            Text(string)
        }
    }

    pub fn as_ptr(&self) -> *const c_void {
        (&raw const self.0).cast()
    }

    pub fn as_mut_ptr(&mut self) -> *mut c_void {
        (&raw mut self.0).cast()
    }

    pub fn text(&self) -> String {
        // SAFETY: an initialized string is NUL-terminated.
        unsafe { CStr::from_ptr(self.0.data.cast::<c_char>()) }.to_string_lossy().into_owned()
    }
}

impl Drop for Text {
    fn drop(&mut self) {
        // SAFETY: initialized.
        unsafe { sys::rosidl_runtime_c__String__fini(&mut self.0) };
    }
}
