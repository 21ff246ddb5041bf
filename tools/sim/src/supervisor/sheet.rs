//! A text file whose first error is reported when it is closed.

use crate::error::{Context, Error};
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

pub struct Sheet {
    path: PathBuf,
    file: BufWriter<File>,
    error: Option<io::Error>,
}

impl Sheet {
    pub fn create(path: &Path) -> Result<Self, Error> {
        let file = File::create(path).to(format_args!("create {}", path.display()))?;
        Ok(Self { path: path.into(), file: BufWriter::new(file), error: None })
    }

    pub fn line(&mut self, text: impl Display) {
        if self.error.is_none() {
            self.error = writeln!(self.file, "{text}").err();
        }
    }

    pub fn close(mut self) -> Result<(), Error> {
        self.error.map_or_else(|| self.file.flush(), Err).to(format_args!("write {}", self.path.display()))
    }
}
