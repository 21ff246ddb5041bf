//! The network addresses of this computer. Fast DDS does not notice a new one by itself.

use nix::libc;
use std::collections::BTreeSet;
use std::ffi::{CStr, CString};
use std::net::Ipv4Addr;

#[derive(Default)]
pub(crate) struct Interfaces {
    /// Of all interfaces, also those that are down.
    pub(crate) names: BTreeSet<CString>,
    /// The IPv4 addresses of the running interfaces, without loopback. These are the addresses that Fast DDS would use.
    pub(crate) addresses: BTreeSet<Ipv4Addr>,
}

pub(crate) fn interfaces() -> Interfaces {
    let (mut list, mut found) = (std::ptr::null_mut(), Interfaces::default());
    // SAFETY: after a success, `list` is a linked list that stays valid until it is freed. An address of the family
    // AF_INET is a `sockaddr_in`, and each name is a C string.
    unsafe {
        if libc::getifaddrs(&mut list) != 0 {
            return found;
        }
        for interface in std::iter::successors(list.as_ref(), |interface| interface.ifa_next.as_ref()) {
            found.names.insert(CStr::from_ptr(interface.ifa_name).to_owned());
            let is_ipv4 =
                interface.ifa_addr.as_ref().is_some_and(|address| i32::from(address.sa_family) == libc::AF_INET);
            if is_ipv4 && interface.ifa_flags as i32 & (libc::IFF_RUNNING | libc::IFF_LOOPBACK) == libc::IFF_RUNNING {
                let address = (*interface.ifa_addr.cast::<libc::sockaddr_in>()).sin_addr.s_addr;
                found.addresses.insert(u32::from_be(address).into());
            }
        }
        libc::freeifaddrs(list);
    }
    found
}
