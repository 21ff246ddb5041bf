//! Imitates a root directory with system files, for tests.

use shoal_test_support::TempDir;
use std::fs::{create_dir_all, write};
use std::path::Path;

/// A temporary root directory, removed on drop.
pub struct System(TempDir);

impl System {
    /// `files` has the path and the content of each file.
    pub fn new(files: &[(&str, &str)]) -> System {
        let system = System(TempDir::on_disk());
        for (path, content) in files {
            system.write(path, content);
        }
        system
    }

    pub fn root(&self) -> &Path {
        &self.0
    }

    pub fn write(&self, path: &str, content: &str) {
        let path = self.0.join(path);
        create_dir_all(path.parent().expect("below the root")).expect("a directory");
        write(path, content).expect("written");
    }
}
