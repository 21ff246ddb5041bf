//! Settings as users write them: in the configuration file and in the environment.
//!
//! - `file`: the file that `SHOAL_CONFIG` names
//! - `ignored`: environment variables that ask for something that this middleware does not do

pub(crate) mod file;
pub mod ignored;
