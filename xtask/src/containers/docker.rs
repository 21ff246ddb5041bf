//! Runs the test in Docker: builds an image with the plugin and starts the project of `docker/compose.yaml`. Afterwards
//! it removes everything that it created.

use super::plan::{Args, Built};
use crate::counts::Counts;
use crate::prefix::Prefix;
use crate::run::{self, Failure, at};
use crate::{interrupt, machine, paths};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Whether Docker is running.
pub fn is_running() -> bool {
    run::output(&mut docker(["version", "--format", "{{.Server.Version}}"])).is_some()
}

/// Runs a storm in temporary containers.
pub fn storm(built: &Built, args: &Args) -> Result<Counts, Failure> {
    let name = format!("shoal-{}", std::process::id());
    let project = Project { name, nodes: args.nodes, second_host: built.bridge.is_some() };
    // Ctrl-C ends the child program that this task waits for. The task itself continues until it has removed the
    // containers.
    interrupt::defer(|| {
        let (outcome, left) = (project.storm(built, args), project.remove());
        if let (Err(why), Err(_)) = (&outcome, &left) {
            eprintln!("xtask: {why}");
        }
        left.and(outcome)
    })
}

/// Builds an image of this name that contains the plugin.
pub fn build_image(built: &Built, base: Option<&str>, name: &str) -> Result<(), Failure> {
    let own = format!("{name}-base");
    let base = find_base(built, base, &own)?;
    let context = paths::target().join("containers/image");
    stage(built, &context, has_ros(&base))?;
    let file = paths::workspace().join("docker/prebuilt.Dockerfile");
    let mut build = docker(["build", "--quiet", "--tag", name, "--build-arg", &format!("BASE={base}"), "--file"]);
    let outcome = quietly(build.arg(file).arg(context));
    if base == own {
        // Remove the temporary base image's name. The new image keeps the layers that it needs.
        quietly(&mut docker(["rmi", "--no-prune", &own]))?;
    }
    outcome
}

/// The base image: the requested one, or the official ROS 2 image. If the official image cannot be pulled, builds an
/// image named `own` from Debian packages.
fn find_base(built: &Built, asked: Option<&str>, own: &str) -> Result<String, Failure> {
    if let Some(asked) = asked {
        return Ok(asked.to_owned());
    }
    if let Some(official) = official_base(&built.prefix) {
        return Ok(official);
    }
    if interrupt::is_pending() {
        return Err(Failure::Interrupted);
    }
    eprintln!("xtask: the official image of ROS 2 cannot be pulled; building one from Debian packages");
    quietly(Command::new(base_script()).arg(own).arg(base_archive()))?;
    Ok(own.to_owned())
}

/// Downloads the base image, or the Debian packages to build one.
pub fn prepare_base(prefix: &Prefix) -> Result<(), Failure> {
    if base_archive().exists() || official_base(prefix).is_some() {
        return Ok(());
    }
    crate::machine::ensure("debootstrap", &["debootstrap"])?;
    quietly(Command::new(base_script()).arg("--archive-only").arg(base_archive()))
}

/// The official ROS 2 image, if it is present locally or can be pulled.
fn official_base(prefix: &Prefix) -> Option<String> {
    let official = format!("ros:{}-ros-core", prefix.distro);
    let is_here = run::output(&mut docker(["image", "inspect", &official])).is_some();
    (is_here || run::output(&mut docker(["pull", "--quiet", &official])).is_some()).then_some(official)
}

fn base_script() -> PathBuf {
    paths::workspace().join("docker/base.sh")
}

fn base_archive() -> PathBuf {
    paths::ros_home().join("base.tar")
}

fn has_ros(base: &str) -> bool {
    run::output(&mut docker(["run", "--rm", "--network=none", "--entrypoint=ls", base, "/opt/ros"])).is_some()
}

/// Collects the files for the image: the programs, the plugin, and the ROS 2 libraries if the base image has none.
fn stage(built: &Built, context: &Path, has_ros: bool) -> Result<(), Failure> {
    let _ = std::fs::remove_dir_all(context);
    let [bin, lib] = ["bin", "lib"].map(|folder| context.join(folder));
    at(&bin, std::fs::create_dir_all(&bin))?;
    at(&lib, std::fs::create_dir_all(&lib))?;
    for program in built.programs.iter() {
        copy_into(&bin, program)?;
    }
    copy_into(&lib, &built.plugin)?;
    if let Some(bridge) = &built.bridge {
        at(bridge, std::fs::copy(bridge, bin.join("shoal-bridge")))?;
    }
    if has_ros {
        return Ok(());
    }
    let folder = built.prefix.root.join("lib");
    let files = at(&folder, std::fs::read_dir(&folder))?.flatten().map(|entry| entry.path());
    files.filter(|file| is_needed(file)).try_for_each(|file| copy_into(&lib, &file))
}

/// Whether the image needs this file: every library, except those of other middlewares and of Python.
fn is_needed(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    name.contains(".so") && !["fast", "_py.so"].iter().any(|word| name.contains(word))
}

fn copy_into(folder: &Path, file: &Path) -> Result<(), Failure> {
    at(file, std::fs::copy(file, folder.join(file.file_name().unwrap_or_default()))).map(drop)
}

/// What this run creates in Docker: a project and an image, both with this name.
struct Project {
    name: String,
    nodes: u32,
    second_host: bool,
}

impl Project {
    fn storm(&self, built: &Built, args: &Args) -> Result<Counts, Failure> {
        build_image(built, args.base.as_deref(), &self.name)?;
        quietly(self.compose()?.args(["up", "--no-start"]))?;
        built.storm("docker", args, &["--project", &self.name])
    }

    /// The command for Compose, which is either a part of Docker or a separate program.
    fn compose(&self) -> Result<Command, Failure> {
        let mut compose = if run::output(&mut docker(["compose", "version"])).is_some() {
            docker(["compose"])
        } else if machine::has("docker-compose") {
            Command::new("docker-compose")
        } else {
            let advice = "Docker is installed, but Compose is not: install docker-compose-plugin or docker-compose";
            return Err(Failure::Advice(advice.into()));
        };
        compose.env("SHOAL_IMAGE", &self.name).env("SHOAL_NODES", self.nodes.to_string());
        compose.arg("--file").arg(paths::workspace().join("docker/compose.yaml")).args(["--project-name", &self.name]);
        if self.second_host {
            compose.arg("--file").arg(paths::workspace().join("docker/second-host.yaml"));
        }
        Ok(compose)
    }

    /// Removes the project and the image, and checks that both are gone.
    fn remove(&self) -> Result<(), Failure> {
        quietly(self.compose()?.args(["down", "--volumes", "--timeout", "0"]))?;
        // There is no image if the build has failed.
        let _ = run::output(&mut docker(["rmi", &self.name]));
        let label = format!("label=com.docker.compose.project={}", self.name);
        let reference = format!("reference={}*", self.name);
        let lists: [&[&str]; 4] = [
            &["ps", "--all", "--quiet", "--filter", &label],
            &["volume", "ls", "--quiet", "--filter", &label],
            &["network", "ls", "--quiet", "--filter", &label],
            &["images", "--quiet", "--filter", &reference],
        ];
        for list in lists {
            let left = run::output(&mut docker(list)).unwrap_or_default();
            if !left.is_empty() {
                return Err(Failure::Advice(format!("`docker {}` still lists {left}", list.join(" "))));
            }
        }
        Ok(())
    }
}

/// Runs a command, and shows its output if it fails.
fn quietly(command: &mut Command) -> Result<(), Failure> {
    run::captured(command).map(drop)
}

fn docker(words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Command {
    let mut docker = Command::new("docker");
    docker.args(words);
    docker
}
