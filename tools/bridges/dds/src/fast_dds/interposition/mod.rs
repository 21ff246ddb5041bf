//! All code that replaces a function of libc or Fast DDS, or depends on a private layout.
//!
//! Start with [`type_support`], which lets Fast DDS carry opaque bytes and reads private members of Fast CDR, and with
//! [`sockets`], which replaces the functions that send and receive datagrams. history.cc and timestamps.cc each replace
//! one function of Fast DDS. [`checks`] finds out at run time which of these mechanisms do not work.

pub(super) mod checks;
mod loopback;
pub(super) mod sockets;
pub(super) mod type_support;
