//! Sends and reads numbered texts, and records all of them.

use crate::note::{Event, RecordWriter, Span, now};
use crate::problem::Result;
use crate::text::{mark, text};
use shoal_bench::rmw_api::{self, Message, Subscription};
use shoal_tests::payload::Mark;

/// Sends numbered texts.
pub struct TextSender {
    topic: String,
    message: Message,
    sent: u64,
}

impl TextSender {
    pub fn new(topic: impl Into<String>, message: Message) -> TextSender {
        TextSender { topic: topic.into(), message, sent: 0 }
    }

    /// Sends the next text. Returns whether the middleware accepted it.
    pub fn send(
        &mut self,
        size: usize,
        notes: &mut RecordWriter,
        send: impl FnOnce(&Message) -> rmw_api::Result<()>,
    ) -> bool {
        let number = self.sent + 1;
        self.message.set_text(text(Mark { life: notes.life, number }, size).as_bytes());
        let (during, result) = Span::of(|| send(&self.message));
        let topic = self.topic.clone();
        match &result {
            Ok(()) => notes.write(Event::Sent { topic, number, during }),
            Err(why) => notes.write(Event::Refused { topic, at: now(), why: why.to_string() }),
        }
        // Flush the record at once: if this process is killed, the judge still needs the record.
        notes.keep();
        self.sent += u64::from(result.is_ok());
        result.is_ok()
    }
}

/// Reads numbered texts.
pub struct TextReceiver<'a> {
    topic: String,
    pub subscription: &'a Subscription<'a>,
    message: Message,
    /// The last recorded count of the "message lost" event.
    lost: u64,
}

impl<'a> TextReceiver<'a> {
    pub fn new(topic: impl Into<String>, subscription: &'a Subscription<'a>, message: Message) -> TextReceiver<'a> {
        TextReceiver { topic: topic.into(), subscription, message, lost: 0 }
    }

    pub fn take_all(&mut self, notes: &mut RecordWriter) -> Result<()> {
        while self.subscription.take(&mut self.message)? {
            // The count comes first, so that a kill cannot leave a gap without it.
            self.record_losses(notes)?;
            got(&self.topic, &mut self.message, notes);
        }
        self.record_losses(notes)
    }

    fn record_losses(&mut self, notes: &mut RecordWriter) -> Result<()> {
        let total = self.subscription.lost()? as u64;
        if total != self.lost {
            self.lost = total;
            notes.write(Event::Lost { topic: self.topic.clone(), total });
        }
        Ok(())
    }
}

/// Records a received text. Returns the process that sent it.
pub fn got(topic: &str, message: &mut Message, notes: &mut RecordWriter) -> Option<u64> {
    let (topic, found) = (topic.to_owned(), mark(message.text()));
    notes.write(match found {
        Some(Mark { life, number }) => Event::Got { topic, from: life, number },
        None => Event::Torn { topic, text: String::from_utf8_lossy(message.text()).chars().take(80).collect() },
    });
    found.map(|mark| mark.life)
}
