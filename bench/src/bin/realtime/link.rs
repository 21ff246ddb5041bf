//! The three round trips of a cycle through an RMW.

use std::time::Duration;

use anyhow::Result;
use shoal_bench::rmw_api::{
    Client, Guard, Message, MessageType, Profile, Publisher, Service, ServiceType, Session, Subscription,
};

/// How long a thread waits for the other side of a round trip.
pub const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);

/// The topic on which the controller publishes.
pub const COMMAND: &str = "/command";

/// The topic on which the plant answers.
pub const STATE: &str = "/state";

const SERVICE: &str = "/mode";

/// The default QoS of ROS 2.
pub fn default_qos() -> Profile {
    Profile::last(10)
}

/// The type of commands and states, which has 8 bytes.
pub fn small() -> Result<MessageType> {
    Ok(MessageType::load("std_msgs", "Int64")?)
}

fn service_type() -> Result<ServiceType> {
    Ok(ServiceType::load("std_srvs", "SetBool")?)
}

/// The side that starts each round trip.
pub struct Controller<'s> {
    session: &'s Session,
    /// Waits for the worker. Cyclone DDS rebuilds a wait set whenever the list of its entities changes.
    guarded: &'s Session,
    command: Publisher<'s>,
    state: Subscription<'s>,
    clients: [Client<'s>; 1],
    worker: Guard,
    message: Message,
    call: (Message, Message),
}

impl<'s> Controller<'s> {
    pub fn new(session: &'s Session, guarded: &'s Session, worker: Guard) -> Result<Controller<'s>> {
        Ok(Controller {
            session,
            guarded,
            command: Publisher::new(session, COMMAND, small()?, default_qos())?,
            state: Subscription::new(session, STATE, small()?, default_qos())?,
            clients: [Client::new(session, SERVICE, service_type()?, default_qos())?],
            worker,
            message: Message::new(small()?)?,
            call: Message::of_service(service_type()?)?,
        })
    }

    /// Runs one cycle. Returns false if an answer did not arrive in time.
    pub fn cycle(&mut self) -> Result<bool> {
        self.command.publish(&self.message)?;
        let has_state = self.answer(|own| Ok(own.state.take(&mut own.message)?))?;
        self.clients[0].send(&self.call.0)?;
        let has_response = self.answer(|own| Ok(own.clients[0].take(&mut own.call.1)?))?;
        self.worker.trigger();
        Ok(self.guarded.wait(&[], &[], &[], Some(ANSWER_TIMEOUT))?.any && has_state && has_response)
    }

    /// Waits, and takes all answers that have arrived. Otherwise, after one late answer, the next answer would seem to
    /// arrive at once.
    fn answer(&mut self, take: fn(&mut Self) -> Result<bool>) -> Result<bool> {
        let end = std::time::Instant::now() + ANSWER_TIMEOUT;
        while self.session.wait(&[&self.state], &[], &self.clients, Some(ANSWER_TIMEOUT))?.any {
            if take(self)? {
                while take(self)? {}
                return Ok(true);
            }
            // A late answer of the other round trip has ended the wait. Discard that answer.
            self.state.take(&mut self.message)?;
            self.clients[0].take(&mut self.call.1)?;
            if std::time::Instant::now() > end {
                break;
            }
        }
        Ok(false)
    }
}

/// The side that answers commands and requests.
pub struct Plant<'s> {
    session: &'s Session,
    command: Subscription<'s>,
    state: Publisher<'s>,
    services: [Service<'s>; 1],
    message: Message,
    call: (Message, Message),
}

impl<'s> Plant<'s> {
    pub fn new(session: &'s Session) -> Result<Plant<'s>> {
        Ok(Plant {
            session,
            command: Subscription::new(session, COMMAND, small()?, default_qos())?,
            state: Publisher::new(session, STATE, small()?, default_qos())?,
            services: [Service::new(session, SERVICE, service_type()?, default_qos())?],
            message: Message::new(small()?)?,
            call: Message::of_service(service_type()?)?,
        })
    }

    /// Waits once, and answers the commands and requests that have arrived.
    pub fn answer(&mut self) -> Result<()> {
        let ready = self.session.wait(&[&self.command], &self.services, &[], Some(ANSWER_TIMEOUT))?;
        if ready.subscriptions[0] && self.command.take(&mut self.message)? {
            self.state.publish(&self.message)?;
        }
        if ready.services[0] {
            self.services[0].serve(&mut self.call.0, &self.call.1)?;
        }
        Ok(())
    }
}

/// Waits once for the worker's guard condition, and triggers the controller's.
pub fn answer_trigger(session: &Session, controller: Guard) -> Result<()> {
    if session.wait(&[], &[], &[], Some(ANSWER_TIMEOUT))?.any {
        controller.trigger();
    }
    Ok(())
}
