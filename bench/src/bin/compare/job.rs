//! The task of one process in a measurement. The process gets it as a JSON argument.

use std::path::PathBuf;

use anyhow::Result;
use serde::{Deserialize, Serialize};
use shoal_bench::peer::Setup;
use shoal_bench::rmw_api::{MessageType, Profile, Rmw, Session};

/// The task of one process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// The library of the RMW.
    pub rmw: PathBuf,
    /// `ROS_DOMAIN_ID`.
    pub domain: usize,
    /// The size of the payload in bytes.
    pub size: usize,
    /// How long to measure, in seconds.
    pub seconds: f64,
    /// Messages per second; 0: as fast as possible.
    pub rate: f64,
    /// How many messages to exchange, for tasks with a fixed number.
    pub count: usize,
    /// How many peers to wait for before the work begins.
    pub peers: usize,
    /// The number of this process among those with the same role.
    pub index: usize,
    /// KEEP_ALL instead of KEEP_LAST.
    pub keep_all: bool,
    /// The depth of KEEP_LAST.
    pub depth: usize,
    /// The shared file of the baselines.
    pub file: PathBuf,
    /// The Python interpreter for nodes with rclpy.
    pub python: PathBuf,
    /// Zero-copy: large arrays stay in the shared memory of their publisher.
    pub in_place: bool,
    /// Whether rclpy nodes use the events executor instead of the default executor.
    pub events: bool,
    /// The type of the messages.
    pub payload: Payload,
    /// The configuration of the RMW, which the process gets through its environment.
    #[serde(skip)]
    pub setup: Setup,
}

/// The types that carry a payload of any size.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Payload {
    /// `std_msgs/UInt8MultiArray`.
    Bytes,
    /// `sensor_msgs/Image`.
    Image,
    /// `sensor_msgs/PointCloud2`.
    Cloud,
}

impl Payload {
    /// Loads the type.
    pub fn load(self) -> Result<MessageType> {
        let (package, name) = match self {
            Payload::Bytes => ("std_msgs", "UInt8MultiArray"),
            Payload::Image => ("sensor_msgs", "Image"),
            Payload::Cloud => ("sensor_msgs", "PointCloud2"),
        };
        Ok(MessageType::load(package, name)?)
    }
}

impl Job {
    /// The QoS profile with the requested history.
    pub fn profile(&self) -> Profile {
        Profile { keep_all: self.keep_all, ..Profile::last(self.depth) }
    }

    /// Loads the RMW and joins the domain with one node.
    pub fn session(&self, node: &str) -> Result<Session> {
        Ok(Session::new(Rmw::load(&self.rmw)?, self.domain, node)?)
    }
}
