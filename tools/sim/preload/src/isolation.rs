//! Hides what differs between machines and runs: other processes, the CPUs, LTTng's file, and random numbers. The
//! supervisor answers the system call `getrandom` from the seed.

use crate::interpose::next_symbol;
use crate::preemption;
use crate::protocol::{CPUS, request};
use crate::supervisor::ask;
use crate::system::{call, number, output, to_c};
use core::ffi::{CStr, c_char, c_int, c_uint};
use core::mem::transmute;

unsafe extern "C" {
    fn fdopendir(descriptor: c_int) -> usize;
}

/// A listing of `/proc` has only the processes of the run. The plugin reads that listing when it creates a domain, and
/// the number of other processes would change what it allocates.
#[unsafe(no_mangle)]
unsafe extern "C" fn opendir(path: *const c_char) -> usize {
    type Open = unsafe extern "C" fn(*const c_char) -> usize;
    // SAFETY: the path is a C string, and the C library has this function.
    unsafe {
        if matches!(CStr::from_ptr(path).to_bytes(), b"/proc" | b"/proc/") {
            return fdopendir(ask(request::PROCESSES, []) as c_int);
        }
        transmute::<usize, Open>(next_symbol(c"opendir"))(path)
    }
}

/// The files from which OpenCV and others learn the number of CPUs, and their contents in a run. `None` hides a file.
const CPU_FILES: [(&[u8], Option<&[u8]>); 7] = [
    (b"/sys/devices/system/cpu/online", Some(CPU_LIST)),
    (b"/sys/devices/system/cpu/possible", Some(CPU_LIST)),
    (b"/sys/devices/system/cpu/present", Some(CPU_LIST)),
    (b"/sys/fs/cgroup/cpu.max", None),
    (b"/sys/fs/cgroup/cpu/cpu.cfs_quota_us", None),
    (b"/sys/fs/cgroup/cpuset.cpus.effective", None),
    (b"/sys/fs/cgroup/cpuset/cpuset.cpus", None),
];
const CPU_LIST: &[u8] = &[b'0', b'-', b'0' + CPUS as u8 - 1, b'\n'];

/// Hides the machine's CPUs, and the states of the process's own threads. After a shutdown, the plugin waits while one
/// of its threads is runnable. In a run, that state only shows how soon the kernel has put a parked thread to sleep,
/// which is not repeatable.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn open64(path: *const c_char, flags: c_int, mode: u32) -> c_int {
    const AT_FDCWD: isize = -100;
    const ENOENT: isize = -2;
    const O_CREAT: c_int = 0o100;
    if flags & O_CREAT != 0 {
        preemption::point_before_change();
    }
    // SAFETY: these are the caller's arguments. The kernel ignores the mode unless the flags demand one.
    let file = unsafe { call(number::OPENAT, [AT_FDCWD as usize, path as usize, flags as usize, mode as usize]) };
    if file < 0 {
        return to_c(file) as c_int;
    }
    // SAFETY: the kernel has accepted the path.
    let name = unsafe { CStr::from_ptr(path) }.to_bytes();
    let contents = match CPU_FILES.iter().find(|(known, _)| *known == name) {
        Some((_, contents)) => *contents,
        None if name.starts_with(b"/proc/self/task/") && name.ends_with(b"/stat") => None,
        None => return file as c_int,
    };
    // SAFETY: nothing else knows the descriptor, and the buffer has this length.
    unsafe {
        call(number::CLOSE, [file as usize]);
        let Some(contents) = contents else { return to_c(ENOENT) as c_int };
        let substitute = file_in_memory(c"cpus");
        call(number::PWRITE, [substitute as usize, contents.as_ptr() as usize, contents.len()]);
        to_c(substitute) as c_int
    }
}

fn file_in_memory(name: &CStr) -> isize {
    const MFD_CLOEXEC: usize = 1;
    // SAFETY: the name is a C string.
    unsafe { call(number::MEMFD_CREATE, [name.as_ptr() as usize, MFD_CLOEXEC]) }
}

/// LTTng, which ROS 2 loads, forks if its file in `/dev/shm` is missing. So the first run on a machine would differ
/// from the later ones. Each process gets a private file instead.
#[unsafe(no_mangle)]
unsafe extern "C" fn shm_open(name: *const c_char, flags: c_int, mode: u32) -> c_int {
    type Open = unsafe extern "C" fn(*const c_char, c_int, u32) -> c_int;
    const LARGEST_PAGE: usize = 65536;
    // SAFETY: the name is a C string, and a program that calls `shm_open` has loaded the library that defines it.
    unsafe {
        if !CStr::from_ptr(name).to_bytes().starts_with(b"/lttng-ust-wait") {
            return transmute::<usize, Open>(next_symbol(c"shm_open"))(name, flags, mode);
        }
        let file = file_in_memory(CStr::from_ptr(name));
        call(number::FTRUNCATE, [file as usize, LARGEST_PAGE]);
        to_c(file) as c_int
    }
}

/// From version 2.41 on, glibc would generate the bytes in the vDSO.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: usize, length: usize, flags: c_uint) -> isize {
    // SAFETY: the caller passes a buffer of this length.
    to_c(unsafe { call(number::GETRANDOM, [buffer, length, flags as usize]) })
}

/// `std::random_device` of libstdc++ would use an instruction of the CPU.
#[unsafe(export_name = "_ZNSt13random_device9_M_getvalEv")]
extern "C" fn random_device(_device: usize) -> c_uint {
    let mut value: c_uint = 0;
    // SAFETY: the buffer is `value`.
    unsafe { getrandom(output(&mut value), size_of::<c_uint>(), 0) };
    value
}

/// libuuid would mix the PID into the UUID, and seed `rand` with the PID. Each node of Nav2 calls it for its bond.
#[unsafe(no_mangle)]
extern "C" fn uuid_generate_random(uuid: &mut [u8; 16]) {
    const VERSION_4: u8 = 0x40;
    const VARIANT_1: u8 = 0x80;
    // SAFETY: the buffer is `uuid`.
    unsafe { getrandom(output(uuid), uuid.len(), 0) };
    uuid[6] = VERSION_4 | (uuid[6] & 0x0f);
    uuid[8] = VARIANT_1 | (uuid[8] & 0x3f);
}

#[unsafe(no_mangle)]
extern "C" fn uuid_generate(uuid: &mut [u8; 16]) {
    uuid_generate_random(uuid);
}
