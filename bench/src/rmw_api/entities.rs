//! Publishers, subscriptions, services.

use super::error::{Error, Result, check, failure};
use super::{Message, MessageType, ServiceType, Session};
use rmw_shoal::sys;
use std::ffi::CString;
use std::ptr::null_mut;

/// The QoS settings that differ between workloads. All profiles are reliable.
#[derive(Copy, Clone, Debug)]
pub struct Profile {
    /// The history depth.
    pub depth: usize,
    /// Whether late joiners get the history.
    pub latched: bool,
    /// KEEP_ALL: no sample is dropped, and the depth has no effect.
    pub keep_all: bool,
}

impl Profile {
    /// KEEP_LAST, volatile.
    pub fn last(depth: usize) -> Profile {
        Profile { depth, latched: false, keep_all: false }
    }

    /// KEEP_LAST, TRANSIENT_LOCAL.
    pub fn latched(depth: usize) -> Profile {
        Profile { latched: true, ..Profile::last(depth) }
    }

    fn for_rmw(self) -> sys::rmw_qos_profile_t {
        // SAFETY: integers and a bool, for which zeros are the defaults of the C headers.
        let zero: sys::rmw_qos_profile_t = unsafe { std::mem::zeroed() };
        sys::rmw_qos_profile_t {
            history: if self.keep_all {
                sys::RMW_QOS_POLICY_HISTORY_KEEP_ALL
            } else {
                sys::RMW_QOS_POLICY_HISTORY_KEEP_LAST
            },
            depth: self.depth,
            reliability: sys::RMW_QOS_POLICY_RELIABILITY_RELIABLE,
            durability: if self.latched {
                sys::RMW_QOS_POLICY_DURABILITY_TRANSIENT_LOCAL
            } else {
                sys::RMW_QOS_POLICY_DURABILITY_VOLATILE
            },
            ..zero
        }
    }
}

fn c_name(name: &str) -> Result<CString> {
    CString::new(name).map_err(|_| Error::Argument(format!("{name:?} holds a NUL")))
}

/// A publisher of a session's node.
pub struct Publisher<'s> {
    session: &'s Session,
    ty: MessageType,
    pub(super) handle: *mut sys::rmw_publisher_t,
}

impl<'s> Publisher<'s> {
    /// Creates a publisher on the session's node.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(session: &'s Session, topic: &str, ty: MessageType, profile: Profile) -> Result<Publisher<'s>> {
        let (topic, qos) = (c_name(topic)?, profile.for_rmw());
        // SAFETY: a live node and arguments that live across the call.
        let handle = unsafe {
            let options = sys::rmw_get_default_publisher_options();
            (session.api().rmw_create_publisher)(session.node(), ty.0, topic.as_ptr(), &qos, &options)
        };
        if handle.is_null() {
            return Err(failure("rmw_create_publisher"));
        }
        Ok(Publisher { session, ty, handle })
    }

    /// Publishes a message of the publisher's type.
    ///
    /// # Errors
    /// The RMW's.
    #[inline]
    pub fn publish(&self, message: &Message) -> Result<()> {
        // SAFETY: a live handle and a message of its type, by the caller's choice of both.
        let code = unsafe { (self.session.api().rmw_publish)(self.handle, message.as_ptr(), null_mut()) };
        check("rmw_publish", code)
    }

    /// Allocates `size` bytes of shared memory for the message's field `data`. This publisher's next publish of the
    /// message sends them zero-copy.
    ///
    /// # Errors
    /// The RMW's; or it is not rmw_shoal.
    pub fn lend(&self, message: &mut Message, size: usize) -> Result<()> {
        let extensions = self.session.extensions()?;
        let (message, field) = (message.for_zero_copy(extensions), c"data");
        // SAFETY: a live handle and a message of its type, by the caller's choice of both.
        let code = unsafe { (extensions.shoal_publisher_lend_array)(self.handle, message, field.as_ptr(), size) };
        check("shoal_publisher_lend_array", code)
    }

    /// Borrows a message of the publisher's type, lets `fill` write it, and publishes it.
    ///
    /// # Errors
    /// The RMW's; for example, the type cannot be loaned.
    #[inline]
    pub fn publish_loan(&self, fill: impl FnOnce(*mut u8)) -> Result<()> {
        let (api, mut at) = (self.session.api(), null_mut());
        // SAFETY: the handle is live, the type is the publisher's, and the out-parameter outlives the call.
        check("rmw_borrow_loaned_message", unsafe {
            (api.rmw_borrow_loaned_message)(self.handle, self.ty.0, &mut at)
        })?;
        fill(at.cast());
        // SAFETY: a live handle, and the message that it lent.
        let code = unsafe { (api.rmw_publish_loaned_message)(self.handle, at, null_mut()) };
        check("rmw_publish_loaned_message", code)
    }

    /// Whether every reliable subscription has taken all published messages.
    ///
    /// # Errors
    /// The RMW's; or it is not rmw_shoal.
    pub fn is_flushed(&self) -> Result<bool> {
        let flush = self.session.extensions()?.shoal_publisher_flush;
        let no_wait = sys::rmw_time_t { sec: 0, nsec: 0 };
        let mut lagging = 0;
        let mut outcome = sys::SHOAL_TIMED_OUT;
        // SAFETY: a live handle and two out-parameters. The list may be NULL, because its capacity is 0.
        let code = unsafe { flush(self.handle, &no_wait, null_mut(), 0, &mut lagging, &mut outcome) };
        check("shoal_publisher_flush", code).map(|()| outcome == sys::SHOAL_READY)
    }

    /// How many subscriptions match.
    ///
    /// # Errors
    /// The RMW's.
    pub fn matched(&self) -> Result<usize> {
        let mut count = 0;
        // SAFETY: a live handle and an out-parameter.
        let code = unsafe { (self.session.api().rmw_publisher_count_matched_subscriptions)(self.handle, &mut count) };
        check("rmw_publisher_count_matched_subscriptions", code).map(|()| count)
    }
}

impl Drop for Publisher<'_> {
    fn drop(&mut self) {
        // SAFETY: made by this session's node, destroyed once.
        unsafe { (self.session.api().rmw_destroy_publisher)(self.session.node(), self.handle) };
    }
}

/// A subscription of a session's node.
pub struct Subscription<'s> {
    pub(super) session: &'s Session,
    pub(super) handle: *mut sys::rmw_subscription_t,
}

impl<'s> Subscription<'s> {
    /// Creates a subscription on the session's node.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(session: &'s Session, topic: &str, ty: MessageType, profile: Profile) -> Result<Subscription<'s>> {
        let (topic, qos) = (c_name(topic)?, profile.for_rmw());
        // SAFETY: a live node and arguments that live across the call.
        let handle = unsafe {
            let options = sys::rmw_get_default_subscription_options();
            (session.api().rmw_create_subscription)(session.node(), ty.0, topic.as_ptr(), &qos, &options)
        };
        if handle.is_null() {
            return Err(failure("rmw_create_subscription"));
        }
        Ok(Subscription { session, handle })
    }

    /// Takes the next sample into a message of the subscription's type; false when there is none.
    ///
    /// # Errors
    /// The RMW's.
    #[inline]
    pub fn take(&self, message: &mut Message) -> Result<bool> {
        let mut taken = false;
        // SAFETY: a live handle and a message of its type, by the caller's choice of both.
        let code = unsafe { (self.session.api().rmw_take)(self.handle, message.as_ptr(), &mut taken, null_mut()) };
        check("rmw_take", code).map(|()| taken)
    }

    /// Like [`take`](Self::take), but zero-copy: large arrays stay in the publisher's memory, and are read-only.
    ///
    /// # Errors
    /// The RMW's; or it is not rmw_shoal.
    pub fn take_in_place(&self, message: &mut Message) -> Result<bool> {
        let extensions = self.session.extensions()?;
        let (message, mut taken) = (message.for_zero_copy(extensions), false);
        // SAFETY: integers, for which zeros are valid; a live handle and a message of its type, by the caller's choice.
        let code = unsafe {
            let mut info: sys::rmw_message_info_t = std::mem::zeroed();
            (extensions.shoal_subscription_take_in_place)(self.handle, message, &mut info, &mut taken)
        };
        check("shoal_subscription_take_in_place", code).map(|()| taken)
    }

    /// Takes a sample as a loan, passes it to a function, and returns the loan; `None` if there is no sample.
    ///
    /// # Errors
    /// The RMW's; for example, the type cannot be loaned.
    #[inline]
    pub fn take_loan<R>(&self, read: impl FnOnce(*const u8) -> R) -> Result<Option<R>> {
        let (api, mut at, mut taken) = (self.session.api(), null_mut(), false);
        // SAFETY: the handle is live, and the out-parameters outlive the call.
        let code = unsafe { (api.rmw_take_loaned_message)(self.handle, &mut at, &mut taken, null_mut()) };
        check("rmw_take_loaned_message", code)?;
        if !taken {
            return Ok(None);
        }
        let seen = read(at.cast_const().cast());
        // SAFETY: a live handle, and the message that it lent.
        let code = unsafe { (api.rmw_return_loaned_message_from_subscription)(self.handle, at) };
        check("rmw_return_loaned_message_from_subscription", code).map(|()| Some(seen))
    }

    /// The total count of the "message lost" event.
    ///
    /// # Errors
    /// The RMW's.
    pub fn lost(&self) -> Result<usize> {
        let api = self.session.api();
        // SAFETY: pointers and an integer, for which zeros are valid.
        let mut event: sys::rmw_event_t = unsafe { std::mem::zeroed() };
        // SAFETY: a live handle, and an unused event. An event owns nothing, so it needs no clean-up.
        let code = unsafe { (api.rmw_subscription_event_init)(&mut event, self.handle, sys::RMW_EVENT_MESSAGE_LOST) };
        check("rmw_subscription_event_init", code)?;
        let mut status = sys::rmw_message_lost_status_t { total_count: 0, total_count_change: 0 };
        // SAFETY: the status has the type that belongs to the event.
        let code = unsafe { (api.rmw_take_event)(&event, (&raw mut status).cast(), &mut false) };
        check("rmw_take_event", code).map(|()| status.total_count)
    }

    /// How many publishers match.
    ///
    /// # Errors
    /// The RMW's.
    pub fn matched(&self) -> Result<usize> {
        let mut count = 0;
        // SAFETY: a live handle and an out-parameter.
        let code = unsafe { (self.session.api().rmw_subscription_count_matched_publishers)(self.handle, &mut count) };
        check("rmw_subscription_count_matched_publishers", code).map(|()| count)
    }
}

impl Drop for Subscription<'_> {
    fn drop(&mut self) {
        // SAFETY: made by this session's node, destroyed once.
        unsafe { (self.session.api().rmw_destroy_subscription)(self.session.node(), self.handle) };
    }
}

/// A service of a session's node.
pub struct Service<'s> {
    session: &'s Session,
    pub(super) handle: *mut sys::rmw_service_t,
}

impl<'s> Service<'s> {
    /// Creates a service on the session's node.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(session: &'s Session, name: &str, ty: ServiceType, profile: Profile) -> Result<Service<'s>> {
        let (name, qos) = (c_name(name)?, profile.for_rmw());
        // SAFETY: a live node and arguments that live across the call.
        let handle = unsafe { (session.api().rmw_create_service)(session.node(), ty.0, name.as_ptr(), &qos) };
        if handle.is_null() {
            return Err(failure("rmw_create_service"));
        }
        Ok(Service { session, handle })
    }
}

/// Identifies a request that waits for its response.
pub struct Request(sys::rmw_request_id_t);

impl Service<'_> {
    /// Takes a request into a message of the service's type; `None` when there is none.
    ///
    /// # Errors
    /// The RMW's.
    pub fn take(&self, request: &mut Message) -> Result<Option<Request>> {
        let mut taken = false;
        // SAFETY: integers, for which zeros are valid; a live handle and a message of its type, by the caller's choice.
        let (code, info) = unsafe {
            let mut info: sys::rmw_service_info_t = std::mem::zeroed();
            let code = (self.session.api().rmw_take_request)(self.handle, &mut info, request.as_ptr(), &mut taken);
            (code, info)
        };
        check("rmw_take_request", code).map(|()| taken.then_some(Request(info.request_id)))
    }

    /// Answers a request with a message of the service's type.
    ///
    /// # Errors
    /// The RMW's.
    pub fn respond(&self, mut to: Request, response: &Message) -> Result<()> {
        // SAFETY: a live handle and a message of its type, by the caller's choice.
        let code = unsafe { (self.session.api().rmw_send_response)(self.handle, &mut to.0, response.as_ptr()) };
        match check("rmw_send_response", code) {
            // DDS has not discovered the client yet. rclcpp also drops such a response, and goes on.
            Err(_) if code == sys::RMW_RET_TIMEOUT => Ok(()),
            result => result,
        }
    }

    /// Takes a request and answers it; false when there is none. Both messages are of the service's type.
    ///
    /// # Errors
    /// The RMW's.
    pub fn serve(&self, request: &mut Message, response: &Message) -> Result<bool> {
        let Some(from) = self.take(request)? else { return Ok(false) };
        self.respond(from, response).map(|()| true)
    }
}

impl Drop for Service<'_> {
    fn drop(&mut self) {
        // SAFETY: made by this session's node, destroyed once.
        unsafe { (self.session.api().rmw_destroy_service)(self.session.node(), self.handle) };
    }
}

/// A client of a session's node.
pub struct Client<'s> {
    session: &'s Session,
    pub(super) handle: *mut sys::rmw_client_t,
}

impl<'s> Client<'s> {
    /// Creates a client on the session's node.
    ///
    /// # Errors
    /// The RMW's.
    pub fn new(session: &'s Session, name: &str, ty: ServiceType, profile: Profile) -> Result<Client<'s>> {
        let (name, qos) = (c_name(name)?, profile.for_rmw());
        // SAFETY: a live node and arguments that live across the call.
        let handle = unsafe { (session.api().rmw_create_client)(session.node(), ty.0, name.as_ptr(), &qos) };
        if handle.is_null() {
            return Err(failure("rmw_create_client"));
        }
        Ok(Client { session, handle })
    }

    /// Whether there is a server.
    ///
    /// # Errors
    /// The RMW's.
    pub fn is_served(&self) -> Result<bool> {
        let mut available = false;
        // SAFETY: live handles and an out-parameter.
        let code = unsafe {
            (self.session.api().rmw_service_server_is_available)(self.session.node(), self.handle, &mut available)
        };
        check("rmw_service_server_is_available", code).map(|()| available)
    }

    /// Sends a request of the client's type.
    ///
    /// # Errors
    /// The RMW's.
    pub fn send(&self, request: &Message) -> Result<()> {
        let mut sequence = 0;
        // SAFETY: a live handle and a message of its type, by the caller's choice.
        let code = unsafe { (self.session.api().rmw_send_request)(self.handle, request.as_ptr(), &mut sequence) };
        check("rmw_send_request", code)
    }

    /// Takes a response; false when there is none.
    ///
    /// # Errors
    /// The RMW's.
    pub fn take(&self, response: &mut Message) -> Result<bool> {
        let mut taken = false;
        // SAFETY: integers, for which zeros are valid; a live handle and a message of its type, by the caller's choice.
        let code = unsafe {
            let mut info: sys::rmw_service_info_t = std::mem::zeroed();
            (self.session.api().rmw_take_response)(self.handle, &mut info, response.as_ptr(), &mut taken)
        };
        check("rmw_take_response", code).map(|()| taken)
    }
}

impl Drop for Client<'_> {
    fn drop(&mut self) {
        // SAFETY: made by this session's node, destroyed once.
        unsafe { (self.session.api().rmw_destroy_client)(self.session.node(), self.handle) };
    }
}
