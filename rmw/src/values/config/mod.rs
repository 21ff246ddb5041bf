//! Settings as users write them: in the configuration file and in the environment. Start with `file`, which reads the
//! file that `SHOAL_CONFIG` names.

mod dds_limits;
pub mod discovery;
pub(crate) mod file;
pub mod ignored;
pub mod network;
pub(crate) mod qos;
pub(crate) mod text;
