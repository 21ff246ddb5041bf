//! Whether a publisher or subscription copies its messages, and why.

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
    NotAsked,
    Short,
    /// The publisher has no room for more messages that subscriptions hold.
    Memory,
    /// The subscription asked for zero-copy, and the reason for the copy is not recorded.
    Held,
    /// The publisher lends arrays, but is given other messages to publish.
    IntraProcess,
    /// The other fields did not fit around the publisher's lent array.
    FieldsGrew,
}

impl Copying {
    /// `None` for a service or client, and before the endpoint's first message.
    pub fn of(topic: &Topic<'_>, end: Endpoint<'_>) -> Option<Copying> {
        let used = flags(end)?.array_use();
        match end.detail.kind {
            Kind::Publisher if end.sent().total > 0 => Some(Copying::of_publisher(used, is_short(end))),
            Kind::Subscription if end.received().since_start.taken > 0 => {
                let matched = || topic.senders.iter().copied().filter(|sender| obstacle(*sender, end).is_none());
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
            ArrayUse::None => Copying::NotAsked,
        }
    }

    fn of_subscription(used: ArrayUse, is_short: bool, lacks_memory: bool) -> Copying {
        match used {
            ArrayUse::ZeroCopy => Copying::ZeroCopy,
            ArrayUse::None => Copying::NoArrays,
            _ if is_short => Copying::Short,
            ArrayUse::Copied => Copying::NotAsked,
            ArrayUse::FellBack if lacks_memory => Copying::Memory,
            ArrayUse::FellBack => Copying::Held,
        }
    }

    /// The value of the key `copying` in JSON.
    pub fn word(self) -> &'static str {
        match self {
            Copying::ZeroCopy => "zero-copy",
            Copying::NoArrays => "no-arrays",
            Copying::NotAsked => "not-asked",
            Copying::Short => "short",
            Copying::Memory => "memory",
            Copying::Held => "held",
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
            (Copying::NotAsked, Kind::Publisher) => "It copies each message once, into shared memory.",
            (Copying::NotAsked, _) => {
                "It copies each message, because it is an ordinary subscription or its callback can change the \
                 message: see docs/guides/zero-copy.md."
            }
            (Copying::Memory, _) => {
                "It asks for zero-copy, but copies, because held messages or the history fill the publisher's share \
                 of /dev/shm: keep fewer messages, or enlarge /dev/shm."
            }
            (Copying::Held, _) => {
                "It asks for zero-copy, but copied its last message. Its context may hold 56 messages already, or the \
                 message may have no aligned array of 4096 bytes: docs/reference/zero-copy-semantics.md has all causes."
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

fn flags(end: Endpoint<'_>) -> Option<HotQos> {
    Some(end.domain.observer().hot(end.detail.slot.index)?.qos())
}

fn is_short(publisher: Endpoint<'_>) -> bool {
    publisher.newest().is_some_and(|newest| newest.size < MIN_ZERO_COPY_BYTES)
}
