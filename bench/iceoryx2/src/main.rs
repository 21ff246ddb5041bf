//! One process of a headline row of `cargo xtask bench`, on iceoryx2's own API. Its only argument is its task as JSON.

// The shared loops import `clock` and `percentile` from this crate name. A real dependency would put the workspace's
// version into this package's Cargo.lock, which each release would then have to update.
extern crate self as shoal_bench_harness;

#[allow(dead_code)]
#[path = "../../harness/src/clock.rs"]
mod clock;
#[path = "../../src/bin/compare/headline/harness.rs"]
mod harness;
#[allow(dead_code)]
#[path = "../../harness/src/percentile.rs"]
mod percentile;
#[path = "../../src/bin/compare/headline/tail.rs"]
mod tail;

use std::os::unix::ffi::OsStrExt;

use iceoryx2::port::{listener::Listener, notifier::Notifier, publisher::Publisher, subscriber::Subscriber};
use iceoryx2::prelude::*;
use iceoryx2::service::port_factory::{event, publish_subscribe};

use harness::{DEPTH, Receiver, Result, Sender, Task, Traffic, Transport, read_stamp, write_stamp};

/// The variant for one thread, which takes no locks.
type Ipc = ipc::Service;

fn main() -> Result<()> {
    let task: Task = serde_json::from_str(&std::env::args().nth(1).ok_or("start this with `cargo xtask bench`")?)?;
    set_log_level(LogLevel::Error);
    // With its own folder and prefix, a run meets no other user of iceoryx2.
    let mut config = Config::default();
    config.global.set_root_path(&Path::new(task.folder.as_os_str().as_bytes())?);
    config.global.prefix = FileName::new(task.folder.file_name().unwrap_or_default().as_bytes())?;
    let connect = |_topic| {
        let node = NodeBuilder::new().config(&config).signal_handling_mode(SignalHandlingMode::Disabled).create()?;
        Ok(Iceoryx2 { node, traffic: task.traffic })
    };
    tail::run(&task, connect)
}

struct Iceoryx2 {
    node: Node<Ipc>,
    traffic: Traffic,
}

struct Endpoint<Port, Event> {
    port: Port,
    /// `None` if the receiver polls.
    event: Option<Event>,
    /// The private copy of the message; `None` if messages are loaned.
    message: Option<Vec<u8>>,
    size: usize,
}

impl Iceoryx2 {
    fn topic(&self, name: &str) -> Result<publish_subscribe::PortFactory<Ipc, [u8], ()>> {
        let builder = self.node.service_builder(&name.try_into()?).publish_subscribe::<[u8]>();
        let builder = builder.max_publishers(1).max_subscribers(self.traffic.subscribers);
        Ok(builder.history_size(0).subscriber_max_buffer_size(DEPTH).enable_safe_overflow(true).open_or_create()?)
    }

    fn event(&self, name: &str) -> Result<Option<event::PortFactory<Ipc>>> {
        if self.traffic.rate.is_none() {
            return Ok(None);
        }
        let builder = self.node.service_builder(&name.try_into()?).event();
        let builder = builder.max_notifiers(1).max_listeners(self.traffic.subscribers);
        Ok(Some(builder.event_id_max_value(1).open_or_create()?))
    }

    fn endpoint<Port, Event>(&self, port: Port, event: Option<Event>) -> Endpoint<Port, Event> {
        let Traffic { size, loaned, .. } = self.traffic;
        Endpoint { port, event, message: (!loaned).then(|| vec![1; size]), size }
    }
}

impl Transport for Iceoryx2 {
    fn sender(&self, topic: &str) -> Result<impl Sender> {
        let publisher = self.topic(topic)?.publisher_builder().initial_max_slice_len(self.traffic.size).create()?;
        let notifier = self.event(topic)?.map(|event| event.notifier_builder().create()).transpose()?;
        Ok(self.endpoint(publisher, notifier))
    }

    fn receiver(&self, topic: &str) -> Result<impl Receiver> {
        let subscriber = self.topic(topic)?.subscriber_builder().create()?;
        let listener = self.event(topic)?.map(|event| event.listener_builder().create()).transpose()?;
        Ok(self.endpoint(subscriber, listener))
    }
}

impl Sender for Endpoint<Publisher<Ipc, [u8], ()>, Notifier<Ipc>> {
    /// The first send connects to all subscribers that exist.
    fn is_matched(&self) -> Result<bool> {
        Ok(true)
    }

    fn send(&mut self, stamp: u64) -> Result<()> {
        let mut sample = self.port.loan_slice_uninit(self.size)?;
        if let Some(message) = &mut self.message {
            write_stamp(message, stamp);
            sample.write_from_slice(message).send()?;
        } else {
            sample.payload_mut()[..8].copy_from_slice(&stamp.to_ne_bytes().map(std::mem::MaybeUninit::new));
            // SAFETY: the other bytes are shared memory, which the kernel has initialised.
            unsafe { sample.assume_init() }.send()?;
        }
        if let Some(notifier) = &self.event {
            notifier.notify()?;
        }
        Ok(())
    }
}

impl Receiver for Endpoint<Subscriber<Ipc, [u8], ()>, Listener<Ipc>> {
    fn is_matched(&self) -> Result<bool> {
        Ok(true)
    }

    fn receive(&mut self) -> Result<u64> {
        loop {
            if let Some(sample) = self.port.receive()? {
                let Some(message) = &mut self.message else { return read_stamp(&sample) };
                message.copy_from_slice(&sample);
                return read_stamp(message);
            }
            if let Some(listener) = &self.event {
                listener.blocking_wait(|_| ())?;
            }
        }
    }
}
