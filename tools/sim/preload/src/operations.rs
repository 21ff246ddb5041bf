//! Reports the operations of nodes and threads to the supervisor. To see what nodes do, this file replaces the
//! functions of the RMW that rcl calls, and the timer functions of rcl. The table at the end maps each replaced
//! function to a hook, which calls the real function and reports. `ask` sends a request to the supervisor.

use crate::idle::sleep_until;
use crate::interpose::find_symbol;
use crate::preemption::Directive;
use crate::protocol::{Operation, request};
use crate::python;
use crate::supervisor::{ask, now, page, scheduling_point};
use crate::system::output;
use core::ffi::{CStr, c_int};
use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

/// All arguments of these functions are pointers, and none has more than seven.
type Arguments = [usize; 7];

/// Whether the process may have a service call whose client has not been in an `rmw_wait` since the request.
static HAS_NEW_CALLS: AtomicBool = AtomicBool::new(false);

/// Reports an operation. The supervisor may answer with a directive, such as a delay: the thread executes it, and asks
/// again. The last answer is the virtual time in ns that the thread has to sleep because of `--cost`.
pub fn report(operation: Operation, [a, b, c]: [usize; 3]) {
    scheduling_point();
    let cost = loop {
        let answer = ask(request::OPERATION, [operation as usize, a, b, c]);
        match Directive::of(answer) {
            Some(directive) => directive.execute(),
            None => break answer,
        }
    };
    if cost > 0 {
        let until = now() + cost as u64;
        while !sleep_until(until) {}
    }
}

/// A real function that this library replaces.
struct Real {
    name: &'static CStr,
    address: AtomicUsize,
}

impl Real {
    const fn new(name: &'static CStr) -> Self {
        Self { name, address: AtomicUsize::new(0) }
    }

    /// 0 if the function is not loaded.
    fn address(&self) -> usize {
        if self.address.load(Relaxed) == 0 {
            let libraries = [c"librcl.so", c"librmw_implementation.so", c"librmw_shoal.so"];
            self.address.store(find_symbol(self.name, &libraries), Relaxed);
        }
        self.address.load(Relaxed)
    }

    /// Returns `None` if the function is not loaded.
    ///
    /// # Safety
    /// The arguments must be valid for the function.
    unsafe fn call(&self, [a, b, c, d, e, f, g]: Arguments) -> Option<usize> {
        type Function = unsafe extern "C" fn(usize, usize, usize, usize, usize, usize, usize) -> usize;
        // SAFETY: on both architectures, a function ignores the arguments that it does not have.
        unsafe { Some(core::mem::transmute::<usize, Option<Function>>(self.address())?(a, b, c, d, e, f, g)) }
    }

    /// Like [`call`](Self::call), for a function that returns a status.
    ///
    /// # Safety
    /// The arguments must be valid for the function.
    unsafe fn status(&self, arguments: Arguments) -> usize {
        const ERROR: usize = 1;
        // SAFETY: the caller vouches for the arguments.
        unsafe { self.call(arguments) }.map_or(ERROR, |status| status as c_int as usize)
    }
}

unsafe fn create_node(real: &Real, arguments: Arguments) -> usize {
    let [_, name, namespace, ..] = arguments;
    if name != 0 {
        report(Operation::Start, [name, namespace, 0]);
    }
    // SAFETY: these are the caller's arguments.
    unsafe { real.call(arguments) }.unwrap_or(0)
}

unsafe fn create(real: &Real, arguments: Arguments, operation: Operation) -> usize {
    let [node, _, name, qos, ..] = arguments;
    report(operation, [node, name, qos]);
    // SAFETY: these are the caller's arguments.
    let endpoint = unsafe { real.call(arguments) }.unwrap_or(0);
    ask(request::ENDPOINT, [endpoint, node, operation as usize]);
    endpoint
}

unsafe fn destroy(real: &Real, arguments: Arguments) -> usize {
    // The second argument is the endpoint. A request without a node means that the endpoint is destroyed.
    ask(request::ENDPOINT, [arguments[1]]);
    // SAFETY: these are the caller's arguments.
    unsafe { real.status(arguments) }
}

unsafe fn send(real: &Real, arguments: Arguments, operation: Operation) -> usize {
    report(operation, [arguments[0], 0, 0]);
    // SAFETY: these are the caller's arguments.
    unsafe { real.status(arguments) }
}

/// Also reports after the send: a client records its request only then, so another thread may get the response first.
unsafe fn call(real: &Real, arguments: Arguments) -> usize {
    report(Operation::Call, [arguments[0], 0, python::is_in_synchronous_call().into()]);
    HAS_NEW_CALLS.store(true, Relaxed);
    // SAFETY: these are the caller's arguments.
    let status = unsafe { real.status(arguments) };
    report(Operation::Called, [arguments[0], 0, 0]);
    status
}

/// `taken` and `info` are the indices of the arguments that point to the `taken` flag and to the message info.
unsafe fn take(real: &Real, arguments: Arguments, operation: Operation, taken: usize, info: Option<usize>) -> usize {
    page().has_polled.store(true, Relaxed);
    // SAFETY: these are the caller's arguments. After a successful call, the flag and the info are valid, and each kind
    // of info begins with the source timestamp.
    unsafe {
        let status = real.status(arguments);
        if status == 0 && *(arguments[taken] as *const bool) {
            let stamp = info.map_or(0, |info| *(arguments[info] as *const usize));
            report(operation, [arguments[0], stamp, 0]);
        }
        status
    }
}

unsafe fn wait(real: &Real, arguments: Arguments) -> usize {
    page().has_polled.store(true, Relaxed);
    let [_, _, _, clients, ..] = arguments;
    // SAFETY: an `rmw_clients_t` begins with the number of clients.
    if HAS_NEW_CALLS.load(Relaxed) && unsafe { (clients as *const usize).as_ref() }.is_some_and(|count| *count > 0) {
        HAS_NEW_CALLS.store(ask(request::CLIENTS, [clients]) == 1, Relaxed);
    }
    // SAFETY: these are the caller's arguments.
    unsafe { real.status(arguments) }
}

unsafe fn call_timer(real: &Real, arguments: Arguments) -> usize {
    static GET_PERIOD: Real = Real::new(c"rcl_timer_get_period");
    let mut period = 0_usize;
    // SAFETY: these are the caller's arguments, of which the first is a timer. A period has 64 bits.
    unsafe {
        let status = real.status(arguments);
        if status == 0 {
            GET_PERIOD.status([arguments[0], output(&mut period), 0, 0, 0, 0, 0]);
            report(Operation::Timer, [period, 0, 0]);
        }
        status
    }
}

/// From Jazzy on, `rcl_timer_call` calls `rcl_timer_call_with_info`, which may or may not pass through that hook. So
/// call the real one directly, to report the timer exactly once.
unsafe fn call_timer_without_info(real: &Real, arguments: Arguments) -> usize {
    static WITH_INFO: Real = Real::new(c"rcl_timer_call_with_info");
    let mut times = [0_i64; 2];
    // SAFETY: the first argument is a timer, and `times` is an `rcl_timer_call_info_t`.
    unsafe {
        if WITH_INFO.address() == 0 {
            return call_timer(real, arguments);
        }
        call_timer(&WITH_INFO, [arguments[0], output(&mut times), 0, 0, 0, 0, 0])
    }
}

macro_rules! hooks {
    ($($function:ident: $hook:ident($($more:expr),*);)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $function(a: usize, b: usize, c: usize, d: usize, e: usize, f: usize, g: usize) -> usize {
            static REAL: Real = match CStr::from_bytes_with_nul(concat!(stringify!($function), "\0").as_bytes()) {
                Ok(name) => Real::new(name),
                Err(_) => unreachable!(),
            };
            // SAFETY: these are the caller's arguments.
            unsafe { $hook(&REAL, [a, b, c, d, e, f, g], $($more),*) }
        }
    )*};
}

hooks! {
    rmw_create_node: create_node();
    rmw_create_publisher: create(Operation::Advertise);
    rmw_create_subscription: create(Operation::Subscribe);
    rmw_create_service: create(Operation::Serve);
    rmw_create_client: create(Operation::Connect);
    rmw_destroy_publisher: destroy();
    rmw_destroy_subscription: destroy();
    rmw_destroy_service: destroy();
    rmw_destroy_client: destroy();
    rmw_publish: send(Operation::Publish);
    rmw_publish_serialized_message: send(Operation::Publish);
    rmw_publish_loaned_message: send(Operation::Publish);
    rmw_send_request: call();
    rmw_send_response: send(Operation::Respond);
    rmw_take: take(Operation::Take, 2, None);
    rmw_take_with_info: take(Operation::Take, 2, Some(3));
    rmw_take_serialized_message: take(Operation::Take, 2, None);
    rmw_take_serialized_message_with_info: take(Operation::Take, 2, Some(3));
    rmw_take_loaned_message: take(Operation::Take, 2, None);
    rmw_take_loaned_message_with_info: take(Operation::Take, 2, Some(3));
    rmw_take_request: take(Operation::Handle, 3, Some(1));
    rmw_take_response: take(Operation::Receive, 3, Some(1));
    rmw_wait: wait();
    rcl_timer_call: call_timer_without_info();
    rcl_timer_call_with_info: call_timer();
}
