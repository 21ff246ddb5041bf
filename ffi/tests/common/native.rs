//! C and C++ programs that are compiled against the installed headers and the built plugin.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use shoal_test_support::run;

/// Folders of headers and of libraries that the build used.
const INCLUDES: &str = env!("SHOAL_ROS_INCLUDES");
pub const LIBRARIES: &str = env!("SHOAL_ROS_LIB");

const STRICT: [&str; 4] = ["-Wall", "-Wextra", "-Werror", "-pedantic"];

/// The folder with the programs of this build, such as target/debug. This test is in `build/rmw_shoal/HASH/out` there.
pub fn programs_folder() -> PathBuf {
    let test = std::env::current_exe().expect("the path of this test");
    test.ancestors().nth(5).expect("the folder of the profile").into()
}

/// The folder of the plugin. Cargo does not tell a test where that is, and has a folder for each set of features. It
/// has built the plugin before this test, so the newest plugin has the current source code.
pub fn plugin_folder() -> PathBuf {
    let builds = std::fs::read_dir(programs_folder().join("build/rmw_shoal")).expect("cargo's builds of this package");
    let folders = builds.map(|build| build.expect("an entry").path().join("out"));
    let plugins = folders.filter_map(|folder| Some((modified(folder.join("librmw_shoal.so"))?, folder)));
    plugins.max().expect("cargo has built the plugin").1
}

/// A compiler that knows the headers of ROS and ours.
pub fn compiler(language: Language) -> Command {
    let (variable, default, standard) = match language {
        Language::C => ("CC", "gcc", "-std=c11"),
        Language::Cpp => ("CXX", "g++", "-std=c++17"),
    };
    // The variable may have several words, as in `ccache gcc`.
    let line = std::env::var(variable).unwrap_or_default();
    let mut words = line.split_whitespace();
    let mut command = Command::new(words.next().unwrap_or(default));
    command.args(words).arg(standard).args(STRICT).arg(concat!("-I", env!("CARGO_MANIFEST_DIR"), "/include"));
    command.args(std::env::split_paths(INCLUDES).map(|dir| format!("-isystem{}", dir.display())));
    command
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Language {
    C,
    Cpp,
}

/// Runs a compiler that makes `object`, unless the command and all files that it read are as in the last run.
fn compile_if_changed(command: &mut Command, object: &Path) {
    let (rule, stamp) = (object.with_extension("d"), object.with_extension("stamp"));
    command.args(["-c", "-MD", "-MF"]).arg(&rule).arg("-o").arg(object);
    let times = || {
        let rule = std::fs::read_to_string(&rule).ok()?;
        let files = rule.split_whitespace().filter(|word| *word != "\\" && !word.ends_with(':'));
        files.map(modified).collect::<Option<Vec<_>>>()
    };
    let state = |command: &Command, times: &[SystemTime]| format!("{command:?} {times:?} {:?}", modified(object));
    if times().is_some_and(|times| std::fs::read_to_string(&stamp).ok() == Some(state(command, &times))) {
        return;
    }
    // The empty stamp matches nothing, and its time is the start of the compiler by the clock of the file system.
    std::fs::write(&stamp, "").expect("the folder can be written");
    let start = modified(&stamp).expect("the stamp was written");
    run(command);
    // The compiler may have read the old content of a file that was saved meanwhile. Then the next run compiles again.
    if let Some(times) = times().filter(|times| times.iter().all(|time| *time < start)) {
        std::fs::write(&stamp, state(command, &times)).expect("the folder can be written");
    }
}

fn modified(file: impl AsRef<Path>) -> Option<SystemTime> {
    std::fs::metadata(file).ok()?.modified().ok()
}

/// Waits until no other test, in any process, builds `program`. Dropping the file lets the next one in.
fn lock(program: &Path) -> File {
    let file = File::create(program.with_extension("lock")).expect("the folder can be written");
    // SAFETY: the descriptor is open.
    while unsafe { libc::flock(file.as_raw_fd(), libc::LOCK_EX) } != 0 {
        assert_eq!(std::io::Error::last_os_error().kind(), std::io::ErrorKind::Interrupted);
    }
    file
}

/// Runs a linker. A rename replaces `output`, because other tests may be using the previous file.
pub fn link(command: &mut Command, output: &Path) {
    let new = output.with_extension(std::process::id().to_string());
    run(command.arg("-o").arg(&new));
    std::fs::rename(new, output).expect("the folder can be written");
}

/// Compiles and links one program of a source in tests/c, unless it is up to date.
pub fn compile(language: Language, source: &str, program: &Path) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").join("tests/c");
    let _lock = lock(program);
    let object = program.with_extension("o");
    // These programs have containers whose memory is not their own. They must not free it, or leak their own.
    let sanitizer = source.contains("in_place").then_some("-fsanitize=address");
    compile_if_changed(compiler(language).args(sanitizer).arg("-D_GNU_SOURCE").arg(folder.join(source)), &object);
    // Cargo links this test again whenever the plugin or this function changes.
    let test = std::env::current_exe().expect("the path of this test");
    if modified(program) > modified(&object).max(modified(test)) {
        return;
    }
    let mut command = compiler(language);
    command.args(sanitizer).arg(object);
    command.arg(format!("-L{}", plugin_folder().display())).arg(format!("-L{LIBRARIES}"));
    command.args(["-lrmw_shoal", "-lrmw", "-lrcutils", "-lrosidl_runtime_c", "-pthread"]);
    command.args(["-lstd_msgs__rosidl_generator_c", "-lstd_msgs__rosidl_typesupport_c"]);
    command.args(["-lstd_msgs__rosidl_typesupport_cpp", "-lsensor_msgs__rosidl_typesupport_cpp"]);
    command.arg("-Wl,--allow-shlib-undefined");
    link(&mut command, program);
}

/// The program with what it needs to find its libraries.
pub fn started(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.env("LD_LIBRARY_PATH", format!("{}:{LIBRARIES}", plugin_folder().display()));
    command
}
