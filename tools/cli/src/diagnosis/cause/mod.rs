//! The causes for which messages do not arrive. Each cause gives a finding that describes the problem and its fix.
//!
//! - `pair`: the types or QoS profiles of two endpoints do not match
//! - `alike`: names that a user may have mixed up
//! - `absent`: the other side of a topic or service is missing
//! - `ended`: nodes that have ended
//! - `apart`: nodes of other users, services, domains and middlewares, which this shell does not see
//! - `network`: other computers need a bridge
//! - `removed`: somebody has removed files of a domain
//! - `bridge`: a bridge blocks or renames the topic
//! - `bridge_report`: a bridge cannot carry the topic, or has lost messages
//! - `quiet`, `delivery`, `calls`: explain the state of a publisher, a reader and a client
//! - `busy`: the work that holds up a thread
//! - `losses`: where messages were lost
//! - `upstream`: the inputs of a node that sends nothing
//! - `lifecycle`: a lifecycle node is not active
//! - `action`: the other four parts of an action
//! - `clock`: messages have a wrong time stamp
//! - `rivals`: two nodes have one name, offer one service, or publish the simulated time
//! - `tf`: transforms arrive, and do not form one tree
//! - `process`: how findings name a process
//! - `replay`: a player, a lock-step run or a missing `/clock` keeps nodes from working
//! - `logging`: a node floods `/rosout`
//! - `version`: nodes that run on another version of the plugin
//! - `topic`: the endpoints of one topic or service
//! - `survey`: collects the findings for one topic or service, and for a whole domain

pub mod absent;
pub mod action;
pub mod bridge;
pub mod busy;
pub mod calls;
pub mod clock;
pub mod delivery;
pub mod duplicates;
pub mod ended;
pub mod isolation;
pub mod logging;
pub mod network;
pub mod node_state;
pub mod pair;
pub mod quiet;
pub mod removed;
pub mod replay;
pub mod similar_names;
pub mod survey;
pub mod tf;
pub mod topic;
pub mod upstream;
pub mod version;

use super::finding::Cause;
