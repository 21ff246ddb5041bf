//! Loads the library of an RMW by path, and finds the functions of the C API that this crate uses.

use super::error::{Error, Result};
use libloading::Library;
use rmw_shoal::sys::*;
use std::ffi::{c_char, c_void};
use std::path::Path;

/// A loaded RMW.
pub struct Rmw {
    pub(super) functions: Functions,
    /// `None` for an RMW other than rmw_shoal.
    pub(super) extensions: Option<Extensions>,
}

impl Rmw {
    /// Loads the RMW and keeps it for as long as the process lives.
    ///
    /// # Errors
    /// The library cannot be loaded, or lacks a function of the RMW API.
    pub fn load(path: &Path) -> Result<&'static Rmw> {
        let library = open(path)?;
        let (functions, extensions) = (Functions::of(&library)?, Extensions::of(&library).ok());
        // Never unload the library: entities hold function pointers into it.
        std::mem::forget(library);
        Ok(Box::leak(Box::new(Rmw { functions, extensions })))
    }
}

pub(super) fn open(path: &Path) -> Result<Library> {
    let what = path.display().to_string();
    // SAFETY: the constructors of ROS libraries have no preconditions.
    unsafe { Library::new(path) }.map_err(|reason| Error::Load { what, reason })
}

macro_rules! functions {
    ($(#[$doc:meta])* $table:ident: $($name:ident($($argument:ty),*) $(-> $answer:ty)?;)*) => {
        $(#[$doc])*
        pub(super) struct $table {
            $(pub(super) $name: unsafe extern "C" fn($($argument),*) $(-> $answer)?,)*
        }

        impl $table {
            /// Finds all functions in the library.
            pub(super) fn of(library: &Library) -> Result<$table> {
                Ok($table {
                    $($name: {
                        let name = stringify!($name);
                        // SAFETY: the signature is the one that the headers give this name.
                        let symbol = unsafe { library.get(name.as_bytes()) };
                        *symbol.map_err(|reason| Error::Load { what: name.to_owned(), reason })?
                    },)*
                })
            }
        }
    };
}

functions! {
    /// The addresses of the functions that every RMW has. Their library is never unloaded.
    Functions:
    rmw_init_options_init(*mut rmw_init_options_t, rcutils_allocator_t) -> rmw_ret_t;
    rmw_init_options_fini(*mut rmw_init_options_t) -> rmw_ret_t;
    rmw_init(*const rmw_init_options_t, *mut rmw_context_t) -> rmw_ret_t;
    rmw_shutdown(*mut rmw_context_t) -> rmw_ret_t;
    rmw_context_fini(*mut rmw_context_t) -> rmw_ret_t;
    rmw_create_node(*mut rmw_context_t, *const c_char, *const c_char) -> *mut rmw_node_t;
    rmw_destroy_node(*mut rmw_node_t) -> rmw_ret_t;
    rmw_create_publisher(*const rmw_node_t, *const rosidl_message_type_support_t, *const c_char, *const rmw_qos_profile_t, *const rmw_publisher_options_t) -> *mut rmw_publisher_t;
    rmw_destroy_publisher(*mut rmw_node_t, *mut rmw_publisher_t) -> rmw_ret_t;
    rmw_publish(*const rmw_publisher_t, *const c_void, *mut rmw_publisher_allocation_t) -> rmw_ret_t;
    rmw_borrow_loaned_message(*const rmw_publisher_t, *const rosidl_message_type_support_t, *mut *mut c_void) -> rmw_ret_t;
    rmw_publish_loaned_message(*const rmw_publisher_t, *mut c_void, *mut rmw_publisher_allocation_t) -> rmw_ret_t;
    rmw_publisher_count_matched_subscriptions(*const rmw_publisher_t, *mut usize) -> rmw_ret_t;
    rmw_create_subscription(*const rmw_node_t, *const rosidl_message_type_support_t, *const c_char, *const rmw_qos_profile_t, *const rmw_subscription_options_t) -> *mut rmw_subscription_t;
    rmw_destroy_subscription(*mut rmw_node_t, *mut rmw_subscription_t) -> rmw_ret_t;
    rmw_subscription_count_matched_publishers(*const rmw_subscription_t, *mut usize) -> rmw_ret_t;
    rmw_take(*const rmw_subscription_t, *mut c_void, *mut bool, *mut rmw_subscription_allocation_t) -> rmw_ret_t;
    rmw_publisher_event_init(*mut rmw_event_t, *const rmw_publisher_t, rmw_event_type_t) -> rmw_ret_t;
    rmw_subscription_event_init(*mut rmw_event_t, *const rmw_subscription_t, rmw_event_type_t) -> rmw_ret_t;
    rmw_take_event(*const rmw_event_t, *mut c_void, *mut bool) -> rmw_ret_t;
    rmw_take_loaned_message(*const rmw_subscription_t, *mut *mut c_void, *mut bool, *mut rmw_subscription_allocation_t) -> rmw_ret_t;
    rmw_return_loaned_message_from_subscription(*const rmw_subscription_t, *mut c_void) -> rmw_ret_t;
    rmw_create_service(*const rmw_node_t, *const rosidl_service_type_support_t, *const c_char, *const rmw_qos_profile_t) -> *mut rmw_service_t;
    rmw_destroy_service(*mut rmw_node_t, *mut rmw_service_t) -> rmw_ret_t;
    rmw_take_request(*const rmw_service_t, *mut rmw_service_info_t, *mut c_void, *mut bool) -> rmw_ret_t;
    rmw_send_response(*const rmw_service_t, *mut rmw_request_id_t, *mut c_void) -> rmw_ret_t;
    rmw_create_client(*const rmw_node_t, *const rosidl_service_type_support_t, *const c_char, *const rmw_qos_profile_t) -> *mut rmw_client_t;
    rmw_destroy_client(*mut rmw_node_t, *mut rmw_client_t) -> rmw_ret_t;
    rmw_send_request(*const rmw_client_t, *const c_void, *mut i64) -> rmw_ret_t;
    rmw_take_response(*const rmw_client_t, *mut rmw_service_info_t, *mut c_void, *mut bool) -> rmw_ret_t;
    rmw_service_server_is_available(*const rmw_node_t, *const rmw_client_t, *mut bool) -> rmw_ret_t;
    rmw_create_guard_condition(*mut rmw_context_t) -> *mut rmw_guard_condition_t;
    rmw_destroy_guard_condition(*mut rmw_guard_condition_t) -> rmw_ret_t;
    rmw_trigger_guard_condition(*const rmw_guard_condition_t) -> rmw_ret_t;
    rmw_node_get_graph_guard_condition(*const rmw_node_t) -> *const rmw_guard_condition_t;
    rmw_get_node_names(*const rmw_node_t, *mut rcutils_string_array_t, *mut rcutils_string_array_t) -> rmw_ret_t;
    rmw_create_wait_set(*mut rmw_context_t, usize) -> *mut rmw_wait_set_t;
    rmw_destroy_wait_set(*mut rmw_wait_set_t) -> rmw_ret_t;
    rmw_wait(*mut rmw_subscriptions_t, *mut rmw_guard_conditions_t, *mut rmw_services_t, *mut rmw_clients_t, *mut rmw_events_t, *mut rmw_wait_set_t, *const rmw_time_t) -> rmw_ret_t;
}

functions! {
    /// The addresses of the functions that only rmw_shoal has.
    Extensions:
    shoal_publisher_lend_array(*const rmw_publisher_t, *mut c_void, *const c_char, usize) -> rmw_ret_t;
    shoal_publisher_flush(*const rmw_publisher_t, *const rmw_time_t, *mut shoal_reader_lag_t, usize, *mut usize, *mut shoal_outcome_t) -> rmw_ret_t;
    shoal_message_release(*mut c_void) -> rmw_ret_t;
    shoal_subscription_take_in_place(*const rmw_subscription_t, *mut c_void, *mut rmw_message_info_t, *mut bool) -> rmw_ret_t;
}
