//! Hashes of Python objects that do not depend on addresses.
//!
//! An object without its own `__hash__` is hashed by its address, so the order of a set of such objects, like the nodes
//! of an rclpy executor, changes with each environment variable and path. Here the hash is instead a serial number per
//! class, assigned at first use and scrambled by the seed. A table keeps it until Python frees the object.
//!
//! Python calls these functions with the interpreter's lock held.

use crate::heap;
use crate::interpose::weak_symbol;
use crate::protocol::preemption::{hash_of, mix};
use crate::supervisor::SALT;
use crate::system::kill_self;
use core::cell::UnsafeCell;
use core::ffi::{CStr, c_char, c_int, c_ulong};
use core::mem::transmute;
use core::sync::atomic::Ordering::Relaxed;

unsafe extern "C" {
    fn calloc(count: usize, size: usize) -> *mut Entry;
}

/// The beginning of a `PyTypeObject`.
#[repr(C)]
struct Type {
    _header: [usize; 3],
    name: *const c_char,
    _before_hash: [usize; 11],
    hash: usize,
    _before_flags: [usize; 5],
    flags: c_ulong,
}

#[repr(C)]
struct Object {
    _references: usize,
    class: *const Type,
}

/// A `PyMemAllocatorEx`.
#[repr(C)]
#[derive(Clone, Copy)]
struct Allocator {
    _context_and_allocations: [usize; 4],
    free: Option<unsafe extern "C" fn(usize, usize)>,
}

#[repr(C)]
#[derive(Clone, Copy)]
struct Entry {
    /// The address of the object's allocation. 0 marks a free entry.
    block: usize,
    hash: isize,
}

/// A hash table with linear probing, at most half full.
struct Table {
    entries: &'static mut [Entry],
    count: usize,
}

impl Table {
    fn home(&self, block: usize) -> usize {
        (block.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) & (self.entries.len() - 1)
    }

    fn after(&self, index: usize) -> usize {
        (index + 1) & (self.entries.len() - 1)
    }

    /// The entry of a block, or the free one where it belongs.
    fn find(&self, block: usize) -> usize {
        let mut index = self.home(block);
        while ![0, block].contains(&self.entries[index].block) {
            index = self.after(index);
        }
        index
    }

    fn get_or_insert(&mut self, block: usize, draw: impl FnOnce() -> isize) -> isize {
        if self.count * 2 >= self.entries.len() {
            self.grow();
        }
        let index = self.find(block);
        if self.entries[index].block == 0 {
            self.entries[index] = Entry { block, hash: draw() };
            self.count += 1;
        }
        self.entries[index].hash
    }

    fn grow(&mut self) {
        let length = (self.entries.len() * 2).max(4096);
        // SAFETY: zero is a free entry. The old entries are freed after their last use.
        unsafe {
            let new = calloc(length, size_of::<Entry>());
            if new.is_null() {
                kill_self();
            }
            let old = core::mem::replace(&mut self.entries, core::slice::from_raw_parts_mut(new, length));
            for entry in old.iter().filter(|entry| entry.block != 0) {
                self.entries[self.find(entry.block)] = *entry;
            }
            if !old.is_empty() {
                heap::free(old.as_ptr() as usize);
            }
        }
    }

    fn remove(&mut self, block: usize) {
        let mut index = self.find(block);
        if self.entries[index].block == 0 {
            return;
        }
        self.entries[index].block = 0;
        self.count -= 1;
        // Reinsert the entries after the gap, so that probing still finds them.
        loop {
            index = self.after(index);
            let entry = self.entries[index];
            if entry.block == 0 {
                return;
            }
            self.entries[index].block = 0;
            self.entries[self.find(entry.block)] = entry;
        }
    }
}

const COUNTERS: usize = 4096;

struct State {
    table: Table,
    /// The serial numbers, by the hash of the name of a class.
    counters: [u32; COUNTERS],
    free: Option<unsafe extern "C" fn(usize, usize)>,
}

struct Locked(UnsafeCell<State>);

// SAFETY: the interpreter's lock guards the state.
unsafe impl Sync for Locked {}

static STATE: Locked =
    Locked(UnsafeCell::new(State { table: Table { entries: &mut [], count: 0 }, counters: [0; COUNTERS], free: None }));

/// Replaces the hash of `object`, which the other classes inherit, if the program is a Python with the known layout.
pub fn prepare() {
    let known = [weak_symbol!("_Py_HashPointer"), weak_symbol!("PyObject_GenericHash")];
    let base = weak_symbol!("PyBaseObject_Type") as *mut Type;
    // SAFETY: this is a `PyTypeObject`, and Python has not started yet.
    if let Some(class) = unsafe { base.as_mut() }
        && class.hash != 0
        && known.contains(&class.hash)
    {
        class.hash = hash as *const () as usize;
    }
}

/// The number of bytes that Python allocates before an object.
fn prefix_of(class: &Type) -> usize {
    const HAS_GC: c_ulong = 1 << 14;
    const MANAGED_WEAKREF_OR_DICT: c_ulong = 1 << 3 | 1 << 4;
    [HAS_GC, MANAGED_WEAKREF_OR_DICT].into_iter().filter(|flags| class.flags & flags != 0).count() * 16
}

unsafe extern "C" fn hash(object: *const Object) -> isize {
    // SAFETY: Python passes an object, and holds its lock.
    let (class, state) = unsafe { (&*(*object).class, &mut *STATE.0.get()) };
    let hash = state.table.get_or_insert(object as usize - prefix_of(class), || {
        // SAFETY: each class has a name.
        let name = unsafe { CStr::from_ptr(class.name) }.to_bytes();
        let first = hash_of(name);
        let counter = &mut state.counters[first as usize % COUNTERS];
        *counter = counter.wrapping_add(1);
        let serial = first as isize + *counter as isize;
        match SALT.load(Relaxed) {
            0 => serial,
            salt => (mix(salt, serial as u32) >> 16) as isize,
        }
    });
    if state.free.is_none() {
        state.free = watch_allocator();
    }
    hash
}

/// Makes Python free its objects through [`forget`], and returns the function that it has used so far.
fn watch_allocator() -> Option<unsafe extern "C" fn(usize, usize)> {
    type Access = unsafe extern "C" fn(c_int, &mut Allocator);
    const OBJECTS: c_int = 2;
    let [get, set] = [weak_symbol!("PyMem_GetAllocator"), weak_symbol!("PyMem_SetAllocator")];
    let mut allocator = Allocator { _context_and_allocations: [0; 4], free: None };
    // SAFETY: these are the signatures of the two functions, and Python allows an allocator that wraps the current one.
    unsafe {
        let get = transmute::<usize, Option<Access>>(get)?;
        let set = transmute::<usize, Option<Access>>(set)?;
        get(OBJECTS, &mut allocator);
        set(OBJECTS, &mut Allocator { free: Some(forget), ..allocator });
    }
    allocator.free
}

unsafe extern "C" fn forget(context: usize, block: usize) {
    // SAFETY: Python holds its lock, and these are the arguments of its `free`.
    unsafe {
        let state = &mut *STATE.0.get();
        state.table.remove(block);
        if let Some(free) = state.free {
            free(context, block);
        }
    }
}
