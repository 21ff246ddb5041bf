//! The functions of the RMW API, called as C calls them.
//!
//! The C programs in `tests/c/rmw` test the contract of the RMW headers; add such tests there. The tests here check the
//! rest, such as the texts of errors, races, and what only this plugin promises.

mod boundary;
mod callbacks;
mod events;
mod graph;
mod interrupted;
mod life;
mod loans;
mod read_ahead;
mod shutdown;
mod symbols;
mod talk;
mod trace;
mod unsupported;
mod waits;
