//! Settings as users write them: in the configuration file, in the environment and on command lines.
//!
//! - `file`: the file that `SHOAL_CONFIG` names
//! - `ignored`: environment variables that ask for something that this middleware does not do
//! - `duration`: parsing durations
//! - `size`: parsing sizes in bytes

pub(crate) mod duration;
pub(crate) mod file;
pub mod ignored;
pub(crate) mod size;
