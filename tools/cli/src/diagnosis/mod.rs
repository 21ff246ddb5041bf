//! Finds out what runs in a domain and what is wrong with it, for the commands to print.
//!
//! - `observe`: the facts, read from outside the domain
//! - `timing`: where the threads of a process spend their time
//! - `stages`: the numbers of each stage of a message or call, and the state that follows from them
//! - `latency`, `frames`: the way of a topic's data through the nodes, and the tree of tf
//! - `finding`, `kind`: a problem with its fix, and the kinds of problems
//! - `cause`, `copies`, `space`: explain states and facts in findings
//! - `answer`: the verdict on one topic, service, action or node, from its findings
//! - `role`: which nodes only watch the robot
//! - `traffic`: the traffic of a domain as plain data
//! - `usual`: the topics and services that every node has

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
pub mod tf_tree;
pub mod timing;
pub mod traffic;
