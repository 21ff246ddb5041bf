//! A context with one node.

use super::error::{Error, Result, check, failure};
use super::library::{Extensions, Functions, Rmw};
use rmw_shoal::sys;
use std::ffi::{CStr, CString};
use std::ptr::{null, null_mut};
use std::sync::Arc;

/// A context. The sessions of several threads may share it.
pub struct Context {
    rmw: &'static Rmw,
    /// The context is boxed, because entities keep its address.
    handle: *mut sys::rmw_context_t,
}

// SAFETY: any thread may create entities in a context, by rmw/rmw.h. Only its last owner shuts it down.
unsafe impl Send for Context {}
// SAFETY: rmw/rmw.h lets several threads use a context at once.
unsafe impl Sync for Context {}

impl Context {
    /// Joins a domain.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(rmw: &'static Rmw, domain: usize) -> Result<Arc<Context>> {
        Ok(Arc::new(Context { rmw, handle: Box::into_raw(init(&rmw.functions, domain)?) }))
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        let api = &self.rmw.functions;
        // SAFETY: `new` created this context. Each session holds a reference to it, so no session is left.
        unsafe {
            (api.rmw_shutdown)(self.handle);
            (api.rmw_context_fini)(self.handle);
            drop(Box::from_raw(self.handle));
        }
    }
}

/// A context, a node and a wait set.
pub struct Session {
    rmw: &'static Rmw,
    context: Arc<Context>,
    node: *mut sys::rmw_node_t,
    pub(super) wait_set: *mut sys::rmw_wait_set_t,
    /// Ends waits when it is triggered. Only some sessions need it.
    pub(super) guard: *mut sys::rmw_guard_condition_t,
    /// Ends waits when the graph changes. Only some sessions need it.
    pub(super) graph: *const sys::rmw_guard_condition_t,
}

/// Ends a session's wait from any thread, while the session exists.
#[derive(Copy, Clone)]
pub struct Guard {
    rmw: &'static Rmw,
    handle: *mut sys::rmw_guard_condition_t,
}

// SAFETY: a guard condition may be triggered from any thread, by rmw/rmw.h.
unsafe impl Send for Guard {}

impl Guard {
    /// Ends the wait.
    pub fn trigger(&self) {
        // SAFETY: a live handle (see `Session::guard`).
        unsafe { (self.rmw.functions.rmw_trigger_guard_condition)(self.handle) };
    }
}

impl Session {
    /// Joins a domain with one node of this name in the namespace `/load`.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(rmw: &'static Rmw, domain: usize, node: &str) -> Result<Session> {
        Session::in_context(&Context::new(rmw, domain)?, node)
    }

    /// Adds a node of this name in the namespace `/load` to a context.
    ///
    /// # Errors
    /// The RMW's.
    pub fn in_context(context: &Arc<Context>, node: &str) -> Result<Session> {
        let name = CString::new(node).map_err(|_| Error::Argument("a NUL in the node's name".into()))?;
        let (rmw, context) = (context.rmw, context.clone());
        let mut session =
            Session { rmw, context, node: null_mut(), wait_set: null_mut(), guard: null_mut(), graph: null() };
        let api = &rmw.functions;
        // SAFETY: an initialised context that stays where it is, and NUL-terminated names.
        unsafe {
            session.node = (api.rmw_create_node)(session.context.handle, name.as_ptr(), c"/load".as_ptr());
            session.wait_set = (api.rmw_create_wait_set)(session.context.handle, 0);
        }
        if session.node.is_null() || session.wait_set.is_null() {
            Err(failure("rmw_create_node or rmw_create_wait_set"))
        } else {
            Ok(session)
        }
    }

    pub(super) fn api(&self) -> &Functions {
        &self.rmw.functions
    }

    pub(super) fn extensions(&self) -> Result<&Extensions> {
        self.rmw.extensions.as_ref().ok_or_else(|| Error::Argument("this RMW lacks the functions of shoal.h".into()))
    }

    pub(super) fn node(&self) -> *mut sys::rmw_node_t {
        self.node
    }

    /// Returns a guard that ends waits when it is triggered. It must not be triggered after the end of the session.
    ///
    /// # Errors
    /// The RMW's.
    pub fn guard(&mut self) -> Result<Guard> {
        if self.guard.is_null() {
            // SAFETY: an initialised context that stays where it is.
            self.guard = unsafe { (self.rmw.functions.rmw_create_guard_condition)(self.context.handle) };
        }
        if self.guard.is_null() {
            Err(failure("rmw_create_guard_condition"))
        } else {
            Ok(Guard { rmw: self.rmw, handle: self.guard })
        }
    }

    /// From now on, waits also end when the graph changes.
    ///
    /// # Errors
    /// The RMW's.
    pub fn watch_graph(&mut self) -> Result<()> {
        // SAFETY: the node is live, and it owns the returned guard condition.
        self.graph = unsafe { (self.api().rmw_node_get_graph_guard_condition)(self.node) };
        if self.graph.is_null() {
            return Err(failure("rmw_node_get_graph_guard_condition"));
        }
        Ok(())
    }

    /// The names of all nodes of the domain, without their namespaces.
    ///
    /// # Errors
    /// The RMW's.
    pub fn node_names(&self) -> Result<Vec<String>> {
        // SAFETY: a live node and zero-initialised arrays, which are read before they are given back.
        unsafe {
            let mut names = sys::rcutils_get_zero_initialized_string_array();
            let mut namespaces = sys::rcutils_get_zero_initialized_string_array();
            let code = (self.api().rmw_get_node_names)(self.node, &mut names, &mut namespaces);
            let name = |at| CStr::from_ptr(*names.data.add(at)).to_string_lossy().into_owned();
            let found = (0..names.size as usize).map(name).collect();
            sys::rcutils_string_array_fini(&mut names);
            sys::rcutils_string_array_fini(&mut namespaces);
            check("rmw_get_node_names", code).map(|()| found)
        }
    }
}

/// LOCALHOST, so that a benchmark stays off the network, unless the user asks for ROS's default.
fn discovery_range() -> sys::rmw_automatic_discovery_range_e {
    match std::env::var("SHOAL_BENCH_DISCOVERY_RANGE").as_deref() {
        Ok("SUBNET") => sys::RMW_AUTOMATIC_DISCOVERY_RANGE_SUBNET,
        _ => sys::RMW_AUTOMATIC_DISCOVERY_RANGE_LOCALHOST,
    }
}

fn init(api: &Functions, domain: usize) -> Result<Box<sys::rmw_context_t>> {
    // SAFETY: zero-initialised structures as the C API wants them, and out-parameters that live across the calls. The
    // enclave is copied by the allocator that the options were initialised with.
    unsafe {
        let allocator = sys::rcutils_get_default_allocator();
        let mut options = sys::rmw_get_zero_initialized_init_options();
        check("rmw_init_options_init", (api.rmw_init_options_init)(&mut options, allocator))?;
        options.domain_id = domain;
        options.instance_id = 1;
        options.enclave = sys::rcutils_strdup(c"/".as_ptr(), allocator);
        options.discovery_options.automatic_discovery_range = discovery_range();
        let mut context = Box::new(sys::rmw_get_zero_initialized_context());
        check("rmw_init", (api.rmw_init)(&options, &mut *context))?;
        check("rmw_init_options_fini", (api.rmw_init_options_fini)(&mut options))?;
        Ok(context)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let api = &self.rmw.functions;
        // SAFETY: destroys what the constructor created, in reverse order. Entities borrow the session, so none is
        // left.
        unsafe {
            if !self.guard.is_null() {
                (api.rmw_destroy_guard_condition)(self.guard);
            }
            if !self.wait_set.is_null() {
                (api.rmw_destroy_wait_set)(self.wait_set);
            }
            if !self.node.is_null() {
                (api.rmw_destroy_node)(self.node);
            }
        }
    }
}
