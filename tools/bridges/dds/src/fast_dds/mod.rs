//! A safe interface to the installed `rmw_fastrtps_cpp`. All unsafe code of the bridge is in this folder.
//!
//! - `interposition`: all that replaces a function, or depends on a private layout
//! - `watchdog`: ends the worker if Fast DDS is stuck
//! - `plugin`: loads the plugin, and reports its errors
//! - `interfaces`: the network addresses that Fast DDS can use
//! - `qos`: converts QoS profiles
//! - `participant`: a DDS participant, its nodes, and its view of the graph
//! - `native`: the few calls of Fast DDS's own API
//! - `own`: recognizes the participants of this process
//! - `listener`: takes messages in the threads of Fast DDS
//! - `topics`, `services`: the endpoints
#![allow(unsafe_code)]

mod interfaces;
mod interposition;
mod listener;
mod native;
mod own;
mod participant;
mod plugin;
mod qos;
mod services;
mod topics;
mod watchdog;

#[allow(dead_code, missing_docs, non_camel_case_types, non_upper_case_globals, unsafe_op_in_unsafe_fn)]
#[allow(clippy::all, clippy::undocumented_unsafe_blocks)]
mod sys {
    include!(concat!(env!("OUT_DIR"), "/rmw.rs"));
}

pub(crate) use interfaces::{interfaces, Interfaces};
pub(crate) use interposition::sockets::{add_announcer, clear_suspects, suspects, Silence, ACKNOWLEDGEMENTS};
pub(crate) use interposition::type_support::{announce_for_humble, announces_for_humble, supports_keys};
pub(crate) use native::set_writer_defaults;
pub(crate) use own::{add_own, is_own};
pub(crate) use participant::{DdsNode, Discovered, GraphWatcher, Participant, ParticipantFactory};
pub(crate) use plugin::{prepare_environment, Plugin};
pub(crate) use services::{DdsClient, DdsService};
pub(crate) use topics::{DdsReader, DdsWriter};
