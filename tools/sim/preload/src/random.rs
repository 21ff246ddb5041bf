//! Random numbers. The supervisor answers the system call `getrandom` from the seed.

use crate::system::{call, number, output, to_c};
use core::ffi::c_uint;

/// From version 2.41 on, glibc would generate the bytes in the vDSO.
#[no_mangle]
pub unsafe extern "C" fn getrandom(buffer: usize, length: usize, flags: c_uint) -> isize {
    // SAFETY: the caller passes a buffer of this length.
    to_c(unsafe { call(number::GETRANDOM, [buffer, length, flags as usize]) })
}

/// `std::random_device` of libstdc++ would use an instruction of the CPU.
#[export_name = "_ZNSt13random_device9_M_getvalEv"]
extern "C" fn random_device(_device: usize) -> c_uint {
    let mut value: c_uint = 0;
    // SAFETY: the buffer is `value`.
    unsafe { getrandom(output(&mut value), size_of::<c_uint>(), 0) };
    value
}

/// libuuid would mix the PID into the UUID, and seed `rand` with the PID. Each node of Nav2 calls it for its bond.
#[no_mangle]
extern "C" fn uuid_generate_random(uuid: &mut [u8; 16]) {
    const VERSION_4: u8 = 0x40;
    const VARIANT_1: u8 = 0x80;
    // SAFETY: the buffer is `uuid`.
    unsafe { getrandom(output(uuid), uuid.len(), 0) };
    uuid[6] = VERSION_4 | (uuid[6] & 0x0f);
    uuid[8] = VARIANT_1 | (uuid[8] & 0x3f);
}

#[no_mangle]
extern "C" fn uuid_generate(uuid: &mut [u8; 16]) {
    uuid_generate_random(uuid);
}
