//! Replaces the socket functions. They wait in virtual time (see `transfer`), and report their addresses and peers to
//! the supervisor (see `peers`), which decides whether each peer belongs to the run.
//!
//! `announce` passes an address to the supervisor before a call; its flag is true for the socket's own address.
//! `report` and `report_named` pass the peer after the call; their flag is true for outgoing traffic. `report_io` makes
//! the threads that wait for descriptors try again. At a `preemption::point`, the supervisor may hold the thread back.

use crate::peers::{NO_ADDRESS, SOL_SOCKET, UNUSED, address_of, announce, option, report, report_named};
use crate::protocol::{NEVER, Timespec};
use crate::supervisor::{now, report_io};
use crate::system::{call, input, number, output, to_c};
use crate::transfer::Transfer;
use crate::{preemption, tcp};
use core::ffi::{c_int, c_uint};

const MSG_PEEK: c_int = 0x2;
const MSG_DONTWAIT: c_int = 0x40;
const MSG_WAITALL: c_int = 0x100;
const MSG_WAITFORONE: c_int = 0x10000;

/// A `msghdr`.
#[repr(C)]
struct MsgHdr {
    address: *const u8,
    size: u32,
    parts: *const [usize; 2],
    part_count: usize,
    _control_and_flags: [usize; 3],
}

/// An `mmsghdr`.
#[repr(C)]
struct MmsgHdr {
    header: MsgHdr,
    length: u32,
}

fn with_flags(transfer: Transfer, flags: c_int) -> Transfer {
    Transfer { may_wait: flags & MSG_DONTWAIT == 0, ..transfer }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(socket: c_int, address: *const u8, size: u32) -> c_int {
    preemption::point();
    announce(address, size, true);
    // SAFETY: these are the caller's arguments.
    let result = unsafe { call(number::BIND, [socket as usize, address as usize, size as usize]) };
    report(socket, &NO_ADDRESS, false);
    to_c(result) as c_int
}

#[unsafe(no_mangle)]
extern "C" fn listen(socket: c_int, backlog: c_int) -> c_int {
    preemption::point_before_change();
    tcp::enlarge_buffer(socket);
    // SAFETY: there are no pointers.
    let result = unsafe { call(number::LISTEN, [socket as usize, backlog as usize]) };
    report(socket, &NO_ADDRESS, false);
    to_c(result) as c_int
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn connect(socket: c_int, address: *const u8, size: u32) -> c_int {
    const SO_TYPE: usize = 3;
    const SOCK_DGRAM: c_int = 2;
    preemption::point();
    announce(address, size, false);
    tcp::enlarge_buffer(socket);
    report_io();
    // SAFETY: these are the caller's arguments.
    unsafe {
        let result = call(number::CONNECT, [socket as usize, address as usize, size as usize]);
        // A datagram socket is reported at its first use: programs often connect one only to learn their own address.
        if !(option::<c_int>(socket, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM && UNUSED.insert(socket)) {
            report_named(socket, result, address, size, true);
        }
        to_c(result) as c_int
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(socket: c_int, address: usize, size: usize, flags: c_int) -> c_int {
    // SAFETY: these are the caller's arguments.
    let attempt = || unsafe { call(number::ACCEPT4, [socket as usize, address, size, flags as usize]) };
    let result = Transfer::input(socket).once(attempt);
    if result >= 0 {
        report(result as c_int, &address_of(number::GETPEERNAME, result as c_int), false);
    }
    to_c(result) as c_int
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept(socket: c_int, address: usize, size: usize) -> c_int {
    // SAFETY: these are the caller's arguments.
    unsafe { accept4(socket, address, size, 0) }
}

#[unsafe(no_mangle)]
extern "C" fn shutdown(socket: c_int, how: c_int) -> c_int {
    report_io();
    // SAFETY: there are no pointers.
    to_c(unsafe { call(number::SHUTDOWN, [socket as usize, how as usize]) }) as c_int
}

#[unsafe(no_mangle)]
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
        preemption::point();
        to_c(result)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn send(socket: c_int, buffer: usize, length: usize, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { sendto(socket, buffer, length, flags, core::ptr::null(), 0) }
}

#[unsafe(no_mangle)]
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

#[unsafe(no_mangle)]
pub unsafe extern "C" fn recv(socket: c_int, buffer: usize, length: usize, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments.
    unsafe { recvfrom(socket, buffer, length, flags, core::ptr::null_mut(), None) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sendmsg(socket: c_int, header: &MsgHdr, flags: c_int) -> isize {
    announce(header.address, header.size, false);
    // SAFETY: these are the caller's arguments, or a part of one of the buffers.
    unsafe {
        let result = with_flags(Transfer::output(socket), flags).gathered(
            (header.parts, header.part_count),
            || call(number::SENDMSG, [socket as usize, input(header), flags as usize]),
            |buffer, length| call(number::SENDTO, [socket as usize, buffer, length, flags as usize]),
        );
        report_named(socket, result, header.address, header.size, true);
        preemption::point();
        to_c(result)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn recvmsg(socket: c_int, header: *mut MsgHdr, flags: c_int) -> isize {
    // SAFETY: these are the caller's arguments. The kernel may set a larger size than the address has room for.
    unsafe {
        let room = (*header).size;
        let attempt = || call(number::RECVMSG, [socket as usize, header as usize, flags as usize]);
        let result = with_flags(Transfer::input(socket), flags).once(attempt);
        report_named(socket, result, (*header).address, room.min((*header).size), false);
        to_c(result)
    }
}

/// Transfers messages one by one, until `transfer` fails or the time `until` is reached. `transfer` gets each index.
unsafe fn each_message(
    entries: *mut MmsgHdr,
    count: c_uint,
    until: u64,
    mut transfer: impl FnMut(*mut MsgHdr, usize) -> isize,
) -> c_int {
    for index in 0..count as usize {
        // SAFETY: the caller passes this many entries.
        let entry = unsafe { &mut *entries.add(index) };
        match transfer(&mut entry.header, index) {
            ..0 if index == 0 => return -1,
            ..0 => return index as c_int,
            length => entry.length = length as u32,
        }
        if now() >= until {
            return index as c_int + 1;
        }
    }
    count as c_int
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sendmmsg(socket: c_int, entries: *mut MmsgHdr, count: c_uint, flags: c_int) -> c_int {
    // SAFETY: these are the caller's arguments.
    unsafe { each_message(entries, count, NEVER, |header, _| sendmsg(socket, &*header, flags)) }
}

/// As in the kernel, the timeout is checked only after each message.
#[unsafe(no_mangle)]
unsafe extern "C" fn recvmmsg(
    socket: c_int,
    entries: *mut MmsgHdr,
    count: c_uint,
    flags: c_int,
    timeout: Option<&Timespec>,
) -> c_int {
    let until = now().saturating_add(timeout.and_then(|timeout| timeout.total()).unwrap_or(NEVER));
    let later_flags = if flags & MSG_WAITFORONE != 0 { flags | MSG_DONTWAIT } else { flags };
    let flags_of = |index| (if index == 0 { flags } else { later_flags }) & !MSG_WAITFORONE;
    // SAFETY: these are the caller's arguments.
    unsafe { each_message(entries, count, until, |header, index| recvmsg(socket, header, flags_of(index))) }
}
