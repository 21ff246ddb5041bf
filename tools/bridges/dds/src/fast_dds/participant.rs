//! A DDS participant of the bridge, its nodes, and its view of the DDS graph, as safe wrappers of the RMW API of
//! `rmw_fastrtps_cpp` (the plugin).

use super::interposition::checks::Setup;
use super::interposition::type_support::announce_for_humble;
use super::plugin::{Handle, Plugin, c_string, other_distribution, string};
use super::{qos, sys};
use crate::entity::{Guid, ParticipantId};
use crate::environment::Environment;
use crate::error::Result;
use parking_lot::RwLock;
use shoal_rmw::discovery::DiscoveryRange;
use shoal_rmw::{Qos, TypeHash};
use std::ffi::c_char;
use std::ptr::null_mut;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The participants that this process has or had. The bridge ignores their endpoints and messages.
static OWN: RwLock<Vec<ParticipantId>> = RwLock::new(Vec::new());

pub(crate) fn is_own(participant: ParticipantId) -> bool {
    OWN.read().contains(&participant)
}

/// Records a new participant, and returns the earlier ones.
pub(crate) fn add_own(participant: ParticipantId) -> Vec<ParticipantId> {
    let mut own = OWN.write();
    own.retain(|earlier| *earlier != participant);
    let earlier = own.clone();
    own.push(participant);
    earlier
}

/// The settings of all participants.
#[derive(Clone)]
pub(crate) struct ParticipantFactory {
    plugin: &'static Plugin,
    domain_id: usize,
    /// The option `--humble`.
    humble: Option<bool>,
    environment: Environment,
    setup: Arc<OnceLock<Setup>>,
}

/// An RMW context. The plugin creates the DDS participant with the first node, and deletes it with the last node.
pub(crate) struct Participant {
    /// Never freed: nodes may outlive this value, and a process has few contexts.
    context: Handle<sys::rmw_context_t>,
    factory: ParticipantFactory,
}

impl ParticipantFactory {
    /// Fails if the plugin belongs to another distribution of ROS 2.
    pub(crate) fn new(
        plugin: &'static Plugin,
        domain_id: usize,
        humble: Option<bool>,
        environment: Environment,
    ) -> Result<Self> {
        default_options(plugin)?;
        Ok(Self { plugin, domain_id, humble, environment, setup: Arc::default() })
    }

    /// The guarantees that do not hold. They are known once a node was created.
    pub(crate) fn missing_guarantees(&self) -> Vec<String> {
        self.setup.get().map(Setup::caveats).unwrap_or_default()
    }

    pub(crate) fn create(&self) -> Result<Participant> {
        let Self { plugin, domain_id, ref environment, .. } = *self;
        let (rmw, enclave) = (&plugin.0, c_string(&environment.enclave)?);
        let security_folder =
            environment.security_folder.as_ref().map(|path| c_string(&path.to_string_lossy())).transpose()?;
        let address = |peer: &String| sys::rmw_peer_address_t {
            peer_address: std::array::from_fn(|index| peer.as_bytes().get(index).map_or(0, |byte| *byte as c_char)),
        };
        let mut peers: Vec<_> = environment.discovery.static_peers.iter().map(address).collect();
        // SAFETY: all pointers refer to initialized values, and each address ends with a NUL because `Environment` limits
        // its length. `rmw_init` copies the options with all that they point to. They own nothing that has to be freed.
        unsafe {
            let mut options = default_options(plugin)?;
            options.domain_id = domain_id;
            options.enclave = enclave.as_ptr() as _;
            let (discovery, security) = (&mut options.discovery_options, &mut options.security_options);
            discovery.static_peers = peers.as_mut_ptr();
            discovery.static_peers_count = peers.len();
            discovery.automatic_discovery_range = match environment.discovery.range {
                DiscoveryRange::Off => sys::RMW_AUTOMATIC_DISCOVERY_RANGE_OFF,
                DiscoveryRange::Localhost => sys::RMW_AUTOMATIC_DISCOVERY_RANGE_LOCALHOST,
                DiscoveryRange::Subnet => sys::RMW_AUTOMATIC_DISCOVERY_RANGE_SUBNET,
                DiscoveryRange::SystemDefault => sys::RMW_AUTOMATIC_DISCOVERY_RANGE_SYSTEM_DEFAULT,
            };
            security.security_root_path =
                security_folder.as_ref().map_or(null_mut(), |folder| folder.as_ptr().cast_mut());
            if environment.enforces_security {
                security.enforce_security = sys::RMW_SECURITY_ENFORCEMENT_ENFORCE;
            }
            let context = plugin.created(Box::into_raw(Box::new(rmw.rmw_get_zero_initialized_context())))?;
            plugin.check(rmw.rmw_init(&options, context.get()))?;
            Ok(Participant { context, factory: self.clone() })
        }
    }
}

impl Participant {
    pub(crate) fn create_node(&self, namespace: &str, name: &str) -> Result<Arc<DdsNode>> {
        let ParticipantFactory { plugin, humble, environment, setup, .. } = &self.factory;
        let (namespace, name) = (c_string(namespace)?, c_string(name)?);
        // SAFETY: the context is initialized, and the plugin copies both strings.
        let handle = unsafe { plugin.0.rmw_create_node(self.context.get(), name.as_ptr(), namespace.as_ptr()) };
        let handle = plugin.created(handle)?;
        let setup = setup.get_or_init(|| {
            let setup = Setup::find(environment.security_folder.is_some());
            let hides_discovery = setup.hides_discovery(!environment.discovery.static_peers.is_empty());
            if hides_discovery && humble.is_none() {
                log::info!(
                    "with these transports the bridge acts as with --humble, so newer DDS nodes do not see the names \
                     of this computer's nodes. If no node runs ROS 2 Humble, give --humble=false"
                );
            }
            announce_for_humble(humble.unwrap_or(hides_discovery));
            setup
        });
        Ok(Arc::new(DdsNode { plugin, handle, setup: setup.clone() }))
    }
}

/// Fails if the plugin belongs to another distribution of ROS 2, in which the options have another layout.
fn default_options(plugin: &Plugin) -> Result<sys::rmw_init_options_t> {
    // The options of another distribution may be larger, so the plugin gets room for several.
    let mut room = [sys::rmw_init_options_t::default(); 4];
    // SAFETY: the options are zeroed, as the plugin requires.
    let allocator = unsafe {
        let allocator = plugin.0.rcutils_get_default_allocator();
        plugin.check(plugin.0.rmw_init_options_init(room.as_mut_ptr(), allocator))?;
        allocator
    };
    // If the layouts differ, the allocator is not where this build expects it.
    let address = |allocator: sys::rcutils_allocator_t| allocator.allocate.map(|function| function as usize);
    if address(room[0].allocator) != address(allocator) {
        return Err(other_distribution());
    }
    Ok(room[0])
}

/// A node that DDS peers see. Each of its endpoints keeps it alive.
pub(crate) struct DdsNode {
    pub(super) plugin: &'static Plugin,
    pub(super) handle: Handle<sys::rmw_node_t>,
    pub(super) setup: Setup,
}

/// A DDS reader or writer, as discovery reports it.
pub(crate) struct Discovered {
    pub(crate) guid: Guid,
    /// In the form of DDS, such as `std_msgs::msg::dds_::String_`.
    pub(crate) type_name: String,
    pub(crate) type_hash: TypeHash,
    pub(crate) qos: Qos,
}

impl DdsNode {
    /// The DDS names of all topics, such as `rt/chatter`.
    pub(crate) fn topics(&self) -> Result<Vec<String>> {
        let (rmw, no_demangle, mut found) = (&self.plugin.0, true, sys::rmw_names_and_types_t::default());
        // SAFETY: `found` is zeroed, as the plugin requires. After a success it holds `size` C strings, which are copied
        // before they are freed.
        unsafe {
            let mut allocator = rmw.rcutils_get_default_allocator();
            let code = rmw.rmw_get_topic_names_and_types(self.handle.get(), &mut allocator, no_demangle, &mut found);
            self.plugin.check(code)?;
            let names = (0..found.names.size).map(|index| string(*found.names.data.add(index))).collect();
            self.plugin.check(rmw.rmw_names_and_types_fini(&mut found)).map(|()| names)
        }
    }

    pub(crate) fn writers(&self, topic: &str) -> Result<Vec<Discovered>> {
        self.endpoints(topic, true)
    }

    pub(crate) fn readers(&self, topic: &str) -> Result<Vec<Discovered>> {
        self.endpoints(topic, false)
    }

    fn endpoints(&self, topic: &str, writers: bool) -> Result<Vec<Discovered>> {
        let (rmw, topic, mut found) = (&self.plugin.0, c_string(topic)?, Default::default());
        let query =
            if writers { rmw.rmw_get_publishers_info_by_topic } else { rmw.rmw_get_subscriptions_info_by_topic };
        // SAFETY: `found` is zeroed, as the plugin requires. After a success it holds `size` entries, which are copied
        // before they are freed.
        unsafe {
            let mut allocator = rmw.rcutils_get_default_allocator();
            self.plugin.check(query(self.handle.get(), &mut allocator, topic.as_ptr(), true, &mut found))?;
            let endpoints = (0..found.size).map(|index| &*found.info_array.add(index)).map(|info| Discovered {
                guid: Guid(info.endpoint_gid),
                type_name: string(info.topic_type),
                type_hash: TypeHash { version: info.topic_type_hash.version, value: info.topic_type_hash.value },
                qos: qos::from_rmw(&info.qos_profile),
            });
            let endpoints = endpoints.collect();
            self.plugin.check(rmw.rmw_topic_endpoint_info_array_fini(&mut found, &mut allocator)).map(|()| endpoints)
        }
    }
}

impl Drop for DdsNode {
    fn drop(&mut self) {
        // SAFETY: the node is valid, and has no endpoints any more, because each endpoint holds a reference to it.
        self.plugin.destroyed(unsafe { self.plugin.0.rmw_destroy_node(self.handle.get()) });
    }
}

/// Waits for changes of the DDS graph. A participant can have only one watcher.
pub(crate) struct GraphWatcher {
    node: Arc<DdsNode>,
    wait_set: Handle<sys::rmw_wait_set_t>,
}

impl GraphWatcher {
    pub(crate) fn new(node: &Arc<DdsNode>) -> Result<Self> {
        // SAFETY: the node is valid, and so is its context.
        let wait_set = unsafe { node.plugin.0.rmw_create_wait_set((*node.handle.get()).context, 1) };
        Ok(Self { node: node.clone(), wait_set: node.plugin.created(wait_set)? })
    }

    /// Returns whether the graph has changed since the last call, and waits at most `timeout` for that.
    pub(crate) fn wait(&mut self, timeout: Duration) -> bool {
        let rmw = &self.node.plugin.0;
        let timeout = sys::rmw_time_t { sec: timeout.as_secs(), nsec: timeout.subsec_nanos().into() };
        // SAFETY: the guard condition lives as long as the node. `&mut self` keeps other threads from using the wait
        // set. The arrays that are not waited for may be NULL.
        unsafe {
            let mut guard = (*rmw.rmw_node_get_graph_guard_condition(self.node.handle.get())).data;
            let mut guards = sys::rmw_guard_conditions_t { guard_condition_count: 1, guard_conditions: &mut guard };
            rmw.rmw_wait(null_mut(), &mut guards, null_mut(), null_mut(), null_mut(), self.wait_set.get(), &timeout);
            !guard.is_null()
        }
    }
}

impl Drop for GraphWatcher {
    fn drop(&mut self) {
        // SAFETY: the wait set is valid, and no wait is in progress.
        self.node.plugin.destroyed(unsafe { self.node.plugin.0.rmw_destroy_wait_set(self.wait_set.get()) });
    }
}
