//! Builds and runs the benchmarks. `cargo xtask bench` runs the program in bench/src/bin/compare.

use crate::prefix::{self, Prefix, layout};
use crate::run::{self, Failure};
use crate::{env, paths, plugin, toolchain};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The RMWs that the plugin is compared with, if the prefix has them.
const PEERS: [&str; 4] =
    ["librmw_fastrtps_cpp.so", "librmw_cyclonedds_cpp.so", "librmw_zenoh_cpp.so", "librmw_unix_socket_cpp.so"];

/// What bench/rclcpp/node.cpp is linked with. It gets its RMW when it starts.
const NODE_LIBRARIES: [&str; 10] = [
    "rclcpp",
    "libstatistics_collector",
    "rcl",
    "rmw",
    "rcutils",
    "rcpputils",
    "tracetools",
    "fastcdr",
    "sensor_msgs__rosidl_typesupport_cpp",
    "statistics_msgs__rosidl_typesupport_cpp",
];

/// What to measure.
#[derive(clap::Args)]
pub struct Args {
    /// RMW libraries to compare the plugin with (default: those of Fast DDS, Cyclone DDS, Zenoh and rmw_unix_socket_cpp
    /// that the prefix has)
    #[arg(long)]
    rmw: Vec<PathBuf>,
    /// Measure only rows whose name contains one of these words, separated by commas (default: a whole robot, a
    /// node that forwards at each rate, waits for idle items, and rclcpp nodes except node-ring and node-autoware,
    /// beside the tuned configurations of the other RMWs)
    #[arg(long, default_value = "")]
    only: String,
    /// Measure all rows
    #[arg(long, conflicts_with = "only")]
    all: bool,
    /// The number of rounds. In each round, every RMW does every row in turn
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Measure for a shorter time
    #[arg(long)]
    quick: bool,
    /// How many busy processes run during all measurements. Their CPU time is not counted
    #[arg(long, default_value_t = 0)]
    busy: usize,
    /// Do not build and measure iceoryx2
    #[arg(long)]
    no_iceoryx2: bool,
    /// More options of the benchmark; `-- --help` lists them
    #[arg(last = true)]
    options: Vec<OsString>,
}

/// Builds the plugin and the benchmark, and runs it. The results are in target/bench.
pub fn run(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let own = plugin::build(&prefix)?;
    let mut c = Command::new(build(&prefix)?);
    c.envs(env::variables(&prefix, None)).env_remove("LD_PRELOAD");
    c.arg("run").arg("--python").arg(prefix.python()).arg("--rmw").arg(own);
    let peers = if args.rmw.is_empty() { installed_peers(&prefix) } else { args.rmw.clone() };
    for peer in peers {
        c.arg("--rmw").arg(peer);
    }
    c.arg("--rounds").arg(args.rounds.to_string()).arg("--out").arg(paths::target().join("bench"));
    c.arg("--busy").arg(args.busy.to_string());
    match build_rclcpp_node(&prefix) {
        Ok(Some(program)) => {
            c.arg("--rclcpp").arg(program);
        }
        Ok(None) => {}
        Err(failure) => eprintln!("xtask: the rclcpp node cannot be built: {failure}"),
    }
    for word in args.only.split(',').filter(|word| !word.is_empty()) {
        c.arg("--only").arg(word);
    }
    if args.quick {
        c.arg("--quick");
    }
    if args.all {
        c.arg("--all");
    }
    let is_default_run = !args.all && args.only.is_empty() && args.options.is_empty();
    if is_default_run {
        // iceoryx2 takes no part in these rows.
        c.args(["--peers", "tuned"]);
    } else if !args.no_iceoryx2 {
        match build_iceoryx2() {
            Ok(program) => {
                c.arg("--iceoryx2").arg(program);
            }
            Err(failure) => eprintln!("xtask: iceoryx2 is not measured: {failure}"),
        }
    }
    run::run_as_is(c.args(&args.options))
}

/// `cargo xtask realtime`. The option `--rmw PATH` replaces the prefix's other RMWs.
pub fn realtime(options: &[OsString]) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let own = plugin::build(&prefix)?;
    let mut realtime = Command::new(build_programs(&prefix, &["realtime"])?.join("realtime"));
    realtime.envs(env::variables(&prefix, None)).env_remove("LD_PRELOAD").arg("--rmw").arg(own);
    if !options.iter().any(|option| option.to_string_lossy().starts_with("--rmw")) {
        for peer in installed_peers(&prefix) {
            realtime.arg("--rmw").arg(peer);
        }
    }
    run::run_as_is(realtime.args(options))
}

/// `cargo xtask stream`, `record`, `waits` and `work`: builds and runs the program `name`.
/// Fails if the program's checks fail.
pub fn run_without_ros(package: &str, name: &str, options: &[OsString]) -> Result<(), Failure> {
    let mut cargo = run::cargo();
    cargo.args(["run", "--release", "--quiet", "--package", package, "--bin", name, "--"]).args(options);
    run::run_as_is(&mut cargo)
}

/// Builds the program `compare` (release) and returns its path.
pub fn build(prefix: &Prefix) -> Result<PathBuf, Failure> {
    Ok(build_programs(prefix, &["compare"])?.join("compare"))
}

/// Builds programs of the bench crate (release) on the crates that the plugin's build has compiled, and returns their
/// folder.
pub fn build_programs(prefix: &Prefix, names: &[&str]) -> Result<PathBuf, Failure> {
    let mut cargo = plugin::cargo_build("--package=shoal-bench");
    cargo.args(names.iter().map(|name| format!("--bin={name}")));
    plugin::with_prefix(&mut cargo, prefix)?;
    run::run(&mut cargo)?;
    Ok(paths::built("release"))
}

/// Builds bench/iceoryx2, which is not part of the workspace, and returns the path of its program.
fn build_iceoryx2() -> Result<PathBuf, Failure> {
    let target = paths::target().join("iceoryx2");
    let mut cargo = run::cargo();
    cargo.args(["build", "--release", "--locked", "--manifest-path", "bench/iceoryx2/Cargo.toml"]);
    cargo.envs(toolchain::libclang()?.map(|folder| ("LIBCLANG_PATH", folder)));
    run::run(cargo.arg("--target-dir").arg(&target))?;
    Ok(paths::output(&target).join("release/shoal-bench-iceoryx2"))
}

/// Builds bench/rclcpp if it has changed, and returns the path of its program; `None` without rclcpp.
fn build_rclcpp_node(prefix: &Prefix) -> Result<Option<PathBuf>, Failure> {
    let mut prefixes = prefix::listed("RCLCPP_PREFIX");
    prefixes.extend(if prefix.wheels { prefix.all() } else { prefix::sourced() });
    let has = |path: &str| prefixes.iter().any(|prefix| prefix.join(path).exists());
    if !has("include/rclcpp") {
        return Ok(None);
    }
    let (source, program) = (paths::workspace().join("bench/rclcpp/node.cpp"), paths::built("release/rclcpp_node"));
    let mut compiler = Command::new("g++");
    // From Lyrical on, ROS 2 is written in C++20.
    compiler.arg(if has("include/rosidl_buffer") { "-std=c++20" } else { "-std=c++17" });
    compiler.args(["-O2", "-DNDEBUG", "-Wall", "-Wextra", "-pthread"]).arg(&source).arg("-o").arg(&program);
    compiler.args(prefixes.iter().flat_map(|prefix| include_flags(prefix)));
    for folder in prefixes.iter().map(|prefix| prefix.join("lib")) {
        compiler.arg("-L").arg(&folder).args(["-Xlinker", "-rpath", "-Xlinker"]).arg(folder);
    }
    compiler.arg("-Wl,--no-as-needed,--enable-new-dtags").args(NODE_LIBRARIES.map(|name| format!("-l{name}")));
    let mut inputs = run::command_line(&compiler);
    for file in [source.with_file_name("frame.hpp"), source.with_file_name("recorder.hpp"), source] {
        inputs += &run::at(&file, std::fs::read_to_string(&file))?;
    }
    let stamp = program.with_extension("inputs");
    if !program.exists() || !std::fs::read_to_string(&stamp).is_ok_and(|old| old == inputs) {
        run::run(compiler.env("LD_LIBRARY_PATH", prefix.library_path()).env_remove("LD_PRELOAD"))?;
        run::at(&stamp, std::fs::write(&stamp, inputs))?;
    }
    Ok(Some(program))
}

/// The flags for the headers of all packages of a prefix. Other folders, such as Cyclone's include/dds, would hide
/// glibc's.
fn include_flags(prefix: &Path) -> Vec<String> {
    let include = prefix.join("include");
    let mut folders = paths::children(&include, |name| include.join(name).join(name).is_dir());
    folders.push(include);
    layout::include_flags(&folders).collect()
}

/// The libraries of the other RMWs in the prefix.
pub fn installed_peers(prefix: &Prefix) -> Vec<PathBuf> {
    PEERS.iter().map(|name| prefix.root.join("lib").join(name)).filter(|path| path.exists()).collect()
}
