//! Tracks the ROS nodes and endpoints of a process, and the callback and service call that each thread is in. Also
//! reads their names from the process's memory.

use crate::linux::procfs::ProcessMemory;
use crate::point::{Event, Point};
use crate::protocol::{Operation, SECOND};
use nix::unistd::Pid;
use std::collections::HashMap;

// The offsets of the names in an `rmw_node_t`, and in each kind of endpoint.
const NAME: u64 = 16;
const NAMESPACE: u64 = 24;

#[derive(Default)]
pub struct ProcessInfo {
    /// The oldest comes first.
    pub nodes: Vec<String>,
    /// By their addresses.
    pub endpoints: HashMap<u64, Endpoint>,
    pub created_threads: u32,
}

impl ProcessInfo {
    /// The node that has such an endpoint.
    pub fn owner_of(&self, kind: Operation, name: &str) -> Option<&str> {
        let endpoints = self.endpoints.values().filter(|endpoint| endpoint.kind == kind && endpoint.name == name);
        endpoints.map(|endpoint| endpoint.node.as_str()).min()
    }
}

pub struct Endpoint {
    pub node: String,
    pub name: String,
    /// The operation that has created it.
    pub kind: Operation,
    pub is_used: bool,
    /// For a client: the oldest call from a callback that has no response yet.
    pub call: Option<OpenCall>,
}

/// An operation that a thread has reached, and performs once its injected switch or delay (its hold) is over.
pub struct Pending {
    /// The arguments of the request, which the thread sends again after the hold.
    pub arguments: [u64; 4],
    pub event: Event,
}

/// What a thread is in the middle of.
#[derive(Default)]
pub struct ThreadActivity {
    pub pending: Option<Pending>,
    /// The message, request or timer that it took last. `None` once it has waited for messages again.
    pub callback: Option<Event>,
    /// Its last request, until the response has been taken, or the thread has turned to something else.
    pub call: Option<OpenCall>,
}

#[derive(Clone)]
pub struct OpenCall {
    pub point: Point,
    pub time: u64,
    /// The callback that has sent the request.
    pub callback: Option<Point>,
    /// Whether the client library waits for the response before it returns.
    pub is_synchronous: bool,
    /// Without a server, the request is lost.
    pub had_server: bool,
    /// Whether the client has been in a wait set since.
    pub was_awaited: bool,
}

impl ThreadActivity {
    /// Called before a futex wait. `is_listening`: other processes can end it, as when the plugin waits for messages.
    pub fn on_wait(&mut self, is_listening: bool, timeout: Option<u64>) {
        // Python waits for its interpreter's lock for 5 ms at a time.
        const MAX_LOCK_TIMEOUT: u64 = SECOND / 100;
        if is_listening {
            self.callback = None;
        }
        // A thread with a timeout can give up its call.
        if timeout.is_some_and(|timeout| is_listening || timeout > MAX_LOCK_TIMEOUT) {
            self.call = None;
        }
    }
}

/// The full name of a node, from the addresses of its name and its namespace.
pub fn full_name(memory: &ProcessMemory, pid: Pid, name: u64, namespace: u64) -> Option<String> {
    let namespace = memory.string(namespace).unwrap_or_default();
    Some(stable_name(&format!("{}/{}", namespace.trim_end_matches('/'), memory.string(name)?), pid))
}

pub fn node_name(memory: &ProcessMemory, pid: Pid, node: u64) -> Option<String> {
    full_name(memory, pid, memory.read_u64(node + NAME)?, memory.read_u64(node + NAMESPACE)?)
}

pub fn endpoint_name(memory: &ProcessMemory, pid: Pid, endpoint: u64) -> Option<String> {
    Some(stable_name(&memory.string(memory.read_u64(endpoint + NAME)?)?, pid))
}

/// Replaces the parts of a name that differ from run to run: the PID in those of `ros2` and `launch`, and the address
/// in that of tf2's listener.
pub fn stable_name(name: &str, pid: Pid) -> String {
    const MIN_ADDRESS_LENGTH: usize = 10;
    let pid = pid.to_string();
    let stable_part = |part: &str| match part.rsplit_once('_') {
        Some((start @ ("launch_ros" | "_ros2cli" | "_ros2cli_daemon"), end)) if end == pid => format!("{start}_PID"),
        Some((start, end)) if end.len() >= MIN_ADDRESS_LENGTH && end.bytes().all(|byte| byte.is_ascii_hexdigit()) => {
            format!("{start}_ID")
        }
        _ => part.to_owned(),
    };
    name.split('/').map(stable_part).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_parts_of_names_are_replaced() {
        let pid = Pid::from_raw(12);
        assert_eq!(stable_name("/launch_ros_12/get_parameters", pid), "/launch_ros_PID/get_parameters");
        assert_eq!(stable_name("/a/transform_listener_impl_55d0c8a3b2f0", pid), "/a/transform_listener_impl_ID");
        assert_eq!(stable_name("/robot_12/camera_face", pid), "/robot_12/camera_face");
    }
}
