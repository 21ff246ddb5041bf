//! Everything that `shoal` reads about the machine, mostly from `/proc`. All paths are relative to [`root`], which
//! tests replace. Start at `process`; the other files serve only `doctor`.

pub mod logind;
pub mod process;

pub use shoal_rmw::machine::{is_in_container, root};
