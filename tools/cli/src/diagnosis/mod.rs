//! Finds out what runs in a domain and what is wrong with it, for the commands to print.
//!
//! Start at `finding`, the result of every check. `observe` reads the facts from outside the domain, and `stages`
//! derives the state of each endpoint from them. `cause` explains those states in findings, and `answer` combines the
//! findings for one name into a verdict. `traffic` has the numbers for `top` and `graph`.

pub mod answer;
pub mod cause;
pub mod copies;
pub mod finding;
pub mod latency;
pub mod names;
pub mod observe;
pub mod role;
pub mod space;
pub mod stages;
pub mod tf_lookup;
pub mod tf_tree;
pub mod timing;
pub mod traffic;
