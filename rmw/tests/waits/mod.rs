//! Waiting: nobody sleeps through anything that a wait is for, and nothing else ends the wait.

mod events;
mod idle_items;
mod timed_events;
mod two_processes;
mod wake_ups;
