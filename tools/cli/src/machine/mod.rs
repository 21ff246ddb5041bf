//! All that `shoal` reads about the machine. It is found below [`root`], where a test supplies its own machine.

pub mod logind;
pub mod memory;
pub mod process;

pub use shoal_rmw::machine::{is_in_container, root};
