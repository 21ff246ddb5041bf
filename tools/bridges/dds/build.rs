//! Generates bindings for the RMW API of the installed ROS 2, and compiles the C++ files.
//!
//! The program links no ROS library. It loads `librmw_fastrtps_cpp.so` when it starts.

#[path = "../../../ffi/ros_install.rs"]
mod ros_install;
// The plugin uses the rest of this file.
#[allow(dead_code)]
#[path = "../../../ffi/ros_layout.rs"]
mod ros_layout;

use std::path::{Path, PathBuf};

const HEADERS: &str = "
#include <rcutils/error_handling.h>
#include <rmw/event.h>
#include <rmw/events_statuses/liveliness_changed.h>
#include <rmw/get_topic_endpoint_info.h>
#include <rmw/get_topic_names_and_types.h>
#include <rmw/rmw.h>
";

/// The functions that the program looks up in the plugin, or in the libraries on which the plugin depends.
const FUNCTIONS: &[&str] = &[
    "rcutils_(get_default_allocator|get_error_string|reset_error)",
    "rmw_(init|init_options_init|get_zero_initialized_context)",
    "rmw_(create|destroy)_(node|publisher|subscription|service|client|wait_set)",
    "rmw_get_default_(publisher|subscription)_options",
    "rmw_(publish|publisher_assert_liveliness|publisher_wait_for_all_acked|take_with_info)",
    "rmw_(send|take)_(request|response)",
    "rmw_(publisher_event_init|event_set_callback)",
    "rmw_(subscription_event_init|take_event|wait|node_get_graph_guard_condition|get_gid_for_publisher)",
    "rmw_(subscription_set_on_new_message|service_set_on_new_request|client_set_on_new_response)_callback",
    "rmw_get_(topic_names_and_types|publishers_info_by_topic|subscriptions_info_by_topic)",
    "rmw_(names_and_types|topic_endpoint_info_array)_fini",
];

/// The end of the mangled name of the function that history.cc replaces.
const REPLACED_FUNCTION: &str =
    "4rtps7History17remove_change_ntsEN9__gnu_cxx17__normal_iteratorIPKPNS1_13CacheChange_tESt6vectorIS6_SaIS6_EEEEb";

/// The mangled name of the function that timestamps.cc replaces, and its parameters in Fast DDS 2 and 3.
const WRITE_FUNCTION: &str = "_ZN8eprosima7fastdds3dds10DataWriter17write_w_timestampE";
const WRITE_PARAMETERS: [&str; 2] =
    ["PvRKNS_8fastrtps4rtps16InstanceHandle_tERKNS4_6Time_tE", "PKvRKNS0_4rtps16InstanceHandle_tERKNS1_6Time_tE"];

fn main() {
    if let Err(message) = run() {
        println!("cargo::error={message}");
        std::process::exit(1);
    }
}

fn run() -> Result<(), String> {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).ok_or("the crate has no workspace")?;
    let includes = ros_install::include_dirs(&ros_install::find_prefixes(workspace)?);
    println!("cargo::rustc-check-cfg=cfg(ros_is_humble)");
    if !includes.iter().any(|dir| dir.join("rmw/discovery_options.h").is_file()) {
        println!("cargo::rustc-cfg=ros_is_humble");
        return Ok(());
    }
    ros_install::select_libclang(workspace);
    generate_bindings(&includes)?;
    compile_cpp(&includes)
}

fn generate_bindings(includes: &[PathBuf]) -> Result<(), String> {
    let out = PathBuf::from(std::env::var_os("OUT_DIR").ok_or("build this crate with cargo")?).join("rmw.rs");
    let bindings = bindgen::Builder::default()
        .header_contents("dds_bridge.h", HEADERS)
        .clang_args(includes.iter().map(|dir| format!("-I{}", dir.display())))
        .clang_args(ros_install::compiler_headers().map(|dir| format!("-isystem{dir}")))
        .allowlist_function(FUNCTIONS.join("|"))
        .allowlist_type("rmw_liveliness_changed_status_t")
        .dynamic_library_name("Functions")
        .dynamic_link_require_all(true)
        .default_enum_style(bindgen::EnumVariation::Consts)
        .prepend_enum_name(false)
        .generate_comments(false)
        .layout_tests(false)
        .derive_default(true)
        .rust_target(bindgen::RustTarget::stable(85, 0).map_err(|reason| reason.to_string())?)
        .generate()
        .map_err(|reason| format!("bindgen failed on the RMW headers: {reason}; see the lines above"))?;
    bindings.write_to_file(&out).map_err(|reason| format!("{}: {reason}", out.display()))
}

fn compile_cpp(includes: &[PathBuf]) -> Result<(), String> {
    let modules = ["src/fast_dds/interposition/type_support", "src/fast_dds/interposition/sockets"];
    for module in modules {
        println!("cargo::rerun-if-changed={module}.rs\ncargo::rerun-if-changed={module}.cc");
        println!("cargo::rerun-if-changed={module}.h");
    }
    let mut build = cxx_build::bridges(modules.map(|module| format!("{module}.rs")));
    // The comment on `remaining_bytes` in type_support.cc explains the flag.
    build.files(modules.map(|module| format!("{module}.cc"))).std("c++17").flag("-fno-access-control");
    for file in ["src/fast_dds/interposition/history.cc", "src/fast_dds/interposition/timestamps.cc"] {
        build.file(file);
        println!("cargo::rerun-if-changed={file}");
    }
    let removals = ["8fastrtps", "7fastdds"].map(|scope| format!("_ZN8eprosima{scope}{REPLACED_FUNCTION}"));
    let writes = WRITE_PARAMETERS.map(|parameters| format!("{WRITE_FUNCTION}{parameters}"));
    for name in removals.into_iter().chain(writes) {
        println!("cargo::rustc-link-arg=-Wl,--undefined={name},--export-dynamic-symbol={name}");
    }
    for flag in ros_layout::include_flags(includes) {
        build.flag(flag);
    }
    build.try_compile("shoal_fast_dds").map_err(|reason| format!("the C++ files in src/fast_dds: {reason}"))
}
