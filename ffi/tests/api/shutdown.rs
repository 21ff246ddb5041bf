//! A signal thread that still has work to do when `rmw_shutdown` returns, as those of rclcpp and rclpy have.

use std::ffi::{CStr, CString};
use std::ptr::null_mut;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicPtr, Ordering};
use std::time::{Duration, Instant};

use crate::common::{World, a_day, options_of_role};
use rmw_shoal::sys;
use shoal_client::Deaths;
use shoal_rmw::{Context, ContextOptions, ForkSafe};
use shoal_test_fixtures::when_asleep;
use shoal_test_support::{TempDir, isolated, role, run, watchdog};

/// The head start of the thread of a shutdown.
const PROMISED: Duration = Duration::from_millis(50);

static BEGAN: OnceLock<Instant> = OnceLock::new();
static IS_DONE: AtomicBool = AtomicBool::new(false);

fn shut_down(context: &AtomicPtr<sys::rmw_context_t>) {
    BEGAN.get_or_init(Instant::now);
    // SAFETY: an initialized context, which the test keeps.
    assert_eq!(unsafe { sys::rmw_shutdown(context.load(Ordering::Relaxed)) }, sys::RMW_RET_OK);
}

/// Stays runnable, like a thread that has been preempted.
fn finish_slowly() {
    let end = Instant::now() + PROMISED / 5;
    while Instant::now() < end {
        std::hint::spin_loop();
    }
    IS_DONE.store(true, Ordering::Release);
}

fn was_given_its_time() -> bool {
    IS_DONE.load(Ordering::Acquire) || BEGAN.get().is_some_and(|began| began.elapsed() >= PROMISED)
}

/// Waits for a silent subscription. Another thread shuts the context down meanwhile, and then runs `rest`.
fn wait_until_shutdown(rest: impl FnOnce() + Send, after_wait: impl FnOnce()) {
    let mut world = World::new();
    let subscription = world.subscription(c"/silent");
    let context = AtomicPtr::new(&raw mut *world.context);
    // SAFETY: live handles, and an array that lives across the call.
    let wait = || unsafe {
        let mut readers = [(*subscription).data];
        let mut array = sys::rmw_subscriptions_t { subscriber_count: 1, subscribers: readers.as_mut_ptr() };
        let set = sys::rmw_create_wait_set(context.load(Ordering::Relaxed), 0);
        let code = sys::rmw_wait(&mut array, null_mut(), null_mut(), null_mut(), null_mut(), set, &a_day());
        after_wait();
        assert_eq!(code, sys::RMW_RET_TIMEOUT);
        assert_eq!(sys::rmw_destroy_wait_set(set), sys::RMW_RET_OK);
        assert_eq!(sys::rmw_destroy_subscription(world.node, subscription), sys::RMW_RET_OK);
    };
    when_asleep(wait, || {
        shut_down(&context);
        rest();
    });
}

#[test]
fn a_shutdown_ends_a_wait_only_once_the_client_library_knows_of_it() {
    isolated(|| wait_until_shutdown(finish_slowly, || assert!(was_given_its_time())));
}

#[test]
fn a_shutdown_ends_a_wait_although_its_thread_stays_busy() {
    isolated(|| {
        watchdog(60);
        let stay_busy = || {
            while !IS_DONE.load(Ordering::Acquire) {
                std::hint::spin_loop();
            }
        };
        wait_until_shutdown(stay_busy, || IS_DONE.store(true, Ordering::Release));
    });
}

/// The signal thread of rclcpp would crash.
extern "C" fn wake_signal_thread(_: libc::c_int) {
    std::process::abort();
}

/// Exits while the thread that has shut the context down is still at work.
fn exit_during_shutdown(destroy_static_object: extern "C" fn()) {
    let context = leaked_context();
    // ROS creates its logger between the context and the first node, too.
    // SAFETY: the handlers are functions of this program.
    unsafe {
        libc::atexit(destroy_static_object);
        libc::signal(libc::SIGINT, wake_signal_thread as extern "C" fn(libc::c_int) as usize);
    }
    add_node(&context, c"n");
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        shut_down(&context);
        sender.send(()).expect("the main thread listens");
        finish_slowly();
    });
    receiver.recv().expect("the shutdown");
    std::process::exit(0);
}

#[test]
fn static_objects_are_destroyed_after_the_signal_thread_is_done_and_no_ctrl_c_wakes_it() {
    let root = TempDir::in_shared_memory();
    run(role("exits_with_a_static_object").env("SHOAL_DIR", root.path()));
}

#[test]
#[ignore = "role"]
fn exits_with_a_static_object() {
    extern "C" fn destroy() {
        if !was_given_its_time() {
            std::process::abort();
        }
        // SAFETY: takes no pointer.
        unsafe { libc::raise(libc::SIGINT) };
    }
    exit_during_shutdown(destroy);
}

fn leaked_context() -> AtomicPtr<sys::rmw_context_t> {
    // SAFETY: the context is never freed.
    unsafe {
        let context = Box::leak(Box::new(sys::rmw_get_zero_initialized_context()));
        assert_eq!(sys::rmw_init(&options_of_role(Some(c"/")), context), sys::RMW_RET_OK);
        AtomicPtr::new(context)
    }
}

fn add_node(context: &AtomicPtr<sys::rmw_context_t>, name: &CStr) -> *mut sys::rmw_node_t {
    // SAFETY: an initialized context, and names that end with NUL.
    let node = unsafe { sys::rmw_create_node(context.load(Ordering::Relaxed), name.as_ptr(), c"/".as_ptr()) };
    assert!(!node.is_null());
    node
}

#[test]
fn a_context_that_is_shut_down_and_never_finalized_leaves_at_the_exit() {
    let root = TempDir::in_shared_memory();
    run(role("exits_without_finalizing").env("SHOAL_DIR", root.path()));
    assert_eq!(std::fs::read_dir(root.path()).expect("the folder").count(), 0);
}

#[test]
#[ignore = "role"]
fn exits_without_finalizing() {
    let context = leaked_context();
    add_node(&context, c"n");
    shut_down(&context);
}

#[test]
fn an_exit_in_a_signal_handler_waits_for_no_lock_of_the_interrupted_call() {
    for status in [0, 1] {
        let root = TempDir::in_shared_memory();
        let mut command = role("exits_in_a_signal_handler");
        let ended = command.env("SHOAL_DIR", root.path()).env("STATUS", status.to_string()).output();
        assert_eq!(ended.expect("the role starts").status.code(), Some(status));
    }
}

#[test]
#[ignore = "role"]
fn exits_in_a_signal_handler() {
    static CONTEXT: OnceLock<(AtomicPtr<sys::rmw_context_t>, i32)> = OnceLock::new();
    static NODE: AtomicPtr<sys::rmw_node_t> = AtomicPtr::new(null_mut());
    extern "C" fn shut_down_and_exit(_: libc::c_int) {
        let (context, status) = CONTEXT.get().expect("it was set before");
        shut_down(context);
        // SAFETY: takes no pointer.
        unsafe { libc::exit(*status) };
    }
    extern "C" fn destroy_static_node() {
        let (context, _) = CONTEXT.get().expect("it was set before");
        // SAFETY: handles that nothing uses afterwards.
        unsafe {
            assert_eq!(sys::rmw_destroy_node(NODE.load(Ordering::Relaxed)), sys::RMW_RET_OK);
            assert_eq!(sys::rmw_context_fini(context.load(Ordering::Relaxed)), sys::RMW_RET_OK);
        }
    }
    // SAFETY: the handler is a function of this program.
    unsafe { libc::atexit(destroy_static_node) };
    let status = std::env::var("STATUS").ok().and_then(|text| text.parse().ok()).expect("a number");
    NODE.store(add_node(&CONTEXT.get_or_init(|| (leaked_context(), status)).0, c"n"), Ordering::Relaxed);
    // All such values share the lock that a call holds while it adds an entity.
    let lock = ForkSafe::new(());
    let _interrupted_call = lock.lock();
    // SAFETY: the handler is a function of this program. SIGALRM ends a hang.
    unsafe {
        libc::alarm(60);
        libc::signal(libc::SIGUSR1, shut_down_and_exit as extern "C" fn(libc::c_int) as usize);
        libc::raise(libc::SIGUSR1);
    }
}

/// The nodes whose death a black box would report after this role.
fn deaths_of(name: &str) -> Vec<String> {
    let root = TempDir::in_shared_memory();
    // SAFETY: the test has a process of its own, whose other threads use only `std::env`, which locks.
    unsafe { std::env::set_var("SHOAL_DIR", root.path()) };
    let domain_id = options_of_role(Some(c"/")).domain_id;
    let options = ContextOptions::new(domain_id);
    let (observer, mut deaths) = (Context::new(options).expect("a context"), Deaths::default());
    deaths.check_graph(&observer).expect("the context lives");
    assert_eq!(role(name).output().expect("the role starts").status.code(), Some(1));
    Deaths::sweep(&observer).expect("the context lives");
    deaths.check_graph(&observer).expect("the context lives");
    deaths.take()
}

#[test]
fn ctrl_c_is_no_failure_although_the_main_thread_has_shut_down_another_context_since() {
    isolated(|| assert_eq!(deaths_of("shuts_down_two_contexts_in_two_threads"), [""; 0]));
}

#[test]
#[ignore = "role"]
fn shuts_down_two_contexts_in_two_threads() {
    let (first, second) = (leaked_context(), leaked_context());
    let (signal, signalled) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        let first = &first;
        scope.spawn(move || signalled.recv().map(|()| shut_down(first)));
        add_node(first, c"n");
        signal.send(()).expect("the thread listens");
    });
    shut_down(&second);
    std::process::exit(1);
}

const THREADS: usize = 8;
const NODES_OF_EACH: usize = 20;

#[test]
fn a_failure_names_the_nodes_that_threads_have_created_at_the_same_time() {
    isolated(|| assert_eq!(deaths_of("creates_nodes_in_many_threads").len(), THREADS * NODES_OF_EACH));
}

#[test]
#[ignore = "role"]
fn creates_nodes_in_many_threads() {
    let context = leaked_context();
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let context = &context;
            scope.spawn(move || {
                for node in 0..NODES_OF_EACH {
                    add_node(context, &CString::new(format!("n{thread}_{node}")).expect("no NUL"));
                }
            });
        }
    });
    shut_down(&context);
    std::process::exit(1);
}

#[test]
fn a_shutdown_keeps_a_node_in_the_graph_unless_other_processes_wait_for_its_endpoints() {
    for (reads_streams, expected) in [(false, 1), (true, 0)] {
        let mut world = World::new();
        let domain_id = world.context.actual_domain_id;
        let options = ContextOptions::new(domain_id);
        let observer = Context::new(options).expect("a context");
        let subscription = world.subscription(c"/t");
        // SAFETY: live handles, and out-parameters that live across the calls.
        unsafe {
            if reads_streams {
                let (mut event, mut is_taken) = (std::mem::zeroed(), false);
                let code = sys::shoal_subscription_take_stream_event(subscription, &mut event, &mut is_taken);
                assert_eq!(code, sys::RMW_RET_OK);
            }
            assert_eq!(sys::rmw_shutdown(&raw mut *world.context), sys::RMW_RET_OK);
            assert_eq!(shoal_rmw::graph::node_names(&observer).expect("the graph").len(), expected);
            assert_eq!(sys::rmw_destroy_subscription(world.node, subscription), sys::RMW_RET_OK);
        }
    }
}
