//! Calls every entry point as no caller should: with NULL, with handles of another implementation, and so that it
//! panics.

use crate::common::{self, take_error};
use rmw_shoal::boundary::hooks::{Answer, panic_in};
use rmw_shoal::distribution::IS_BEFORE_KILTED;
use rmw_shoal::{entry, sys};

/// The answers to NULL of functions that accept it, or that always answer the same.
const NOT_REFUSED: &[(&str, Answer)] = &[
    // Zero is the first event of Jazzy, and no event of Kilted.
    ("rmw_event_type_is_supported", Answer::Flag(sys::RMW_EVENT_INVALID != 0)),
    // Zero is the number of the first feature.
    ("rmw_feature_supported", Answer::Flag(true)),
    ("rmw_get_implementation_identifier", Answer::Pointer),
    ("rmw_get_serialization_format", Answer::Pointer),
    // No signals: a plain handle.
    ("shoal_interrupt_guard_create", Answer::Pointer),
];

/// Functions that refuse NULL, but not with `RMW_RET_INVALID_ARGUMENT`.
const REFUSED_OTHERWISE: &[(&str, sys::rmw_ret_t)] = &[
    ("rmw_destroy_wait_set", ERROR_ON_JAZZY),
    ("rmw_fini_publisher_allocation", sys::RMW_RET_UNSUPPORTED),
    ("rmw_fini_subscription_allocation", sys::RMW_RET_UNSUPPORTED),
    ("rmw_get_serialized_message_size", sys::RMW_RET_UNSUPPORTED),
    ("rmw_init_publisher_allocation", sys::RMW_RET_UNSUPPORTED),
    ("rmw_init_subscription_allocation", sys::RMW_RET_UNSUPPORTED),
    ("rmw_service_server_is_available", ERROR_ON_JAZZY),
];

/// The conformance suite of Jazzy contradicts the header of Jazzy; later ones agree with their headers.
const ERROR_ON_JAZZY: sys::rmw_ret_t =
    if IS_BEFORE_KILTED { sys::RMW_RET_ERROR } else { sys::RMW_RET_INVALID_ARGUMENT };

/// Functions without a handle among their arguments. So they cannot get a handle of another implementation.
const NO_HANDLE: &[&str] = &[
    "rmw_deserialize",
    "rmw_event_type_is_supported",
    "rmw_feature_supported",
    "rmw_fini_publisher_allocation",
    "rmw_fini_subscription_allocation",
    "rmw_get_implementation_identifier",
    "rmw_get_serialization_format",
    "rmw_get_serialized_message_size",
    "rmw_init_options_init",
    "rmw_init_publisher_allocation",
    "rmw_init_subscription_allocation",
    "rmw_qos_profile_check_compatible",
    "rmw_serialization_support_init",
    "rmw_serialize",
    "rmw_set_log_severity",
    "shoal_follower_create",
    "shoal_interrupt_guard_create",
    "shoal_join_many",
    "shoal_message_accept_in_place",
    "shoal_message_array_is_sent",
    "shoal_message_arrays",
    "shoal_message_keep_array",
    "shoal_message_release",
    "shoal_python_take_in_place",
    "shoal_recorder_create",
];

fn code_for_null(name: &str) -> sys::rmw_ret_t {
    let listed = REFUSED_OTHERWISE.iter().find(|(listed, _)| *listed == name);
    listed.map_or(sys::RMW_RET_INVALID_ARGUMENT, |(_, code)| *code)
}

fn failure_like(answer: Answer, code: sys::rmw_ret_t) -> Answer {
    match answer {
        Answer::Code(_) => Answer::Code(code),
        Answer::Flag(_) => Answer::Flag(false),
        Answer::Null | Answer::Pointer => Answer::Null,
    }
}

#[test]
fn null_is_an_invalid_argument_everywhere() {
    for export in entry::exports() {
        let answer = (export.with_zeros)();
        let error = take_error();
        match NOT_REFUSED.iter().find(|(name, _)| *name == export.name) {
            Some((_, expected)) => assert_eq!((answer, error.as_str()), (*expected, ""), "{}", export.name),
            None => {
                assert_eq!(answer, failure_like(answer, code_for_null(export.name)), "{}: {error}", export.name);
                assert!(error.starts_with(&format!("{}: ", export.name)), "{}: {error:?}", export.name);
            }
        }
    }
}

#[test]
fn a_handle_of_another_implementation_is_refused_everywhere() {
    for export in entry::exports().into_iter().filter(|e| !NO_HANDLE.contains(&e.name)) {
        let answer = (export.with_foreign)();
        let error = take_error();
        let expected = failure_like(answer, sys::RMW_RET_INCORRECT_RMW_IMPLEMENTATION);
        assert_eq!(answer, expected, "{}: {error}", export.name);
        assert!(error.contains("rmw_foreign"), "{}: {error:?}", export.name);
    }
}

#[test]
fn a_handle_in_reused_memory_is_not_blamed_on_another_implementation() {
    // SAFETY: the struct has only pointers, and the call reads only its identifier.
    let code = unsafe {
        let mut freed: sys::rmw_service_t = std::mem::zeroed();
        freed.implementation_identifier = c"/talker/get_state".as_ptr();
        sys::rmw_service_set_on_new_request_callback(&mut freed, None, std::ptr::null())
    };
    let error = take_error();
    assert_eq!(code, sys::RMW_RET_INCORRECT_RMW_IMPLEMENTATION);
    assert!(error.contains("destroyed") && !error.contains("mix"), "{error}");
}

#[test]
fn a_panic_comes_back_as_an_error_everywhere() {
    for export in entry::exports() {
        panic_in(Some(export.name));
        let answer = (export.with_zeros)();
        panic_in(None);
        let error = take_error();
        assert_eq!(answer, failure_like(answer, sys::RMW_RET_ERROR), "{}: {error}", export.name);
        assert!(error.starts_with(&format!("{}: internal error (panic)", export.name)), "{error:?}");
    }
}

#[test]
fn the_list_of_entry_points_has_no_entry_twice() {
    let mut names: Vec<_> = entry::exports().iter().map(|e| e.name).collect();
    names.sort_unstable();
    let own = common::of_shoal_h();
    let listed: Vec<_> = common::of_rmw().into_iter().chain(own.iter().map(String::as_str)).collect();
    assert_eq!(names, listed);
    let exceptions = NOT_REFUSED.iter().map(|(name, _)| name).chain(REFUSED_OTHERWISE.iter().map(|(name, _)| name));
    for name in NO_HANDLE.iter().chain(exceptions) {
        assert!(listed.contains(name), "{name} is an exception, but no entry point");
    }
}
