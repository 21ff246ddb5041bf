//! Produces load on any RMW through its C API.
//!
//! [`rmw_api`] loads an RMW by path. [`node`] is one process that produces load. [`scale`] starts many of them and
//! measures. [`peer`] configures and isolates the other middlewares.

pub mod node;
pub mod peer;
#[allow(unsafe_code)]
pub mod rmw_api;
pub mod scale;
