//! The loop of a running node: it waits, takes messages, answers requests, publishes at its rate and follows commands.

use super::entities::Entities;
use super::report::{Counts, Events, Latencies, reply, stamped};
use super::workload::Options;
use crate::rmw_api::{Client, Error, Message, Ready, Result, Session};
use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::{Duration, Instant};

pub struct Node<'a> {
    options: &'a Options,
    session: &'a Session,
    entities: &'a Entities<'a>,
    message: Message,
    events: Events,
    latencies: Latencies,
    counts: Counts,
    /// The time between two publications, and the time of the next one.
    period: Option<(Duration, Instant)>,
    /// The service call that waits for its response, if there is one.
    calls: Vec<Client<'a>>,
}

impl<'a> Node<'a> {
    pub fn new(options: &'a Options, session: &'a Session, entities: &'a Entities<'a>) -> Result<Node<'a>> {
        Ok(Node {
            options,
            session,
            entities,
            message: Message::new(entities.ty)?,
            events: Events::new(entities, options.index)?,
            latencies: Latencies::default(),
            counts: Counts::default(),
            period: None,
            calls: Vec::new(),
        })
    }

    /// Runs until the node has to end.
    pub fn run(mut self, commands: &Receiver<String>) -> Result<()> {
        for _ in 0..self.options.events {
            self.events.publish(self.entities, &mut self.counts);
        }
        if self.options.workload.publishes_at_start() {
            self.publish();
        }
        reply(self.options.index, "up");
        let subscriptions = self.entities.subscriptions();
        loop {
            loop {
                match commands.try_recv() {
                    Ok(command) if command == "end" => return Ok(()),
                    Ok(command) => self.execute(&command)?,
                    Err(TryRecvError::Empty) => break,
                    Err(TryRecvError::Disconnected) => return Ok(()),
                }
            }
            let now = Instant::now();
            let timeout = self.period.map(|(_, due)| due.saturating_duration_since(now));
            let ready = self.session.wait(&subscriptions, &self.entities.standard.services, &self.calls, timeout)?;
            if ready.subscriptions.first() == Some(&true) {
                self.events.take(self.entities)?;
            }
            self.take()?;
            self.serve(&ready)?;
            self.take_response()?;
            self.publish_if_due();
        }
    }

    fn execute(&mut self, command: &str) -> Result<()> {
        let bad = || Error::Argument(format!("what is '{command}'?"));
        match command.split_once(' ').unwrap_or((command, "")) {
            ("matched?", _) => {
                let answer = if self.is_matched()? { "matched yes" } else { "matched no" };
                reply(self.options.index, answer);
            }
            ("run", hz) => {
                let period = Duration::from_secs_f64(1.0 / hz.parse::<f64>().map_err(|_| bad())?);
                // Nodes publish at different moments, like nodes that were started by hand.
                let offset = period.mul_f64(self.options.index as f64 / self.options.nodes as f64);
                self.period = self.options.workload.repeats().then(|| (period, Instant::now() + offset));
            }
            ("stop", _) => self.period = None,
            ("call", stride) => self.call(stride.parse().map_err(|_| bad())?)?,
            ("events?", _) => {
                self.events.take(self.entities)?;
                self.events.report(self.options.index);
            }
            ("report", _) => self.report()?,
            _ => return Err(bad()),
        }
        Ok(())
    }

    /// Whether all peers match. If each node publishes as it starts, their messages must have arrived, too.
    fn is_matched(&mut self) -> Result<bool> {
        self.take()?;
        let Options { workload, index, nodes, .. } = *self.options;
        let first_messages =
            workload.read(index, nodes).filter(|_| workload.publishes_at_start()).map_or(0, |topic| topic.peers);
        Ok(self.counts.received >= first_messages as u64 && self.entities.are_matched(self.options)?)
    }

    fn publish_if_due(&mut self) {
        let Some((period, due)) = self.period else { return };
        if due <= Instant::now() {
            self.period = Some((period, due + period));
            self.publish();
        }
    }

    fn publish(&mut self) {
        self.message.set_text(&stamped(self.options.workload.size(self.options.index)));
        match self.entities.publisher.publish(&self.message) {
            Ok(()) => self.counts.sent += 1,
            Err(_) => self.counts.errors += 1,
        }
    }

    fn take(&mut self) -> Result<()> {
        if let Some(logs) = &self.entities.logs {
            let mut log = Message::new(self.entities.standard.log_type)?;
            while logs.take(&mut log)? {}
        }
        let Some(subscription) = &self.entities.subscription else { return Ok(()) };
        while subscription.take(&mut self.message)? {
            self.counts.received += 1;
            self.latencies.record(self.message.text());
        }
        Ok(())
    }

    fn serve(&mut self, ready: &Ready) -> Result<()> {
        let waiting = ready.services.iter().enumerate().filter(|(_, ready)| **ready);
        for (i, _) in waiting {
            let (mut request, response) = Message::of_service(self.entities.standard.service_types[i])?;
            while self.entities.standard.services[i].serve(&mut request, &response)? {}
        }
        Ok(())
    }

    /// Calls a service of another node. `take_response` reports the result later. If there is no server, this function
    /// reports the failure at once.
    fn call(&mut self, stride: usize) -> Result<()> {
        let of = (self.options.index + stride) % self.options.nodes;
        let (client, ty) = self.entities.client(self.session, of)?;
        if !client.is_served()? {
            reply(self.options.index, "called no");
            return Ok(());
        }
        client.send(&Message::of_service(ty)?.0)?;
        self.calls = vec![client];
        Ok(())
    }

    fn take_response(&mut self) -> Result<()> {
        let Some(client) = self.calls.first() else { return Ok(()) };
        if client.take(&mut Message::of_service(self.entities.standard.service_types[0])?.1)? {
            self.calls.clear();
            reply(self.options.index, "called yes");
        }
        Ok(())
    }

    fn report(&mut self) -> Result<()> {
        self.take()?;
        let path = &self.options.latencies;
        self.latencies.write(path).map_err(|e| Error::Argument(format!("{}: {e}", path.display())))?;
        let Counts { sent, received, errors } = self.counts;
        reply(self.options.index, &format!("report {sent} {received} {errors}"));
        Ok(())
    }
}
