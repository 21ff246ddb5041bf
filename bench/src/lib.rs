//! Produces load on any RMW through its C API. The programs in `src/bin` are the benchmarks: `compare`, `scale` and
//! `realtime`. What they share with the benchmarks that need no ROS is in bench/harness.
//!
//! Start reading at [`rmw_api`], which loads an RMW by path. [`peer`] configures and isolates the other middlewares.
//! [`node`] is one process that produces load, and [`scale`] starts many of them and measures.

pub mod node;
pub mod peer;
#[allow(unsafe_code)]
pub mod rmw_api;
pub mod scale;
