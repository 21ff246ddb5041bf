//! Faults: processes are killed, file systems are full and limits are reached, and the others go on.

mod full_file_system;
mod killed_lender;
mod killed_publisher;
mod locked_memory;
mod open_files;
