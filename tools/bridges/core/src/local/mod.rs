//! The local side of a bridge: what it does in the domain, whatever its network protocol is.
//!
//! A *proxy* is the local endpoint that represents a remote one. The proxy of a subscription is called a *relay*. The
//! types here take the time as an argument, so their tests need no network and never wait.
//!
//! - `stream`, `cursor`: reading the messages of a local publisher
//! - `outbound`: the relays of one topic, and the local publishers that match them
//! - `gaps`, `publisher`: the proxy of a remote publisher, and what its history lacks
//! - `leases`: liveliness, in both directions
//! - `client`: the proxy of a remote client
//! - `services`: the proxies of remote services, and the open calls of local clients
//! - `checkpoint`, `recorded`: how those calls pass to the next bridge
//! - `action`: how a call continues whose response is lost
//! - `graph`: type hashes for peers that have none, and the limit on registry slots

pub mod action;
mod checkpoint;
pub mod client;
pub mod cursor;
pub mod graph;
pub mod leases;
pub mod outbound;
pub mod publisher;
pub mod recorded;
pub mod services;
pub mod stream;
#[cfg(test)]
mod tests;
