//! All code that replaces a function of libc or Fast DDS, or depends on a private layout.
//!
//! - `type_support`: made-up types that carry opaque bytes. They read private members of Fast CDR
//! - `sockets`: replaces the functions with which Fast DDS sends and receives datagrams
//! - `loopback`: the receive buffers of the DDS processes on this computer
//! - history.cc: replaces a faulty function of Fast DDS
//! - `timestamps`: gives a message the source timestamp of its publisher
//! - `checks`: finds out which of the bridge's guarantees do not hold in this process

pub(super) mod checks;
mod loopback;
pub(super) mod sockets;
pub(super) mod timestamps;
pub(super) mod type_support;
