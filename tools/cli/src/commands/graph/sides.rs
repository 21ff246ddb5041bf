//! Guesses which nodes are sensors and which are actuators. The arrows cannot show that, because a robot is a loop.

use super::layout::Side;
use crate::diagnosis::traffic::TopicTraffic;

/// A sensor sends scans, images or point clouds, and reads none. An actuator reads commands, and sends none. A simulator
/// does both, and counts as a sensor.
pub fn side_of(node: &str, topics: &[TopicTraffic]) -> Side {
    let sent = || topics.iter().filter(|topic| topic.senders.iter().any(|sender| sender.node == node));
    let read = || topics.iter().filter(|topic| topic.receivers.iter().any(|reader| reader.node == node));
    if sent().any(is_sensor_data) && !read().any(is_sensor_data) {
        Side::Left
    } else if read().any(is_command) && !sent().any(is_command) {
        Side::Right
    } else {
        Side::Middle
    }
}

fn is_sensor_data(topic: &TopicTraffic) -> bool {
    matches!(topic.type_name.rsplit('/').next(), Some("LaserScan" | "Image" | "CompressedImage" | "PointCloud2"))
}

fn is_command(topic: &TopicTraffic) -> bool {
    topic.name.split(['/', '_']).any(|word| matches!(word, "cmd" | "command" | "commands"))
        || topic.name.ends_with("/joint_trajectory")
}
