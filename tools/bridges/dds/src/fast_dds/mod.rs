//! A safe interface to the installed `rmw_fastrtps_cpp`. All unsafe code of the bridge is in this folder.
//!
//! Start with [`plugin`], which loads the library. A [`participant`] creates nodes. Their endpoints are in
//! [`topic_writer`], [`topic_reader`] and [`services`]. The code that depends on the internals of Fast DDS is in
//! [`interposition`].
#![allow(unsafe_code)]

mod interposition;
mod listener;
mod native;
mod participant;
mod plugin;
mod qos;
mod services;
mod topic_reader;
mod topic_writer;
mod watchdog;

#[allow(dead_code, missing_docs, non_camel_case_types, non_upper_case_globals, unsafe_op_in_unsafe_fn)]
#[allow(clippy::all, clippy::undocumented_unsafe_blocks)]
mod sys {
    include!(concat!(env!("OUT_DIR"), "/rmw.rs"));
}

pub(crate) use interposition::sockets::{ACKNOWLEDGEMENTS, Mute, with_queues};
pub(crate) use interposition::type_support::{announce_for_humble, announces_for_humble, supports_keys};
pub(crate) use native::{Interfaces, interfaces, set_writer_defaults};
pub(crate) use participant::{DdsNode, Discovered, GraphWatcher, Participant, ParticipantFactory, add_own, is_own};
pub(crate) use plugin::{Plugin, prepare_environment};
pub(crate) use services::{DdsClient, DdsService};
pub(crate) use topic_reader::DdsReader;
pub(crate) use topic_writer::DdsWriter;
