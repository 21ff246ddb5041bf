//! Sockets. The supervisor learns of each peer, and decides whether that peer belongs to the run.

use crate::descriptors::{Transfer, SOL_SOCKET};
use crate::protocol::{request, Address};
use crate::supervisor::{ask, report_io};
use crate::system::{call, input, number, output, to_c, EINPROGRESS};
use core::ffi::c_int;

const MSG_PEEK: c_int = 0x2;
const MSG_DONTWAIT: c_int = 0x40;
const MSG_WAITALL: c_int = 0x100;
const NO_ADDRESS: Address = [0; 128];

/// The beginning of a `msghdr`.
#[repr(C)]
struct Header {
    address: *const u8,
    size: u32,
}

/// The result of `getsockname` or `getpeername`.
fn address_of(number: usize, socket: c_int) -> Address {
    let mut address = NO_ADDRESS;
    let mut size = address.len() as u32;
    // SAFETY: `address` has this size.
    unsafe { call(number, [socket as usize, output(&mut address), output(&mut size)]) };
    address
}

fn report(socket: c_int, peer: &Address) {
    const SO_PEERCRED: usize = 17;
    let mut credentials = [0_u32; 3];
    let mut size = size_of_val(&credentials) as u32;
    // SAFETY: `credentials` has this size.
    unsafe {
        call(
            number::GETSOCKOPT,
            [socket as usize, SOL_SOCKET, SO_PEERCRED, output(&mut credentials), output(&mut size)],
        )
    };
    let own = address_of(number::GETSOCKNAME, socket);
    ask(request::SOCKET, [input(&own), input(peer), credentials[0] as usize]);
}

/// Reports the peer that a successful call has named, if it has named one.
///
/// # Safety
/// `address` must be null, or point to `size` bytes.
unsafe fn report_named(socket: c_int, result: isize, address: *const u8, size: u32) {
    if address.is_null() || size == 0 || (result < 0 && result != EINPROGRESS) {
        return;
    }
    let mut peer = NO_ADDRESS;
    // SAFETY: the caller vouches for the source, and the count is limited to the size of `peer`.
    unsafe { address.copy_to(peer.as_mut_ptr(), (size as usize).min(NO_ADDRESS.len())) };
    report(socket, &peer);
}

fn with_flags(transfer: Transfer, flags: c_int) -> Transfer {
    Transfer { may_wait: flags & MSG_DONTWAIT == 0, ..transfer }
}

#[no_mangle]
unsafe extern "C" fn bind(socket: c_int, address: usize, size: u32) -> c_int {
    // SAFETY: these are the caller's arguments.
    let result = unsafe { call(number::BIND, [socket as usize, address, size as usize]) };
    report(socket, &NO_ADDRESS);
    to_c(result) as c_int
}

#[no_mangle]
extern "C" fn listen(socket: c_int, backlog: c_int) -> c_int {
    // SAFETY: there are no pointers.
    let result = unsafe { call(number::LISTEN, [socket as usize, backlog as usize]) };
    report(socket, &NO_ADDRESS);
    to_c(result) as c_int
}

#[no_mangle]
pub unsafe extern "C" fn connect(socket: c_int, address: *const u8, size: u32) -> c_int {
    report_io();
    // SAFETY: these are the caller's arguments.
    unsafe {
        let result = call(number::CONNECT, [socket as usize, address as usize, size as usize]);
        report_named(socket, result, address, size);
        to_c(result) as c_int
    }
}

#[no_mangle]
unsafe extern "C" fn accept4(socket: c_int, address: usize, size: usize, flags: c_int) -> c_int {
    // SAFETY: these are the caller's arguments.
    let attempt = || unsafe { call(number::ACCEPT4, [socket as usize, address, size, flags as usize]) };
    let result = Transfer::input(socket).once(attempt);
    if result >= 0 {
        report(result as c_int, &address_of(number::GETPEERNAME, result as c_int));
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
    // SAFETY: these are the caller's arguments, with the rest of the buffer.
    unsafe {
        let result = with_flags(Transfer::output(socket), flags).whole(length, |done| {
            call(
                number::SENDTO,
                [socket as usize, buffer + done, length - done, flags as usize, to as usize, size as usize],
            )
        });
        report_named(socket, result, to, size);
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
        let result = with_flags(Transfer::input(socket), flags).whole(needed, |done| {
            let [peer, size] = [output(&mut peer), output(&mut peer_size)];
            call(number::RECVFROM, [socket as usize, buffer + done, length - done, flags as usize, peer, size])
        });
        report_named(socket, result, peer.as_ptr(), peer_size);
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

/// `sendmsg` or `recvmsg`.
///
/// # Safety
/// `header` must point to a `msghdr` that is valid for that call.
unsafe fn transfer_message(transfer: Transfer, number: usize, header: *const Header, flags: c_int) -> isize {
    let socket = transfer.descriptor;
    // SAFETY: the caller vouches for the header. The kernel may set a larger size than the address has room for.
    unsafe {
        let room = (*header).size;
        let result =
            with_flags(transfer, flags).once(|| call(number, [socket as usize, header as usize, flags as usize]));
        report_named(socket, result, (*header).address, room.min((*header).size));
        to_c(result)
    }
}

#[no_mangle]
unsafe extern "C" fn sendmsg(socket: c_int, header: *const Header, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { transfer_message(Transfer::output(socket), number::SENDMSG, header, flags) }
}

#[no_mangle]
unsafe extern "C" fn recvmsg(socket: c_int, header: *mut Header, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { transfer_message(Transfer::input(socket), number::RECVMSG, header, flags) }
}
