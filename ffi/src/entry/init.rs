//! rmw/init.h: initializes, shuts down and finalizes contexts.
//!
//! `rmw_shutdown` may run in a signal handler or on a signal thread while other threads use the context. So it normally
//! only stops calls and waits, and the entities are destroyed later, by `rmw_context_fini` or at exit.

use shoal_rmw::discovery::Discovery;
use shoal_rmw::{Context, ContextOptions, Deadline, Scope, describe_process, ignored};

use super::init_options::{DEFAULT_DOMAIN, check as check_options, duplicate, release};
use crate::boundary::{Failure, In, InOut, exports};
use crate::handle::{ContextData, Handle, IDENTIFIER, check_ours};
use crate::programs::{rclpy, signal_handler};
use crate::typesupport::find_type;
use crate::{distribution, exit, fork, installation, log, sys, trace};

exports! {
    /// Initializes a context, which joins its domain.
    fn rmw_init(options: *const sys::rmw_init_options_t, context: *mut sys::rmw_context_t) -> sys::rmw_ret_t = init;
    /// Shuts a context down: its calls do nothing from now on, and its waits end.
    fn rmw_shutdown(context: *mut sys::rmw_context_t) -> sys::rmw_ret_t = shutdown;
    /// Frees a context that was shut down, and the entities that were created in it. The context leaves its domain.
    fn rmw_context_fini(context: *mut sys::rmw_context_t) -> sys::rmw_ret_t = fini;
}

fn init(options: In<sys::rmw_init_options_t>, context: InOut<sys::rmw_context_t>) -> Result<(), Failure> {
    options.get()?;
    context.pointer()?;
    let options = check_options(options)?;
    check_unused(context)?;
    refuse_security(&options.security_options)?;
    let domain_id = match options.domain_id {
        DEFAULT_DOMAIN => 0,
        chosen => chosen,
    };
    log::install_logger();
    trace::prepare();
    fork::prepare_for_forks();
    // Search for the Python interpreter now: the search takes a lock, which `shutdown` must not do in a signal handler.
    rclpy::is_python_thread();
    describe_process(distribution::NAME, find_type);
    let joined = Context::new(context_options(options, domain_id)?)?;
    warn_of_ignored(options);
    let copy = duplicate(options)?;
    let data = ContextData::new(joined);
    exit::watch(&data);
    context.write(sys::rmw_context_t {
        instance_id: options.instance_id,
        implementation_identifier: IDENTIFIER.as_ptr(),
        options: copy,
        actual_domain_id: domain_id,
        impl_: data.into_impl(),
    })
}

/// Refuses a context that DDS would have secured. rcl passes a folder only if it has found the enclave's keys.
fn refuse_security(options: &sys::rmw_security_options_t) -> Result<(), Failure> {
    if options.security_root_path.is_null() && options.enforce_security != sys::RMW_SECURITY_ENFORCEMENT_ENFORCE {
        return Ok(());
    }
    Err(Failure::from(shoal_rmw::Error::Other(
        "this node is configured for ROS 2 security, but rmw_shoal does not encrypt or authenticate. Unset \
         ROS_SECURITY_ENABLE for the nodes, and set it only for `shoal bridge --dds`; or choose another RMW"
            .into(),
    )))
}

/// Warns of everything that the options or the environment ask for, and that this middleware does not do.
fn warn_of_ignored(options: &sys::rmw_init_options_t) {
    if ignored::asks_for_security() {
        log::warn(ignored::UNSECURED);
    }
    let peers = distribution::static_peers(options).join(", ");
    if let Some(mut warning) = ignored::foreign_settings(!peers.is_empty()) {
        if !peers.is_empty() {
            warning += &format!(". The static peers are {peers}");
        }
        log::warn(&warning);
    }
}

fn check_unused(context: InOut<sys::rmw_context_t>) -> Result<(), Failure> {
    if context.shared().get()?.implementation_identifier.is_null() {
        return Ok(());
    }
    Err(Failure::invalid("context is initialized already; shut it down and finalize it before using it again"))
}

fn context_options(options: &sys::rmw_init_options_t, domain_id: usize) -> Result<ContextOptions, Failure> {
    // SAFETY: NULL, or a string that the options own.
    let enclave = unsafe { options.enclave.as_ref().map(|start| std::ffi::CStr::from_ptr(start)) };
    let enclave = enclave.ok_or_else(|| Failure::invalid("options has no enclave; set one (\"/\" if you use none)"))?;
    let discovery = Discovery::of_node(distribution::discovery(options)?, distribution::static_peers(options));
    Ok(ContextOptions {
        domain_id,
        enclave: enclave.to_string_lossy().into_owned(),
        scope: Scope::Node(discovery.reach()),
        shoal_program: Some(installation::shoal_path),
    })
}

fn shutdown(context: InOut<sys::rmw_context_t>) -> Result<(), Failure> {
    let data = context.shared().initialized()?;
    // Action servers get a grace period to finish their requests (`programs/rclcpp.rs`). Waits return a little later
    // still, so that this thread can complete the client library's shutdown first (`programs/signal_thread.rs`).
    let grace = data.entities.grace.left(Deadline::now());
    let end_of_waits = data.shutdown.begin(grace);
    let context = data.context()?;
    exit::on_shutdown(&context);
    context.shutdown_ending_waits_at(end_of_waits)?;
    if rclpy::holds_interpreter_lock() {
        // Python code is calling, so this is not a signal handler, and cleaning up is safe. Do it now, because rclpy
        // finalizes a context late, and a worker of `multiprocessing` never does.
        context.log_losses();
        data.entities.end_if_without_nodes();
    }
    // Sleep through the grace period, because rcl invalidates its context as soon as this function returns.
    std::thread::sleep(data.entities.grace.left(Deadline::now()));
    // Other processes wait for the end of a stream, work queue or journal, so destroy such endpoints right away.
    if context.has_awaited_endpoints() {
        data.end();
    }
    Ok(())
}

fn fini(context: InOut<sys::rmw_context_t>) -> Result<(), Failure> {
    if !context.shared().initialized()?.is_shut_down() {
        return Err(Failure::invalid("context was not shut down; call rmw_shutdown on it first"));
    }
    signal_handler::check_may_destroy()?;
    let mut old = context.read()?;
    // SAFETY: the identifier comes from a struct of the RMW API.
    unsafe { check_ours(old.identifier(), "context") }?;
    // SAFETY: the C function only returns a struct by value.
    context.write(unsafe { sys::rmw_get_zero_initialized_context() })?;
    // SAFETY: this implementation initialized the context, so the pointer comes from `into_impl`. The C struct no
    // longer has the pointer.
    unsafe { ContextData::from_impl(old.data()) }.end();
    release(&mut old.options)
}
