//! The functions of the RMW API, called as C calls them.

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
