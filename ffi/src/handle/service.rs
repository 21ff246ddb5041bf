//! `rmw_service_t`.

use std::ffi::CString;
use std::sync::Arc;

use shoal_rmw::Service;

use super::c_struct::{expose, handle, IDENTIFIER};
use super::entity::Entity;
use crate::sys;
use crate::typesupport::ServiceType;

/// The private part of a service.
pub struct ServiceData {
    /// The service.
    pub service: Entity<Service>,
    /// Its QoS profile.
    pub profile: sys::rmw_qos_profile_t,
    /// Its service type.
    pub types: Arc<ServiceType>,
    /// The service name, which `rmw_service_t` points to.
    pub name: CString,
    /// Whether a shutdown gives its requests [time to end](super::Grace).
    pub has_grace: bool,
}

handle!(sys::rmw_service_t => ServiceData, data, "service");

impl ServiceData {
    /// Gives it to C as a handle.
    pub fn expose(self) -> *mut sys::rmw_service_t {
        expose::<sys::rmw_service_t>(self, |private, data| sys::rmw_service_t {
            implementation_identifier: IDENTIFIER.as_ptr(),
            data: private,
            service_name: data.name.as_ptr(),
        })
    }
}
