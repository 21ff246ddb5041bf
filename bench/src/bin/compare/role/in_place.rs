//! Roles for zero-copy images, whose pixels stay in the shared memory of their publisher.

use anyhow::Result;
use serde_json::json;
use shoal_bench::rmw_api::{Message, MessageType, Subscription};

use super::common::until;
use super::echo::{Pair, answer_until_stopped};
use crate::control::{Control, send_json};
use crate::job::Job;

/// An image that is sent again and again.
struct Frame {
    message: Message,
    size: usize,
    /// Whether the pixels are written directly in shared memory. Otherwise the publish copies them there, as in most
    /// nodes.
    in_place: bool,
}

impl Frame {
    fn new(job: &Job, pair: &Pair, ty: MessageType) -> Result<Frame> {
        let mut message = Message::new(ty)?;
        if job.in_place {
            pair.out.lend(&mut message, job.size)?;
        } else {
            message.set_bytes(job.size);
        }
        Ok(Frame { message, size: job.size, in_place: job.in_place })
    }

    /// Publishes the image with `number` as its first pixel. Then borrows the memory for the next image, as a camera
    /// driver does.
    fn send(&mut self, pair: &Pair, number: u8) -> Result<()> {
        self.message.bytes()[0] = number;
        pair.out.publish(&self.message)?;
        if self.in_place {
            pair.out.lend(&mut self.message, self.size)?;
        }
        Ok(())
    }
}

/// Takes the next image, and passes its first pixel to `callback`. Releases the image afterwards, as rclcpp does.
fn take(pair: &Pair, message: &mut Message, callback: impl FnOnce(u8) -> Result<bool>) -> Result<bool> {
    let is_done = pair.back.take_in_place(message)? && callback(message.read_bytes()[0])?;
    message.release();
    Ok(is_done)
}

/// Measures round trips.
pub fn ping(job: &Job, control: &Control) -> Result<()> {
    let (session, ty) = (job.session("ping")?, job.payload.load()?);
    let pair = Pair::new(job, &session, ty, ["/there", "/back"])?;
    let (mut frame, mut answer, mut number) = (Frame::new(job, &pair, ty)?, Message::new(ty)?, 0u8);
    pair.measure(job, control, || {
        number = number.wrapping_add(1);
        frame.send(&pair, number)?;
        Ok(pair.wait_for_answer()? && take(&pair, &mut answer, |first| Ok(first == number))?)
    })
}

/// Sends an image back for each one that comes.
pub fn pong(job: &Job, control: &Control) -> Result<()> {
    let (session, ty) = (job.session("pong")?, job.payload.load()?);
    let pair = Pair::new(job, &session, ty, ["/back", "/there"])?;
    let (mut frame, mut asked) = (Frame::new(job, &pair, ty)?, Message::new(ty)?);
    let trip =
        || Ok(pair.wait_for_message()? && take(&pair, &mut asked, |first| frame.send(&pair, first).map(|()| true))?);
    answer_until_stopped(trip, control)
}

/// Takes one message, reads all its bytes, and holds the message until the process has to stop.
pub fn holder(job: &Job, control: &Control) -> Result<()> {
    let (session, ty) = (job.session(&format!("holder{}", job.index))?, job.payload.load()?);
    let subscription = Subscription::new(&session, "/stream", ty, job.profile())?;
    let mut message = Message::new(ty)?;
    control.ready()?;
    until("a message arrives", || {
        if job.in_place { Ok(subscription.take_in_place(&mut message)?) } else { Ok(subscription.take(&mut message)?) }
    })?;
    send_json(&json!({ "sum": message.read_bytes().iter().map(|byte| u64::from(*byte)).sum::<u64>() }))?;
    control.wait_for_stop();
    Ok(())
}
