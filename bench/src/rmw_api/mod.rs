//! Safe Rust functions for the C API of an RMW that is loaded by path.
//!
//! A process loads one RMW and never unloads it, so its symbols stay valid. Start reading at [`Session`].

mod byte_array;
mod entities;
mod error;
mod library;
mod message;
mod plain;
mod session;
mod types;
mod wait_set;
mod waiting;

pub use byte_array::ByteArray;
pub use entities::{Client, Profile, Publisher, Request, Service, Subscription};
pub use error::{Error, Result};
pub use library::Rmw;
pub use message::Message;
pub use session::{Context, Guard, Session};
pub use types::{MessageType, ServiceType, load_all};
pub use wait_set::WaitSet;
pub use waiting::Ready;
