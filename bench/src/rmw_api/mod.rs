//! Safe Rust functions for the C API of an RMW that is loaded by path. All unsafe code of this library is here.
//!
//! A process loads one RMW and never unloads it, so its symbols stay valid.

mod entities;
mod error;
mod functions;
mod library;
mod message;
mod session;
mod types;
mod waiting;

pub use entities::{Client, Profile, Publisher, Request, Service, Subscription};
pub use error::{Error, Result};
pub use library::Rmw;
pub use message::Message;
pub use session::{Context, Guard, Session};
pub use types::{load_all, MessageType, ServiceType};
pub use waiting::Ready;
