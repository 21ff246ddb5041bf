//! Publishes samples until shared memory is full, and keeps them.

use super::channel::TextSender;
use super::input::Input;
use crate::note::RecordWriter;
use crate::problem::Result;
use shoal_bench::rmw_api::{Message, MessageType, Profile, Publisher, Session};

/// The size of a sample in bytes.
const SIZE: usize = 1 << 20;

pub fn run(session: &Session, input: &Input, notes: &mut RecordWriter) -> Result<()> {
    let ty = MessageType::load("std_msgs", "String")?;
    // Only a KEEP_ALL history never gives way.
    let publisher = Publisher::new(session, "/glutton", ty, Profile { keep_all: true, ..Profile::latched(1) })?;
    let mut writer = TextSender::new("/glutton", Message::new(ty)?);
    while writer.send(SIZE, notes, |message| publisher.publish(message)) {}
    while !input.has_ended() {
        session.wait(&[], &[], &[], None)?;
    }
    Ok(())
}
