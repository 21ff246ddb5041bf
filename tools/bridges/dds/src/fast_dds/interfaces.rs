//! The network addresses of this computer. Fast DDS does not notice a new one by itself.

use nix::libc;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The IPv4 addresses of the running interfaces, without loopback. These are the addresses that Fast DDS would use.
pub(crate) fn addresses() -> BTreeSet<Ipv4Addr> {
    let (mut list, mut found) = (std::ptr::null_mut(), BTreeSet::new());
    // SAFETY: after a success, `list` is a linked list that stays valid until it is freed. An address of the family
    // AF_INET is a `sockaddr_in`.
    unsafe {
        if libc::getifaddrs(&mut list) != 0 {
            return found;
        }
        for interface in std::iter::successors(list.as_ref(), |interface| interface.ifa_next.as_ref()) {
            let is_ipv4 =
                interface.ifa_addr.as_ref().is_some_and(|address| i32::from(address.sa_family) == libc::AF_INET);
            if is_ipv4 && interface.ifa_flags as i32 & (libc::IFF_RUNNING | libc::IFF_LOOPBACK) == libc::IFF_RUNNING {
                found.insert(u32::from_be((*interface.ifa_addr.cast::<libc::sockaddr_in>()).sin_addr.s_addr).into());
            }
        }
        libc::freeifaddrs(list);
    }
    found
}
