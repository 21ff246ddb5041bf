//! Domains: which processes meet, and what is left of those that leave.

mod graph_queries;
mod leaving;
mod no_discovery;
mod observed;
mod removed_files;
mod shutdown;
mod users;
