//! What the RMW API cannot express: the settings of writers, ignoring a participant, and new network interfaces.
//!
//! These functions call Fast DDS by its C++ names, because the program links no ROS library. The mangled names fix the
//! parameters.

use super::participant::DdsNode;
use super::plugin::function;
use super::sys;
use crate::entity::ParticipantId;
use crate::error::{Error, Result};
use crate::send_queue::SHORT_DATAGRAM;
use nix::libc;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::ffi::{CStr, CString, c_void};
use std::net::Ipv4Addr;

type Object = *const c_void;

const GET_PARTICIPANT: &str = "_ZN16rmw_fastrtps_cpp22get_domain_participantEP10rmw_node_s";
const GET_QOS: &str = "_ZNK8eprosima7fastdds3dds17DomainParticipant7get_qosEv";
const SET_QOS: &str = "_ZNK8eprosima7fastdds3dds17DomainParticipant7set_qosERKNS1_20DomainParticipantQosE";
const GET_FACTORY: &str = "_ZN8eprosima7fastdds3dds24DomainParticipantFactory12get_instanceEv";
const LOAD_PROFILES: &str = "_ZN8eprosima7fastdds3dds24DomainParticipantFactory24load_XML_profiles_stringEPKcm";

/// `DomainParticipant::ignore_participant` in Fast DDS 2, and in later versions.
const IGNORE_2: &str =
    "_ZN8eprosima7fastdds3dds17DomainParticipant18ignore_participantERKNS_8fastrtps4rtps16InstanceHandle_tE";
const IGNORE_3: &str = "_ZN8eprosima7fastdds3dds17DomainParticipant18ignore_participantERKNS0_4rtps16InstanceHandle_tE";

/// A reader requests lost messages only after a heartbeat, by default every 3 seconds. A period above this one repairs
/// large messages too late on a wired link, and a shorter one sends more needless copies through a slow router. A
/// writer sends heartbeats only while a message is unacknowledged.
const HEARTBEAT_NANOS: u32 = 40_000_000;

/// How long a writer collects requests before it retransmits. During Fast DDS's default of 5 ms, a fast link would idle.
const REPAIR_DELAY_NANOS: u32 = 200_000;

/// A datagram of this size is one IP packet, also inside WireGuard.
const PACKET: usize = 1380;

/// The entity ID of a participant itself.
const PARTICIPANT_ENTITY: [u8; 4] = [0, 0, 1, 0xc1];

#[repr(C)]
struct InstanceHandle {
    guid: [u8; 16],
    is_set: bool,
}

fn check(code: u32) -> Result<()> {
    if code != 0 {
        return Err(Error::Dds(format!("Fast DDS has returned the error {code}")));
    }
    Ok(())
}

/// Sets the defaults of all writers. Call this before a participant exists: a default in the user's XML profiles is
/// loaded later, and replaces this one.
pub(crate) fn set_writer_defaults() -> Result<()> {
    load_writer_profile(r#"profile_name="shoal_bridge" is_default_profile="true""#, SHORT_DATAGRAM)
}

/// Makes the next writers of a topic send fragments that fit one packet. A latched message is repeated until it has
/// arrived. After a heartbeat a reader asks for up to 256 fragments, so longer ones would flood a slow router.
pub(super) fn use_short_fragments(topic: &str) -> Result<()> {
    static LOADED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut loaded = LOADED.lock();
    if !loaded.insert(topic.to_owned()) {
        return Ok(());
    }
    let name = topic.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;");
    load_writer_profile(&format!(r#"profile_name="{name}""#), PACKET)
}

/// A writer cuts its messages into datagrams of this size. It adds no heartbeats to them: a reader would ask for all
/// fragments that are still on their way, and the retransmissions would flood a router.
fn load_writer_profile(attributes: &str, datagram_size: usize) -> Result<()> {
    // SAFETY: the function is not called. Its presence only reveals the version.
    let is_version_2 = unsafe { function::<unsafe extern "C" fn()>(IGNORE_2) }.is_ok();
    let period = if is_version_2 { "heartbeatPeriod" } else { "heartbeat_period" };
    let delay = if is_version_2 { "nackResponseDelay" } else { "nack_response_delay" };
    let profile = format!(
        r#"<profiles xmlns="http://www.eprosima.com">
        <data_writer {attributes}>
          <times>
            <{period}><sec>0</sec><nanosec>{HEARTBEAT_NANOS}</nanosec></{period}>
            <{delay}><sec>0</sec><nanosec>{REPAIR_DELAY_NANOS}</nanosec></{delay}>
          </times>
          <qos><disable_heartbeat_piggyback>true</disable_heartbeat_piggyback></qos>
          <propertiesPolicy><properties>
            <property><name>fastdds.max_message_size</name><value>{datagram_size}</value></property>
          </properties></propertiesPolicy>
        </data_writer></profiles>"#
    );
    // SAFETY: the results are a pointer and a 32-bit code in all versions. The factory lives as long as the process.
    check(unsafe {
        let get_factory: unsafe extern "C" fn() -> Object = function(GET_FACTORY)?;
        let load: unsafe extern "C" fn(Object, *const u8, usize) -> u32 = function(LOAD_PROFILES)?;
        load(get_factory(), profile.as_ptr(), profile.len())
    })
}

impl DdsNode {
    /// The `DomainParticipant`, which lives at least as long as this node.
    fn native_participant(&self) -> Result<Object> {
        // SAFETY: the node is valid, and the result is a pointer.
        unsafe {
            let get_participant: unsafe extern "C" fn(*mut sys::rmw_node_t) -> Object = function(GET_PARTICIPANT)?;
            Ok(get_participant(self.handle.get()))
        }
    }

    /// Makes the participant use the network interfaces that exist now. Fast DDS does that when its QoS is set, even to
    /// the same value. The endpoints stay matched.
    pub(crate) fn update_interfaces(&self) -> Result<()> {
        let participant = self.native_participant()?;
        // SAFETY: the results are a reference and a 32-bit code in all versions. No other thread changes the QoS.
        check(unsafe {
            let get_qos: unsafe extern "C" fn(Object) -> Object = function(GET_QOS)?;
            let set_qos: unsafe extern "C" fn(Object, Object) -> u32 = function(SET_QOS)?;
            set_qos(participant, get_qos(participant))
        })
    }

    /// Makes the participant forget another one for good.
    pub(crate) fn ignore(&self, other: ParticipantId) -> Result<()> {
        let participant = self.native_participant()?;
        let handle = InstanceHandle { guid: other.guid(PARTICIPANT_ENTITY).0, is_set: true };
        // SAFETY: an `InstanceHandle_t` has this layout in all versions, and the result is a 32-bit code.
        check(unsafe {
            let ignore: unsafe extern "C" fn(Object, *const InstanceHandle) -> u32 =
                function(IGNORE_2).or_else(|_| function(IGNORE_3))?;
            ignore(participant, &handle)
        })
    }
}

/// The network interfaces of this computer. Fast DDS does not notice a new address by itself.
#[derive(Default)]
pub(crate) struct Interfaces {
    /// Of all interfaces, also those that are down.
    pub(crate) names: BTreeSet<CString>,
    /// The IPv4 addresses of the running interfaces, without loopback. These are the addresses that Fast DDS would use.
    pub(crate) addresses: BTreeSet<Ipv4Addr>,
}

pub(crate) fn interfaces() -> Interfaces {
    let (mut list, mut found) = (std::ptr::null_mut(), Interfaces::default());
    // SAFETY: after a success, `list` is a linked list that stays valid until it is freed. An address of the family
    // AF_INET is a `sockaddr_in`, and each name is a C string.
    unsafe {
        if libc::getifaddrs(&mut list) != 0 {
            return found;
        }
        for interface in std::iter::successors(list.as_ref(), |interface| interface.ifa_next.as_ref()) {
            found.names.insert(CStr::from_ptr(interface.ifa_name).to_owned());
            let is_ipv4 =
                interface.ifa_addr.as_ref().is_some_and(|address| i32::from(address.sa_family) == libc::AF_INET);
            if is_ipv4 && interface.ifa_flags as i32 & (libc::IFF_RUNNING | libc::IFF_LOOPBACK) == libc::IFF_RUNNING {
                let address = (*interface.ifa_addr.cast::<libc::sockaddr_in>()).sin_addr.s_addr;
                found.addresses.insert(u32::from_be(address).into());
            }
        }
        libc::freeifaddrs(list);
    }
    found
}
