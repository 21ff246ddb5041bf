//! Replaces C++'s `operator new`, so that an object's address does not depend on what else the process has allocated.
//!
//! rclcpp and many other libraries keep subscriptions, timers and callback groups in maps ordered by address. With
//! `malloc`, a longer path or another environment variable moves all later objects, and changes the order of callbacks.
//! Here each call site of `new` has its own pool for each size. The pool is chosen by the call site's offset in its
//! page, which address randomization does not change. In real life the order does vary with the addresses, so a seed
//! shuffles the pools.
//!
//! The pools of one size share a region. It holds the first object of each pool, then the next two of each, then the
//! next four, and so on. So small pools share pages. Large objects, and those beyond a pool's capacity, use `malloc`.

use crate::callers;
use crate::interpose::{find_symbol, is_in_libc, is_in_library, next_symbol};
use crate::supervisor::SALT;
use crate::system::{call, malloc, number};
use core::cell::UnsafeCell;
use core::ffi::{CStr, c_int};
use core::mem::transmute;
use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use core::sync::atomic::{AtomicBool, AtomicIsize, AtomicU64, AtomicUsize};

/// The start of the pools: above a program's `brk` and below other mappings, even with a Raspberry Pi's 39 bits.
const BASE: usize = 1 << 37;
const MIN_SIZE: usize = 16;
const MAX_SIZE: usize = 4096;
const SIZES: usize = (MAX_SIZE / MIN_SIZE).ilog2() as usize + 1;
const POOLS: usize = 4096;
/// The objects of a pool have the numbers from 1 up to this one, which is excluded.
const CAPACITY: usize = 4096;
/// The region for objects of `size` bytes begins at `BASE + REGION * size`, and is `REGION * size` bytes long.
const REGION: usize = POOLS * CAPACITY;
/// Memory is mapped in blocks of this size, so that `mlockall` and core dumps skip the unused parts.
const BLOCK: usize = 1 << 17;

/// Marks a deleted object, so that a second `delete` aborts as it does in glibc.
const DELETED: usize = 0xd1e7_ed0b_1ec7_5e1f;

unsafe extern "C" {
    fn abort() -> !;
}

#[derive(Clone, Copy)]
struct Pool {
    used: usize,
    /// The head of the free list, or 0. A free object begins with the address of the next one, and [`DELETED`].
    deleted: usize,
}

/// The pools, behind a spin lock, because a futex would be a scheduling point. Threads never yield inside this module,
/// so only a thread that runs outside the schedule can find the lock taken.
struct Pools {
    is_locked: AtomicBool,
    all: UnsafeCell<[[Pool; POOLS]; SIZES]>,
}

// SAFETY: `with_pool` is the only access to the cell.
unsafe impl Sync for Pools {}

static POOL_TABLE: Pools =
    Pools { is_locked: AtomicBool::new(false), all: UnsafeCell::new([[Pool { used: 0, deleted: 0 }; POOLS]; SIZES]) };
/// A bit for each block that is mapped.
static MAPPED: [AtomicU64; 2 * MAX_SIZE * REGION / BLOCK / 64] =
    [const { AtomicU64::new(0) }; 2 * MAX_SIZE * REGION / BLOCK / 64];

/// Returns whether the process has forked since the last call.
fn has_forked() -> bool {
    static PID: AtomicIsize = AtomicIsize::new(0);
    // SAFETY: there are no pointers.
    let pid = unsafe { call(number::GETPID, []) };
    PID.swap(pid, Relaxed) != pid
}

fn with_pool<T>(size: usize, index: usize, work: impl FnOnce(&mut Pool) -> T) -> T {
    while POOL_TABLE.is_locked.swap(true, Acquire) {
        // After a `fork`, the holder may have stayed in the parent. At worst, it has leaked an object.
        if has_forked() {
            break;
        }
        core::hint::spin_loop();
    }
    // SAFETY: this thread holds the lock.
    let result = work(unsafe { &mut (*POOL_TABLE.all.get())[(size / MIN_SIZE).ilog2() as usize][index] });
    POOL_TABLE.is_locked.store(false, Release);
    result
}

fn is_pooled(address: usize) -> bool {
    let block = address.wrapping_sub(BASE) / BLOCK;
    MAPPED.get(block / 64).is_some_and(|bits| bits.load(Relaxed) >> (block % 64) & 1 != 0)
}

fn map_block_of(address: usize) -> bool {
    const READ_WRITE: usize = 3;
    const PRIVATE_ANONYMOUS_FIXED_NOREPLACE: usize = 0x10_0022;
    let block = (address - BASE) / BLOCK;
    let start = BASE + block * BLOCK;
    // SAFETY: the kernel replaces no mapping.
    let mapped =
        unsafe { call(number::MMAP, [start, BLOCK, READ_WRITE, PRIVATE_ANONYMOUS_FIXED_NOREPLACE, usize::MAX, 0]) };
    let is_mapped = mapped as usize == start;
    MAPPED[block / 64].fetch_or(u64::from(is_mapped) << (block % 64), Relaxed);
    is_mapped
}

fn allocate(size: usize) -> Option<usize> {
    let size = size.next_power_of_two().max(MIN_SIZE);
    // `position` is the call site's offset in its page, and `SALT` comes from the seed.
    let index = (callers::position() ^ SALT.load(Relaxed) as usize) % POOLS;
    with_pool(size, index, |pool| {
        if pool.deleted != 0 {
            let address = pool.deleted;
            // SAFETY: `release` has stored the link there.
            [pool.deleted, _] = unsafe { (address as *mut [usize; 2]).replace([0; 2]) };
            return Some(address);
        }
        // The objects 1, 2-3, 4-7, … of a pool each form a row. Counted in objects from the start of the region, the
        // rows of one length begin at `POOLS * row_length`, and follow each other in the order of their pools.
        let number = pool.used + 1;
        let row_length = 1 << number.ilog2();
        let address = BASE + (REGION + (POOLS + index) * row_length + (number - row_length)) * size;
        if number == CAPACITY || !(is_pooled(address) || map_block_of(address)) {
            return None;
        }
        pool.used = number;
        Some(address)
    })
}

/// # Safety
/// The address must come from [`allocate`], and must not be used any more.
unsafe fn release(address: usize) {
    const MESSAGE: &[u8] = b"operator delete: double free detected\n";
    let size = size_of_pooled(address);
    // Invert the formula of `allocate`: dividing the position by the row's length gives `POOLS + index`.
    let position = (address - BASE) / size - REGION;
    let index = (position >> (position / POOLS).ilog2()) - POOLS;
    // SAFETY: each object has room for two words.
    unsafe {
        let words = &mut *(address as *mut [usize; 2]);
        if words[1] == DELETED {
            call(number::WRITE, [2, MESSAGE.as_ptr() as usize, MESSAGE.len()]);
            abort();
        }
        with_pool(size, index, |pool| *words = [core::mem::replace(&mut pool.deleted, address), DELETED]);
    }
}

fn size_of_pooled(address: usize) -> usize {
    1 << ((address - BASE) / REGION).ilog2()
}

/// The operators that this module replaces: all forms of `new` and `delete` without an alignment. All are needed,
/// because a library that Python loads may bring its own, and the two sets must not be mixed.
const OPERATORS: [&CStr; 8] =
    [c"_Znwm", c"_Znam", c"_ZnwmRKSt9nothrow_t", c"_ZnamRKSt9nothrow_t", c"_ZdlPv", c"_ZdlPvm", c"_ZdaPv", c"_ZdaPvm"];
/// Their addresses, or 0 if the program itself does not use C++.
static REAL_OPERATORS: [AtomicUsize; OPERATORS.len()] = [const { AtomicUsize::new(0) }; OPERATORS.len()];
static IS_RESOLVED: AtomicBool = AtomicBool::new(false);
/// False if the program has chosen its own allocator, counts its allocations, or has a sanitizer.
static USES_POOLS: AtomicBool = AtomicBool::new(false);
static FREE: AtomicUsize = AtomicUsize::new(0);
static REALLOC: AtomicUsize = AtomicUsize::new(0);

type Operator = unsafe extern "C" fn(usize, usize) -> usize;

pub fn prepare() {
    has_forked();
    FREE.store(next_symbol(c"free"), Relaxed);
    REALLOC.store(next_symbol(c"realloc"), Relaxed);
}

fn function(address: &AtomicUsize) -> Option<Operator> {
    // SAFETY: each of these functions has at most two arguments, and ignores a further one.
    unsafe { transmute::<usize, Option<Operator>>(address.load(Relaxed)) }
}

/// The real function with this index in [`OPERATORS`]. The first call also decides whether the pools are used.
fn operator(index: usize) -> Option<Operator> {
    if !IS_RESOLVED.load(Acquire) {
        for (name, address) in OPERATORS.iter().zip(&REAL_OPERATORS) {
            address.store(next_symbol(name), Relaxed);
        }
        let new = REAL_OPERATORS[0].load(Relaxed);
        let has_glibc_heap = is_in_libc(malloc as *const () as usize) && is_in_libc(FREE.load(Relaxed));
        USES_POOLS.store(has_glibc_heap && (new == 0 || is_in_library(new, b"c++")), Relaxed);
        IS_RESOLVED.store(true, Release);
    }
    function(&REAL_OPERATORS[index])
}

/// Defines `mallinfo` hooks that turn the pools off, so that a program that measures glibc's heap finds its objects.
macro_rules! measurements {
    ($($function:ident, $name:literal, $field:ty;)*) => {$(
        #[unsafe(no_mangle)]
        extern "C" fn $function() -> Measurement<$field> {
            operator(0);
            USES_POOLS.store(false, Relaxed);
            // SAFETY: a program that calls this function has a C library that defines it.
            unsafe { transmute::<usize, extern "C" fn() -> Measurement<$field>>(next_symbol($name))() }
        }
    )*};
}

#[repr(C)]
struct Measurement<T>([T; 10]);

measurements! {
    mallinfo, c"mallinfo", c_int;
    mallinfo2, c"mallinfo2", usize;
}

/// `operator new`.
#[unsafe(export_name = "_Znwm")]
unsafe extern "C" fn new(size: usize) -> usize {
    let real = operator(0);
    // An object that contains a pointer has such a size. Most strings do not, and so stay out of the pools.
    let is_object = size <= MAX_SIZE && size.is_multiple_of(size_of::<usize>());
    if is_object
        && USES_POOLS.load(Relaxed)
        && let Some(address) = allocate(size)
    {
        return address;
    }
    // SAFETY: this is the caller's argument.
    unsafe { real.map_or_else(|| malloc_or_throw(size), |real| real(size, 0)) }
}

unsafe fn malloc_or_throw(size: usize) -> usize {
    // SAFETY: the caller of `operator new` has loaded a library that defines it. It throws if memory is short.
    unsafe {
        match malloc(size) {
            0 => transmute::<usize, Operator>(find_symbol(c"_Znwm", &[c"libstdc++.so.6", c"libc++.so.1"]))(size, 0),
            address => address,
        }
    }
}

/// The other forms of `new` go to the C++ library, or else to a function with one argument.
macro_rules! other_new_operators {
    ($($function:ident, $index:literal, $fallback:ident;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $function(size: usize, tag: usize) -> usize {
            // SAFETY: these are the caller's arguments.
            unsafe { operator($index).map_or_else(|| $fallback(size), |real| real(size, tag)) }
        }
    )*};
}

other_new_operators! {
    _Znam, 1, malloc_or_throw;
    _ZnwmRKSt9nothrow_t, 2, malloc;
    _ZnamRKSt9nothrow_t, 3, malloc;
}

macro_rules! deletes {
    ($($function:ident, $index:literal;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $function(address: usize, size: usize) {
            // SAFETY: these are the caller's arguments.
            unsafe {
                match operator($index) {
                    Some(real) if !is_pooled(address) => _ = real(address, size),
                    _ => free(address),
                }
            }
        }
    )*};
}

deletes! {
    _ZdlPv, 4;
    _ZdlPvm, 5;
    _ZdaPv, 6;
    _ZdaPvm, 7;
}

/// A library with its own copy of the C++ library deletes the objects of other libraries through this.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn free(address: usize) {
    // SAFETY: the caller gives the allocation up. Before `prepare`, the few bytes that the loader frees leak.
    unsafe {
        if is_pooled(address) {
            release(address);
        } else if let Some(real) = function(&FREE) {
            real(address, 0);
        }
    }
}

/// C++ does not allow this for memory from `new`, but with glibc it works.
#[unsafe(no_mangle)]
unsafe extern "C" fn realloc(address: usize, size: usize) -> usize {
    // SAFETY: these are the caller's arguments, and both allocations have the bytes that are copied.
    unsafe {
        if !is_pooled(address) {
            return function(&REALLOC).map_or(0, |real| real(address, size));
        }
        let moved = malloc(size);
        if moved != 0 {
            (moved as *mut u8).copy_from(address as *const u8, size.min(size_of_pooled(address)));
            release(address);
        }
        moved
    }
}
