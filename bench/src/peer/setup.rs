//! An RMW with a configuration.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use shoal_bench_harness::child::ChildProcess;

use super::daemon::{DISCOVERY_SERVER, Daemon};
use super::evidence::Evidence;
use super::namespace;

/// The folder of the configuration files.
const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/peers");

const ZENOH_SETTINGS: &str = include_str!("../../peers/zenoh-tuned.txt");

/// Has room for the full queue of a camera. Elsewhere the default is faster, because Zenoh reuses a buffer only when its
/// pool is full.
const LARGE_ZENOH_POOL: &str = "transport/shared_memory/transport_optimization/pool_size=134217728";

/// The `segment_size` of fastdds-tuned.xml.
const FAST_DDS_SEGMENT: u64 = 64 << 20;

/// What a peer is tuned for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Goal {
    /// Latency and CPU time between a few processes.
    Messages,
    /// The same, under the load around the control loop.
    ControlLoop,
    /// The discovery of many processes.
    StartUp,
}

/// An RMW with a configuration. The default value has no library and changes nothing, as the baselines need it.
#[derive(Clone, Debug, Default)]
pub struct Setup {
    /// The library of the RMW.
    pub library: PathBuf,
    /// Whether the messages must have a type of fixed size.
    pub needs_fixed_size: bool,
    /// Whether the configuration is one for [`Goal::StartUp`].
    pub is_for_start_up: bool,
    /// The number of this library among those with the same name, if it is not the first.
    build: Option<usize>,
    variables: Vec<(&'static str, String)>,
    daemon: Option<Daemon>,
    /// What shows that the tuning has taken effect; `None` for the defaults.
    evidence: Option<Evidence>,
}

impl Setup {
    pub(super) fn defaults(library: &Path, router: Option<&Path>) -> Setup {
        let mut setup = Setup { library: library.to_owned(), ..Setup::default() };
        if setup.is("rmw_zenoh") {
            setup.daemon = Some(Daemon::ZenohRouter { program: router.map(Path::to_owned) });
        }
        setup
    }

    /// The tuned variants of the defaults.
    pub(super) fn tuned(&self, goal: Goal) -> Vec<Setup> {
        let setup = Setup { is_for_start_up: goal == Goal::StartUp, ..self.clone() };
        if self.is("rmw_fastrtps") {
            setup.fast_dds(goal)
        } else if self.is("rmw_cyclonedds") {
            setup.cyclone(goal)
        } else if self.is("rmw_zenoh") && goal == Goal::StartUp {
            // A client connects only to the router, and not to every other process.
            let variables = vec![("ZENOH_CONFIG_OVERRIDE", r#"mode="client""#.into())];
            vec![Setup { variables, evidence: Some(Evidence::OnlyRouterListens), ..setup }]
        } else if self.is("rmw_zenoh") {
            let mut settings: Vec<_> = ZENOH_SETTINGS.lines().collect();
            if goal == Goal::ControlLoop {
                settings.push(LARGE_ZENOH_POOL);
            }
            let variables = vec![("ZENOH_CONFIG_OVERRIDE", settings.join(";"))];
            vec![Setup { variables, evidence: Some(Evidence::mapping(".zenoh")), ..setup }]
        } else {
            Vec::new()
        }
    }

    fn fast_dds(mut self, goal: Goal) -> Vec<Setup> {
        self.use_default_discovery_range();
        let file = if goal == Goal::StartUp { "fastdds-start-up.xml" } else { "fastdds-tuned.xml" };
        for name in ["FASTRTPS_DEFAULT_PROFILES_FILE", "FASTDDS_DEFAULT_PROFILES_FILE"] {
            self.variables.push((name, format!("{FILES}/{file}")));
        }
        if goal == Goal::StartUp {
            self.variables.push(("ROS_DISCOVERY_SERVER", DISCOVERY_SERVER.to_string()));
            self.daemon = Some(Daemon::DiscoveryServer);
            self.evidence = Some(Evidence::NoMulticast);
            return vec![self];
        }
        // The file's QoS turns data sharing on. Then subscribers that take nothing can block the control loop.
        if goal == Goal::Messages {
            self.variables.push(("RMW_FASTRTPS_USE_QOS_FROM_XML", "1".into()));
        }
        self.evidence = Some(Evidence::Mapping { name: "fast", min_size: FAST_DDS_SEGMENT });
        self.with_fixed_variant(goal, Evidence::mapping("fast_datasharing"))
    }

    fn cyclone(mut self, goal: Goal) -> Vec<Setup> {
        let file = if goal == Goal::StartUp { "cyclonedds-start-up.xml" } else { "cyclonedds-tuned.xml" };
        self.variables.push(("CYCLONEDDS_URI", format!("file://{FILES}/{file}")));
        if goal == Goal::StartUp {
            self.use_default_discovery_range();
            self.evidence = Some(Evidence::NoParticipantIndex);
            return vec![self];
        }
        let pools = if goal == Goal::ControlLoop { "roudi-control-loop.toml" } else { "roudi.toml" };
        self.daemon = Some(Daemon::RouDi { pools: Path::new(FILES).join(pools) });
        let evidence = Evidence::mapping("iceoryx_mgmt");
        self.evidence = Some(evidence);
        self.with_fixed_variant(goal, evidence)
    }

    /// Selects ROS's default range, SUBNET. With LOCALHOST, the RMWs add transports and a limit on the number of
    /// processes to their configuration.
    pub fn use_default_discovery_range(&mut self) {
        for name in ["SHOAL_BENCH_DISCOVERY_RANGE", "ROS_AUTOMATIC_DISCOVERY_RANGE"] {
            self.variables.push((name, "SUBNET".into()));
        }
    }

    fn with_fixed_variant(self, goal: Goal, evidence: Evidence) -> Vec<Setup> {
        if goal != Goal::Messages {
            return vec![self];
        }
        let fixed = Setup { needs_fixed_size: true, evidence: Some(evidence), ..self.clone() };
        vec![self, fixed]
    }

    /// `rmw_x` for the defaults of `librmw_x.so`, and otherwise `rmw_x-tuned`, `rmw_x-fixed` or `rmw_x-start-up`. A
    /// second build is `rmw_x-2`.
    pub fn name(&self) -> String {
        let rmw = self.implementation() + &self.build.map_or(String::new(), |number| format!("-{number}"));
        if self.needs_fixed_size {
            format!("{rmw}-fixed")
        } else if self.is_for_start_up {
            format!("{rmw}-start-up")
        } else if self.is_tuned() {
            format!("{rmw}-tuned")
        } else {
            rmw
        }
    }

    fn implementation(&self) -> String {
        let stem = self.library.file_stem().unwrap_or_default().to_string_lossy();
        stem.strip_prefix("lib").unwrap_or(&stem).to_owned()
    }

    /// The same setup for a further build of an RMW. It gets a `SHOAL_DIR` of its own in `parent`, because the formats
    /// of two builds may differ.
    ///
    /// # Errors
    /// The folder cannot be created.
    pub fn numbered(mut self, build: usize, parent: &Path) -> Result<Setup> {
        self.build = Some(build);
        let folder = parent.join(self.name());
        std::fs::create_dir(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        self.variables.push(("SHOAL_DIR", folder.display().to_string()));
        Ok(self)
    }

    fn is(&self, rmw: &str) -> bool {
        self.name().starts_with(rmw)
    }

    /// Whether the RMW is a build of rmw_shoal.
    pub fn is_shoal(&self) -> bool {
        self.is("rmw_shoal")
    }

    /// Whether the configuration differs from the defaults.
    pub fn is_tuned(&self) -> bool {
        self.evidence.is_some()
    }

    /// The same setup, in which the threads of rmw_shoal always sleep at once.
    #[must_use]
    pub fn without_polling(mut self) -> Setup {
        self.variables.push(("SHOAL_POLLING", "OFF".into()));
        self
    }

    /// Gives the configuration to a process.
    pub fn configure(&self, command: &mut Command) {
        command.envs(self.variables.iter().cloned());
    }

    /// Gives the RMW and its configuration to a process that uses rcl. rcl fails if it gets another RMW.
    ///
    /// # Errors
    /// The library does not exist, or its folder cannot be part of a search path.
    pub fn configure_rcl(&self, command: &mut Command) -> Result<()> {
        // The rcl of the wheels is linked to one RMW, so the library is preloaded. The loader has to search for it,
        // because it splits `LD_PRELOAD` at spaces.
        std::fs::metadata(&self.library).with_context(|| format!("cannot find {}", self.library.display()))?;
        let inherited = std::env::var_os("LD_LIBRARY_PATH").unwrap_or_default();
        let folders = self.library.parent().map(Path::to_owned).into_iter().chain(std::env::split_paths(&inherited));
        command.env("LD_LIBRARY_PATH", std::env::join_paths(folders)?);
        command.env("LD_PRELOAD", self.library.file_name().unwrap_or_default());
        command.env("RMW_IMPLEMENTATION", self.implementation());
        let range = std::env::var_os("SHOAL_BENCH_DISCOVERY_RANGE").unwrap_or("LOCALHOST".into());
        self.configure(command.env("ROS_AUTOMATIC_DISCOVERY_RANGE", range));
        Ok(())
    }

    /// Checks that the configuration has taken effect in a process that has created its endpoints.
    ///
    /// # Errors
    /// The configuration has not taken effect, or the process has ended.
    pub fn verify(&self, process: u32, domain: usize) -> Result<()> {
        self.evidence.map_or(Ok(()), |evidence| evidence.check(process, domain))
    }

    /// Calls `measure` in new namespaces, with the PID of the daemon if the setup has one. The daemon ends afterwards.
    ///
    /// # Errors
    /// The namespaces cannot be created, or the daemon does not start.
    pub fn run_isolated<T: Send>(&self, measure: impl FnOnce(Option<u32>) -> T + Send) -> Result<T> {
        namespace::isolated(|| {
            if self.is("rmw_unix_socket") {
                // Its sockets are in /tmp, and its manual asks for longer queues.
                namespace::mount(c"tmpfs", c"/tmp", 0)?;
                std::fs::write("/proc/sys/net/unix/max_dgram_qlen", "4096").context("cannot lengthen the queues")?;
            }
            let daemon = self.daemon.as_ref().map(|daemon| daemon.start(&self.library)).transpose()?;
            Ok(measure(daemon.as_ref().map(ChildProcess::id)))
        })?
    }

    /// Like [`run_isolated`](Self::run_isolated), except for rmw_shoal, which uses no network and so needs no
    /// permission to create namespaces.
    ///
    /// # Errors
    /// As for [`run_isolated`](Self::run_isolated).
    pub fn run<T: Send>(&self, measure: impl FnOnce(Option<u32>) -> T + Send) -> Result<T> {
        if self.is_shoal() {
            return Ok(measure(None));
        }
        self.run_isolated(measure)
    }
}
