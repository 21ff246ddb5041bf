//! An emulated arm64 machine with Debian's kernel for 16 KiB pages.
//!
//! The machine has no disk and no network. Its files are in an initial RAM disk, and the tests print to its console.

use super::selection::{Emulator, Listed, Selection};
use super::tools::{self, SLOWDOWN, Tools};
use crate::counts::Counts;
use crate::debian::Packages;
use crate::env::quoted;
use crate::logged::{self, Ended};
use crate::run::{self, Failure, at};
use std::fs::File;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const NAME: &str = "qemu-system";

const NO_ROS: &str = "it reads the types of an installed ROS 2, and the emulated machine has none";
const LARGE_PAGES: &str = "it counts on pages of 4 KiB, because eviction frees only whole pages";
const MANY_FILES: &str = "repairing so many damaged files is too slow under emulation";

const EMULATOR: Emulator = Emulator {
    name: NAME,
    skipped: &[
        ("topic::installed::tests::installed_idl_files_give_the_hashes_of_their_types", NO_ROS),
        ("topic::installed::tests::every_installed_type_has_the_hash_that_its_package_says", NO_ROS),
        ("topic::installed::tests::installed_services_and_actions_have_the_hashes_that_their_packages_say", NO_ROS),
        ("memory::small_queues::a_burst_is_kept_when_the_bursts_of_other_topics_have_been_read", LARGE_PAGES),
        ("memory::history::an_idle_history_of_small_messages_leaves_most_of_the_memory_to_others", LARGE_PAGES),
        ("memory::shortage::small_messages_for_a_stalled_recorder_leave_other_queues_half_of_their_room", LARGE_PAGES),
        ("repair::tests::a_file_that_is_cut_anywhere_keeps_every_message_before_the_cut", MANY_FILES),
        ("repair::tests::a_file_with_a_changed_byte_loses_no_other_messages", MANY_FILES),
    ],
};

const KERNEL: Packages = Packages {
    folder: "arm64/kernel",
    architecture: "arm64",
    names: &["linux-image-6.12-arm64-16k"],
    is_needed: |name| name.starts_with("linux-"),
};

/// The programs that `init.sh` and the tests start, and the C library.
const USERLAND: Packages = Packages {
    folder: "arm64/userland",
    architecture: "arm64",
    names: &["coreutils", "dash", "libc-bin", "libgcc-s1", "mount", "procps", "util-linux"],
    is_needed: |_| true,
};

/// Kernel options that switch off what is slow under emulation and protects nothing here. Above all, page table
/// isolation makes QEMU flush its TLB twice for each system call.
const FASTER: &str = "nokaslr mitigations=off init_on_alloc=0 cryptomgr.notests";

/// How the console's line about the machine has to end.
const EXPECTED: &str = "on aarch64, pages of 16384 bytes";

/// The time limit of all programs together. Each test has a shorter limit.
const TIMEOUT: Duration = Duration::from_secs(2 * 3600);

/// The files of the machine.
pub struct Machine {
    kernel: PathBuf,
    userland: PathBuf,
}

impl Machine {
    /// Finds the files, or downloads them.
    pub fn find_or_fetch() -> Result<Machine, Failure> {
        let boot = KERNEL.find_or_fetch()?.join("boot");
        let mut files = at(&boot, std::fs::read_dir(&boot))?.flatten();
        let kernel = files.find(|file| file.file_name().to_string_lossy().starts_with("vmlinuz-"));
        let missing = || Failure::Advice(format!("{} has no kernel: remove its parent folder", boot.display()));
        Ok(Machine { kernel: kernel.ok_or_else(missing)?.path(), userland: USERLAND.find_or_fetch()? })
    }

    /// Boots the machine, which runs the tests that `only` selects, one program after the other.
    pub fn run(&self, tools: &Tools, programs: &[Listed<'_>], only: &str) -> Result<Counts, Failure> {
        let selections: Vec<_> = programs.iter().filter_map(|listed| listed.select(&EMULATOR, "", only)).collect();
        if selections.is_empty() {
            return Ok(Counts::default());
        }
        let (initrd, log) = (self.pack(tools, &selections)?, tools::log(NAME));
        eprintln!("xtask: booting the arm64 machine. Its console is {}", log.display());
        let mut ended = logged::run(self.qemu(tools, &initrd), TIMEOUT, &log)?;
        ended.output = ended.output.replace('\r', "");
        let machine = ended.output.lines().find_map(|line| line.strip_prefix("== machine: "));
        let Some(machine) = machine.filter(|machine| machine.ends_with(EXPECTED)) else {
            return Ok(ended.failure(format!("{NAME}: Linux has not started {EXPECTED} (log: {})", log.display())));
        };
        println!("{NAME}: {machine}");
        let mut counts = Counts::default();
        for selection in &selections {
            let (part, log) = (Ended::on_console(&ended.output, &selection.name), tools::log(&selection.name));
            at(&log, std::fs::write(&log, &part.output))?;
            counts += selection.report(part);
        }
        Ok(counts)
    }

    fn qemu(&self, tools: &Tools, initrd: &Path) -> Command {
        let mut qemu = tools.command("usr/bin/qemu-system-aarch64");
        qemu.args(["-M", "virt", "-cpu", tools::CPU, "-smp", "2", "-m", "4G", "-nic", "none", "-no-reboot"]);
        qemu.args(["-display", "none", "-monitor", "none", "-serial", "stdio"]);
        qemu.arg("-kernel").arg(&self.kernel).arg("-initrd").arg(initrd);
        // The kernel puts options that it does not know into the environment of `/init`.
        qemu.args(["-append", &format!("console=ttyAMA0 quiet panic=-1 {FASTER} {}={}", SLOWDOWN.0, SLOWDOWN.1)]);
        qemu
    }

    /// Writes the initial RAM disk: the userland, `/init`, and the programs and their packages. Tests find their sample
    /// files by absolute paths, so programs and packages have the same paths as on this machine.
    fn pack(&self, tools: &Tools, selections: &[Selection<'_>]) -> Result<PathBuf, Failure> {
        let (initrd, init) = (tools::home().join("initrd"), self.userland.join("init"));
        at(&init, std::fs::write(&init, init_script(selections)))?;
        at(&init, std::fs::set_permissions(&init, std::fs::Permissions::from_mode(0o755)))?;
        let tests = tools::home().join("tests");
        let _ = std::fs::remove_dir_all(&tests);
        at(&tests, std::fs::create_dir(&tests))?;
        for Selection { program, .. } in selections {
            let mut copy = Command::new("cp");
            copy.args(["--recursive", "--parents"]).args([&program.path, &program.package, &tests]);
            run::run(&mut copy)?;
        }
        // Some tests run as another user, so the files must be readable by all, whatever the umask is.
        run::run(Command::new("chmod").args(["--recursive", "a+rX"]).arg(&tests))?;
        let archives = at(&initrd, File::create(&initrd))?;
        for folder in [&tests, &self.userland] {
            let mut cpio = tools.command("bin/cpio");
            cpio.args(["--create", "--format=newc", "--owner=0:0", "--null", "--quiet"]);
            let mut shell = Command::new("sh");
            shell.args(["-c", "find . -print0 | \"$@\"", "sh"]).arg(cpio.get_program()).args(cpio.get_args());
            run::run_as_is(shell.current_dir(folder).stdout(at(&initrd, archives.try_clone())?))?;
        }
        Ok(initrd)
    }
}

fn init_script(selections: &[Selection<'_>]) -> String {
    let call = |selection: &Selection<'_>| {
        let words = [quoted(&selection.name), quoted(&selection.program.package), quoted(&selection.program.path)];
        let words: Vec<_> = words.into_iter().chain(selection.arguments().into_iter().map(quoted)).collect();
        format!("run {}\n", words.join(" "))
    };
    format!("{}{}power_off\n", include_str!("init.sh"), selections.iter().map(call).collect::<String>())
}
