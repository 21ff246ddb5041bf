//! How a waiting thread learns of new samples (`unread_marks`), and whether it polls before it sleeps (start with
//! `adaptive_spin`). The wait itself is in the layer `waiting`.

pub(crate) mod adaptive_spin;
mod poll_budget;
pub(crate) mod unread_marks;
