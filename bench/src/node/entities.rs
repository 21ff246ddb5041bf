//! The entities of a node: those of every rclcpp node, and the topics of its workload.

use super::workload::{Options, Topic, Workload};
use crate::rmw_api::{Client, MessageType, Profile, Publisher, Result, Service, ServiceType, Session, Subscription};

/// The services that every rclcpp node has.
const SERVICES: [(&str, &str, &str); 7] = [
    ("get_parameters", "rcl_interfaces", "GetParameters"),
    ("get_parameter_types", "rcl_interfaces", "GetParameterTypes"),
    ("set_parameters", "rcl_interfaces", "SetParameters"),
    ("set_parameters_atomically", "rcl_interfaces", "SetParametersAtomically"),
    ("describe_parameters", "rcl_interfaces", "DescribeParameters"),
    ("list_parameters", "rcl_interfaces", "ListParameters"),
    ("get_type_description", "type_description_interfaces", "GetTypeDescription"),
];

/// The entities that every rclcpp node has.
pub struct StandardEntities<'s> {
    /// The message type of `/rosout`.
    pub log_type: MessageType,
    /// The message type of `/parameter_events`.
    pub event_type: MessageType,
    _log: Publisher<'s>,
    /// Publishes the parameter events of this node.
    pub events_out: Publisher<'s>,
    /// Receives the parameter events of all nodes.
    pub events_in: Subscription<'s>,
    /// The node's parameter services, followed by its type description service.
    pub services: Vec<Service<'s>>,
    /// The requests and responses of the services, in the same order.
    pub service_types: Vec<ServiceType>,
}

impl<'s> StandardEntities<'s> {
    /// Creates the entities for the node with the number `index`.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(session: &'s Session, index: usize) -> Result<StandardEntities<'s>> {
        let log_type = MessageType::load("rcl_interfaces", "Log")?;
        let event_type = MessageType::load("rcl_interfaces", "ParameterEvent")?;
        let types = SERVICES.iter().map(|(_, package, ty)| ServiceType::load(package, ty));
        let service_types = types.collect::<Result<Vec<_>>>()?;
        let service =
            |(i, ty): (usize, &ServiceType)| Service::new(session, &service_name(index, i), *ty, Profile::last(1000));
        Ok(StandardEntities {
            log_type,
            event_type,
            _log: Publisher::new(session, "/rosout", log_type, Profile::latched(1000))?,
            events_out: Publisher::new(session, "/parameter_events", event_type, Profile::last(1000))?,
            events_in: Subscription::new(session, "/parameter_events", event_type, Profile::last(1000))?,
            services: service_types.iter().enumerate().map(service).collect::<Result<_>>()?,
            service_types,
        })
    }
}

/// The name of a service, from the index of its node and the index of the service.
pub fn service_name(node: usize, service: usize) -> String {
    format!("/load/node_{node}/{}", SERVICES[service].0)
}

pub struct Entities<'s> {
    pub ty: MessageType,
    pub standard: StandardEntities<'s>,
    /// The subscription to `/rosout`, which only the first node of a star has.
    pub logs: Option<Subscription<'s>>,
    pub publisher: Publisher<'s>,
    pub subscription: Option<Subscription<'s>>,
}

impl<'s> Entities<'s> {
    pub fn new(session: &'s Session, options: &Options) -> Result<Entities<'s>> {
        let ty = MessageType::load("std_msgs", "String")?;
        let standard = StandardEntities::new(session, options.index)?;
        let out = options.workload.published(options.index, options.nodes);
        let profile = |depth, latched| if latched { Profile::latched(depth) } else { Profile::last(depth) };
        let read = options.workload.read(options.index, options.nodes);
        let subscribe = |topic: Topic| Subscription::new(session, &topic.name, ty, profile(topic.depth, topic.latched));
        let is_hub = options.workload == Workload::Star && options.index == 0;
        let logs = is_hub.then(|| Subscription::new(session, "/rosout", standard.log_type, Profile::latched(1000)));
        Ok(Entities {
            ty,
            standard,
            logs: logs.transpose()?,
            publisher: Publisher::new(session, &out.name, ty, profile(out.depth, out.latched))?,
            subscription: read.map(subscribe).transpose()?,
        })
    }

    /// Creates a client for the first service of another node, and returns it with the type of the service.
    pub fn client(&self, session: &'s Session, of: usize) -> Result<(Client<'s>, ServiceType)> {
        let ty = self.standard.service_types[0];
        Ok((Client::new(session, &service_name(of, 0), ty, Profile::last(1000))?, ty))
    }

    /// The subscriptions to wait for, beginning with the one to parameter events.
    pub fn subscriptions(&self) -> Vec<&Subscription<'s>> {
        [Some(&self.standard.events_in), self.subscription.as_ref(), self.logs.as_ref()].into_iter().flatten().collect()
    }

    /// Whether all peers of this node match.
    pub fn are_matched(&self, options: &Options) -> Result<bool> {
        let (i, n) = (options.index, options.nodes);
        let mut pairs = vec![
            (self.standard.events_out.matched()?, n),
            (self.standard.events_in.matched()?, n),
            (self.publisher.matched()?, options.workload.published(i, n).peers),
        ];
        if let (Some(subscription), Some(topic)) = (&self.subscription, options.workload.read(i, n)) {
            pairs.push((subscription.matched()?, topic.peers));
        }
        Ok(pairs.iter().all(|(found, expected)| found >= expected))
    }
}
