//! Runs `shoal record` beside publishers of this process, reads what it wrote with the crate `mcap`, and plays it with
//! `shoal play`.

mod accounting;
mod bag;
mod black_box;
mod black_box_memory;
mod black_box_past;
mod command_line;
mod copies;
mod describing;
mod edited;
mod ending;
mod filtered;
mod flushing;
mod following;
mod gaps;
mod joining;
mod journals;
mod late_joiners;
mod limits;
mod names;
mod opening;
mod options;
mod overrides;
mod passive;
mod pausing;
mod playing;
mod repairing;
mod robot;
mod services;
mod short_memory;
mod splits;
mod stepping;
mod versions;
mod waiting;
mod work;
mod written;
