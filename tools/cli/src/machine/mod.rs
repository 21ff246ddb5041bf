//! All that `shoal` reads about the machine, mostly from `/proc`. It is found below [`root`], where a test supplies its
//! own machine. Start at `process`; the other files serve only `doctor`.

pub mod logind;
pub mod memory;
pub mod process;

pub use shoal_rmw::machine::{is_in_container, root};
