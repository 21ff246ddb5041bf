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
    // The only message of a history never gives way, and may take the reserve.
    let (mut publishers, mut writer) = (Vec::new(), TextSender::new("/glutton", Message::new(ty)?));
    loop {
        let publisher = publishers.push_mut(Publisher::new(session, "/glutton", ty, Profile::latched(1))?);
        if !writer.send(SIZE, notes, |message| publisher.publish(message)) {
            break;
        }
    }
    while !input.has_ended() {
        session.wait(&[], &[], &[], None)?;
    }
    Ok(())
}
