//! Prints the warnings of the middleware, which a ROS node would log: for example, that the domain's files were removed.

use crate::format::plain_lines;
use crate::status_line::StatusLine;

struct Warnings;

impl log::Log for Warnings {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target().starts_with("shoal")
    }

    fn log(&self, record: &log::Record<'_>) {
        if self.enabled(record.metadata()) {
            StatusLine::new().print(&format!("warning: {}", plain_lines(&record.args().to_string())));
        }
    }

    fn flush(&self) {}
}

/// From now on the warnings go to stderr.
pub fn show() {
    if log::set_logger(&Warnings).is_ok() {
        log::set_max_level(log::LevelFilter::Warn);
    }
}
