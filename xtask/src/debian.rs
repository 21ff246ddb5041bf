//! Downloads packages of Debian 12 and unpacks them into a folder.
//!
//! apt runs with its own sources and state here. So this needs no root, installs nothing, and gets the same packages on
//! Debian and on Ubuntu, which has no kernel with 16 KiB pages.

use crate::run::{self, Failure, at};
use crate::{machine, paths};
use std::path::{Path, PathBuf};
use std::process::Command;

const KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// Packages that are unpacked together.
pub struct Packages {
    /// The folder below the target folder that they are unpacked into.
    pub folder: &'static str,
    pub architecture: &'static str,
    pub names: &'static [&'static str],
    /// Whether to unpack a package, given its name. The dependencies of `names` are offered, too.
    pub is_needed: fn(&str) -> bool,
}

impl Packages {
    /// Returns the folder with the packages' files. Downloads them unless an earlier run has finished doing that.
    pub fn find_or_fetch(&self) -> Result<PathBuf, Failure> {
        let folder = paths::target().join(self.folder);
        let (stamp, names) = (folder.join(format!(".unpacked-{}", self.architecture)), self.names.join(" "));
        if std::fs::read_to_string(&stamp).is_ok_and(|unpacked| unpacked == names) {
            return Ok(folder);
        }
        ensure_apt()?;
        eprintln!("xtask: unpacking {names} ({}) of Debian 12 into {}", self.architecture, folder.display());
        let apt = Apt::new(self.architecture)?;
        at(&folder, std::fs::create_dir_all(&folder))?;
        for (name, file) in apt.download(self.names)? {
            if (self.is_needed)(&name) {
                run::run(Command::new("dpkg-deb").arg("--extract").arg(file).arg(&folder))?;
            }
        }
        apt.run(&["clean"])?;
        at(&stamp, std::fs::write(&stamp, names))?;
        Ok(folder)
    }
}

fn ensure_apt() -> Result<(), Failure> {
    if !machine::has("apt-get") || !machine::has("dpkg-deb") {
        let advice = "this task needs apt-get and dpkg-deb: run it on Debian or Ubuntu, for example in a container";
        return Err(Failure::Advice(advice.into()));
    }
    if Path::new(KEYRING).exists() {
        return Ok(());
    }
    if machine::can_install() {
        return machine::install(&["debian-archive-keyring"]);
    }
    Err(Failure::Advice(format!("{KEYRING} is missing: install it (apt-get install debian-archive-keyring)")))
}

/// apt for one architecture, on a system where nothing is installed.
struct Apt {
    state: PathBuf,
}

impl Apt {
    /// Writes the configuration. That of the machine is read first, so its proxy applies.
    fn new(architecture: &str) -> Result<Apt, Failure> {
        let state = paths::target().join("apt").join(architecture);
        for folder in ["lists/partial", "archives/partial", "empty"].map(|name| state.join(name)) {
            at(&folder, std::fs::create_dir_all(&folder))?;
        }
        let sources = format!(
            "deb [signed-by={KEYRING}] http://deb.debian.org/debian bookworm main\n\
             deb [signed-by={KEYRING}] http://deb.debian.org/debian-security bookworm-security main\n"
        );
        let config = include_str!("debian/apt.conf").replace("@STATE@", &state.to_string_lossy());
        let config = config.replace("@ARCHITECTURE@", architecture);
        for (name, text) in [("sources.list", sources), ("apt.conf", config), ("status", String::new())] {
            at(state.join(name), std::fs::write(state.join(name), text))?;
        }
        Ok(Apt { state })
    }

    /// Downloads packages and their dependencies. Returns the name and the file of each.
    fn download(&self, names: &[&str]) -> Result<Vec<(String, PathBuf)>, Failure> {
        self.run(&["clean"])?;
        self.run(&["update", "--error-on=any"])?;
        self.run(&[&["install", "--download-only", "--no-install-recommends"], names].concat())?;
        let archives = self.state.join("archives");
        let files = at(&archives, std::fs::read_dir(&archives))?.flatten().map(|entry| entry.path());
        // A file is called NAME_VERSION_ARCHITECTURE.deb.
        let name_of = |file: &Path| Some(file.file_name()?.to_str()?.split_once('_')?.0.to_owned());
        Ok(files.filter_map(|file| Some((name_of(&file)?, file))).collect())
    }

    fn run(&self, arguments: &[&str]) -> Result<(), Failure> {
        let mut apt = Command::new("apt-get");
        apt.env_remove("LD_PRELOAD").arg("--config-file").arg(self.state.join("apt.conf"));
        run::run(apt.args(["-qq", "--yes"]).args(arguments))
    }
}
