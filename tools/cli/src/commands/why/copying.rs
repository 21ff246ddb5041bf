//! Explains whether a publisher or subscription uses zero-copy for its large arrays, and if not, why. The evidence is
//! the flag (`ArrayUse`) that each endpoint stores in the registry for its last message.

use crate::diagnosis::cause::mismatch::obstacle;
use crate::diagnosis::cause::topic::Topic;
use crate::diagnosis::observe::Endpoint;
use shoal_registry::{ArrayUse, HotQos, Kind};

/// Shorter arrays are always copied: `SHOAL_IN_PLACE_BYTES` of `shoal.h`.
const MIN_ZERO_COPY_BYTES: u32 = 4096;

/// Whether the last message of an endpoint was copied, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copying {
    ZeroCopy,
    /// The subscription's type has no sequence of numbers.
    NoArrays,
    /// The endpoint uses the ordinary ROS API, and not the zero-copy API.
    NotRequested,
    Short,
    /// The publisher's share of memory is full, so it asks its subscriptions to copy instead of holding its messages.
    OutOfMemory,
    /// The subscription asked for zero-copy, and the reason for the copy is not recorded.
    UnknownReason,
    /// The publisher loans arrays, but publishes copies of them, as with rclcpp's intra-process communication.
    IntraProcess,
    /// The other fields did not fit around the publisher's loaned array.
    FieldsGrew,
}

impl Copying {
    /// `None` for a service or client, and before the endpoint's first message.
    pub fn of(topic: &Topic<'_>, endpoint: Endpoint<'_>) -> Option<Copying> {
        let used = flags(endpoint)?.array_use();
        match endpoint.detail.kind {
            Kind::Publisher if endpoint.sent().total > 0 => Some(Copying::of_publisher(used, is_short(endpoint))),
            Kind::Subscription if endpoint.received().since_start.taken > 0 => {
                let matched = || topic.senders.iter().copied().filter(|sender| obstacle(*sender, endpoint).is_none());
                let all_short = matched().next().is_some() && matched().all(is_short);
                let lacks_memory = matched().filter_map(flags).any(HotQos::asks_for_copies);
                Some(Copying::of_subscription(used, all_short, lacks_memory))
            }
            _ => None,
        }
    }

    fn of_publisher(used: ArrayUse, is_short: bool) -> Copying {
        match used {
            ArrayUse::ZeroCopy => Copying::ZeroCopy,
            ArrayUse::FellBack => Copying::FieldsGrew,
            ArrayUse::Copied => Copying::IntraProcess,
            ArrayUse::None if is_short => Copying::Short,
            ArrayUse::None => Copying::NotRequested,
        }
    }

    fn of_subscription(used: ArrayUse, is_short: bool, lacks_memory: bool) -> Copying {
        match used {
            ArrayUse::ZeroCopy => Copying::ZeroCopy,
            ArrayUse::None => Copying::NoArrays,
            _ if is_short => Copying::Short,
            ArrayUse::Copied => Copying::NotRequested,
            ArrayUse::FellBack if lacks_memory => Copying::OutOfMemory,
            ArrayUse::FellBack => Copying::UnknownReason,
        }
    }

    /// The value of the key `copying` in JSON.
    pub fn word(self) -> &'static str {
        match self {
            Copying::ZeroCopy => "zero-copy",
            Copying::NoArrays => "no-arrays",
            Copying::NotRequested => "not-asked",
            Copying::Short => "short",
            Copying::OutOfMemory => "memory",
            Copying::UnknownReason => "held",
            Copying::IntraProcess => "intra-process",
            Copying::FieldsGrew => "fields-grew",
        }
    }

    /// The sentence for the user. `None` where zero-copy would gain nothing.
    pub fn sentence(self, kind: Kind) -> Option<&'static str> {
        Some(match (self, kind) {
            (Copying::NoArrays, _) | (Copying::Short, Kind::Publisher) => return None,
            (Copying::ZeroCopy, Kind::Publisher) => "It publishes zero-copy.",
            (Copying::ZeroCopy, _) => "It receives zero-copy.",
            (Copying::Short, _) => "It copies each message, because zero-copy begins at 4096 bytes.",
            (Copying::NotRequested, Kind::Publisher) => "It copies each message once, into shared memory.",
            (Copying::NotRequested, _) => {
                "It copies each message, because it is an ordinary subscription or its callback can change the \
                 message: see docs/guides/zero-copy.md."
            }
            (Copying::OutOfMemory, _) => {
                "It asks for zero-copy, but copies, because held messages or the history fill the publisher's share \
                 of shared memory: keep fewer messages, or raise the limit that `shoal doctor -v` shows."
            }
            (Copying::UnknownReason, _) => {
                "It asks for zero-copy, but copied its last message. Its context may hold 56 messages already, or the \
                 message may have no aligned array of 4096 bytes: docs/guides/zero-copy.md has all causes."
            }
            (Copying::IntraProcess, _) => {
                "It makes zero-copy messages, but publishes copies of them. rclcpp does that with \
                 use_intra_process_comms: turn it off for this publisher. An array that was moved to the heap is \
                 copied, too."
            }
            (Copying::FieldsGrew, _) => {
                "It copied its last zero-copy message, because the length of the other fields had changed too much."
            }
        })
    }
}

fn flags(endpoint: Endpoint<'_>) -> Option<HotQos> {
    Some(endpoint.domain.observer().hot(endpoint.detail.slot.index)?.qos())
}

fn is_short(publisher: Endpoint<'_>) -> bool {
    publisher.newest().is_some_and(|newest| newest.size < MIN_ZERO_COPY_BYTES)
}
