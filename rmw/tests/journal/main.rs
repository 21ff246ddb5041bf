//! Journaled topics: what subscriptions get after their publishers have died, from real files. The program has a
//! `SHOAL_CONFIG` of its own.

mod disk;
mod history;
mod kills;
mod notices;
mod profiles;
mod samples;
mod successors;

use shoal_test_fixtures as common;
