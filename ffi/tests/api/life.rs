//! What `init.c` and `node.c` in `tests/c/rmw` do not check of options, contexts and nodes: the texts of errors, and
//! calls during a shutdown.

use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};

use crate::common::{self, World, ok, options, take_error};
use rmw_shoal::sys;
use shoal_test_support::sized;

fn zero_options() -> sys::rmw_init_options_t {
    // SAFETY: returns a struct by value.
    unsafe { sys::rmw_get_zero_initialized_init_options() }
}

fn zero_context() -> sys::rmw_context_t {
    // SAFETY: returns a struct by value.
    unsafe { sys::rmw_get_zero_initialized_context() }
}

#[test]
fn finalized_options_and_an_incomplete_allocator_are_refused_with_a_reason() {
    let mut options = options(Some(c"/enclave"));
    // SAFETY: options and an allocator that live across the calls.
    unsafe {
        ok(sys::rmw_init_options_fini(&mut options));
        assert!(options.enclave.is_null());
        assert_eq!(sys::rmw_init_options_fini(&mut options), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("zero-initialized"));
        let broken = sys::rcutils_allocator_t { reallocate: None, ..sys::rcutils_get_default_allocator() };
        assert_eq!(sys::rmw_init_options_init(&mut zero_options(), broken), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("allocator"));
    }
}

/// Tries to initialize a context, which must fail. Returns the code and the text of the error.
fn refused(mut options: sys::rmw_init_options_t) -> (sys::rmw_ret_t, String) {
    let mut context = zero_context();
    // SAFETY: as above.
    let code = unsafe { sys::rmw_init(&options, &mut context) };
    let error = take_error();
    assert!(context.implementation_identifier.is_null() && context.impl_.is_null());
    if !options.implementation_identifier.is_null() {
        // SAFETY: as above.
        assert_eq!(unsafe { sys::rmw_init_options_fini(&mut options) }, sys::RMW_RET_OK);
    }
    (code, error)
}

#[test]
fn a_context_needs_an_enclave_a_discovery_range_and_no_enforced_security() {
    let (code, error) = refused(options(None));
    assert_eq!((code, error.contains("enclave")), (sys::RMW_RET_INVALID_ARGUMENT, true), "{error}");
    let (code, error) = refused(zero_options());
    assert_eq!((code, error.contains("zero-initialized")), (sys::RMW_RET_INVALID_ARGUMENT, true), "{error}");
    let mut unset = options(Some(c"/"));
    unset.discovery_options.automatic_discovery_range = sys::RMW_AUTOMATIC_DISCOVERY_RANGE_NOT_SET;
    let (code, error) = refused(unset);
    assert_eq!((code, error.contains("discovery_range 0")), (sys::RMW_RET_INVALID_ARGUMENT, true), "{error}");
    let mut secure = options(Some(c"/"));
    secure.security_options.enforce_security = sys::RMW_SECURITY_ENFORCEMENT_ENFORCE;
    let (code, error) = refused(secure);
    assert_eq!((code, error.contains("does not encrypt")), (sys::RMW_RET_ERROR, true), "{error}");
}

#[test]
fn a_context_is_finalized_only_after_shutdown_and_shut_down_as_often_as_asked() {
    let world = World::new();
    let context = (&raw const *world.context).cast_mut();
    // SAFETY: the context of `world`, which is shut down here and finalized there.
    unsafe {
        assert_eq!(sys::rmw_context_fini(context), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("rmw_shutdown"));
        assert_eq!(sys::rmw_shutdown(context), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_shutdown(context), sys::RMW_RET_OK);
        assert!(sys::rmw_create_node(context, c"late".as_ptr(), c"/".as_ptr()).is_null());
        assert!(take_error().contains("shut down"));
        let wait_set = sys::rmw_create_wait_set(context, 0);
        assert!(!wait_set.is_null(), "a thread about to wait is not to fail because another one shut down");
        assert_eq!(sys::rmw_destroy_wait_set(wait_set), sys::RMW_RET_OK);
    }
}

#[test]
fn names_are_checked_by_the_rules_of_rmw() {
    let world = World::new();
    let context = (&raw const *world.context).cast_mut();
    for (name, namespace) in [(c"a b", c"/"), (c"", c"/"), (c"1a", c"/"), (c"a", c"x"), (c"a", c"/x/"), (c"a", c"")] {
        // SAFETY: as above.
        assert!(unsafe { sys::rmw_create_node(context, name.as_ptr(), namespace.as_ptr()) }.is_null());
        assert!(take_error().contains("is refused at position"));
    }
    let profile = common::default_profile();
    for topic in [c"relative", c"", c"/a//b", c"/a b", c"/a/"] {
        // SAFETY: as above.
        let publisher = unsafe {
            let options = sys::rmw_get_default_publisher_options();
            sys::rmw_create_publisher(world.node, common::string_type(), topic.as_ptr(), &profile, &options)
        };
        assert!(publisher.is_null());
        assert!(take_error().contains("topic_name"));
    }
}

#[test]
fn the_graph_guard_condition_ends_with_its_node_only() {
    let world = World::new();
    // SAFETY: as above.
    unsafe {
        let guard = sys::rmw_node_get_graph_guard_condition(world.node);
        assert_eq!(sys::rmw_destroy_guard_condition(guard.cast_mut()), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(take_error().contains("graph guard condition"));
    }
}

#[test]
fn an_unusable_type_support_is_an_error_with_a_reason() {
    let world = World::new();
    let profile = common::default_profile();
    // SAFETY: a zeroed type support is what a broken library might hand in: no identifier, no function.
    unsafe {
        let types = sys::rosidl_message_type_support_t {
            typesupport_identifier: c"some_typesupport".as_ptr(),
            data: null(),
            func: None,
            get_type_hash_func: None,
            get_type_description_func: None,
            get_type_description_sources_func: None,
        };
        let options = sys::rmw_get_default_publisher_options();
        let publisher = sys::rmw_create_publisher(world.node, &types, c"/t".as_ptr(), &profile, &options);
        assert_eq!(publisher, null_mut());
        assert!(take_error().contains("type_support"));
    }
}

/// rclpy's signal thread triggers conditions from a list, while the main thread may be destroying them and their context.
#[test]
fn a_trigger_may_come_after_the_end_of_the_guard_condition_and_its_context() {
    // Another test of this process could get the guard condition that this one has destroyed, and still triggers.
    shoal_test_support::isolated(|| {
        let guard: AtomicPtr<sys::rmw_guard_condition_t> = AtomicPtr::new(null_mut());
        let over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !over.load(Ordering::Relaxed) {
                    let guard = guard.load(Ordering::Acquire);
                    if !guard.is_null() {
                        // SAFETY: one that was created, and maybe destroyed: what this test is about.
                        let _ = unsafe { sys::rmw_trigger_guard_condition(guard) };
                    }
                }
            });
            for _ in 0..sized(200, 2000) {
                let world = World::new();
                // SAFETY: handles of ours, each used until it is destroyed; but for `guard`, as above.
                unsafe {
                    let new = sys::rmw_create_guard_condition((&raw const *world.context).cast_mut());
                    guard.store(new, Ordering::Release);
                    ok(sys::rmw_destroy_guard_condition(new));
                }
            }
            over.store(true, Ordering::Relaxed);
        });
    });
}

/// Only the least time is checked, which no busy machine can spoil.
#[test]
fn a_shutdown_leaves_an_action_server_in_cpp_time_for_its_request() {
    let mut world = World::new();
    let get = common::symbol(
        "libstd_srvs__rosidl_typesupport_introspection_cpp.so",
        "rosidl_typesupport_introspection_cpp__get_service_type_support_handle__std_srvs__srv__SetBool",
    );
    // SAFETY: the signature that ROS gives this symbol. The request is nothing but a bool, and its header is integers.
    unsafe {
        let get: extern "C" fn() -> *const sys::rosidl_service_type_support_t = std::mem::transmute(get);
        let name = c"/climb/_action/send_goal";
        let service = sys::rmw_create_service(world.node, get(), name.as_ptr(), &common::default_profile());
        let (mut header, mut request, mut taken) = (std::mem::zeroed(), false, false);
        let before = std::time::Instant::now();
        assert_eq!(sys::rmw_take_request(service, &mut header, (&raw mut request).cast(), &mut taken), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_shutdown(&mut *world.context), sys::RMW_RET_OK);
        assert!(before.elapsed().as_millis() >= 100);
        assert_eq!(sys::rmw_destroy_service(world.node, service), sys::RMW_RET_OK);
    }
}
