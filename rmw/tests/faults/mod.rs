//! Faults: processes are killed, files are damaged and limits are reached, and the others go on.

mod damaged_files;
mod full_file_system;
mod killed_lender;
mod killed_publisher;
mod locked_memory;
mod open_files;
