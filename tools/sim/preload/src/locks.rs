//! Hooks the functions of locks, condition variables, semaphores and folders, to make each call a preemption point,
//! where a seed can hold the thread. The table at the end says whether that is before or after the real function.

use crate::interpose::{is_same_library, next_symbol, next_symbol_version, weak_symbol};
use crate::preemption::{self, Directive, WEIGHT_AFTER_CHECK};
use crate::python;
use crate::supervisor::page;
use core::ffi::{CStr, c_int};
use core::mem::transmute;
use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

/// Whether the process has ever created a thread.
pub static HAS_THREADS: AtomicBool = AtomicBool::new(false);

/// None of these functions has more than five arguments.
type Arguments = [usize; 5];

/// A function of the C library, or of a sanitizer.
struct Real {
    /// A zero follows the name.
    name: &'static str,
    address: AtomicUsize,
}

impl Real {
    #[cold]
    fn resolve(&self) -> usize {
        let name = CStr::from_bytes_with_nul(self.name.as_bytes()).unwrap_or_default();
        let any_version = next_symbol(name);
        // Before glibc 2.36, `dlsym` finds the condition variables of the year 2002. A sanitizer has no versions.
        let newer = next_symbol_version(name, c"GLIBC_2.3.2").filter(|newer| is_same_library(*newer, any_version));
        let address = newer.unwrap_or(any_version);
        self.address.store(address, Relaxed);
        address
    }

    /// # Safety
    /// The C library must have the function, and the arguments must be valid for it.
    #[inline(always)]
    unsafe fn call(&self, [a, b, c, d, e]: Arguments) -> c_int {
        type Function = unsafe extern "C" fn(usize, usize, usize, usize, usize) -> c_int;
        let address = match self.address.load(Relaxed) {
            0 => self.resolve(),
            address => address,
        };
        // SAFETY: on both architectures, a function ignores the arguments that it does not have.
        unsafe { transmute::<usize, Function>(address)(a, b, c, d, e) }
    }
}

/// Counts a hit, and returns what the supervisor wants. Python threads are skipped: they take locks for each system
/// call, and the number of those depends on environment variables and paths.
fn reach(weight: u32) -> Option<Directive> {
    if !HAS_THREADS.load(Relaxed) || !preemption::are_counted() || python::is_python_thread() {
        return None;
    }
    preemption::reach_caller(weight)
}

/// Only tests a flag while no preemption point is active, so that with seed 0 a lock costs hardly more than usual.
#[inline(always)]
fn preemption_point(weight: u32) {
    if page().preemption.is_active.load(Relaxed) {
        preemption_point_slow(weight);
    }
}

#[cold]
#[inline(never)]
fn preemption_point_slow(weight: u32) {
    if let Some(directive) = reach(weight) {
        directive.execute();
    }
}

#[inline(always)]
unsafe fn before(real: &Real, arguments: Arguments) -> c_int {
    preemption_point(1);
    // SAFETY: these are the caller's arguments.
    unsafe { real.call(arguments) }
}

unsafe fn after(real: &Real, arguments: Arguments) -> c_int {
    // SAFETY: these are the caller's arguments.
    let result = unsafe { real.call(arguments) };
    preemption_point(1);
    result
}

unsafe fn changes_folder(real: &Real, arguments: Arguments) -> c_int {
    preemption::point_before_change();
    // SAFETY: these are the caller's arguments.
    unsafe { real.call(arguments) }
}

/// Waits for a condition variable. A hold after the wait releases the mutex, to imitate a thread that wakes up late.
unsafe fn condition(real: &Real, arguments: Arguments) -> c_int {
    const ETIMEDOUT: c_int = 110;
    let mutex = [arguments[1], 0, 0, 0, 0];
    preemption_point(WEIGHT_AFTER_CHECK);
    // SAFETY: these are the caller's arguments. With both results, the thread holds the mutex.
    unsafe {
        let mut result = real.call(arguments);
        if let Some(directive) = reach(1).filter(|_| [0, ETIMEDOUT].contains(&result)) {
            let lock_again = |_| match real::pthread_mutex_lock.call(mutex) {
                0 => {}
                error => result = error,
            };
            directive.execute_with(|| real::pthread_mutex_unlock.call(mutex), lock_again);
        }
        result
    }
}

macro_rules! hooks {
    ($($function:ident: $hook:ident;)*) => {
        #[allow(non_upper_case_globals, reason = "these are the names of the functions")]
        mod real {
            use super::{AtomicUsize, Real};
            $(pub static $function: Real =
                Real { name: concat!(stringify!($function), "\0"), address: AtomicUsize::new(0) };)*
        }

        /// Resolves the real functions in advance. Later, a held thread might own the dynamic loader's lock.
        pub fn prepare() {
            $(real::$function.resolve();)*
        }

        $(
            #[unsafe(no_mangle)]
            unsafe extern "C" fn $function(a: usize, b: usize, c: usize, d: usize, e: usize) -> c_int {
                // ThreadSanitizer's suppressions match the caller, so use `before`, whose tail call keeps that caller.
                if weak_symbol!("__tsan_init") != 0 {
                    // SAFETY: these are the caller's arguments.
                    return unsafe { before(&real::$function, [a, b, c, d, e]) };
                }
                // SAFETY: these are the caller's arguments.
                unsafe { $hook(&real::$function, [a, b, c, d, e]) }
            }
        )*
    };
}

hooks! {
    pthread_mutex_lock: before;
    pthread_mutex_trylock: before;
    pthread_mutex_timedlock: before;
    pthread_mutex_clocklock: before;
    pthread_mutex_unlock: after;
    pthread_rwlock_rdlock: before;
    pthread_rwlock_wrlock: before;
    pthread_rwlock_unlock: after;
    pthread_spin_unlock: after;
    pthread_cond_wait: condition;
    pthread_cond_timedwait: condition;
    pthread_cond_clockwait: condition;
    pthread_cond_signal: after;
    pthread_cond_broadcast: after;
    pthread_barrier_wait: after;
    pthread_join: after;
    sem_wait: after;
    sem_timedwait: after;
    sem_post: after;
    mkdir: changes_folder;
    mkdirat: changes_folder;
    rmdir: changes_folder;
    unlink: changes_folder;
    unlinkat: changes_folder;
    remove: changes_folder;
    rename: changes_folder;
    renameat: changes_folder;
    renameat2: changes_folder;
    symlink: changes_folder;
    symlinkat: changes_folder;
    link: changes_folder;
    linkat: changes_folder;
}
