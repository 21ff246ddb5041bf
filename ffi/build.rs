//! Generates bindings from the installed ROS headers, and links the plugin against the same installation.
//!
//! The plugin must have the layouts and signatures of the ROS that loads it. So none of them is checked in: bindgen
//! reads the headers of the prefix, and the plugin is linked to the libraries of that prefix.

// The plugin uses the rest of this file.
#[allow(dead_code)]
#[path = "src/distribution/release.rs"]
mod release;
mod ros_install;
mod ros_layout;

use release::Release;
use ros_install::{compiler_headers, find_prefixes, include_dirs, select_libclang, shown};
use std::collections::HashSet;
use std::env;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::exit;

/// Headers of functions that the plugin implements or calls.
const HEADERS: &[&str] = &[
    "rcutils/allocator.h",
    "rcutils/error_handling.h",
    "rcutils/logging.h",
    "rcutils/strdup.h",
    "rcutils/types.h",
    "rmw/allocators.h",
    "rmw/error_handling.h",
    "rmw/event.h",
    "rmw/features.h",
    "rmw/get_network_flow_endpoints.h",
    "rmw/get_node_info_and_types.h",
    "rmw/get_service_names_and_types.h",
    "rmw/get_topic_endpoint_info.h",
    "rmw/get_topic_names_and_types.h",
    "rmw/init.h",
    "rmw/init_options.h",
    "rmw/message_sequence.h",
    "rmw/names_and_types.h",
    "rmw/qos_profiles.h",
    "rmw/rmw.h",
    "rmw/security_options.h",
    "rmw/topic_endpoint_info_array.h",
    "rmw/validate_full_topic_name.h",
    "rmw/validate_namespace.h",
    "rmw/validate_node_name.h",
    "rosidl_runtime_c/message_type_support_struct.h",
    "rosidl_runtime_c/primitives_sequence.h",
    "rosidl_runtime_c/primitives_sequence_functions.h",
    "rosidl_runtime_c/service_type_support_struct.h",
    "rosidl_runtime_c/string_functions.h",
    "rosidl_runtime_c/u16string_functions.h",
    "rosidl_typesupport_introspection_c/field_types.h",
    "rosidl_typesupport_introspection_c/identifier.h",
    "rosidl_typesupport_introspection_c/message_introspection.h",
    "rosidl_typesupport_introspection_c/service_introspection.h",
    "shoal.h",
    "shoal_captures.h",
    concat!(env!("CARGO_MANIFEST_DIR"), "/src/typesupport/bridge.h"),
    concat!(env!("CARGO_MANIFEST_DIR"), "/src/devices/backends.h"),
];

/// Headers that only some distributions have.
const NEWER_HEADERS: &[&str] =
    &["rmw/discovery_options.h", "rmw/get_service_endpoint_info.h", "rosidl_runtime_c/type_hash.h"];

/// Names that only some distributions declare. The code asks for each with `cfg(ros_has = "…")`.
const NOT_EVERYWHERE: &[&str] = &[
    // Up to Kilted.
    "RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_NODE",
    // From Jazzy on.
    "rosidl_type_hash_t",
    // From Lyrical on.
    "acceptable_buffer_backends",
    "is_cft_supported",
    "is_rosidl_buffer_",
    "rmw_get_clients_info_by_service",
    BACKENDS,
    // After Lyrical.
    CONST_RESPONSE,
];

/// Stands for the declaration of `rmw_send_response` in which the response is const.
const CONST_RESPONSE: &str = "const_ros_response";

/// `backends.h` declares this name if ROS has the registry of buffer back ends.
const BACKENDS: &str = "shoal_ros_backends";

/// The folder of shoal.h.
const INCLUDE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/include");

/// Libraries whose functions the plugin calls.
const LIBRARIES: &[&str] = &["rmw", "rcutils", "rosidl_runtime_c"];

fn main() {
    if let Err(message) = run() {
        println!("cargo::error={message}");
        exit(1);
    }
}

fn run() -> Result<(), String> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=LIBCLANG_PATH");
    let manifest = PathBuf::from(var("CARGO_MANIFEST_DIR")?);
    let workspace = manifest.parent().unwrap_or(&manifest);
    let out = PathBuf::from(var("OUT_DIR")?);
    let prefixes = find_prefixes(workspace)?;
    name_distribution(&prefixes)?;
    select_libclang(workspace);
    let headers = include_dirs(&prefixes);
    let bindings = generate(&headers, &out)?;
    emit_cfgs(&bindings);
    let has_backends = bindings.contains(BACKENDS);
    compile_bridge(&headers, has_backends)?;
    if has_backends {
        println!("cargo::rustc-link-lib=dylib=rosidl_buffer_backend_registry");
    }
    link(&prefixes, &out)
}

fn var(name: &str) -> Result<String, String> {
    env::var(name).map_err(|e| format!("{name}: {e}; build this crate with cargo"))
}

/// Passes the name of the distribution and its release of `rmw` to the plugin. Refuses a distribution that has ended.
fn name_distribution(prefixes: &[PathBuf]) -> Result<(), String> {
    println!("cargo::rerun-if-env-changed=ROS_DISTRO");
    let sourced = env::var("ROS_DISTRO").ok();
    let prefix = prefixes.iter().find(|prefix| ros_layout::has_rmw(prefix));
    let release = prefix.and_then(|prefix| Release::installed(prefix));
    let name = release.map_or(sourced.as_deref(), |release| release.name_or(sourced.as_deref())).unwrap_or("unknown");
    if let Some(release) = release.filter(|release| release.has_ended()) {
        return Err(format!(
            "the plugin does not support the ROS 2 in {} ({name}, with rmw {release}); use Humble, Jazzy, Kilted or \
             Lyrical",
            shown(prefixes)
        ));
    }
    println!("cargo::rustc-env=SHOAL_ROS_DISTRO={name}");
    println!("cargo::rustc-env=SHOAL_RMW_RELEASE={}", release.map(|release| release.to_string()).unwrap_or_default());
    Ok(())
}

/// Sets `cfg(ros_has = "…")` for each name of `NOT_EVERYWHERE` that the bindings declare.
fn emit_cfgs(bindings: &str) {
    let values = NOT_EVERYWHERE.iter().map(|name| format!("\"{name}\"")).collect::<Vec<_>>().join(", ");
    println!("cargo::rustc-check-cfg=cfg(ros_has, values({values}))");
    let mut declared: HashSet<&str> = bindings.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
    // The blanks depend on whether bindgen has found rustfmt.
    if bindings.replace(char::is_whitespace, "").contains("ros_response:*const") {
        declared.insert(CONST_RESPONSE);
    }
    for name in NOT_EVERYWHERE.iter().filter(|name| declared.contains(*name)) {
        println!("cargo::rustc-cfg=ros_has=\"{name}\"");
    }
}

/// Writes the bindings, and returns their text.
fn generate(headers: &[PathBuf], out: &Path) -> Result<String, String> {
    let mut builder = bindgen::Builder::default()
        .header_contents("shoal_ros.h", &umbrella())
        .clang_args(clang_args(headers))
        .default_enum_style(bindgen::EnumVariation::Consts)
        .prepend_enum_name(false)
        .generate_comments(false)
        .derive_default(false)
        .blocklist_var("rmw_qos_profile_.*")
        // `src/sys` maps `ShoalSpan` to the type `Span` of `shoal_rmw`, so bindgen must not define it.
        .blocklist_type("ShoalSpan")
        .parse_callbacks(Box::new(ReturnCodes));
    for family in ["rmw", "rcutils", "rosidl", "shoal", "RMW", "RCUTILS", "ROSIDL", "SHOAL"] {
        let pattern = format!("{family}_.*");
        builder = builder.allowlist_function(&pattern).allowlist_type(&pattern).allowlist_var(&pattern);
    }
    let bindings = builder
        .generate()
        .map_err(|e| format!("bindgen failed on the headers of {}: {e}; see the lines above", shown(headers)))?;
    let text = bindings.to_string();
    std::fs::write(out.join("ros.rs"), &text).map_err(|e| format!("{}/ros.rs: {e}", out.display()))?;
    Ok(text)
}

/// Gives the RMW_RET_* macros the type of `rmw_ret_t`.
#[derive(Debug)]
struct ReturnCodes;

impl bindgen::callbacks::ParseCallbacks for ReturnCodes {
    fn int_macro(&self, name: &str, _value: i64) -> Option<bindgen::callbacks::IntKind> {
        name.starts_with("RMW_RET_").then_some(bindgen::callbacks::IntKind::I32)
    }
}

fn umbrella() -> String {
    let mut text = String::new();
    for header in HEADERS {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "#include \"{header}\"");
    }
    for header in NEWER_HEADERS {
        let _ = writeln!(text, "#if __has_include(\"{header}\")\n#include \"{header}\"\n#endif");
    }
    text
}

/// Our own headers come first: ROS may have those of an installed plugin.
fn clang_args(headers: &[PathBuf]) -> Vec<String> {
    println!("cargo::rustc-env=SHOAL_ROS_INCLUDES={}", shown(headers));
    println!("cargo::rerun-if-changed={INCLUDE}");
    let dirs = std::iter::once(Path::new(INCLUDE)).chain(headers.iter().map(PathBuf::as_path));
    let mut args: Vec<String> = dirs.map(|dir| format!("-I{}", dir.display())).collect();
    // A libclang from a wheel comes without the compiler's own headers (stddef.h and the like).
    args.extend(compiler_headers().map(|dir| format!("-isystem{dir}")));
    args
}

/// Compiles the C++ functions that access the containers of C++ messages. This also checks that the introspection
/// structures of C++ have the layout of those of C, which the bindings use.
fn compile_bridge(headers: &[PathBuf], has_backends: bool) -> Result<(), String> {
    for file in ["typesupport/bridge.cc", "typesupport/bridge.h", "devices/backends.cc", "devices/backends.h"] {
        println!("cargo::rerun-if-changed=src/{file}");
    }
    let mut build = cc::Build::new();
    build.cpp(true).std("c++17").warnings(true).extra_warnings(true).flag("-fvisibility=hidden");
    build.file("src/typesupport/bridge.cc");
    if has_backends {
        build.file("src/devices/backends.cc");
    }
    for flag in ros_layout::include_flags(headers) {
        build.flag(flag);
    }
    build.try_compile("shoal_bridge").map_err(|e| format!("the C++ part of the plugin: {e}"))
}

/// Links the plugin, through symbolic links in the target folder to the libraries of the prefixes. Cargo adds search
/// paths in its target folder to the LD_LIBRARY_PATH of tests, so `cargo test` finds the libraries.
fn link(prefixes: &[PathBuf], out: &Path) -> Result<(), String> {
    let mut rmw = None;
    let cpu = var("CARGO_CFG_TARGET_ARCH").unwrap_or_else(|_| env::consts::ARCH.into());
    let used = prefixes.iter().filter(|prefix| !ros_layout::used_packages(prefix).is_empty());
    let folders = used.flat_map(|prefix| ros_layout::library_dirs(prefix, &cpu));
    let mut folders: Vec<PathBuf> = folders.filter_map(|folder| folder.canonicalize().ok()).collect();
    // lib64 is often a link to lib.
    folders.dedup();
    for (number, libraries) in folders.into_iter().enumerate() {
        let local = out.join(format!("ros-lib-{number}"));
        if local.is_symlink() {
            std::fs::remove_file(&local).map_err(|e| format!("{}: {e}", local.display()))?;
        }
        std::os::unix::fs::symlink(&libraries, &local).map_err(|e| format!("{}: {e}", local.display()))?;
        println!("cargo::rustc-link-search=native={}", local.display());
        if rmw.is_none() && libraries.join("librmw.so").exists() {
            rmw = Some(local);
        }
    }
    // For tests that compile C programs. Only code that uses the variable contains the path.
    println!("cargo::rustc-env=SHOAL_ROS_LIB={}", rmw.unwrap_or_default().display());
    for library in LIBRARIES {
        println!("cargo::rustc-link-lib=dylib={library}");
    }
    // With this soname, the loader reuses a preloaded plugin for programs that link it or load it by name.
    println!("cargo::rustc-cdylib-link-arg=-Wl,-soname,librmw_shoal.so");
    // dlclose() must leave the plugin loaded, because its handlers of SIGBUS and of forks stay installed.
    println!("cargo::rustc-cdylib-link-arg=-Wl,-z,nodelete");
    Ok(())
}
