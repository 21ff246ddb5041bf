//! Sockets. The supervisor learns of each peer, and decides whether that peer belongs to the run.

use crate::descriptor_set::DescriptorSet;
use crate::descriptors::Transfer;
use crate::protocol::{request, Address};
use crate::supervisor::{ask, report_io};
use crate::system::{call, input, number, output, to_c, EINPROGRESS};
use crate::tcp;
use core::ffi::c_int;

pub const SOL_SOCKET: usize = 1;
const MSG_PEEK: c_int = 0x2;
const MSG_DONTWAIT: c_int = 0x40;
const MSG_WAITALL: c_int = 0x100;
const NO_ADDRESS: Address = [0; 128];

/// The beginning of a `msghdr`.
#[repr(C)]
struct Header {
    address: *const u8,
    size: u32,
    parts: *const [usize; 2],
    part_count: usize,
}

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
fn address_of(number: usize, socket: c_int) -> Address {
    let mut address = NO_ADDRESS;
    let mut size = address.len() as u32;
    // SAFETY: `address` has this size.
    unsafe { call(number, [socket as usize, output(&mut address), output(&mut size)]) };
    address
}

fn report(socket: c_int, peer: &Address, is_outgoing: bool) {
    const SO_PEERCRED: usize = 17;
    let [pid, ..]: [u32; 3] = option(socket, SOL_SOCKET, SO_PEERCRED);
    let own = address_of(number::GETSOCKNAME, socket);
    ask(request::SOCKET, [input(&own), input(peer), pid as usize, is_outgoing.into()]);
}

/// Datagram sockets that are connected, and have not been used. Programs connect one only to learn their own address.
static UNUSED: DescriptorSet = DescriptorSet::new();

/// Reports the peer of a connected datagram socket at its first use.
pub fn report_use(socket: c_int) {
    if UNUSED.remove(socket) {
        report(socket, &address_of(number::GETPEERNAME, socket), true);
    }
}

/// Announces the address that a call is about to use, if it has one.
fn announce(address: *const u8, size: u32, is_own: bool) {
    if !address.is_null() && size > 0 {
        ask(request::ADDRESS, [address as usize, size as usize, is_own.into()]);
    }
}

/// Reports the peer that a successful call has named, if it has named one.
///
/// # Safety
/// `address` must be null, or point to `size` bytes.
unsafe fn report_named(socket: c_int, result: isize, address: *const u8, size: u32, is_outgoing: bool) {
    if address.is_null() || size == 0 || (result < 0 && result != EINPROGRESS) {
        return;
    }
    let mut peer = NO_ADDRESS;
    // SAFETY: the caller vouches for the source, and the count is limited to the size of `peer`.
    unsafe { address.copy_to(peer.as_mut_ptr(), (size as usize).min(NO_ADDRESS.len())) };
    report(socket, &peer, is_outgoing);
}

fn with_flags(transfer: Transfer, flags: c_int) -> Transfer {
    Transfer { may_wait: flags & MSG_DONTWAIT == 0, ..transfer }
}

#[no_mangle]
unsafe extern "C" fn bind(socket: c_int, address: *const u8, size: u32) -> c_int {
    announce(address, size, true);
    // SAFETY: these are the caller's arguments.
    let result = unsafe { call(number::BIND, [socket as usize, address as usize, size as usize]) };
    report(socket, &NO_ADDRESS, false);
    to_c(result) as c_int
}

#[no_mangle]
extern "C" fn listen(socket: c_int, backlog: c_int) -> c_int {
    tcp::enlarge_buffer(socket);
    // SAFETY: there are no pointers.
    let result = unsafe { call(number::LISTEN, [socket as usize, backlog as usize]) };
    report(socket, &NO_ADDRESS, false);
    to_c(result) as c_int
}

#[no_mangle]
pub unsafe extern "C" fn connect(socket: c_int, address: *const u8, size: u32) -> c_int {
    const SO_TYPE: usize = 3;
    const SOCK_DGRAM: c_int = 2;
    announce(address, size, false);
    tcp::enlarge_buffer(socket);
    report_io();
    // SAFETY: these are the caller's arguments.
    unsafe {
        let result = call(number::CONNECT, [socket as usize, address as usize, size as usize]);
        if !(option::<c_int>(socket, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM && UNUSED.insert(socket)) {
            report_named(socket, result, address, size, true);
        }
        to_c(result) as c_int
    }
}

#[no_mangle]
unsafe extern "C" fn accept4(socket: c_int, address: usize, size: usize, flags: c_int) -> c_int {
    // SAFETY: these are the caller's arguments.
    let attempt = || unsafe { call(number::ACCEPT4, [socket as usize, address, size, flags as usize]) };
    let result = Transfer::input(socket).once(attempt);
    if result >= 0 {
        report(result as c_int, &address_of(number::GETPEERNAME, result as c_int), false);
    }
    to_c(result) as c_int
}

#[no_mangle]
unsafe extern "C" fn accept(socket: c_int, address: usize, size: usize) -> c_int {
    // SAFETY: these are the caller's arguments.
    unsafe { accept4(socket, address, size, 0) }
}

#[no_mangle]
extern "C" fn shutdown(socket: c_int, how: c_int) -> c_int {
    report_io();
    // SAFETY: there are no pointers.
    to_c(unsafe { call(number::SHUTDOWN, [socket as usize, how as usize]) }) as c_int
}

#[no_mangle]
unsafe extern "C" fn sendto(
    socket: c_int,
    buffer: usize,
    length: usize,
    flags: c_int,
    to: *const u8,
    size: u32,
) -> isize {
    announce(to, size, false);
    // SAFETY: these are the caller's arguments, with a part of the buffer.
    unsafe {
        let result = with_flags(Transfer::output(socket), flags).whole(length, |done, count| {
            call(number::SENDTO, [socket as usize, buffer + done, count, flags as usize, to as usize, size as usize])
        });
        report_named(socket, result, to, size, true);
        to_c(result)
    }
}

#[no_mangle]
unsafe extern "C" fn send(socket: c_int, buffer: usize, length: usize, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { sendto(socket, buffer, length, flags, core::ptr::null(), 0) }
}

#[no_mangle]
pub unsafe extern "C" fn recvfrom(
    socket: c_int,
    buffer: usize,
    length: usize,
    flags: c_int,
    from: *mut u8,
    size: Option<&mut u32>,
) -> isize {
    let mut peer = NO_ADDRESS;
    let mut peer_size = peer.len() as u32;
    let needed = if flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL { length } else { 0 };
    // SAFETY: this is the rest of the caller's buffer, `peer` has its size, and `from` has room for `size` bytes.
    unsafe {
        let result = with_flags(Transfer::input(socket), flags).whole(needed, |done, _| {
            let [peer, size] = [output(&mut peer), output(&mut peer_size)];
            call(number::RECVFROM, [socket as usize, buffer + done, length - done, flags as usize, peer, size])
        });
        report_named(socket, result, peer.as_ptr(), peer_size, false);
        if let Some(size) = size.filter(|_| result >= 0 && !from.is_null()) {
            from.copy_from(peer.as_ptr(), peer_size.min(*size) as usize);
            *size = peer_size;
        }
        to_c(result)
    }
}

#[no_mangle]
pub unsafe extern "C" fn recv(socket: c_int, buffer: usize, length: usize, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { recvfrom(socket, buffer, length, flags, core::ptr::null_mut(), None) }
}

#[no_mangle]
unsafe extern "C" fn sendmsg(socket: c_int, header: &Header, flags: c_int) -> isize {
    announce(header.address, header.size, false);
    // SAFETY: these are the caller's arguments, or a part of one of the buffers.
    unsafe {
        let result = with_flags(Transfer::output(socket), flags).gathered(
            (header.parts, header.part_count),
            || call(number::SENDMSG, [socket as usize, input(header), flags as usize]),
            |buffer, length| call(number::SENDTO, [socket as usize, buffer, length, flags as usize]),
        );
        report_named(socket, result, header.address, header.size, true);
        to_c(result)
    }
}

#[no_mangle]
unsafe extern "C" fn recvmsg(socket: c_int, header: *mut Header, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments. The kernel may set a larger size than the address has room for.
    unsafe {
        let room = (*header).size;
        let attempt = || call(number::RECVMSG, [socket as usize, header as usize, flags as usize]);
        let result = with_flags(Transfer::input(socket), flags).once(attempt);
        report_named(socket, result, (*header).address, room.min((*header).size), false);
        to_c(result)
    }
}
