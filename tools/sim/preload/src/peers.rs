//! Reads the options and addresses of sockets, and reports their peers to the supervisor, which decides whether each
//! peer belongs to the run.

use crate::descriptor_set::DescriptorSet;
use crate::protocol::{Address, request};
use crate::supervisor::ask;
use crate::system::{EINPROGRESS, call, input, number, output};
use core::ffi::c_int;

pub const SOL_SOCKET: usize = 1;
pub const NO_ADDRESS: Address = [0; 128];

/// The value of an option, or the default of its type if the socket does not have it.
pub fn option<T: Default + Copy>(socket: c_int, level: usize, name: usize) -> T {
    let mut value = T::default();
    let mut size = size_of::<T>() as u32;
    // SAFETY: `value` has this size, and all types of options consist of integers.
    unsafe { call(number::GETSOCKOPT, [socket as usize, level, name, output(&mut value), output(&mut size)]) };
    value
}

pub fn set_option(socket: c_int, level: usize, name: usize, value: c_int) {
    // SAFETY: `value` has this size.
    unsafe { call(number::SETSOCKOPT, [socket as usize, level, name, input(&value), size_of::<c_int>()]) };
}

/// The result of `getsockname` or `getpeername`.
pub fn address_of(number: usize, socket: c_int) -> Address {
    let mut address = NO_ADDRESS;
    let mut size = address.len() as u32;
    // SAFETY: `address` has this size.
    unsafe { call(number, [socket as usize, output(&mut address), output(&mut size)]) };
    address
}

/// Reports both ends of a socket to the supervisor. `is_outgoing`: this thread has chosen the peer.
pub fn report(socket: c_int, peer: &Address, is_outgoing: bool) {
    const SO_PEERCRED: usize = 17;
    let [pid, ..]: [u32; 3] = option(socket, SOL_SOCKET, SO_PEERCRED);
    let own = address_of(number::GETSOCKNAME, socket);
    ask(request::SOCKET, [input(&own), input(peer), pid as usize, is_outgoing.into()]);
}

/// Datagram sockets that are connected, and have not been used. Programs often connect such a socket only to learn
/// their own address.
pub static UNUSED: DescriptorSet = DescriptorSet::new();

/// Reports the peer of a connected datagram socket at its first use.
pub fn report_use(socket: c_int) {
    if UNUSED.remove(socket) {
        report(socket, &address_of(number::GETPEERNAME, socket), true);
    }
}

/// Announces the address that a call is about to connect or send to, if it has one. `is_own`: the call is `bind`.
pub fn announce(address: *const u8, size: u32, is_own: bool) {
    if !address.is_null() && size > 0 {
        ask(request::ADDRESS, [address as usize, size as usize, is_own.into()]);
    }
}

/// Reports the peer that a successful call has named, if it has named one.
///
/// # Safety
/// `address` must be null, or point to `size` bytes.
pub unsafe fn report_named(socket: c_int, result: isize, address: *const u8, size: u32, is_outgoing: bool) {
    if address.is_null() || size == 0 || (result < 0 && result != EINPROGRESS) {
        return;
    }
    let mut peer = NO_ADDRESS;
    // SAFETY: the caller vouches for the source, and the count is limited to the size of `peer`.
    unsafe { address.copy_to(peer.as_mut_ptr(), (size as usize).min(NO_ADDRESS.len())) };
    report(socket, &peer, is_outgoing);
}
