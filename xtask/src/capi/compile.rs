//! Compiles tests/c/rmw. Files whose name ends in `_c` or `_cpp` belong to one language. All others are compiled as C
//! for the C program, and as C++ for the C++ program.

use super::coverage;
use crate::paths;
use crate::paths::children;
use crate::prefix::{Prefix, layout};
use crate::progress::Step;
use crate::run::{self, Failure, at};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

/// The message packages that the programs use.
const PACKAGES: [&str; 4] = ["builtin_interfaces", "std_msgs", "std_srvs", "test_msgs"];

/// The libraries of each package that the two programs need.
const FOR_C: [&str; 3] = ["rosidl_generator_c", "rosidl_typesupport_c", "rosidl_typesupport_introspection_c"];
const FOR_CPP: [&str; 4] =
    ["rosidl_typesupport_cpp", "rosidl_typesupport_introspection_cpp", "rosidl_generator_c", "rosidl_typesupport_c"];

/// One of the two programs.
#[derive(Clone)]
pub struct Program {
    /// `c` or `cpp`.
    pub language: &'static str,
    /// The path of the program.
    pub path: PathBuf,
    /// The folder of the program and its logs.
    pub folder: PathBuf,
}

/// Compiles the C and the C++ program for a prefix and its plugin.
pub fn both(prefix: &Prefix, lib: &Path) -> Result<[Program; 2], Failure> {
    // Several stages ask at the same time.
    static COMPILING: Mutex<()> = Mutex::new(());
    let _compiling = COMPILING.lock();
    let folder = paths::target().join("capi").join(prefix.distro.name());
    at(&folder, std::fs::create_dir_all(&folder))?;
    let counted = folder.join("counted.h");
    let header = coverage::header(&coverage::exports(&prefix.include_dirs()));
    if std::fs::read_to_string(&counted).ok().as_ref() != Some(&header) {
        at(&counted, std::fs::write(&counted, header))?;
    }
    let sources = Sources::find()?;
    let program = |language: &'static str| Program { language, path: folder.join(language), folder: folder.clone() };
    let (c, cpp) = (program("c"), program("cpp"));
    let mut gcc = Command::new("gcc");
    gcc.arg("-std=gnu11").args(&sources.common).args(&sources.c);
    let mut gxx = Command::new("g++");
    gxx.args(["-std=c++17", "-x", "c++"]).args(&sources.common).args(&sources.cpp).args(["-x", "none"]);
    let _step = Step::begin("building the C programs");
    std::thread::scope(|scope| {
        let for_c = scope.spawn(|| finish(gcc, prefix, lib, &c, &FOR_C));
        finish(gxx, prefix, lib, &cpp, &FOR_CPP)?;
        for_c.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    Ok([c, cpp])
}

/// Compiles one of the programs of tests/c that use shoal.h. Its rpath has the folder of the plugin.
pub fn one(prefix: &Prefix, lib: &Path, source: &str) -> Result<PathBuf, Failure> {
    let folder = paths::target().join("capi").join(prefix.distro.name());
    at(&folder, std::fs::create_dir_all(&folder))?;
    let program = Program { language: "c", path: folder.join(source).with_extension(""), folder };
    let mut gcc = Command::new("gcc");
    gcc.arg("-std=gnu11").arg(paths::workspace().join("tests/c").join(source));
    gcc.arg(format!("-I{}", paths::workspace().join("ffi/include").display()));
    gcc.arg(format!("-Wl,-rpath,{}", lib.parent().unwrap_or(Path::new(".")).display()));
    finish(gcc, prefix, lib, &program, &["rosidl_generator_c", "rosidl_typesupport_c"])?;
    Ok(program.path)
}

/// The files of tests/c/rmw for one language.
struct Sources {
    common: Vec<PathBuf>,
    c: Vec<PathBuf>,
    cpp: Vec<PathBuf>,
}

impl Sources {
    fn find() -> Result<Sources, Failure> {
        let folder = paths::c_programs();
        let entries = at(&folder, std::fs::read_dir(&folder))?;
        let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        files.sort();
        let ends = |file: &&PathBuf, end: &str| file.to_string_lossy().ends_with(end);
        let pick = |keep: &dyn Fn(&&PathBuf) -> bool| files.iter().filter(|file| keep(file)).cloned().collect();
        Ok(Sources {
            common: pick(&|file| ends(file, ".c") && !ends(file, "_c.c")),
            c: pick(&|file| ends(file, "_c.c")),
            cpp: pick(&|file| ends(file, ".cpp")),
        })
    }
}

/// Adds the compiler flags and compiles. Warnings are errors, except in the ROS headers.
fn finish(mut c: Command, prefix: &Prefix, lib: &Path, program: &Program, kinds: &[&str]) -> Result<(), Failure> {
    c.args(["-g", "-O1", "-Wall", "-Wextra", "-Werror", "-o"]).arg(&program.path);
    c.arg(format!("-I{}", paths::c_programs().display())).arg(format!("-I{}", program.folder.display()));
    c.args(layout::include_flags(&prefix.include_dirs()));
    c.arg(format!("-L{}", lib.parent().unwrap_or(Path::new(".")).display()));
    c.args(prefix.library_dirs().iter().map(|dir| format!("-L{}", dir.display())));
    c.args(["-lrmw_shoal", "-lrmw", "-lrcutils", "-lrosidl_runtime_c", "-lpthread", "-Wl,--allow-shlib-undefined"]);
    let libraries = PACKAGES.iter().flat_map(|package| kinds.iter().map(move |kind| format!("-l{package}__{kind}")));
    c.env_remove("LD_PRELOAD").args(libraries);
    // This stamp is computed before the compiler reads any file, and written after the compiler has finished. So the
    // compiler runs again if it was interrupted, or if a file was saved meanwhile.
    let line = format!("{}\n{:?}", run::command_line(&c), last_changes(prefix, program));
    let stamp = program.path.with_extension("command");
    if std::fs::read_to_string(&stamp).is_ok_and(|before| before == line) && program.path.exists() {
        return Ok(());
    }
    let _ = std::fs::remove_file(&stamp);
    run::run(&mut c)?;
    at(&stamp, std::fs::write(&stamp, line))
}

/// The modification times of the files that a program may be built from. The plugin is not among them, because the
/// programs load it at run time.
fn last_changes(prefix: &Prefix, program: &Program) -> Vec<SystemTime> {
    let own = ["tests/c", "ffi/include"].map(|folder| paths::workspace().join(folder));
    let others = [program.folder.join("counted.h"), prefix.root.join("lib/librmw.so")];
    own.iter().chain(&others).filter_map(|path| last_change(path)).collect()
}

/// The newest modification time of a file, or of a folder and everything in it.
fn last_change(path: &Path) -> Option<SystemTime> {
    let own = std::fs::metadata(path).and_then(|found| found.modified()).ok();
    children(path, |_| true).iter().filter_map(|child| last_change(child)).chain(own).max()
}
