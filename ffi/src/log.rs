//! Warnings and information that no return code can carry. They go to the ROS logger `rmw_shoal`, whose level
//! `rmw_set_log_severity` sets.

use std::ffi::{CString, c_int};

use crate::sys;

struct RosLogger;

impl ::log::Log for RosLogger {
    fn enabled(&self, _: &::log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &::log::Record<'_>) {
        let is_info = record.level() == ::log::Level::Info;
        let severity = if is_info { sys::RCUTILS_LOG_SEVERITY_INFO } else { sys::RCUTILS_LOG_SEVERITY_WARN };
        write(severity as c_int, &record.args().to_string());
    }

    fn flush(&self) {}
}

/// Sends the log messages of the other crates to the log of ROS. Does nothing if the process has another logger.
pub fn install_logger() {
    if ::log::set_logger(&RosLogger).is_ok() {
        ::log::set_max_level(::log::LevelFilter::Info);
    }
}

pub fn warn(text: &str) {
    write(sys::RCUTILS_LOG_SEVERITY_WARN as c_int, text);
}

fn write(severity: c_int, text: &str) {
    let text = CString::new(text.replace('\0', " ")).unwrap_or_default();
    // SAFETY: the location may be NULL, the strings outlive the call, and the format takes the one string that follows
    // it.
    unsafe {
        sys::rcutils_log(std::ptr::null(), severity, c"rmw_shoal".as_ptr(), c"%s".as_ptr(), text.as_ptr());
    }
}
