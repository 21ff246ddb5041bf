//! Calls the middleware for the processes of a storm. Each failure counts as a fault.

use super::board::{Board, Fault, ITEMS};
use crate::payload::{Mark, Message};
use shoal_rmw::{
    Client, Context, ContextOptions, Durability, ErrorKind, Node, Outcome, Publisher, Qos, Service, ServiceInfo,
    Subscription, SubscriptionOptions, Waitable, wait,
};
use shoal_test_fixtures::queues::keep_all;
use shoal_test_fixtures::{bytes, bytes_type};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The domain of all processes, except the victims that use a domain of their own.
pub const DOMAIN: usize = 80;

/// How long a process waits for a message before this counts as a hang.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// The topics of the talker, with their profiles.
pub fn streams() -> [(&'static str, Qos); super::board::STREAMS] {
    let flow = Qos { depth: 64, ..Qos::default() };
    [
        ("/flow", flow),
        ("/latched", Qos { depth: 64, durability: Durability::TransientLocal, ..Qos::default() }),
        ("/large", flow),
        ("/all", keep_all()),
    ]
}

/// A profile whose history has room for the samples of all victims.
pub fn deep() -> Qos {
    Qos { depth: 16_384, ..Qos::default() }
}

/// Like [`deep`], and TRANSIENT_LOCAL, so that late joiners get the history.
pub fn deep_latched() -> Qos {
    Qos { durability: Durability::TransientLocal, ..deep() }
}

/// Joins a domain.
pub fn join(domain: usize) -> shoal_rmw::Result<Arc<Context>> {
    Context::new(ContextOptions::new(domain))
}

/// Makes the calls of one process and reports its faults under its name.
#[derive(Clone, Copy)]
pub struct Talker {
    pub board: &'static Board,
    pub name: &'static str,
}

impl Talker {
    /// Creates a context, and a node with the name of the process.
    pub fn start(&self) -> (Arc<Context>, Arc<Node>) {
        let context = self.ok("join", join(DOMAIN));
        let node = self.ok("create a node", Node::new(&context, self.name, "/"));
        (context, node)
    }

    /// Returns the value. On an error, reports a fault and ends the process.
    pub fn ok<T>(&self, what: &str, result: shoal_rmw::Result<T>) -> T {
        result.unwrap_or_else(|error| {
            self.board.fault(Fault::Failed, format_args!("{}: cannot {what}: {error}", self.name));
            crate::process::exit_now(crate::process::PANICKED)
        })
    }

    pub fn publisher(&self, node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Publisher> {
        self.ok("create a publisher", Publisher::new(node, topic, bytes_type(), qos))
    }

    pub fn subscription(&self, node: &Arc<Node>, topic: &str, qos: Qos) -> Arc<Subscription> {
        let options = SubscriptionOptions::default();
        self.ok("create a subscription", Subscription::new(node, topic, bytes_type(), qos, options))
    }

    pub fn service(&self, node: &Arc<Node>, name: &str) -> Arc<Service> {
        self.ok("create a service", Service::new(node, name, bytes_type(), Qos::default()))
    }

    pub fn client(&self, node: &Arc<Node>, name: &str) -> Arc<Client> {
        self.ok("create a client", Client::new(node, name, bytes_type(), Qos::default()))
    }

    /// Publishes a message. Repeats this for as long as reliable KEEP_ALL readers are too far behind.
    pub fn send(&self, publisher: &Publisher, mark: Mark, len: usize) {
        let message = Message::new(mark, len);
        loop {
            match publisher.publish(&message) {
                Err(error) if error.kind() == ErrorKind::Timeout => {}
                other => {
                    self.ok("publish", other);
                    return;
                }
            }
        }
    }

    /// Takes a message and checks its bytes.
    pub fn take(&self, subscription: &Subscription) -> Option<Mark> {
        let mut body = Vec::new();
        let taken = subscription.take(&mut |incoming| {
            body = bytes(incoming);
            Ok(())
        });
        self.ok("take", taken).and_then(|_| self.mark(&body))
    }

    /// Claims an item of the survivors' queue and acknowledges it. Returns false if there was none.
    pub fn work(&self, worker: &Subscription) -> bool {
        let mut body = Vec::new();
        let claimed = worker.work_queue().claim(&mut |incoming| {
            body = bytes(incoming);
            Ok(())
        });
        let Some((_, item)) = self.ok("claim", claimed) else { return false };
        let number = item.sequence;
        if self.mark(&body).is_some_and(|mark| mark.number != number) {
            self.board.fault(Fault::Corrupt, format_args!("{}: item {number} has a wrong number", self.name));
        }
        let place = &self.board.items[number as usize % ITEMS];
        place.claimed.fetch_max(number, Ordering::AcqRel);
        if self.ok("acknowledge", worker.work_queue().acknowledge(&item))
            && place.acked.fetch_max(number, Ordering::AcqRel) == number
        {
            self.board.fault(Fault::Doubled, format_args!("item {number} was acknowledged twice"));
        }
        true
    }

    pub fn take_request(&self, service: &Service) -> Option<(Mark, ServiceInfo)> {
        let mut body = Vec::new();
        let taken = service.take(&mut |incoming| {
            body = bytes(incoming);
            Ok(())
        });
        let info = self.ok("take a request", taken)?;
        self.mark(&body).map(|mark| (mark, info))
    }

    pub fn take_response(&self, client: &Client) -> Option<(Mark, ServiceInfo)> {
        let mut body = Vec::new();
        let taken = client.take(&mut |incoming| {
            body = bytes(incoming);
            Ok(())
        });
        let info = self.ok("take a response", taken)?;
        self.mark(&body).map(|mark| (mark, info))
    }

    /// Checks each byte of a message and returns its mark.
    pub fn mark(&self, body: &[u8]) -> Option<Mark> {
        Mark::of(body).inspect_err(|what| self.board.fault(Fault::Corrupt, format_args!("{}: {what}", self.name))).ok()
    }

    /// Waits, and returns whether something is ready.
    pub fn wait(&self, context: &Arc<Context>, items: &[Waitable<'_>], timeout: Duration) -> bool {
        let mut ready = vec![false; items.len()];
        self.ok("wait", wait(context, items, &mut ready, Some(timeout))) == Outcome::Ready
    }
}
