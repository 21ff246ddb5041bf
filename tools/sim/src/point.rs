//! A [`Point`] names a moment of a run, in a way that stays valid when the code or the schedule changes:
//! `WHO[:OPERATION[:WHAT]][#N]`. An [`Event`] is a point that a run has reached, and a [`Hold`] delays a thread there.

use crate::protocol::{Operation, preemption};
use crate::times::{format_exact, parse_time};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

/// In the order of [`Operation`].
const OPERATIONS: [(Operation, &str); 17] = [
    (Operation::Start, "start"),
    (Operation::Advertise, "advertise"),
    (Operation::Subscribe, "subscribe"),
    (Operation::Serve, "serve"),
    (Operation::Connect, "connect"),
    (Operation::Publish, "publish"),
    (Operation::Call, "call"),
    (Operation::Called, "called"),
    (Operation::Respond, "respond"),
    (Operation::Take, "take"),
    (Operation::Handle, "handle"),
    (Operation::Receive, "receive"),
    (Operation::Timer, "timer"),
    (Operation::Spawn, "spawn"),
    (Operation::Run, "run"),
    (Operation::Wake, "wake"),
    (Operation::At, "at"),
];

impl Operation {
    pub fn from_number(number: u64) -> Option<Self> {
        OPERATIONS.get(usize::try_from(number).ok()?).map(|(operation, _)| *operation)
    }

    pub fn name(self) -> &'static str {
        OPERATIONS[self as usize].1
    }

    /// For an operation that takes something, the operation that has sent it.
    pub fn sender(self) -> Option<Self> {
        match self {
            Self::Take => Some(Self::Publish),
            Self::Handle => Some(Self::Call),
            Self::Receive => Some(Self::Respond),
            _ => None,
        }
    }

    /// Whether the operation concerns a topic or a service.
    pub fn has_endpoint(self) -> bool {
        (Self::Advertise..=Self::Receive).contains(&self)
    }
}

impl Serialize for Operation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(*self as u64)
    }
}

impl<'de> Deserialize<'de> for Operation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_number(u64::deserialize(deserializer)?).ok_or(serde::de::Error::custom("no such action"))
    }
}

/// The name of one operation of a node or a program, or a pattern that matches several.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Point {
    /// The full name of a node, or the name of a program.
    pub who: String,
    #[serde(rename = "action")]
    pub operation: Operation,
    /// A topic, a service, the period of a timer, the number of a thread in its process, or a preemption point. In a
    /// pattern, empty means any. A line of Python is `FILE:LINE@CHECKSUM`, and a pattern may leave out the checksum.
    pub what: String,
    /// Counts the points that are otherwise equal, from 1. In a pattern, `None` means each.
    pub number: Option<u32>,
}

impl Point {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (text, number) = match text.rsplit_once('#') {
            Some((text, number)) => match number.parse() {
                Ok(number @ 1..) => (text, Some(number)),
                _ => return Err(format!("'{number}' is not a count from 1 on, as in listener:take:/scan#3")),
            },
            None => (text, None),
        };
        let mut parts = text.splitn(3, ':');
        let who = parts.next().filter(|who| !who.is_empty()).ok_or("give a node or a program, such as listener=1s")?;
        let name = parts.next().unwrap_or("start");
        let Some(&(operation, _)) = OPERATIONS.iter().find(|(_, known)| *known == name) else {
            return Err(format!("'{name}' is not one of the actions {}", OPERATIONS.map(|(_, name)| name).join(", ")));
        };
        let mut what = parts.next().unwrap_or_default().to_owned();
        if operation.has_endpoint() && !what.is_empty() && !what.starts_with('/') {
            what.insert(0, '/');
        }
        if operation == Operation::Timer && !what.is_empty() {
            what = format_exact(parse_time(&what)?);
        }
        if operation == Operation::At {
            what = what.rsplit('/').next().unwrap_or_default().to_owned();
        }
        let point = Self { who: who.into(), operation, what, number };
        if operation == Operation::At && point.location().is_none() {
            return Err(format!("'{}' is no place. Give a line of Python, as in planner:at:planner.py:42", point.what));
        }
        Ok(point)
    }

    /// The location, if this is a preemption point: a line of Python, or a number in hexadecimal for compiled code.
    pub fn location(&self) -> Option<u32> {
        if self.operation != Operation::At {
            return None;
        }
        match self.what.rsplit_once(':') {
            Some((file, line)) => Some(preemption::of_line(file.as_bytes(), line.split('@').next()?.parse().ok()?)),
            None => u32::from_str_radix(self.what.strip_prefix("0x")?, 16).ok(),
        }
    }

    /// The pattern that matches this point with any number.
    pub fn each(&self) -> Self {
        Self { number: None, ..self.clone() }
    }

    pub fn is_node(&self) -> bool {
        self.who.starts_with('/')
    }

    /// Whether this pattern includes a point. A name without a leading slash stands for a node or for a program.
    pub fn includes(&self, point: &Self) -> bool {
        let rest = point.what.strip_prefix(&self.what);
        self.operation == point.operation
            && (self.who == point.who || point.who.strip_prefix('/') == Some(&self.who))
            && (self.what.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('@')))
            && (self.number.is_none() || self.number == point.number)
    }

    /// What happens at this point, as a sentence.
    pub fn describe(&self) -> String {
        let Self { who, what, .. } = self;
        let nth = self.number.map_or(String::new(), |number| format!(" {number}"));
        match self.operation {
            Operation::Start => match self.number {
                Some(number @ 2..) => format!("{who} (number {number} of that name) starts"),
                _ => format!("{who} starts"),
            },
            Operation::Advertise => format!("{who} creates its publisher of {what}"),
            Operation::Subscribe => format!("{who} subscribes to {what}"),
            Operation::Serve => format!("{who} creates the service {what}"),
            Operation::Connect => format!("{who} creates its client of {what}"),
            Operation::Publish => format!("{who} publishes message{nth} on {what}"),
            Operation::Call => format!("{who} sends request{nth} to {what}"),
            Operation::Called => format!("{who} continues after request{nth} to {what}"),
            Operation::Respond => format!("{who} sends response{nth} of {what}"),
            Operation::Take => format!("{who} handles message{nth} of {what}"),
            Operation::Handle => format!("{who} handles request{nth} of {what}"),
            Operation::Receive => format!("{who} handles response{nth} of {what}"),
            Operation::Timer => format!("{who} runs callback{nth} of its timer with a period of {what}"),
            Operation::Spawn => format!("{who} continues after creating its thread {what}"),
            Operation::Run => format!("thread {what} of {who} starts"),
            Operation::Wake => format!("thread {what} of {who} wakes from sleep{nth}"),
            Operation::At => format!("{who} passes {what}"),
        }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.who)?;
        if self.operation != Operation::Start {
            write!(f, ":{}", self.operation.name())?;
        }
        if !self.what.is_empty() {
            write!(f, ":{}", self.what)?;
        }
        self.number.map_or(Ok(()), |number| write!(f, "#{number}"))
    }
}

/// How a seed or an option holds a thread back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Hold {
    /// The other threads run first. That takes no time.
    Switch,
    /// The thread is delayed by this many nanoseconds.
    Stall(u64),
}

impl Hold {
    pub fn length(self) -> u64 {
        match self {
            Self::Switch => 0,
            Self::Stall(length) => length,
        }
    }

    /// The sum of two holds.
    pub fn and(self, other: Self) -> Self {
        match self.length() + other.length() {
            0 => self.min(other),
            length => Self::Stall(length),
        }
    }
}

/// A point that a run has reached. A preemption point is an event only where a thread is held.
#[derive(Clone, Serialize, Deserialize)]
pub struct Event {
    pub point: Point,
    pub time: u64,
    /// How long the thread was held before this event.
    pub delay: u64,
    /// The part of the hold that comes from the seed or its replay, and not from the options.
    pub hold: Option<Hold>,
    /// Processes and threads have the numbers that the schedule shows.
    pub process: u32,
    pub thread: u32,
    /// For a take: when the message, request or response was sent.
    pub sent_at: Option<u64>,
    /// Whether the endpoint that is created is transient local.
    pub is_latched: bool,
}

impl Event {
    /// An event without its time and its hold.
    pub fn new(point: Point, process: u32, thread: u32) -> Self {
        Self { point, time: 0, delay: 0, hold: None, process, thread, sent_at: None, is_latched: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(text: &str) -> Point {
        Point::parse(text).unwrap()
    }

    #[test]
    fn the_table_lists_the_operations_in_order() {
        assert!(OPERATIONS.iter().enumerate().all(|(index, (operation, _))| *operation as usize == index));
    }

    #[test]
    fn a_point_reads_back_as_it_is_shown() {
        for text in ["/listener", "planner.py#2", "/a/b:take:/scan#3", "/a:publish", "/a:timer:0.1s#7", "a:at:0x1f#2"] {
            assert_eq!(point(text).to_string(), text);
        }
        assert_eq!(point("a:timer:100ms"), point("a:timer:0.1s"));
        assert_eq!(point("a:at:src/b.py:7").location(), Some(preemption::of_line(b"b.py", 7)));
        for wrong in ["", ":take", "a:tkae:/scan", "a#0", "a#x", "a:at", "a:at:b.py"] {
            assert!(Point::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_pattern_includes_all_that_it_leaves_open() {
        let taken = point("/a:take:/scan#3");
        assert!(["a:take", "/a:take:scan", "a:take:/scan#3"].iter().all(|text| point(text).includes(&taken)));
        assert!(!["a", "b:take", "a:take:/map", "a:take:/scan#2"].iter().any(|text| point(text).includes(&taken)));
        let line = point("a:at:b.py:7@0c1f#2");
        assert!(["a:at:b.py:7", "a:at:b.py:7@0c1f"].iter().all(|text| point(text).includes(&line)));
        assert!(!["a:at:b.py:7@0c1e", "a:at:b.py:7@0c"].iter().any(|text| point(text).includes(&line)));
        assert!(point("a").includes(&point("a#1")) && !point("/a").includes(&point("a#1")));
    }
}
