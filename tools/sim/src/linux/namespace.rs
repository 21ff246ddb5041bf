//! A network namespace with only a loopback interface, which also carries multicast.

use super::children;
use nix::errno::Errno;
use nix::sched::{CloneFlags, unshare};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{getegid, geteuid};
use std::io;
use std::net::UdpSocket;
use std::os::fd::AsRawFd;

/// Tests in a child process whether [`enter_network`] works, because on Ubuntu it can fail halfway.
pub fn try_network() -> Result<(), Errno> {
    let child =
        children::fork(|| enter_network().err().map_or(0, |error| error.raw_os_error().unwrap_or(libc::EPERM)))?;
    match waitpid(child, None)? {
        WaitStatus::Exited(_, 0) => Ok(()),
        WaitStatus::Exited(_, error) => Err(Errno::from_raw(error)),
        _ => Err(Errno::EPERM),
    }
}

/// Moves this process, which must have a single thread, to a new network. It keeps its user.
pub fn enter_network() -> io::Result<()> {
    let (user, group) = (geteuid(), getegid());
    match unshare(CloneFlags::CLONE_NEWNET) {
        Ok(()) => return start_loopback(),
        // In a user namespace, root would lose its rights to the files of other users.
        Err(error) if user.is_root() => return Err(error.into()),
        Err(_) => {}
    }
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNET)?;
    std::fs::write("/proc/self/setgroups", "deny")?;
    std::fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    std::fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
    start_loopback()?;
    drop_capabilities()
}

fn start_loopback() -> io::Result<()> {
    const MULTICAST: [u8; 4] = [224, 0, 0, 0];
    const MULTICAST_MASK: [u8; 4] = [240, 0, 0, 0];
    let address = |[a, b, c, d]: [u8; 4]| libc::sockaddr {
        sa_family: libc::AF_INET as _,
        sa_data: [0, 0, a, b, c, d, 0, 0, 0, 0, 0, 0, 0, 0].map(|byte| byte as _),
    };
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    // SAFETY: zero is valid for both structures, and each request gets the one that it expects.
    unsafe {
        let mut interface: libc::ifreq = std::mem::zeroed();
        interface.ifr_name[..2].copy_from_slice(&[b'l' as _, b'o' as _]);
        interface.ifr_ifru.ifru_flags = (libc::IFF_UP | libc::IFF_MULTICAST) as _;
        Errno::result(libc::ioctl(socket.as_raw_fd(), libc::SIOCSIFFLAGS as _, &interface))?;
        let mut route: libc::rtentry = std::mem::zeroed();
        route.rt_dst = address(MULTICAST);
        route.rt_genmask = address(MULTICAST_MASK);
        route.rt_flags = libc::RTF_UP;
        route.rt_dev = interface.ifr_name.as_mut_ptr();
        Errno::result(libc::ioctl(socket.as_raw_fd(), libc::SIOCADDRT as _, &route))?;
        // With AI_ADDRCONFIG, `getaddrinfo` finds nothing while 127.0.0.1 is the only address.
        interface.ifr_name[2..4].copy_from_slice(&[b':' as _, b'1' as _]);
        interface.ifr_ifru.ifru_addr = address([127, 0, 0, 2]);
        Errno::result(libc::ioctl(socket.as_raw_fd(), libc::SIOCSIFADDR as _, &interface))?;
    }
    Ok(())
}

/// Needed because the command loads its library through this process's `/proc`, which requires at least equal rights.
fn drop_capabilities() -> io::Result<()> {
    const VERSION_3: u32 = 0x2008_0522;
    // SAFETY: these are the header for this process, and two empty sets of capabilities.
    Errno::result(unsafe { libc::syscall(libc::SYS_capset, &[VERSION_3, 0], &[0_u32; 6]) })?;
    Ok(())
}
