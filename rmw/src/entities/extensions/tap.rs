//! The methods of nodes and subscriptions that only a *tap* needs. A tap is how a recorder or viewer reads every
//! publisher of a topic from its first message, whatever QoS the publisher offers. `shoal-client` implements it.

use std::sync::Arc;

use shoal_registry::{FOLLOWERS, Kind, Qos, SlotId, TypeHash};

use crate::entities::endpoint::{EndpointSpec, register};
use crate::entities::node::Node;
use crate::entities::subscription::{Subscription, SubscriptionOptions};
use crate::reading::data_reader::extensions::Origin;
use crate::reading::data_reader::setup::TapScope;
use crate::values::error::Result;
use crate::values::messages::{MessageInfo, TypeInfo};
use crate::values::options::Start;

impl Node {
    /// Claims the hidden slot of a [follower](shoal_registry::follower_slot). The caller has to withdraw it.
    ///
    /// # Errors
    /// The registry is full, or the context was shut down.
    pub fn claim_follower_slot(self: &Arc<Self>, name: &str) -> Result<SlotId> {
        let ty = TypeInfo { name: FOLLOWERS.into(), hash: TypeHash::NONE, fixed_size: None, loanable_size: None };
        let entry = EndpointSpec { kind: Kind::Subscription, name, ty: &ty, qos: &Qos::default(), flags: 0 };
        Ok(register(self, entry)?.slot)
    }
}

impl Subscription {
    /// Works like [`starting`](Self::starting), for a tap. The bounds of the configuration file do not apply, and no
    /// loss is logged.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn of_tap(
        node: &Arc<Node>,
        topic: &str,
        ty: TypeInfo,
        qos: Qos,
        start: Start,
        scope: TapScope,
    ) -> Result<Arc<Self>> {
        Self::join(node, topic, ty, qos, SubscriptionOptions::default(), start, Some(scope))
    }

    /// Works like [`take_serialized`](Self::take_serialized), and also describes the message's publisher.
    ///
    /// # Errors
    /// As [`take_serialized`](Self::take_serialized).
    pub fn take_with_origin(&self, out: &mut Vec<u8>) -> Result<Option<(MessageInfo, Origin)>> {
        let reader = self.data_reader();
        let taken = reader.take(&mut |sample| {
            sample.append_to(out);
            Ok(())
        })?;
        Ok(taken.map(|taken| (self.info(&taken), reader.origin(&taken))))
    }

    /// How many messages were replaced, lost or expired before the subscription took them.
    pub fn skipped(&self) -> u64 {
        self.data_reader().skipped()
    }
}
