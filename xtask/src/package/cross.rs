//! Cross-compiling for arm64: a ROS 2 prefix to link against, and options for CMake.
//!
//! The machine also needs the arm64 C and C++ libraries, because the package depends on their versions, and the arm64
//! standard library of Rust, from rustup.

use crate::machine;
use crate::prefix::{Distro, Prefix};
use crate::run::{self, Failure, at};
use std::path::Path;
use std::process::Command;

/// The CMake options that select the cross compilers, and the emulator that runs the built `shoal` to generate its
/// manual pages.
pub const CMAKE: [&str; 5] = [
    "-DCMAKE_SYSTEM_NAME=Linux",
    "-DCMAKE_SYSTEM_PROCESSOR=aarch64",
    "-DCMAKE_C_COMPILER=aarch64-linux-gnu-gcc",
    "-DCMAKE_CXX_COMPILER=aarch64-linux-gnu-g++",
    "-DCMAKE_CROSSCOMPILING_EMULATOR=qemu-aarch64;-L;/usr/aarch64-linux-gnu",
];

/// The libraries that the plugin is linked against, and their dependencies.
const LIBRARIES: [&str; 5] =
    ["librcutils.so", "librmw.so", "librosidl_dynamic_typesupport.so", "librosidl_runtime_c.so", BACKEND_REGISTRY];

/// Only from Lyrical on.
const BACKEND_REGISTRY: &str = "librosidl_buffer_backend_registry.so";

/// Makes an arm64 prefix in `folder`. It has the headers of the `native` prefix, and stub libraries that export the
/// same symbols but contain no code. That is enough to link against.
pub fn prefix(native: &Prefix, folder: &Path) -> Result<Prefix, Failure> {
    machine::ensure("aarch64-linux-gnu-g++", &["g++-aarch64-linux-gnu"])?;
    machine::ensure("qemu-aarch64", &["qemu-user"])?;
    let _ = std::fs::remove_dir_all(folder);
    let libraries = folder.join("lib");
    at(&libraries, std::fs::create_dir_all(&libraries))?;
    for shared in ["include", "share"] {
        at(folder, std::os::unix::fs::symlink(native.root.join(shared), folder.join(shared)))?;
    }
    for name in LIBRARIES {
        let library = native.root.join("lib").join(name);
        if native.distro == Distro::Humble && name == "librosidl_dynamic_typesupport.so" {
            continue;
        }
        if name == BACKEND_REGISTRY && !library.exists() {
            continue;
        }
        let symbols =
            run::captured(Command::new("nm").args(["-D", "--defined-only", "--format=just-symbols"]).arg(&library))?;
        let source = libraries.join(name).with_extension("s");
        let code: String =
            symbols.lines().map(|name| format!(".globl {name}\n.type {name}, %function\n{name}:\n")).collect();
        at(&source, std::fs::write(&source, code))?;
        let mut compiler = Command::new("aarch64-linux-gnu-gcc");
        compiler.args(["-shared", "-nostdlib"]).arg(format!("-Wl,-soname,{name}")).arg("-o").arg(libraries.join(name));
        run::run(compiler.arg(&source))?;
    }
    Ok(Prefix { root: folder.to_owned(), ..native.clone() })
}
