//! The library of an RMW, loaded by path.

use super::error::{Error, Result};
use super::functions::{Extensions, Functions};
use libloading::Library;
use std::path::Path;

/// A loaded RMW.
pub struct Rmw {
    pub(super) functions: Functions,
    /// `None` for an RMW other than rmw_shoal.
    pub(super) extensions: Option<Extensions>,
}

impl Rmw {
    /// Loads the RMW and keeps it for as long as the process lives.
    ///
    /// # Errors
    /// The library cannot be loaded, or lacks a function of the RMW API.
    pub fn load(path: &Path) -> Result<&'static Rmw> {
        let library = open(path)?;
        let (functions, extensions) = (Functions::of(&library)?, Extensions::of(&library).ok());
        // Never unload the library: entities hold function pointers into it.
        std::mem::forget(library);
        Ok(Box::leak(Box::new(Rmw { functions, extensions })))
    }
}

pub(super) fn open(path: &Path) -> Result<Library> {
    let what = path.display().to_string();
    // SAFETY: the constructors of ROS libraries have no preconditions.
    unsafe { Library::new(path) }.map_err(|reason| Error::Load { what, reason })
}
